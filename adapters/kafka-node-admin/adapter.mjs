// Speaks the adapter protocol for the Admin, the Producer and the consumers of kafka-node.

import { createRequire } from 'node:module'

import { Say, inOrder, security, serve } from '../javascript/client.mjs'
import { Shown, toBytes, toText } from '../javascript/records.mjs'

const require = createRequire(process.argv[2] + '/')
const { Admin, Consumer, ConsumerGroup, KafkaClient, Producer } = require('kafka-node')
const { version } = require('kafka-node/package.json')

const types = new Map([[2, 'topic'], [4, 'broker']])

const settings = asked => {
  const { bootstrap, timeout_ms: limit } = asked
  const { login: sasl, tls: sslOptions } = security(asked)
  return {
    kafkaHost: bootstrap, connectTimeout: limit, requestTimeout: limit, connectRetryOptions: { retries: 1, minTimeout: 100 },
    sasl, sslOptions,
  }
}

const connect = make => asked => {
  const client = new KafkaClient(settings(asked))
  const made = make(client, asked)
  // The library reports some failures by callback and others by this event. Attribute an event to the current call.
  let fail = () => {}
  made.on('error', error => fail(error))
  const during = start => new Promise((resolve, reject) => {
    fail = reject
    start(resolve, reject)
  })
  const ready = new Promise(resolve => made.on('ready', resolve))
  const call = (method, ...given) =>
    during((resolve, reject) => made[method](...given, (error, shown) => (error ? reject(error) : resolve(shown))))
  return { call, ready: () => during(resolve => ready.then(resolve)), close: () => new Promise(resolve => client.close(resolve)) }
}

const describe = async ({ call }, { resources, synonyms }) => {
  const asked = resources.map(({ ResourceType, ResourceName, ConfigurationKeys }) => {
    if (!types.has(ResourceType)) throw new Say('unsupported', `no resource of type ${ResourceType}`)
    if (ConfigurationKeys?.length === 0) throw new Say('unsupported', 'an empty list of keys means all configs')
    return { resourceType: types.get(ResourceType), resourceName: ResourceName, configNames: ConfigurationKeys ?? [] }
  })
  const shown = await call('describeConfigs', { resources: asked, includeSynonyms: synonyms ?? false })
  const results = shown.map(result => ({
    ResourceType: Number(result.resourceType),
    ResourceName: result.resourceName,
    Configs: result.configEntries.map(config => ({
      Name: config.configName,
      Value: config.configValue,
      ReadOnly: config.readOnly,
      ConfigSource: config.configSource,
      IsSensitive: config.isSensitive,
      Synonyms: config.synonyms.map(one => ({
        Name: one.configSynonymName, Value: one.configSynonymValue, Source: Number(one.configSynonymSource),
      })),
    })),
  }))
  return { Results: inOrder(resources, results) }
}

// The library returns only the topics that failed.
const create = async ({ call }, { resources }) => {
  const topics = resources.map(one => ({
    topic: one.Name,
    partitions: one.NumPartitions,
    replicationFactor: one.ReplicationFactor,
    configEntries: one.Configs?.map(config => ({ name: config.Name, value: config.Value })),
  }))
  const failed = await call('createTopics', topics)
  return {
    Topics: resources.map(({ Name }) => {
      const found = failed.find(one => one.topic === Name)
      return found ? { Name, error: String(found.error) } : { Name, ErrorCode: 0 }
    }),
  }
}

const listTopics = async ({ call }) => {
  const [, { metadata }] = await call('listTopics')
  const partitions = topic => Object.values(topic).map(one => ({
    PartitionIndex: one.partition, LeaderId: one.leader, ReplicaNodes: one.replicas, IsrNodes: one.isr,
  }))
  return { Topics: Object.entries(metadata).map(([Name, topic]) => ({ Name, Partitions: partitions(topic) })) }
}

const listGroups = async ({ call }) => {
  const groups = await call('listGroups')
  return { Groups: Object.entries(groups).map(([GroupId, ProtocolType]) => ({ GroupId, ProtocolType })) }
}

const codecs = { gzip: 1 }

const produce = async ({ call, ready }, { resources, codec }) => {
  await ready()
  const payloads = resources.flatMap(({ Topic: topic, Partition: partition, Records }) => Records.map(record => ({
    topic, partition, key: toBytes(record.Key), messages: [toBytes(record.Value)], timestamp: record.Timestamp, attributes: codecs[codec] ?? 0,
  })))
  const offsets = await call('send', payloads)
  const results = Object.entries(offsets).flatMap(([Topic, partitions]) =>
    Object.entries(partitions).map(([partition, BaseOffset]) => ({ Topic, Partition: Number(partition), BaseOffset })))
  return { Responses: inOrder(resources, results) }
}

const consume = async (_, asked) => {
  const { resources, group } = asked
  const shown = new Shown(asked)
  const payloads = resources.map(one => ({ topic: one.Topic, partition: one.Partition, offset: one.Offset }))
  const options = { encoding: 'buffer', autoCommit: false, fetchMaxWaitMs: 100 }
  const consumer = group
    ? new ConsumerGroup({ ...settings(asked), ...options, groupId: group, fromOffset: 'earliest' }, resources.map(one => one.Topic))
    : new Consumer(new KafkaClient(settings(asked)), payloads, { ...options, fromOffset: true })
  consumer.on('error', error => shown.fail(error))
  consumer.on('offsetOutOfRange', error => shown.fail(error))
  const next = new Map()
  consumer.on('message', ({ topic, partition, offset, timestamp, key, value }) => {
    if (shown.isFull) return
    next.set(`${topic} ${partition}`, [topic, partition, offset + 1])
    shown.add(topic, partition, { Offset: offset, Timestamp: timestamp?.getTime(), Key: toText(key), Value: toText(value) })
  })
  const close = () => {
    for (const position of next.values()) consumer.setOffset(...position)
    return new Promise((resolve, reject) => consumer.close(Boolean(group && next.size), error => (error ? reject(error) : resolve())))
  }
  return shown.value(close, failure)
}

const failure = error => (error.errorCode > 0 ? { error: error.message, code: error.errorCode } : { error: String(error?.message ?? error) })

const shows = ['Value', 'ReadOnly', 'ConfigSource', 'IsSensitive', 'Synonyms', 'Source']
await serve({
  peer: 'kafka-node-admin',
  version,
  operations: {
    describe_configs: { keys: true, synonyms: true, shows, call: describe },
    create_topics: { shows: [], call: create },
    list_topics: {
      plain: true, tls: true, shows: ['Partitions', 'PartitionIndex', 'LeaderId', 'ReplicaNodes', 'IsrNodes'], call: listTopics,
    },
    list_groups: { shows: ['ProtocolType'], call: listGroups },
    produce: {
      gzip: true,
      timestamps: true,
      connect: connect((client, { timeout_ms: ackTimeoutMs }) => new Producer(client, { requireAcks: -1, ackTimeoutMs })),
      call: produce,
    },
    consume: { snappy: false, lz4: false, zstd: false, group: true, shows: [], connect: () => undefined, call: consume },
  },
  connect: connect(client => new Admin(client)),
  close: client => client.close(),
  failure,
})
