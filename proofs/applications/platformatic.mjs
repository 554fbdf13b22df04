// A plain application on @platformatic/kafka, whose folder is the argument. docs/session-proofs.md describes its settings and its output.

import { NAME, SERVERS, WORK, insist, isTransactional, report, rounds, times, tries } from './rounds.mjs'

const { Consumer, Producer } = await import(`${process.argv[2]}/dist/index.js`)
const shared = { clientId: 'proof', bootstrapBrokers: SERVERS.split(','), ...times }

const transact = () => {
  const producer = new Producer({ ...shared, acks: -1, idempotent: true, transactionalId: NAME })
  return rounds(() => producer.beginTransaction(), (transaction, messages) => transaction.send({ messages }))
}

// The library can only consume in a group.
const consume = async () => {
  const group = { group: { sessionTimeout: 6000, rebalanceTimeout: 6000, heartbeatInterval: 300 }, 'new-group': { groupProtocol: 'consumer' } }[WORK]
  const consumer = new Consumer({ ...shared, groupId: NAME, ...group })
  consumer.on('error', error => report('poll', error))
  consumer.on('consumer:heartbeat:error', ({ error }) => report('poll', error))
  const settings = { topics: [NAME], mode: 'committed', fallbackMode: 'earliest', autocommit: false, maxWaitTime: 500 }
  for await (const message of await insist(() => consumer.consume(settings))) {
    console.log(`record ${message.partition} ${message.value}`)
    if (group) await tries('commit', () => insist(() => message.commit()))
  }
}

await (isTransactional ? tries('open', transact) : tries('poll', consume))
