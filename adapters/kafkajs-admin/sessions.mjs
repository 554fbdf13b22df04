// Sessions of the producer and the consumer of KafkaJS.

import { randomUUID } from 'node:crypto'

import { security } from '../javascript/client.mjs'
import { toBytes, toNumber, toObject } from '../javascript/records.mjs'
import { Inbox, Sessions, byTopic, fetchWait, given, logins, placeOf, producerSession, received } from '../javascript/sessions.mjs'

// The library sleeps this long for a node without partitions, and closes only after that. Its default is 5000, but the suite's
// server ends each fetch after 500 ms.
const longestFetchWait = 500
const usualHeartbeat = 3000

const failure = (error, op) => {
  // The error that caused the retries has the broker's code.
  let cause = error
  while (cause.originalError ?? cause.cause) cause = cause.originalError ?? cause.cause
  const code = [error, cause].find(one => Number.isInteger(one.code))?.code
  // The library allows one attempt to end a transaction, whatever the error says.
  const isRetriable = error.retriable && !op?.endsWith('_transaction')
  return given({ error: `${error.name}: ${error.message}`, code, retriable: isRetriable || undefined })
}

const connected = async client => {
  try {
    await client.connect()
  } catch (error) {
    client.disconnect().catch(() => {})
    throw error
  }
  return client
}

const kafka = ({ Kafka, logLevel }, asked) => {
  const { login: sasl, tls: ssl } = security(asked)
  return new Kafka(given({ brokers: asked.bootstrap.split(','), requestTimeout: asked.request_timeout_ms, logLevel: logLevel.NOTHING, sasl, ssl }))
}

const writer = compression => async (target, records) => {
  const message = ({ Partition, Key, Value, Headers }) =>
    ({ partition: Partition ?? undefined, key: toBytes(Key), value: toBytes(Value), headers: toObject(Headers) })
  const topicMessages = byTopic(records).map(([topic, all]) => ({ topic, messages: all.map(message) }))
  const written = await target.sendBatch({ topicMessages, acks: -1, compression })
  return written.map(one => ({ Topic: one.topicName, Partition: one.partition, Offset: toNumber(one.baseOffset) }))
}

const sendOffsets = (transaction, { group, offsets }) => {
  const position = one => ({ partition: one.Partition, offset: String(one.Offset) })
  const topics = byTopic(offsets).map(([topic, all]) => ({ topic, partitions: all.map(position) }))
  return transaction.sendOffsets({ consumerGroupId: group, topics })
}

const openProducer = async (library, asked) => {
  const { idempotent, transactional_id: transactionalId, metadata_age_ms: metadataMaxAge } = asked
  // Its documentation asks for these settings of a transactional producer.
  const settings = transactionalId === undefined ? { idempotent } : { transactionalId, maxInFlightRequests: 1, idempotent: true }
  const producer = await connected(kafka(library, asked).producer(given({ ...settings, metadataMaxAge })))
  const write = writer(asked.compression === 'gzip' ? library.CompressionTypes.GZIP : undefined)
  return producerSession({ asked, producer, write, start: () => producer.transaction(), sendOffsets, close: () => producer.disconnect(), failure })
}

// The library can only consume in a group. For `assign`, the consumer is alone in a new one, and this assigner gives it the
// partitions of `positions`.
const fixedAssigner = ({ AssignerProtocol: { MemberAssignment, MemberMetadata } }, positions) => () => ({
  name: 'Fixed',
  version: 0,
  protocol: ({ topics }) => ({ name: 'Fixed', metadata: MemberMetadata.encode({ version: 0, topics }) }),
  assign: async ({ members }) => {
    const assignment = Object.fromEntries(byTopic([...positions.values()]).map(([topic, all]) => [topic, all.map(one => one.Partition)]))
    return members.map(({ memberId }) => ({ memberId, memberAssignment: MemberAssignment.encode({ version: 0, assignment }) }))
  },
})

