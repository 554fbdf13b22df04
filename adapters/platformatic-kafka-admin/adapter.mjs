// Speaks the adapter protocol for the Admin, the Producer and the Consumer of @platformatic/kafka.

import { randomUUID } from 'node:crypto'
import { readFileSync } from 'node:fs'

import { Say, inOrder, named, security, serve } from '../javascript/client.mjs'
import { Shown, sendWithin, toBytes, toNumber, toText } from '../javascript/records.mjs'
import { sessions } from './sessions.mjs'

const folder = process.argv[2]
const { Admin, COOPERATIVE_STICKY_ASSIGNOR, Consumer, Producer, baseOptionsSchema } = await import(`${folder}/dist/index.js`)
const { version } = JSON.parse(readFileSync(`${folder}/package.json`))

const settings = asked => {
  const { bootstrap, timeout_ms: limit } = asked
  const { login: sasl, tls } = security(asked)
  return {
    clientId: 'conform', bootstrapBrokers: bootstrap.split(','), timeout: limit, connectTimeout: limit, requestTimeout: limit,
    retries: 1, retryDelay: 100, sasl, tls,
  }
}

// Errors form a tree. One of them may hold the broker's whole response, with each resource's error.
const within = (error, test) => {
  if (!error || typeof error !== 'object') return undefined
  if (test(error)) return error
  for (const inner of [...(error.errors ?? []), error.cause]) {
    const found = within(inner, test)
    if (found) return found
  }
}

const results = async (resources, field, done, shown) => {
  try {
    return { [field]: inOrder(resources, shown(await done)) }
  } catch (error) {
    const answer = within(error, one => one.response?.[field.toLowerCase()])?.response
    if (!answer) throw error
    return { [field]: inOrder(resources, named(answer)[field]) }
  }
}

// A call that returns nothing succeeded for all resources.
const allDone = resources => () =>
  resources.map(({ Name, ResourceType, ResourceName }) => ({ ...(Name ? { Name } : { ResourceType, ResourceName }), ErrorCode: 0 }))

const configs = one => one.Configs.map(({ Name: name, Value: value, ConfigOperation }) => ({ name, value, configOperation: ConfigOperation }))

const describe = (admin, { resources, synonyms, documentation }) => {
  const asked = resources.map(one => ({
    resourceType: one.ResourceType, resourceName: one.ResourceName, configurationKeys: one.ConfigurationKeys ?? null,
  }))
  const options = { resources: asked, includeSynonyms: synonyms ?? false, includeDocumentation: documentation ?? false }
  return results(resources, 'Results', admin.describeConfigs(options), named)
}

const alter = method => (admin, { resources, validate_only: validateOnly }) => {
  const asked = resources.map(one => ({ resourceType: one.ResourceType, resourceName: one.ResourceName, configs: configs(one) }))
  return results(resources, 'Responses', admin[method]({ resources: asked, validateOnly: validateOnly ?? false }), allDone(resources))
}

const create = (admin, { resources }) => {
  if (resources.some(one => JSON.stringify(one.Configs) !== JSON.stringify(resources[0].Configs))) {
    throw new Say('unsupported', 'all topics of a call get the same configs')
  }
  const topics = resources.map(one => ({ topic: one.Name, partitions: one.NumPartitions, replicas: one.ReplicationFactor }))
  const configs = resources[0].Configs?.map(({ Name: name, Value: value }) => ({ name, value }))
  const shown = made => made.map(({ id, name, partitions, replicas }) => ({
    Name: name, ErrorCode: 0, TopicId: id, NumPartitions: partitions, ReplicationFactor: replicas,
  }))
  return results(resources, 'Topics', admin.createTopics({ topics, configs }), shown)
}

const remove = (admin, { resources }) =>
  results(resources, 'Responses', admin.deleteTopics({ topics: resources.map(one => one.Name) }), allDone(resources))

const listGroups = async admin => {
  const groups = [...(await admin.listGroups()).values()]
  // The library reports a missing state as 'Unknown'.
  const state = one => (one.state === 'Unknown' ? undefined : one.state)
  return { Groups: groups.map(one => ({ GroupId: one.id, ProtocolType: one.protocolType, GroupState: state(one), GroupType: one.groupType })) }
}

const listOffsets = async (admin, { resources }) => {
  const topics = [...new Set(resources.map(one => one.Topic))].map(name => ({
    name,
    partitions: resources.filter(one => one.Topic === name).map(one => ({ partitionIndex: one.Partition, timestamp: BigInt(one.Timestamp) })),
  }))
  const shown = list => list.flatMap(topic => topic.partitions.map(one => ({
    Topic: topic.name, Partition: one.partitionIndex, ErrorCode: one.errorCode ?? 0,
    Offset: toNumber(one.offset), Timestamp: toNumber(one.timestamp), LeaderEpoch: one.leaderEpoch,
  })))
  try {
    return { Responses: inOrder(resources, shown(await admin.listOffsets({ topics }))) }
  } catch (error) {
    const answer = within(error, one => one.response?.topics)?.response
    if (!answer) throw error
    return { Responses: inOrder(resources, shown(answer.topics)) }
  }
}

