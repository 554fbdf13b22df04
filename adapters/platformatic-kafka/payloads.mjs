// Record batches in @platformatic/kafka. Its codec returns deltas, to which the adapter adds the batch's bases.
import { codecs, given, joined, shown, takes } from '../javascript/batches.mjs'

const long = number => String(BigInt.asIntN(64, number))

export const payloads = async load => {
  const { Reader } = await load('protocol/reader.js')
  const { createRecordsBatch, readRecordsBatches, IS_COMPRESSED, IS_CONTROL, IS_TRANSACTIONAL } = await load('protocol/records.js')

  const batch = of => {
    const isAppendTime = (of.attributes & 8) !== 0
    return {
      Magic: of.magic,
      Codec: codecs[of.attributes & IS_COMPRESSED],
      TimestampType: isAppendTime ? 'LogAppendTime' : 'CreateTime',
      IsTransactional: (of.attributes & IS_TRANSACTIONAL) !== 0,
      IsControl: (of.attributes & IS_CONTROL) !== 0,
      BaseOffset: long(of.firstOffset),
      LastOffsetDelta: of.lastOffsetDelta,
      PartitionLeaderEpoch: of.partitionLeaderEpoch,
      BaseTimestamp: long(of.firstTimestamp),
      MaxTimestamp: long(of.maxTimestamp),
      ProducerId: long(of.producerId),
      ProducerEpoch: of.producerEpoch,
      BaseSequence: of.firstSequence,
      Records: of.records.map(record => ({
        Offset: long(of.firstOffset + BigInt(record.offsetDelta)),
        Timestamp: long(isAppendTime ? of.maxTimestamp : of.firstTimestamp + record.timestampDelta),
        Key: shown(record.key),
        Value: shown(record.value),
        Headers: record.headers.map(([key, value]) => ({ Key: shown(key), Value: shown(value) })),
      })),
    }
  }

  const message = record => ({
    timestamp: BigInt(record.Timestamp),
    key: given(record.Key),
    value: given(record.Value),
    headers: new Map(record.Headers.map(header => [Buffer.from(header.Key), given(header.Value)])),
  })

  const write = of => createRecordsBatch(of.Records.map(message), {
    compression: of.Codec,
    transactionalId: of.IsTransactional ? 't' : undefined,
    partitionLeaderEpoch: of.PartitionLeaderEpoch,
    producerId: BigInt(of.ProducerId),
    producerEpoch: of.ProducerEpoch,
    sequences: { getWithDefault: () => of.BaseSequence },
  }).buffer

  return {
    RecordBatch: {
      supports: { decode: '2', encode: '2' },
      decode: bytes => ({ Batches: readRecordsBatches(Reader.from(bytes)).map(batch) }),
      encode: (value, unusual) => takes(unusual, 'PartitionLeaderEpoch') ?? joined(value, write),
    },
  }
}
