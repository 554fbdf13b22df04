// Shows faults of KafkaJS's idempotent producer without the suite. Three scripted nodes keep two partitions, and drop a batch that
// repeats the sequence of the last one, as Kafka does. The proof prints what each `send` says, and what the partitions have.
//
// `producer-proof.mjs NODE_MODULES FAULT`, where FAULT is a key of `faults`.

import { createRequire } from 'node:module'
import { setTimeout as sleep } from 'node:timers/promises'

import { array, int16, int32, int64, startNodes, text } from '../javascript/scripted-broker.mjs'

const [modules, fault] = process.argv.slice(2)
const isControl = 'PROOF_CONTROL' in process.env
const { Kafka, logLevel } = createRequire(import.meta.url)(`${modules}/kafkajs`)

const [unknownServerError, notLeader, notEnoughReplicas] = [-1, 6, 19]
let leaders, logs, lastSequences, hasStruck

// What happens to the first batch of partition 0. Each returns the error code.
const faults = {
  // The leader of the other partition takes it over, after that one was written.
  'same-leader': async () => {
    while (!logs[1].length) await sleep(10)
    leaders = [1, 1]
    return notLeader
  },
  // Both partitions get a new leader, after the other one was written.
  'new-leaders': async () => {
    while (!logs[1].length) await sleep(10)
    leaders = [2, 2]
    return notLeader
  },
  // The retry starts while the other leader is still busy.
  'slow-leader': () => notEnoughReplicas,
  // The batch is written, and then the request fails.
  'written': append => {
    append()
    return unknownServerError
  },
}

const write = async (node, partition, batch) => {
  const append = () => {
    const sequence = batch.readInt32BE(53)
    if (sequence !== lastSequences[partition]) logs[partition].push(batch.toString('latin1').match(/first|second/)[0])
    lastSequences[partition] = sequence
  }
  if (partition === 0 && !hasStruck && !isControl) {
    hasStruck = true
    return faults[fault](append)
  }
  if (leaders[partition] !== node) return notLeader
  append()
  if (fault === 'slow-leader' && partition === 1) await sleep(2000)
  return 0
}

// Version 3. The partitions follow the name of the only topic.
const produce = async (node, request) => {
  const results = []
  let at = request.indexOf(text('topic')) + text('topic').length + 4
  while (at < request.length) {
    const [partition, size] = [request.readInt32BE(at), request.readInt32BE(at + 4)]
    const code = await write(node, partition, request.subarray(at + 8, (at += 8 + size)))
    results.push([int32(partition), int16(code), int64(code ? -1 : logs[partition].length - 1), int64(-1)])
  }
  return [array([[text('topic'), array(results)]]), int32(0)]
}

// The bodies of Produce 3, Metadata 1, ApiVersions and InitProducerId 0.
const answers = {
  0: produce,
  3: () => [
    array(ports.map((port, node) => [int32(node), text('127.0.0.1'), int32(port), int16(-1)])),
    int32(0),
    array([[int16(0), text('topic'), Buffer.alloc(1), array(leaders.map((node, at) => [int16(0), int32(at), int32(node), array([]), array([])]))]]),
  ],
  18: () => [int16(0), array([[0, 3, 3], [3, 1, 1], [18, 0, 2], [22, 0, 0]].map(api => api.map(int16))), int32(0)],
  22: () => [int32(0), int16(0), int64(1), int16(0)],
}
const ports = await startNodes(3, answers)

const kafka = new Kafka({ brokers: [`127.0.0.1:${ports[0]}`], logLevel: logLevel.NOTHING })
// `slow-leader` does no harm if the client happens to ask the busy node for metadata, so the proof may need several attempts.
for (let attempt = 0; attempt < 30; attempt++) {
  [leaders, logs, lastSequences, hasStruck] = [[0, 1], [[], []], [], false]
  const producer = kafka.producer({ idempotent: true, maxInFlightRequests: 1 })
  await producer.connect()
  const told = []
  for (const value of ['first', 'second']) {
    const messages = [0, 1].map(partition => ({ partition, value }))
    told.push(await producer.send({ topic: 'topic', messages }).then(() => `${value} succeeds`, () => `${value} fails`))
  }
  console.log(`${told.join(', ')}; ${logs.map((log, partition) => `partition ${partition} has [${log.join(' ')}]`).join(', ')}`)
  if (isControl || logs.some(log => log.join(' ') !== 'first second')) break
}
process.exit(0)