const producer = asked => {
  const { idempotent, transactional_id: transactionalId, timeout_ms: limit } = asked
  const isIdempotent = Boolean(idempotent || transactionalId)
  // An idempotent producer treats fewer than two retries as unlimited. Retries are nested, so each attempt gets a share
  // of the timeout.
  const retries = isIdempotent ? 2 : 1
  const requestTimeout = limit / 2 / retries
  return new Producer({
    ...settings(asked), retries, requestTimeout, acks: -1, autocreateTopics: false, idempotent: isIdempotent, transactionalId,
  })
}

const produce = async (producer, { resources, codec = 'none', transactional_id: id, abort }) => {
  const messages = resources.flatMap(({ Topic: topic, Partition: partition, Records }) => Records.map(record => ({
    topic,
    partition,
    key: toBytes(record.Key),
    value: toBytes(record.Value),
    headers: new Map(record.Headers?.map(one => [toBytes(one.Key), toBytes(one.Value)])),
    timestamp: record.Timestamp === undefined ? undefined : BigInt(record.Timestamp),
  })))
  const transaction = id && (await producer.beginTransaction())
  const { offsets } = await sendWithin(transaction, abort, () => (transaction || producer).send({ messages, acks: -1, compression: codec }))
  const results = offsets.map(one => ({ Topic: one.topic, Partition: one.partition, BaseOffset: toNumber(one.offset) }))
  return { Responses: inOrder(resources, results) }
}

const consume = async (_, asked) => {
  const { resources, group, read_committed: isCommitted } = asked
  const shown = new Shown(asked)
  const topics = [...new Set(resources.map(one => one.Topic))]
  // The library can only consume in a group. Without a custom assigner, it reads all partitions of a topic.
  const ofTopic = topic => resources.filter(one => one.Topic === topic).map(one => one.Partition)
  const assignments = new Map(topics.map(topic => [topic, { topic, partitions: ofTopic(topic) }]))
  const offsets = resources.map(one => ({ topic: one.Topic, partition: one.Partition, offset: BigInt(one.Offset ?? 0) }))
  const begin = group
    ? { mode: 'committed', fallbackMode: 'earliest' }
    : { mode: 'manual', offsets, partitionAssigner: memberId => [{ memberId, assignments }] }
  const consumer = new Consumer({ ...settings(asked), groupId: group ?? `conform-${randomUUID()}`, autocreateTopics: false })
  const last = new Map()
  const start = async () => {
    const stream = await consumer.consume({ topics, ...begin, autocommit: false, isolationLevel: isCommitted ? 1 : 0, maxWaitTime: 100 })
    stream.on('error', error => shown.fail(error))
    stream.on('data', message => {
      if (shown.isFull) return
      last.set(`${message.topic} ${message.partition}`, message)
      shown.add(message.topic, message.partition, {
        Offset: toNumber(message.offset),
        Timestamp: toNumber(message.timestamp),
        Key: toText(message.key),
        Value: toText(message.value),
        Headers: message.headerEntries.map(([key, value]) => ({ Key: toText(key), Value: toText(value) })),
      })
    })
  }
  start().catch(error => shown.fail(error))
  const close = async () => {
    try {
      if (group) await Promise.all([...last.values()].map(message => message.commit()))
    } finally {
      await consumer.close(true)
    }
  }
  return shown.value(close, failure)
}

const failure = error => {
  if (within(error, one => one.code === 'PLT_KFK_UNSUPPORTED_API')) return { refused: error.message }
  const ofBroker = within(error, one => one.apiCode > 0)
  return ofBroker ? { error: ofBroker.message, code: ofBroker.apiCode } : { error: `${error.name}: ${error.message}` }
}

const ofConfigs = [
  'ErrorMessage', 'Value', 'ReadOnly', 'ConfigSource', 'IsSensitive', 'Synonyms', 'Source', 'ConfigType', 'Documentation',
]
await serve({
  peer: 'platformatic-kafka-admin',
  version,
  operations: {
    describe_configs: { keys: true, synonyms: true, documentation: true, shows: ofConfigs, call: describe },
    alter_configs: { validate_only: true, call: alter('alterConfigs') },
    incremental_alter_configs: { validate_only: true, call: alter('incrementalAlterConfigs') },
    create_topics: { shows: ['TopicId', 'NumPartitions', 'ReplicationFactor'], call: create },
    delete_topics: { shows: [], call: remove },
    list_topics: {
      plain: true, 'scram-sha-256': true, 'scram-sha-512': true, tls: true, shows: [],
      call: async admin => ({ Topics: (await admin.listTopics({ includeInternals: true })).map(Name => ({ Name })) }),
    },
    list_groups: { shows: ['ProtocolType', 'GroupState', 'GroupType'], call: listGroups },
    list_offsets: { shows: ['Offset', 'Timestamp', 'LeaderEpoch'], call: listOffsets },
    produce: {
      gzip: true, snappy: true, lz4: true, zstd: true, idempotent: true, transactional: true, headers: true, timestamps: true,
      connect: producer, call: produce,
    },
    consume: { read_committed: true, group: true, shows: ['Timestamp', 'Headers'], connect: () => undefined, call: consume },
  },
  connect: asked => new Admin(settings(asked)),
  close: admin => admin.close(),
  failure,
  sessions: sessions({ COOPERATIVE_STICKY_ASSIGNOR, Consumer, Producer, baseOptionsSchema }),
})
