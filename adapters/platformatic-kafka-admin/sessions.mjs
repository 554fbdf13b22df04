// Sessions of the Producer and the Consumer of @platformatic/kafka.

import { randomUUID } from 'node:crypto'

import { security } from '../javascript/client.mjs'
import { toBytes, toNumber } from '../javascript/records.mjs'
import { Inbox, Sessions, byTopic, fetchWait, given, logins, producerSession, received } from '../javascript/sessions.mjs'

const usualFetchWait = 5000
const usualSessionTimeout = 60_000

// Errors form a tree. Its leaves have the causes.
const leaves = error => {
  const inner = [...(error.errors ?? []), error.cause].filter(one => one instanceof Error)
  return inner.length ? inner.flatMap(leaves) : [error]
}

const failure = error => {
  const causes = leaves(error)
  const messages = new Set([error, ...causes].map(one => one.message))
  const code = causes.findLast(one => one.apiCode)?.apiCode
  return given({ error: [...messages].join(' '), code, retriable: error.canRetry || undefined })
}

const shared = asked => {
  const { login: sasl, tls } = security(asked)
  const { bootstrap, request_timeout_ms: requestTimeout, metadata_age_ms: metadataMaxAge } = asked
  return { clientId: 'conform', bootstrapBrokers: bootstrap.split(','), requestTimeout, metadataMaxAge, sasl, tls }
}

const batches = result => (result?.offsets ?? []).map(one => ({ Topic: one.topic, Partition: one.partition, Offset: toNumber(one.offset) }))

const write = async (target, records) => {
  const messages = records.map(({ Topic, Partition, Key, Value, Headers }) => given({
    topic: Topic,
    partition: Partition ?? undefined,
    key: toBytes(Key) ?? undefined,
    value: toBytes(Value) ?? undefined,
    headers: Headers && new Map(Headers.map(one => [toBytes(one.Key), toBytes(one.Value)])),
  }))
  return batches(await target.send({ messages, acks: -1 }))
}

// The library commits offsets in a transaction only for the messages of a group member, so it has `member_offsets` alone.
const sendOffsets = async (transaction, { offsets }, member) => {
  await transaction.addConsumer(member.consumer)
  // The call takes the member from a message, and commits the offset after it.
  for (const { Topic: topic, Partition: partition, Offset } of offsets) {
    await transaction.addOffset({ ...member.lastMessage(), topic, partition, offset: BigInt(Offset - 1) })
  }
}

const lookedUp = (offsets, { Topic, Partition }) => {
  const offset = offsets.get(Topic)?.[Partition]
  return { Offset: offset >= 0 ? toNumber(offset) : null }
}

const openProducer = ({ Producer }, asked) => {
  const { transactional_id: transactionalId, compression } = asked
  const idempotent = Boolean(asked.idempotent) || transactionalId !== undefined
  const producer = new Producer(given({ ...shared(asked), acks: -1, idempotent, transactionalId, compression }))
  const writtenDespite = error => batches(error.produced).filter(one => one.Offset >= 0)
  return producerSession({
    asked, producer, write, writtenDespite, sendOffsets, start: () => producer.beginTransaction(), close: () => producer.close(), failure,
  })
}

const openConsumer = ({ Consumer, COOPERATIVE_STICKY_ASSIGNOR }, asked) => {
  const isCooperative = asked.assignor === 'cooperative_sticky'
  const { group, protocol, read_committed: isCommitted, session_timeout_ms: sessionTimeout, rebalance_timeout_ms: inRebalance } = asked
  const inbox = new Inbox()
  // The last message that a poll has returned.
  let lastMessage
  let isClosed = false
  const consumer = new Consumer(given({
    ...shared(asked),
    groupId: group ?? `conform-${randomUUID()}`,
    groupProtocol: protocol,
    protocols: isCooperative ? [{ name: COOPERATIVE_STICKY_ASSIGNOR, version: 3 }] : undefined,
    clientRack: asked.rack,
    sessionTimeout,
    heartbeatInterval: asked.heartbeat_ms,
    // It may not be below the session timeout.
    rebalanceTimeout: inRebalance && Math.max(inRebalance, sessionTimeout ?? usualSessionTimeout),
  }))
  consumer.on('error', error => inbox.fail(failure(error)))
  // In the protocol of KIP-848, only this event tells of a heartbeat that no retry mends.
  consumer.on('consumer:heartbeat:error', ({ error }) => {
    if (protocol === 'consumer' && !leaves(error).some(one => one.canRetry)) inbox.fail(failure(error))
  })

  const start = options => {
    const isolationLevel = isCommitted === undefined ? undefined : Number(isCommitted)
    const settings = given({ ...options, fallbackMode: 'earliest', autocommit: false, isolationLevel, maxWaitTime: fetchWait(asked, usualFetchWait) })
    const run = async () => {
      for await (const message of await consumer.consume(settings)) {
        const record = received(message.topic, message.partition, message)
        if (!isClosed) await inbox.hold([record], [message], () => (lastMessage = message))
      }
    }
    run().catch(error => {
      inbox.fail(failure(error))
      inbox.end(error)
    })
  }

  return {
    consumer,
    lastMessage: () => lastMessage,
    // The library can only consume in a group. The consumer is alone in a new one, and assigns the partitions to itself.
    assign: ({ partitions }) => {
      const assignments = new Map(byTopic(partitions).map(([topic, all]) => [topic, { topic, partitions: all.map(one => one.Partition) }]))
      const offsets = partitions.map(one => ({ topic: one.Topic, partition: one.Partition, offset: BigInt(one.Offset) }))
      start({ topics: [...assignments.keys()], mode: 'manual', offsets, partitionAssigner: memberId => [{ memberId, assignments }] })
    },
    subscribe: ({ topics }) => {
      // In the protocol of KIP-848, the events name no partitions.
      if (protocol !== 'consumer') {
        if (!isCooperative) consumer.on('consumer:group:rebalance', () => inbox.gaveUp('revoked'))
        consumer.on('consumer:group:join', ({ assignments }) =>
          inbox.assigned(assignments.flatMap(one => one.partitions.map(Partition => ({ Topic: one.topic, Partition })))))
      }
      start({ topics, mode: 'committed' })
    },
    poll: ({ timeout_ms: limit }) => inbox.poll(limit),
    commit: () => inbox.commit(last => Promise.all(last.map(one => one.source.commit()))),
    committed: async at => lookedUp(await consumer.listCommittedOffsets({ topics: [{ topic: at.Topic, partitions: [at.Partition] }] }), at),
    end_offset: async at => lookedUp(await consumer.listOffsets({ topics: [at.Topic], partitions: { [at.Topic]: [at.Partition] } }), at),
    close: () => {
      isClosed = true
      inbox.drop()
      return consumer.close(true)
    },
  }
}

// There is no `auto_commit`: the library commits what it has fetched, even before its application has read that.
export const sessions = library => new Sessions({
  features: [
    'producer', 'idempotent', 'transactions', 'consumer', 'read_committed', 'group', 'consumer_protocol', ...logins,
    'compression', 'member_offsets', 'committed', 'end_offset', 'topics', 'roundrobin',
    ...('clientRack' in library.baseOptionsSchema.properties ? ['rack'] : []),
    ...(library.COOPERATIVE_STICKY_ASSIGNOR ? ['cooperative_sticky'] : []),
  ],
  producer: asked => openProducer(library, asked),
  consumer: asked => openConsumer(library, asked),
  failure,
})
