// Shows without the suite that KafkaJS commits a record of a transaction that its application aborted. Two scripted nodes lead one
// partition each. The coordinator denies the first partition, and is slow to add the second. The application does what the library's
// documentation shows: it awaits `send`, and aborts if that fails.
//
// `transaction-proof.mjs NODE_MODULES`. In the control, the application waits for a second before it aborts.

import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

import { array, int16, int32, int64, startNodes, text } from '../javascript/scripted-broker.mjs'

const [modules] = process.argv.slice(2)
const isControl = 'PROOF_CONTROL' in process.env
const { Kafka, logLevel } = createRequire(import.meta.url)(`${modules}/kafkajs`)

const topicAuthorizationFailed = 29
const [open, committed] = [[], []]
let additions = 0

// Each request has one partition. Its number follows the topic's name and a count.
const partitionOf = request => request.subarray(request.indexOf(text('topic')) + text('topic').length + 4).subarray(0, 4)
const result = (request, ...rest) => array([[text('topic'), array([[partitionOf(request), ...rest]])]])
const address = node => [int32(node), text('127.0.0.1'), int32(ports[node])]

// The bodies of Produce 3, Metadata 1, FindCoordinator 1, ApiVersions, InitProducerId 0, AddPartitionsToTxn 0 and EndTxn 0.
const answers = {
  0: (_, request) => {
    open.push(request.toString('latin1').match(/aborted|wanted/)[0])
    return [result(request, int16(0), int64(0), int64(-1)), int32(0)]
  },
  3: () => [
    array([0, 1].map(node => [...address(node), int16(-1)])),
    int32(0),
    array([[int16(0), text('topic'), Buffer.alloc(1), array([0, 1].map(at => [int16(0), int32(at), int32(at), array([]), array([])]))]]),
  ],
  10: () => [int32(0), int16(0), int16(-1), ...address(0)],
  18: () => {
    const apis = [[0, 3, 3], [3, 1, 1], [10, 1, 1], [18, 0, 2], [22, 0, 0], [24, 0, 0], [26, 0, 0]]
    return [int16(0), array(apis.map(api => api.map(int16))), int32(0)]
  },
  22: () => [int32(0), int16(0), int64(1), int16(0)],
  24: async (_, request) => {
    const addition = ++additions
    if (addition === 2) await sleep(300)
    return [int32(0), result(request, int16(addition === 1 ? topicAuthorizationFailed : 0))]
  },
  26: (_, request) => {
    const ended = open.splice(0)
    if (request.at(-1)) committed.push(...ended)
    return [int32(0), int16(0)]
  },
}
const ports = await startNodes(2, answers)

const kafka = new Kafka({ brokers: [`127.0.0.1:${ports[0]}`], logLevel: logLevel.NOTHING })
const producer = kafka.producer({ transactionalId: 'id', idempotent: true, maxInFlightRequests: 1 })
await producer.connect()
for (const value of ['aborted', 'wanted']) {
  const transaction = await producer.transaction()
  try {
    await transaction.send({ topic: 'topic', messages: [0, 1].map(partition => ({ partition, value })) })
    await transaction.commit()
  } catch (error) {
    if (isControl) await sleep(1000)
    await transaction.abort()
    console.log(`the application aborted: ${error.message}`)
  }
}
console.log(`committed: [${committed.sort().join(' ')}]`)
process.exit(0)
