// Speaks the adapter protocol for the producer and the consumer of KafkaTS, and for its Cluster, which sends any
// request: it has no admin client of its own.

import { Console } from 'node:console'
import { createRequire } from 'node:module'

import { Say, inOrder, named, security, serve } from '../javascript/client.mjs'
import { Shown, toBytes, toHeaders, toNumber, toObject, toText } from '../javascript/records.mjs'

const require = createRequire(process.argv[2] + '/')
const { API, KafkaTSApiError, createKafkaClient, saslPlain, saslScramSha256, saslScramSha512, setLogger } = require('kafka-ts')
// `startConsumer` retries forever and returns its Consumer only after it has started, so we could not close it.
const { Consumer } = require('kafka-ts/dist/consumer/consumer')
const { version } = require('kafka-ts/package.json')

// Standard output is for replies only.
setLogger(new Console(process.stderr))

const mechanisms = { PLAIN: saslPlain, 'SCRAM-SHA-256': saslScramSha256, 'SCRAM-SHA-512': saslScramSha512 }

const kafka = asked => {
  const { bootstrap, timeout_ms: limit } = asked
  const { login, tls: ssl } = security(asked)
  const sasl = login && mechanisms[login.mechanism](login)
  const bootstrapServers = bootstrap.split(',').map(server => ({ host: server.split(':')[0], port: Number(server.split(':')[1]) }))
  return createKafkaClient({ clientId: 'conform', bootstrapServers, requestTimeout: limit, connectTimeout: limit, sasl, ssl })
}

const connect = async asked => {
  const cluster = kafka(asked).createCluster()
  await cluster.connect()
  return cluster
}

// An error has the broker's whole response, with the error of each resource.
const answer = async request => {
  try {
    return named(await request)
  } catch (error) {
    if (error instanceof KafkaTSApiError && !error.response.errorCode) return named(error.response)
    throw error
  }
}

// A broker answers for its own configs only.
const isOfBroker = ({ ResourceType }) => ResourceType === 4 || ResourceType === 8
const ofResources = async (cluster, api, field, resources, ask) => {
  const others = resources.filter(one => !isOfBroker(one))
  const calls = [
    ...(others.length ? [[others, cluster.sendRequest]] : []),
    ...resources.filter(isOfBroker).map(one => [[one], cluster.sendRequestToNode(Number(one.ResourceName))]),
  ]
  const answers = await Promise.all(calls.map(([resources, send]) => answer(send(api, ask(resources)))))
  return { [field]: inOrder(resources, answers.flatMap(one => one[field])) }
}

const resource = one => ({ resourceType: one.ResourceType, resourceName: one.ResourceName })
const configs = one => (one.Configs ?? []).map(({ Name: name, Value: value, ConfigOperation }) => ({ name, value, configOperation: ConfigOperation }))

// As in the library's documentation, topics are created and deleted through the controller.
const toController = async cluster => {
  const { controllerId } = await cluster.sendRequest(API.METADATA, { topics: [] })
  return cluster.sendRequestToNode(controllerId)
}

const describe = (cluster, { resources, synonyms, documentation }) =>
  ofResources(cluster, API.DESCRIBE_CONFIGS, 'Results', resources, some => ({
    resources: some.map(one => ({ ...resource(one), configurationKeys: one.ConfigurationKeys ?? null })),
    includeSynonyms: synonyms ?? false,
    includeDocumentation: documentation ?? false,
  }))

const alter = api => (cluster, { resources, validate_only: validateOnly }) =>
  ofResources(cluster, api, 'Responses', resources, some => ({
    resources: some.map(one => ({ ...resource(one), configs: configs(one) })),
    validateOnly: validateOnly ?? false,
  }))

const create = async (cluster, { resources, validate_only: validateOnly, timeout_ms: timeoutMs }) => {
  const topics = resources.map(one => ({
    name: one.Name, numPartitions: one.NumPartitions, replicationFactor: one.ReplicationFactor, assignments: [], configs: configs(one),
  }))
  const send = await toController(cluster)
  const done = await answer(send(API.CREATE_TOPICS, { topics, timeoutMs, validateOnly: validateOnly ?? false }))
  return { Topics: inOrder(resources, done.Topics.map(({ Name, ErrorCode, ErrorMessage }) => ({ Name, ErrorCode, ErrorMessage }))) }
}

const remove = async (cluster, { resources, timeout_ms: timeoutMs }) => {
  const topics = resources.map(one => ({ name: one.Name, topicId: null }))
  const send = await toController(cluster)
  return { Responses: inOrder(resources, (await answer(send(API.DELETE_TOPICS, { topics, timeoutMs }))).Responses) }
}

const listTopics = async cluster => {
  const { Topics } = await answer(cluster.sendRequest(API.METADATA, { topics: null }))
  // The library's ids have no hyphens. Its authorized operations hold the value for "not requested".
  const id = text => text?.replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-')
  return { Topics: Topics.map(({ TopicAuthorizedOperations, ...topic }) => ({ ...topic, TopicId: id(topic.TopicId) })) }
}

// Each broker lists the groups that it coordinates.
const listGroups = async cluster => {
  const { brokers } = await cluster.sendRequest(API.METADATA, { topics: [] })
  const lists = await Promise.all(brokers.map(({ nodeId }) => cluster.sendRequestToNode(nodeId)(API.LIST_GROUPS, {})))
  return { Groups: lists.flatMap(list => named(list).Groups) }
}

