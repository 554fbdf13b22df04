// Speaks the adapter protocol for the admin client, the producer and the consumer of KafkaJS.

import { randomUUID } from 'node:crypto'
import { createRequire } from 'node:module'

import { Say, inOrder, security, serve } from '../javascript/client.mjs'
import { Shown, sendWithin, toBytes, toHeaders, toNumber, toObject, toText } from '../javascript/records.mjs'
import { sessions } from './sessions.mjs'

const require = createRequire(process.argv[2] + '/')
const { CompressionCodecs, CompressionTypes, ConfigResourceTypes, Kafka, logLevel } = require('kafkajs')
const { version } = require('kafkajs/package.json')

CompressionCodecs[CompressionTypes.Snappy] = require('kafkajs-snappy')
const codecs = { gzip: CompressionTypes.GZIP, snappy: CompressionTypes.Snappy }

// Each idle connection of the library restarts a timer with a negative delay, which Node.js runs after 1 ms. That takes 6% of
// a core in each process, so such timers get the 10 ms that the library waits when it has requests to send.
const { setTimeout: usualTimeout } = globalThis
globalThis.setTimeout = (callback, delay, ...rest) => usualTimeout(callback, delay < 0 ? 10 : delay, ...rest)

const topicAlreadyExists = 36
const types = Object.values(ConfigResourceTypes)

const kafka = asked => {
  const { bootstrap, timeout_ms: limit } = asked
  const { login: sasl, tls: ssl } = security(asked)
  // The library has a timeout per attempt, but none for a whole call.
  const retry = { retries: 1, initialRetryTime: 100, maxRetryTime: limit }
  return new Kafka({
    brokers: bootstrap.split(','), connectionTimeout: limit, requestTimeout: limit, retry, logLevel: logLevel.NOTHING, sasl, ssl,
  })
}

const connected = async client => {
  await client.connect()
  return client
}

const shown = result => ({
  ResourceType: result.resourceType,
  ResourceName: result.resourceName,
  ErrorCode: result.errorCode,
  ErrorMessage: result.errorMessage,
  Configs: result.configEntries?.map(config => ({
    Name: config.configName,
    Value: config.configValue,
    ReadOnly: config.readOnly,
    IsDefault: config.isDefault,
    ConfigSource: config.configSource,
    IsSensitive: config.isSensitive,
    Synonyms: config.configSynonyms?.map(one => ({ Name: one.configName, Value: one.configValue, Source: one.configSource })),
  })),
})

const type = ({ ResourceType }) => {
  if (!types.includes(ResourceType)) throw new Say('unsupported', `no resource of type ${ResourceType}`)
  return ResourceType
}

const describe = async (admin, { resources, synonyms }) => {
  const asked = resources.map(one => ({ type: type(one), name: one.ResourceName, configNames: one.ConfigurationKeys ?? undefined }))
  const answer = await admin.describeConfigs({ resources: asked, includeSynonyms: synonyms ?? false })
  return { Results: inOrder(resources, answer.resources.map(shown)) }
}

const alter = async (admin, { resources, validate_only: validateOnly }) => {
  const configs = one => one.Configs.map(config => ({ name: config.Name, value: config.Value }))
  const asked = resources.map(one => ({ type: type(one), name: one.ResourceName, configEntries: configs(one) }))
  const answer = await admin.alterConfigs({ resources: asked, validateOnly: validateOnly ?? false })
  return { Responses: inOrder(resources, answer.resources.map(shown)) }
}

// The call resolves on success, and to false if all topics exist. Otherwise its error names topics, or applies to all.
const ofTopics = async (topics, done) => {
  const shown = (name, code) => (code > 0 ? { Name: name, ErrorCode: code } : { Name: name, error: 'it failed' })
  try {
    const made = await done
    return topics.map(({ Name }) => ({ Name, ErrorCode: made === false ? topicAlreadyExists : 0 }))
  } catch (error) {
    if (!error.errors) throw error
    const of = name => error.errors.find(one => one.topic === name)
    return topics.map(({ Name }) => (of(Name) ? shown(Name, of(Name).code) : { Name, ErrorCode: 0 }))
  }
}

const create = async (admin, { resources, validate_only: validateOnly, timeout_ms: timeout }) => {
  const topics = resources.map(one => ({
    topic: one.Name,
    numPartitions: one.NumPartitions,
    replicationFactor: one.ReplicationFactor,
    configEntries: one.Configs?.map(config => ({ name: config.Name, value: config.Value })),
  }))
  const making = admin.createTopics({ topics, timeout, validateOnly: validateOnly ?? false, waitForLeaders: false })
  return { Topics: await ofTopics(resources, making) }
}

const remove = async (admin, { resources, timeout_ms: timeout }) =>
  ({ Responses: await ofTopics(resources, admin.deleteTopics({ topics: resources.map(one => one.Name), timeout })) })

const listGroups = async admin => {
  const { groups } = await admin.listGroups()
  return { Groups: groups.map(one => ({ GroupId: one.groupId, ProtocolType: one.protocolType })) }
}

