// Record batches and the subscription of the consumer protocol in KafkaJS. Its assignment is an object without an order.
import { Say } from '../javascript/adapter.mjs'
import { codecs, given, joined, shown, takes } from '../javascript/batches.mjs'

export const payloads = kafkajs => {
  const { AssignerProtocol: { MemberMetadata }, CompressionCodecs, CompressionTypes } = kafkajs('./index.js')
  CompressionCodecs[CompressionTypes.Snappy] = kafkajs('kafkajs-snappy')
  const Decoder = kafkajs('./src/protocol/decoder.js')
  const decodeMessages = kafkajs('./src/protocol/requests/fetch/v4/decodeMessages.js')
  const produce = kafkajs('./src/protocol/requests/produce/v3/request.js')

  const lacking = error => {
    throw error.name === 'KafkaJSNotImplemented' ? new Say('unsupported', error.message) : error
  }

  // The library shows a batch's fields in each of its records.
  const batch = ({ magicByte, offset, timestamp = -1, key, value, headers = {}, batchContext: of }) => ({
    Magic: magicByte,
    ...(of && {
      TimestampType: ['CreateTime', 'LogAppendTime'][of.timestampType],
      IsTransactional: of.inTransaction,
      IsControl: of.isControlBatch,
      BaseOffset: of.firstOffset,
      LastOffsetDelta: of.lastOffsetDelta,
      PartitionLeaderEpoch: of.partitionLeaderEpoch,
      BaseTimestamp: of.firstTimestamp,
      MaxTimestamp: of.maxTimestamp,
      ProducerId: of.producerId,
      ProducerEpoch: of.producerEpoch,
      BaseSequence: of.firstSequence,
    }),
    Records: [{
      Offset: offset,
      Timestamp: timestamp,
      Key: shown(key),
      Value: shown(value),
      Headers: Object.entries(headers).flatMap(([Key, values]) => [values].flat().map(one => ({ Key, Value: shown(one) }))),
    }],
  })

  const message = ({ Timestamp, Key, Value, Headers }) => {
    const headers = {}
    for (const header of Headers) {
      if (header.Value === null) throw new Say('unsupported', 'its type for headers has no null')
      if (!Object.hasOwn(headers, header.Key)) Object.defineProperty(headers, header.Key, { value: [], enumerable: true })
      headers[header.Key].push(given(header.Value))
    }
    if (Object.entries(headers).flatMap(([key, all]) => all.map(() => key)).some((key, at) => key !== Headers[at].Key)) {
      throw new Say('unsupported', 'an object cannot hold headers in this order')
    }
    if (!Number.isSafeInteger(Timestamp)) throw new Say('unsupported', 'a number cannot hold the timestamp')
    return { timestamp: Timestamp, key: given(Key), value: given(Value), headers }
  }

  const write = async of => {
    const partitions = [{ partition: 0, firstSequence: of.BaseSequence, messages: of.Records.map(message) }]
    const transactionalId = of.IsTransactional ? 't' : null
    const request = produce({
      acks: -1,
      timeout: 0,
      transactionalId,
      producerId: String(of.ProducerId),
      producerEpoch: of.ProducerEpoch,
      compression: codecs.indexOf(of.Codec),
      topicData: [{ topic: 't', partitions }],
    })
    // The batch is the last field of the request.
    return (await request.encode().catch(lacking)).buffer.subarray(transactionalId ? 28 : 27)
  }

  return {
    RecordBatch: {
      supports: { decode: '0-2', encode: '2' },
      decode: async bytes => {
        const size = Buffer.alloc(4)
        size.writeInt32BE(bytes.length)
        const records = await decodeMessages(new Decoder(Buffer.concat([size, bytes]))).catch(lacking)
        // Neighbours with the same fields share a batch, which keeps the reply short.
        const Batches = []
        for (const [at, record] of records.entries()) {
          const one = batch(record)
          if (record.batchContext && record.batchContext === records[at - 1]?.batchContext) Batches.at(-1).Records.push(...one.Records)
          else Batches.push(one)
        }
        return { Batches }
      },
      encode: (value, unusual) => takes(unusual) ?? joined(value, write),
    },
    ConsumerProtocolSubscription: {
      supports: { encode: '0' },
      encode: ({ Topics, UserData }) => MemberMetadata.encode({ version: 0, topics: Topics, userData: given(UserData) }).subarray(2),
    },
  }
}
