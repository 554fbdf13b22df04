// Shows faults of KafkaJS's admin client without the suite. A broker sends fixed bytes, and the proof prints what an
// application sees.
//
// `proof.cjs NODE_MODULES FAULT`, where FAULT is `one-bad`, `short`, `version`, `cut`, `deleted` or `list`.

const net = require('node:net')
const [modules, fault] = process.argv.slice(2)
const isControl = 'PROOF_CONTROL' in process.env
const { Kafka, logLevel } = require(`${modules}/kafkajs`)

const int8 = number => Buffer.from([number & 255])
const int16 = number => Buffer.from([(number >> 8) & 255, number & 255])
const int32 = number => Buffer.concat([int16(number >> 16), int16(number)])
const text = value => Buffer.concat([int16(value.length), Buffer.from(value)])
const result = (code, name) => [int16(code), int16(-1), int8(2), text(name)]

let answered = 0
const body = (api, version, port) => {
  if (api === 18) {
    // Metadata 1, DeleteTopics 0, DescribeConfigs and AlterConfigs 0 to 1, or 100 to 101.
    const range = fault === 'version' && !isControl ? [int16(100), int16(101)] : [int16(0), int16(1)]
    const apis = [int16(3), int16(1), int16(1), int16(18), int16(0), int16(0), int16(32), ...range, int16(33), ...range]
    return [int16(0), int32(5), ...apis, int16(20), int16(0), int16(0)]
  }
  // This broker as node 1 and controller, no topics.
  const node = [int32(1), int32(1), text('127.0.0.1'), int32(port), int16(-1), int32(1)]
  // With `list` two topics without partitions: one of them has no leader yet.
  const topics = [[0, 'good'], [isControl ? 0 : 5, 'bad']].flatMap(([code, name]) => [int16(code), text(name), int8(0), int32(0)])
  if (api === 3) return fault === 'list' ? [...node, int32(2), ...topics] : [...node, int32(0)]
  // No result for any topic. The control has one, with an error.
  if (api === 20) return isControl ? [int32(1), text('t'), int16(29)] : [int32(0)]
  if (fault === 'version' && !isControl && version < 100) console.log(`version ${version} was sent, but the broker supports 100 to 101`)
  // One of two topics has an error, or a name's length exceeds the input.
  if (api === 33) return [int32(0), int32(1), int16(0), int16(-1), int8(2), int16(100), Buffer.alloc(isControl ? 100 : 1, 't')]
  const good = [...result(0, 'good'), int32(0)]
  return fault === 'one-bad' ? [int32(0), int32(2), ...good, ...result(isControl ? 0 : 3, 'bad'), int32(0)] : [int32(0), int32(1), ...good]
}

const broker = net.createServer(client => {
  let buffered = Buffer.alloc(0)
  client.on('error', () => {})
  client.on('data', data => {
    buffered = Buffer.concat([buffered, data])
    while (buffered.length >= 4 && buffered.length >= 4 + buffered.readInt32BE()) {
      const size = buffered.readInt32BE()
      const request = buffered.subarray(4, 4 + size)
      buffered = buffered.subarray(4 + size)
      const api = request.readInt16BE()
      const answer = Buffer.concat([request.subarray(4, 8), ...body(api, request.readInt16BE(2), broker.address().port)])
      const frame = Buffer.concat([int32(answer.length), answer])
      // Truncate the first DescribeConfigs response.
      if (fault === 'cut' && !isControl && api === 32 && answered++ === 0) client.end(frame.subarray(0, 20))
      else client.write(frame)
    }
  })
})

broker.listen(0, '127.0.0.1', async () => {
  const brokers = [`127.0.0.1:${broker.address().port}`]
  const admin = new Kafka({ brokers, requestTimeout: 2000, retry: { retries: 0 }, logLevel: logLevel.NOTHING }).admin()
  await admin.connect()
  const asked = fault === 'one-bad' ? ['good', 'bad'] : ['good']
  const describe = () => admin.describeConfigs({ resources: asked.map(name => ({ type: 2, name })) })
  const alter = () => admin.alterConfigs({ resources: [{ type: 2, name: 't', configEntries: [{ name: 'k', value: 'v' }] }] })
  const remove = () => admin.deleteTopics({ topics: ['t'] }).then(() => ({ resources: 'deleted' }))
  const list = () => admin.listTopics().then(resources => ({ resources }))
  for (const call of { list: [list], short: [alter], cut: [describe, describe], deleted: [remove] }[fault] ?? [describe]) {
    console.log(await call().then(answer => JSON.stringify(answer.resources), error => `failed: ${error.message}`))
  }
  process.exit(0)
})