// The library queries all partitions of a topic. If no record is at or after the timestamp, it returns the end offset.
const listOffsets = async (admin, { resources }) => {
  const results = []
  for (const { Topic, Partition, Timestamp } of resources) {
    if (Timestamp < -2) throw new Say('unsupported', 'the client supports only latest, earliest and timestamps')
    const all = await (Timestamp < 0 ? admin.fetchTopicOffsets(Topic) : admin.fetchTopicOffsetsByTimestamp(Topic, Timestamp))
    const found = all.find(one => one.partition === Partition)
    results.push(...(found ? [{ Topic, Partition, Offset: toNumber(Timestamp === -2 ? found.low : found.offset) }] : []))
  }
  return { Responses: inOrder(resources, results) }
}

const describeCluster = async admin => {
  const { brokers, controller, clusterId } = await admin.describeCluster()
  return {
    Brokers: brokers.map(one => ({ NodeId: one.nodeId, Host: one.host, Port: one.port })), ControllerId: controller ?? -1, ClusterId: clusterId,
  }
}

const producer = asked => {
  const { idempotent, transactional_id: transactionalId } = asked
  // Its documentation asks for these settings of a transactional producer.
  const settings = transactionalId ? { transactionalId, maxInFlightRequests: 1, idempotent: true } : { idempotent: idempotent ?? false }
  // Keep the default number of retries: a broker that has just started does not lead its partitions yet.
  const retry = { retries: 5, initialRetryTime: 300 }
  return connected(kafka(asked).producer({ ...settings, retry, allowAutoTopicCreation: false }))
}

const produce = async (producer, { resources, codec, transactional_id: id, abort, timeout_ms: timeout }) => {
  const message = (partition, { Key, Value, Headers, Timestamp }) => ({
    partition, key: toBytes(Key), value: toBytes(Value), headers: toObject(Headers), timestamp: Timestamp?.toString(),
  })
  const topicMessages = resources.map(one => ({ topic: one.Topic, messages: one.Records.map(record => message(one.Partition, record)) }))
  const transaction = id && (await producer.transaction())
  const sent = await sendWithin(transaction, abort, () =>
    (transaction || producer).sendBatch({ topicMessages, acks: -1, timeout, compression: codecs[codec] }))
  const results = sent.map(one => ({ Topic: one.topicName, Partition: one.partition, BaseOffset: toNumber(one.baseOffset) }))
  return { Responses: inOrder(resources, results) }
}

const consume = async (_, asked) => {
  const { resources, group, read_committed: isCommitted } = asked
  const shown = new Shown(asked)
  // The library can only consume in a group.
  const consumer = kafka(asked).consumer({
    groupId: group ?? `conform-${randomUUID()}`, readUncommitted: !isCommitted, maxWaitTimeInMs: 100, allowAutoTopicCreation: false,
  })
  consumer.on(consumer.events.CRASH, ({ payload }) => payload.restart || shown.fail(payload.error))
  const eachMessage = async ({ topic, partition, message }) => {
    shown.add(topic, partition, {
      Offset: toNumber(message.offset),
      Timestamp: toNumber(message.timestamp),
      Key: toText(message.key),
      Value: toText(message.value),
      Headers: toHeaders(message.headers),
    })
    // The consumer delivers no more records, and commits after this one.
    if (shown.isFull) consumer.stop()
  }
  const start = async () => {
    await consumer.connect()
    await consumer.subscribe({ topics: [...new Set(resources.map(one => one.Topic))], fromBeginning: true })
    const running = consumer.run({ autoCommit: group !== undefined, eachMessage })
    if (!group) {
      // The group has all partitions of a topic.
      consumer.pause(resources.map(one => ({ topic: one.Topic })))
      consumer.resume(resources.map(one => ({ topic: one.Topic, partitions: [one.Partition] })))
      for (const one of resources) consumer.seek({ topic: one.Topic, partition: one.Partition, offset: String(one.Offset) })
    }
    await running
  }
  start().catch(error => shown.fail(error))
  return shown.value(() => consumer.disconnect(), failure)
}

const failure = error => {
  // Unwrap the error that caused the retries.
  const cause = error.originalError ?? error.cause ?? error
  if (cause.name === 'KafkaJSServerDoesNotSupportApiKey') return { refused: cause.message }
  return cause.code > 0 ? { error: cause.message, code: cause.code } : { error: cause.message }
}

const shows = ['ErrorMessage', 'Value', 'ReadOnly', 'IsDefault', 'ConfigSource', 'IsSensitive', 'Synonyms', 'Source']
await serve({
  peer: 'kafkajs-admin',
  version,
  operations: {
    describe_configs: { keys: true, synonyms: true, shows, call: describe },
    alter_configs: { validate_only: true, call: alter },
    create_topics: { validate_only: true, shows: [], call: create },
    delete_topics: { shows: [], call: remove },
    list_topics: {
      plain: true, 'scram-sha-256': true, 'scram-sha-512': true, tls: true, shows: [],
      call: async admin => ({ Topics: (await admin.listTopics()).map(Name => ({ Name })) }),
    },
    list_groups: { shows: ['ProtocolType'], call: listGroups },
    list_offsets: { shows: ['Offset'], call: listOffsets },
    describe_cluster: { shows: ['Host', 'Port'], call: describeCluster },
    produce: {
      gzip: true, snappy: true, idempotent: true, transactional: true, headers: true, timestamps: true, connect: producer, call: produce,
    },
    consume: {
      lz4: false, zstd: false, read_committed: true, group: true, shows: ['Timestamp', 'Headers'], connect: () => undefined, call: consume,
    },
  },
  connect: asked => connected(kafka(asked).admin()),
  close: admin => admin.disconnect(),
  failure,
  sessions: sessions(require('kafkajs')),
})
