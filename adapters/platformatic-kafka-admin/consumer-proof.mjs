// Shows faults of the Consumer of @platformatic/kafka without the suite. Two scripted nodes lead a partition each, and the first
// partition has one record. The proof prints what a member of a KIP-848 group gets.
//
// `consumer-proof.mjs PACKAGE_FOLDER FAULT`, where FAULT is `new-leader`, `new-partition`, `close` or `classic-close`.
// The last one uses a classic group.

import { setTimeout as sleep } from 'node:timers/promises'

import { array, int8, int16, int32, int64, startNodes, text } from '../javascript/scripted-broker.mjs'

const [folder, fault] = process.argv.slice(2)
const isControl = 'PROOF_CONTROL' in process.env
const { Consumer, createRecordsBatch } = await import(`${folder}/dist/index.js`)

const notLeader = 6
const leaders = [0, 1]
const topicId = Buffer.alloc(16, 1)
const batch = createRecordsBatch([{ topic: 'topic', value: Buffer.from('a') }]).buffer

// The forms of flexible versions. The first byte of a response ends its header.
const none = int8(0)
const compactText = value => Buffer.concat([int8(value.length + 1), Buffer.from(value)])
const compactArray = elements => Buffer.concat([int8(elements.length + 1), ...elements.flat()])

let hasStruck = false
const strike = () => {
  if (hasStruck || isControl) return
  hasStruck = true
  if (fault === 'new-leader') leaders[0] = 1
  else leaders.push(0)
}

// Version 4. The partitions follow the topic's name, which the client repeats for each.
const fetch = async (node, request) => {
  strike()
  const results = []
  for (let at = 0; (at = request.indexOf(text('topic'), at)) >= 0;) {
    at += text('topic').length + 4
    const [partition, offset] = [request.readInt32BE(at), request.readBigInt64BE(at + 4)]
    const code = leaders[partition] === node ? 0 : notLeader
    const records = !code && partition === 0 && offset === 0n ? batch : Buffer.alloc(0)
    const end = int64(partition === 0 ? 1 : 0)
    results.push([int32(partition), int16(code), end, end, array([]), int32(records.length), records])
  }
  await sleep(50)
  return [int32(0), array([[text('topic'), array(results)]])]
}

const metadata = () => {
  const partition = (node, at) => [int16(0), int32(at), int32(node), int32(0), compactArray([]), compactArray([]), compactArray([]), none]
  const topic = [int16(0), compactText('topic'), topicId, int8(0), compactArray(leaders.map(partition)), int32(0), none]
  const nodes = ports.map((port, node) => [int32(node), compactText('127.0.0.1'), int32(port), none, none])
  return [none, int32(0), compactArray(nodes), compactText('cluster'), int32(0), compactArray([topic]), none]
}

const closeMeanwhile = async () => {
  if (isControl) return
  consumer.close(true).catch(error => console.log(`close reports: ${error.message}`))
  await sleep(200)
}

// The member gets all partitions, in an epoch that grows with them.
const heartbeat = async () => {
  if (fault === 'close') await closeMeanwhile()
  const assignment = [int8(1), compactArray([[topicId, compactArray(leaders.map((_, at) => int32(at))), none]]), none]
  return [none, int32(0), int16(0), none, compactText('member'), int32(leaders.length), int32(300), ...assignment, none]
}

const versions = { 1: 4, 2: 1, 3: 12, 10: 1, 11: 2, 12: 1, 13: 1, 14: 1, 18: 3, 68: 0 }
const ports = await startNodes(2, {
  1: fetch,
  2: () => [array([[text('topic'), array(leaders.map((_, at) => [int32(at), int16(0), int64(-1), int64(0)]))]])],
  3: metadata,
  10: () => [int32(0), int16(0), int16(-1), int32(0), text('127.0.0.1'), int32(ports[0])],
  11: () => [int32(0), int16(0), int32(1), text('roundrobin'), text('leader'), text('member'), array([])],
  12: () => [int32(0), int16(0)],
  13: () => [int32(0), int16(0)],
  14: () => closeMeanwhile().then(() => [int32(0), int16(0), int32(0)]),
  18: () => [int16(0), compactArray(Object.entries(versions).map(([api, one]) => [int16(api), int16(one), int16(one), none])), int32(0), none],
  68: heartbeat,
})

const groupProtocol = fault === 'classic-close' ? 'classic' : 'consumer'
const consumer = new Consumer({ clientId: 'proof', bootstrapBrokers: [`127.0.0.1:${ports[0]}`], groupId: 'group', groupProtocol })
consumer.on('error', error => console.log(`the consumer reports: ${error.message}`))
const stream = await consumer.consume({ topics: ['topic'], mode: 'earliest', autocommit: false }).catch(error => {
  console.log(`consume reports: ${error.message}`)
  process.exit(0)
})
const offsets = []
stream.on('data', message => offsets.push(message.offset))
stream.on('error', error => console.log(`the stream reports: ${error.message}`))
for (let turns = 0; turns < 200 && offsets.length < 2; turns++) await sleep(100)
console.log(`the consumer returns the offsets [${offsets.join(' ')}]`)
process.exit(0)
