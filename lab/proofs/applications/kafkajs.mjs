// A plain application on KafkaJS, whose folder is the argument. lab/proofs/prove.py describes its settings and its output.

import { NAME, SERVERS, WORK, insist, isTransactional, report, rounds, times, tries } from './rounds.mjs'

const { Kafka, logLevel } = (await import(`${process.argv[2]}/index.js`)).default
const mechanism = process.env.MECHANISM
const sasl = mechanism ? { mechanism, username: 'proof', password: 'proof' } : undefined
const kafka = new Kafka({ brokers: SERVERS.split(','), logLevel: logLevel.NOTHING, sasl, ...times })

const produce = async () => {
  const transactions = isTransactional && { transactionalId: NAME, maxInFlightRequests: 1, idempotent: true }
  const producer = kafka.producer({ idempotent: WORK === 'idempotent', ...transactions, ...times })
  await insist(() => producer.connect())
  await rounds(() => isTransactional ? producer.transaction() : producer, (target, messages) => target.send({ topic: NAME, messages }))
}

// The library can only consume in a group.
const consume = async () => {
  const group = WORK === 'group' && { sessionTimeout: 6000, rebalanceTimeout: 6000, heartbeatInterval: 300 }
  const consumer = kafka.consumer({ groupId: NAME, maxWaitTimeInMs: 300, rackId: process.env.RACK, ...group, ...times })
  consumer.on(consumer.events.CRASH, ({ payload }) => report('poll', payload.error))
  await insist(() => consumer.connect())
  await insist(() => consumer.subscribe({ topics: [NAME], fromBeginning: true }))
  const eachMessage = async ({ topic, partition, message }) => {
    console.log(`record ${partition} ${message.value}`)
    const offset = String(Number(message.offset) + 1)
    if (group) await tries('commit', () => insist(() => consumer.commitOffsets([{ topic, partition, offset }])))
  }
  await consumer.run({ autoCommit: !group, eachMessage })
}

await tries('open', ['consumer', 'group'].includes(WORK) ? consume : produce)
