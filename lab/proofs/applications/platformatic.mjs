// A plain application on @platformatic/kafka, whose folder is the argument. lab/proofs/prove.py describes its settings and its output.

import { NAME, SERVERS, WORK, insist, isTransactional, report, rounds, times, tries } from './rounds.mjs'

const { Consumer, Producer } = await import(`${process.argv[2]}/dist/index.js`)
const shared = { clientId: 'proof', bootstrapBrokers: SERVERS.split(','), ...times }

const newProducer = () => new Producer({ ...shared, acks: -1, idempotent: true, transactionalId: NAME })

const commitInTransaction = async (producer, consumer, message) => {
  const transaction = await producer.beginTransaction()
  await transaction.addConsumer(consumer)
  await (await tries('send_offsets', () => transaction.addOffset(message)) ? transaction.commit() : transaction.abort())
}

const transact = () => {
  const producer = newProducer()
  return rounds(() => producer.beginTransaction(), (transaction, messages) => transaction.send({ messages }))
}

const produce = () => {
  const producer = new Producer({ ...shared, acks: -1 })
  return rounds(() => producer, (_, messages) => producer.send({ messages }))
}

// The library can only consume in a group.
const consume = async () => {
  const classic = { sessionTimeout: 6000, rebalanceTimeout: 6000, heartbeatInterval: 300 }
  const group = { group: classic, 'new-group': { groupProtocol: 'consumer' } }[WORK.replace('copy', 'group')]
  const producer = WORK.endsWith('copy') && newProducer()
  const consumer = new Consumer({ ...shared, groupId: NAME, clientRack: process.env.RACK, ...group })
  consumer.on('error', error => report('poll', error))
  consumer.on('consumer:heartbeat:error', ({ error }) => report('poll', error))
  const maxWaitTime = Number(process.env.FETCH_WAIT_MS ?? 500)
  const settings = { topics: [NAME], mode: 'committed', fallbackMode: 'earliest', autocommit: false, maxWaitTime }
  for await (const message of await insist(() => consumer.consume(settings))) {
    console.log(`record ${message.partition} ${message.value}`)
    if (producer) await commitInTransaction(producer, consumer, message)
    else if (group) await tries('commit', () => insist(() => message.commit()))
  }
}

if (isTransactional) await tries('open', transact)
else if (WORK === 'producer') await tries('open', produce)
else await tries('poll', consume)
