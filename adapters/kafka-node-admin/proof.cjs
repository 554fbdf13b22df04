// Shows faults of kafka-node without the suite. A broker sends fixed bytes, and the proof prints what an application
// sees.
//
// `proof.cjs NODE_MODULES FAULT`, where FAULT is `consumer` or `next`.

const net = require('node:net')
const [modules, fault] = process.argv.slice(2)
const isControl = 'PROOF_CONTROL' in process.env
const { Admin, Consumer, KafkaClient } = require(`${modules}/kafka-node`)

const int16 = number => Buffer.from([(number >> 8) & 255, number & 255])
const int32 = number => Buffer.concat([int16(number >> 16), int16(number)])
const text = value => Buffer.concat([int16(value.length), Buffer.from(value)])

// Fetch, Metadata, ApiVersions and DescribeConfigs, each in version 0.
const apis = [1, 3, 18, 32]
let count = 0
const body = (api, port) => {
  // A partition that this broker leads, and one without new records.
  const leads = [int16(0), int32(0), int32(1), int32(1), int32(1), int32(1), int32(1)]
  const empty = [int32(0), int16(0), int32(0), int32(0), int32(0)]
  return {
    1: [int32(1), text('t'), int32(1), ...empty],
    3: [int32(1), int32(1), text('127.0.0.1'), int32(port), int32(1), int16(0), text('t'), int32(1), ...leads],
    18: [int16(0), int32(apis.length), ...apis.flatMap(one => [int16(one), int16(0), int16(0)])],
    32: [int32(0), int32(1), int16(0), int16(-1), Buffer.from([2]), text('t'), int32(0)],
  }[api]
}

const broker = net.createServer(client => {
  let buffered = Buffer.alloc(0)
  client.on('error', () => {})
  client.on('data', data => {
    buffered = Buffer.concat([buffered, data])
    while (buffered.length >= 4 && buffered.length >= 4 + buffered.readInt32BE()) {
      const request = buffered.subarray(4, 4 + buffered.readInt32BE())
      buffered = buffered.subarray(4 + request.length)
      const api = request.readInt16BE()
      if ([1, 32].includes(api)) count += 1
      // Close the connection instead of answering the first Fetch or DescribeConfigs.
      if ([1, 32].includes(api) && count === 1 && !isControl) return client.end()
      const answer = Buffer.concat([request.subarray(4, 8), ...body(api, broker.address().port)])
      // A broker waits for new records.
      setTimeout(() => client.write(Buffer.concat([int32(answer.length), answer])), api === 1 ? 100 : 0)
    }
  })
})

broker.listen(0, '127.0.0.1', async () => {
  const client = new KafkaClient({ kafkaHost: `127.0.0.1:${broker.address().port}`, requestTimeout: 5000 })
  const shown = (error, value) => console.log(error ? `failed: ${error.message}` : JSON.stringify(value))
  if (fault === 'consumer') {
    new Consumer(client, [{ topic: 't', partition: 0, offset: 0 }], { fromOffset: true, autoCommit: false }).on('error', shown)
    await new Promise(resolve => setTimeout(resolve, 15000))
    console.log(`requests for records in 15 s: ${count} in all`)
  } else {
    const admin = new Admin(client)
    admin.on('error', () => {})
    await new Promise(resolve => admin.on('ready', resolve))
    for (let call = 1; call <= 2; call++) {
      const resources = [{ resourceType: 'topic', resourceName: 't', configNames: [] }]
      await new Promise(resolve => admin.describeConfigs({ resources }, (...answer) => resolve(shown(...answer))))
    }
  }
  process.exit(0)
})