const listOffsets = async (cluster, { resources }) => {
  const { topics } = await cluster.sendRequest(API.METADATA, { topics: [...new Set(resources.map(one => one.Topic))].map(name => ({ id: null, name })) })
  const leader = one => topics.find(topic => topic.name === one.Topic).partitions.find(({ partitionIndex }) => partitionIndex === one.Partition).leaderId
  const partition = one => ({ partitionIndex: one.Partition, currentLeaderEpoch: -1, timestamp: BigInt(one.Timestamp) })
  const answers = await Promise.all([...new Set(resources.map(leader))].map(node => answer(cluster.sendRequestToNode(node)(API.LIST_OFFSETS, {
    replicaId: -1,
    isolationLevel: 0,
    topics: resources.filter(one => leader(one) === node).map(one => ({ name: one.Topic, partitions: [partition(one)] })),
  }))))
  const shown = ({ Name, Partitions }) => Partitions.map(({ PartitionIndex, ...one }) => ({
    ...one, Topic: Name, Partition: PartitionIndex, Offset: toNumber(one.Offset), Timestamp: toNumber(one.Timestamp),
  }))
  return { Responses: inOrder(resources, answers.flatMap(one => one.Topics.flatMap(shown))) }
}

const describeCluster = async cluster => {
  const { Brokers, ClusterId, ControllerId } = named(await cluster.sendRequest(API.METADATA, { topics: [] }))
  return { Brokers, ClusterId, ControllerId }
}

const produce = async (producer, { resources }) => {
  const headers = ({ Headers = [] }) => {
    if (new Set(Headers.map(one => one.Key)).size < Headers.length) throw new Say('unsupported', 'the client does not support duplicate header keys')
    return toObject(Headers)
  }
  await producer.send(resources.flatMap(({ Topic: topic, Partition: partition, Records }) => Records.map(record => ({
    topic,
    partition,
    key: toBytes(record.Key),
    value: toBytes(record.Value),
    headers: headers(record),
    timestamp: record.Timestamp === undefined ? undefined : BigInt(record.Timestamp),
  }))))
  // The library does not return offsets.
  return { Responses: resources.map(({ Topic, Partition }) => ({ Topic, Partition })) }
}

const consume = async (_, asked) => {
  const { resources, group, read_committed: isCommitted } = asked
  if (resources.some(one => one.Offset > 0)) throw new Say('unsupported', 'its consumer begins at the first record, the last one, or a time')
  const shown = new Shown(asked)
  // It always reads all partitions of a topic.
  const isAsked = message => group || resources.some(one => one.Topic === message.topic && one.Partition === message.partition)
  const onBatch = messages => {
    // The library commits after each batch, so return the whole batch.
    for (const message of messages.filter(isAsked)) {
      shown.add(message.topic, message.partition, {
        Offset: toNumber(message.offset),
        Timestamp: toNumber(message.timestamp),
        Key: toText(message.key),
        Value: toText(message.value),
        Headers: toHeaders(message.headers),
      })
    }
  }
  const consumer = new Consumer(kafka(asked).createCluster(), {
    topics: [...new Set(resources.map(one => one.Topic))],
    groupId: group,
    isolationLevel: isCommitted ? 1 : 0,
    fromBeginning: true,
    maxWaitMs: 100,
    onBatch,
  })
  consumer.start().catch(error => shown.fail(error))
  return shown.value(() => consumer.close(), failure)
}

const failure = error => {
  if (/^Broker does not support API/.test(error.message)) return { refused: error.message }
  return error.errorCode > 0 ? { error: error.message, code: error.errorCode } : { error: `${error.name}: ${error.message}` }
}

// Its own consumer and producer do so before each request.
const connected = call => async (cluster, asked) => {
  await cluster.ensureConnected()
  return call(cluster, asked)
}

const ofTopics = [
  'ErrorCode', 'TopicId', 'IsInternal', 'Partitions', 'PartitionIndex', 'LeaderId', 'LeaderEpoch', 'ReplicaNodes', 'IsrNodes',
  'OfflineReplicas',
]
await serve({
  peer: 'kafka-ts-client',
  version,
  operations: {
    describe_configs: { keys: true, synonyms: true, documentation: true, call: connected(describe) },
    alter_configs: { validate_only: true, call: connected(alter(API.ALTER_CONFIGS)) },
    incremental_alter_configs: { validate_only: true, call: connected(alter(API.INCREMENTAL_ALTER_CONFIGS)) },
    create_topics: { validate_only: true, shows: ['ErrorMessage'], call: connected(create) },
    delete_topics: { shows: ['ErrorMessage'], call: connected(remove) },
    list_topics: {
      plain: true, 'scram-sha-256': true, 'scram-sha-512': true, tls: true, shows: ofTopics, call: connected(listTopics),
    },
    list_groups: { call: connected(listGroups) },
    list_offsets: { shows: ['Offset', 'Timestamp', 'LeaderEpoch'], call: connected(listOffsets) },
    describe_cluster: { shows: ['Host', 'Port', 'Rack'], call: connected(describeCluster) },
    produce: {
      idempotent: true, headers: true, timestamps: true, connect: asked => kafka(asked).createProducer({ maxRetries: 1 }), call: produce,
    },
    consume: { read_committed: true, group: true, shows: ['Timestamp', 'Headers'], connect: () => undefined, call: consume },
  },
  connect,
  close: client => (client.disconnect ? client.disconnect() : client.close()),
  failure,
})