const openConsumer = async (library, asked) => {
  const { group, read_committed: isCommitted, heartbeat_ms: heartbeatInterval = usualHeartbeat } = asked
  const inbox = new Inbox()
  // After `assign`, the next offset of each partition. A consumer forgets its own when it joins again.
  const positions = new Map()
  let hasJoined = false
  let isClosed = false
  const consumer = await connected(kafka(library, asked).consumer(given({
    groupId: group ?? `conform-${randomUUID()}`,
    partitionAssigners: group === undefined ? [fixedAssigner(library, positions)] : undefined,
    metadataMaxAge: asked.metadata_age_ms,
    rackId: asked.rack,
    readUncommitted: isCommitted === undefined ? undefined : !isCommitted,
    sessionTimeout: asked.session_timeout_ms,
    rebalanceTimeout: asked.rebalance_timeout_ms,
    heartbeatInterval,
    // The library sends heartbeats only between fetches.
    maxWaitTimeInMs: Math.min(fetchWait(asked, longestFetchWait), asked.heartbeat_ms ?? Infinity),
  })))
  const seek = ({ Topic: topic, Partition: partition, Offset }) => consumer.seek({ topic, partition, offset: String(Offset) })
  const moved = ({ Topic, Partition }, Offset) => {
    const position = positions.get(placeOf({ Topic, Partition }))
    if (position) position.Offset = Offset
  }

  consumer.on(consumer.events.GROUP_JOIN, ({ payload: { memberAssignment } }) => {
    hasJoined = true
    if (positions.size) {
      // The library also joins after a leader has moved, while it holds records. They would come again after the seek.
      inbox.drop()
      return positions.forEach(seek)
    }
    inbox.assigned(Object.entries(memberAssignment).flatMap(([Topic, all]) => all.map(Partition => ({ Topic, Partition }))))
  })
  consumer.on(consumer.events.STOP, () => (hasJoined = false))
  consumer.on(consumer.events.REBALANCING, () => inbox.gaveUp('revoked'))
  consumer.on(consumer.events.CRASH, ({ payload: { error, restart } }) => {
    inbox.gaveUp('lost')
    inbox.fail(given({ ...failure(error), retriable: restart || undefined }))
    if (!restart) inbox.end(error)
  })

  const eachBatch = async ({ batch: { topic, partition, messages }, resolveOffset, heartbeat, isRunning, isStale }) => {
    if (isClosed || !isRunning() || isStale()) return
    const place = { Topic: topic, Partition: partition }
    const held = inbox.hold(messages.map(message => received(topic, partition, message)), messages, ({ offset }) => {
      resolveOffset(offset)
      moved(place, toNumber(offset) + 1)
    })
    // A slow handler must send the heartbeats, and must pass on their error. The library then fetches the other records again.
    const isDone = () => new Promise(resolve => {
      setTimeout(resolve, heartbeatInterval, false)
      held.then(() => resolve(true))
    })
    try {
      while (!(await isDone())) await heartbeat()
    } finally {
      inbox.drop(place)
    }
  }
  const start = async topics => {
    await consumer.subscribe({ topics, fromBeginning: true })
    const commits = given({ autoCommit: asked.auto_commit_ms !== undefined, autoCommitInterval: asked.auto_commit_ms })
    consumer.run({ ...commits, eachBatchAutoResolve: false, eachBatch }).catch(error => inbox.fail(failure(error)))
  }

  return {
    assign: ({ partitions }) => {
      for (const one of partitions) positions.set(placeOf(one), { ...one })
      return start(byTopic(partitions).map(([topic]) => topic))
    },
    // The library matches a pattern only once, against the topics that exist now.
    subscribe: ({ topics, pattern }) => start(pattern === undefined ? topics : [new RegExp(pattern)]),
    poll: ({ timeout_ms: limit }) => inbox.poll(limit),
    seek: to => {
      moved(to, to.Offset)
      // Until it has joined, the library refuses the call. The join then goes to the new position.
      if (hasJoined || !positions.size) seek(to)
      inbox.drop(to)
    },
    commit: () => inbox.commit(last =>
      consumer.commitOffsets(last.map(one => ({ topic: one.Topic, partition: one.Partition, offset: String(one.Offset + 1) })))),
    close: () => {
      isClosed = true
      inbox.drop()
      return consumer.disconnect()
    },
  }
}

// The library's only assignor is `roundrobin`.
// There is no `pause`: the library's only stops new fetches, so the batches in its queue still come.
export const sessions = library => new Sessions({
  features: [
    'producer', 'idempotent', 'transactions', 'send_offsets', 'consumer', 'seek', 'read_committed', 'group', ...logins,
    'compression', 'auto_commit', 'pattern', 'rack', 'topics', 'roundrobin',
  ],
  producer: asked => openProducer(library, asked),
  consumer: asked => openConsumer(library, asked),
  failure,
})
