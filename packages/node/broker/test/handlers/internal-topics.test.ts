// Changes of the internal topics that would lose their state.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { GROUP_METADATA_TOPIC, SCHEMAS_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '@odradek/base'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  CreatePartitionsRequest,
  DeleteTopicsRequest,
  ErrorCode,
  IncrementalAlterConfigsRequest
} from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import { createTopic, startBroker, type TestBroker } from '../support/test-broker.ts'

const TOPICS = [GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC, SHARE_STATE_TOPIC]
const UNSAFE = { 'odradek.internal.topics.unsafe.enable': 'true' }

async function createAll(broker: TestBroker): Promise<void> {
  const client = await broker.connect()
  for (const name of TOPICS) await createTopic(client, name, { partitions: 2 })
}

async function grow({ server }: TestBroker, name: string): Promise<number> {
  const request = CreatePartitionsRequest.create({ topics: [{ name, count: 7, assignments: null }], timeoutMs: 5_000 })
  return (await server.callController('createPartitions', request)).results[0].errorCode
}

async function remove({ server }: TestBroker, name: string): Promise<number> {
  const request = DeleteTopicsRequest.create({ topicNames: [name], timeoutMs: 5_000 })
  return (await server.callController('deleteTopics', request)).responses[0].errorCode
}

async function configure({ server }: TestBroker, resourceName: string, name: string, value: string): Promise<number> {
  const resources = [
    { resourceType: CONFIG_RESOURCE_TOPIC, resourceName, configs: [{ name, value, configOperation: 0 }] }
  ]
  const request = IncrementalAlterConfigsRequest.create({ resources })
  return (await server.callController('incrementalAlterConfigs', request)).responses[0].errorCode
}

test('the controller refuses more partitions, deletion and a lossy policy for each internal topic', async () => {
  await using broker = await startBroker()
  await createAll(broker)
  for (const name of TOPICS) {
    assert.equal(await grow(broker, name), ErrorCode.INVALID_PARTITIONS)
    assert.equal(await remove(broker, name), ErrorCode.INVALID_REQUEST)
    assert.equal(await configure(broker, name, 'cleanup.policy', 'compact,delete'), ErrorCode.INVALID_CONFIG)
    assert.equal(await configure(broker, name, 'segment.ms', '60000'), ErrorCode.NONE)
  }
  assert.equal(await configure(broker, SHARE_STATE_TOPIC, 'retention.bytes', '1000'), ErrorCode.INVALID_CONFIG)
})

test('the topic of the schema registry is protected only while it has the marker of the built-in registry', async () => {
  await using broker = await startBroker()
  const configs = { 'cleanup.policy': 'compact', 'retention.ms': '9007199254740991' }
  await createTopic(await broker.connect(), SCHEMAS_TOPIC, { configs })
  const changes = async () => [
    await grow(broker, SCHEMAS_TOPIC),
    await configure(broker, SCHEMAS_TOPIC, 'cleanup.policy', 'delete'),
    await remove(broker, SCHEMAS_TOPIC)
  ]
  assert.deepEqual(await changes(), [ErrorCode.INVALID_PARTITIONS, ErrorCode.INVALID_CONFIG, ErrorCode.INVALID_REQUEST])
  const deletion = { name: 'retention.ms', value: null, configOperation: 1 }
  const resources = [{ resourceType: CONFIG_RESOURCE_TOPIC, resourceName: SCHEMAS_TOPIC, configs: [deletion] }]
  await broker.server.callController('incrementalAlterConfigs', IncrementalAlterConfigsRequest.create({ resources }))
  assert.deepEqual(await changes(), [ErrorCode.NONE, ErrorCode.NONE, ErrorCode.NONE])
})

test('a running broker keeps the partitions of its coordinators when an internal topic grows, and reports it', async () => {
  await using broker = await startBroker({ overrides: UNSAFE })
  await createAll(broker)
  const { groups, transactions, sharing } = broker.server
  const keys = ['a', 'b', 'c', 'd', 'e']
  const partitions = () =>
    [groups, transactions.coordinator, sharing.coordinator].map((it) => keys.map((key) => it.partitionFor(key)))
  const before = partitions()
  for (const name of TOPICS) assert.equal(await grow(broker, name), ErrorCode.NONE)
  await broker.server.whenMetadataApplied()
  assert.deepEqual(partitions(), before)
  assert.equal(await remove(broker, GROUP_METADATA_TOPIC), ErrorCode.NONE)
  await broker.server.whenMetadataApplied()
  await new Promise(setImmediate)
  assert.equal(broker.lines.join('').match(/ERROR.*(has grown from 2 to 7 partitions|was deleted, and)/g)?.length, 4)
})

test('a broker ignores lossy settings that the metadata or its defaults have for an internal topic', async () => {
  const disk = createMemoryDisk()
  {
    await using broker = await startBroker({ disk, overrides: UNSAFE })
    await createAll(broker)
    assert.equal(await configure(broker, GROUP_METADATA_TOPIC, 'cleanup.policy', 'delete'), ErrorCode.NONE)
  }
  await using broker = await startBroker({ disk, isNew: false, overrides: { 'log.retention.bytes': '1000' } })
  const [offsets, transactions, shares] = TOPICS.map((name) => broker.server.replicas.get(name, 0)?.log.config)
  assert.equal(offsets?.isDelete, false)
  assert.equal(transactions?.isDelete, false)
  assert.equal(shares?.isCompact, false)
  assert.equal(shares?.retentionBytes, -1)
  assert.equal(shares?.retentionMs, -1)
  assert.match(broker.lines.join(''), /WARN.*ignores cleanup.policy=delete of __consumer_offsets/)
  assert.equal(await configure(broker, GROUP_METADATA_TOPIC, 'segment.ms', '60000'), ErrorCode.NONE)
})
