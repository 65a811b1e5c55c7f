// Settings without a test elsewhere: directories for new logs, supported features, internal topics, and the time to
// register.
import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import { type MetadataNode, supportedFeatures } from '@odradek/metadata'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  DescribeLogDirsRequest,
  DescribeLogDirsResponse,
  ErrorCode,
  encodeBatch,
  IncrementalAlterConfigsRequest,
  IncrementalAlterConfigsResponse,
  latestProductionMetadataVersion,
  METADATA_VERSION_FEATURE,
  MetadataRequest,
  MetadataResponse
} from '@odradek/protocol'
import { simulate } from '@odradek/testkit'
import { partial, type Some } from '@odradek/testkit/partial'
import { createMemoryDisk } from '@odradek/world/node'
import { BrokerLifecycle } from '../../src/lifecycle/broker-lifecycle.ts'
import { RawClient } from '../support/raw-client.ts'
import { createTopic, produce, startBroker, type TestBroker } from '../support/test-broker.ts'

async function until(isTrue: () => boolean): Promise<void> {
  while (!isTrue()) await new Promise(setImmediate)
}

const logsIn = (broker: TestBroker, path: string) =>
  [...broker.server.logs.logs()].filter(({ directory }) => directory.path === path).length

async function cordonedIn(client: RawClient): Promise<string[]> {
  const { results } = await client.call(DescribeLogDirsRequest, DescribeLogDirsResponse, 5, { topics: null })
  return results.filter(({ isCordoned }) => isCordoned).map(({ logDir }) => logDir)
}

async function cordon(client: RawClient, value: string): Promise<void> {
  const resources = [
    { resourceType: 4, resourceName: '1', configs: [{ name: 'cordoned.log.dirs', configOperation: 0, value }] }
  ]
  const { responses } = await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, {
    resources
  })
  assert.equal(responses[0].errorCode, ErrorCode.NONE)
}

async function alterBroker(client: RawClient, settings: Record<string, string | null>): Promise<void> {
  const configs = Object.entries(settings).map(([name, value]) => ({
    name,
    configOperation: value === null ? 1 : 0,
    value
  }))
  const resources = [{ resourceType: 4, resourceName: '1', configs }]
  const { responses } = await client.call(IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse, 1, {
    resources
  })
  assert.equal(responses[0].errorCode, ErrorCode.NONE)
  assert.equal(responses[0].errorMessage, null)
}

describe('settings that change while the broker runs', { timeout: 120_000 }, () => {
  test('apply to the log manager at once, and to the logs that the next startup loads', async () => {
    const disk = createMemoryDisk()
    const isInForce = ({ server }: TestBroker) => {
      const { cleaner, moveMaxBytesPerSecond, producerIdExpirationMs } = server.logs.settings
      return cleaner.backoffMs === 77 && moveMaxBytesPerSecond === 1_000_000 && producerIdExpirationMs === 1
    }
    {
      await using broker = await startBroker({ disk })
      const client = await broker.connect()
      await createTopic(client, 'idempotent')
      const records = encodeBatch({
        records: [{ value: 'x' }],
        timestamp: Date.now() - 5_000,
        producerId: 7,
        producerEpoch: 0,
        baseSequence: 0
      })
      assert.equal((await produce(client, 'idempotent', records)).errorCode, ErrorCode.NONE)
      await alterBroker(client, {
        'log.cleaner.backoff.ms': '77',
        'replica.alter.log.dirs.io.max.bytes.per.second': '1000000',
        'producer.id.expiration.ms': '1'
      })
      assert.ok(isInForce(broker))
    }
    await using broker = await startBroker({ disk, isNew: false })
    assert.ok(isInForce(broker))
    assert.deepEqual(broker.server.replicas.get('idempotent', 0)?.log.activeProducers(), [])
  })

  test('add a listener, which is there after a restart, and close it again', async () => {
    const disk = createMemoryDisk()
    const map = 'CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,EXTRA:PLAINTEXT'
    const listeners = 'PLAINTEXT://127.0.0.1:0,CONTROLLER://127.0.0.1:0'
    const portOfExtra = ({ server }: TestBroker) => server.listeners.find(({ name }) => name === 'EXTRA')?.port
    const addressesAt = async (port: number | undefined) => {
      const client = await RawClient.connect(port as number)
      const { brokers } = await client.call(MetadataRequest, MetadataResponse, 12, { topics: [] })
      client.close()
      return brokers.map((broker) => broker.port)
    }
    {
      await using broker = await startBroker({ disk, overrides: { listeners } })
      await alterBroker(await broker.connect(), {
        'listener.security.protocol.map': map,
        listeners: `${listeners},EXTRA://127.0.0.1:0`
      })
      await until(() => portOfExtra(broker) !== undefined)
      assert.deepEqual(await addressesAt(portOfExtra(broker)), [portOfExtra(broker)])
    }
    await using broker = await startBroker({ disk, isNew: false, overrides: { listeners } })
    await until(() => portOfExtra(broker) !== undefined)
    assert.deepEqual(await addressesAt(portOfExtra(broker)), [portOfExtra(broker)])
    await alterBroker(await broker.connect(), { listeners: null })
    await until(() => portOfExtra(broker) === undefined)
  })
})

describe('cordoned.log.dirs', { timeout: 120_000 }, () => {
  test('gives a directory no new logs, from the start and while the broker runs', async () => {
    await using broker = await startBroker({
      overrides: { 'log.dirs': '/data/a,/data/b', 'cordoned.log.dirs': '/data/a' }
    })
    const client = await broker.connect()
    await createTopic(client, 'first', { partitions: 3 })
    assert.deepEqual([logsIn(broker, '/data/a'), logsIn(broker, '/data/b')], [0, 3])
    assert.deepEqual(await cordonedIn(client), ['/data/a'])
    await cordon(client, '/data/b')
    await createTopic(client, 'second', { partitions: 8 })
    assert.deepEqual([logsIn(broker, '/data/a'), logsIn(broker, '/data/b')], [8, 3])
    assert.deepEqual(await cordonedIn(client), ['/data/b'])
  })

  test('is reported to the controller, which creates no topic while all directories are cordoned', async () => {
    const overrides = {
      'log.dirs': '/data/a,/data/b',
      'cordoned.log.dirs': '/data/b',
      'broker.heartbeat.interval.ms': '20'
    }
    await using broker = await startBroker({ overrides })
    const client = await broker.connect()
    const cordoned = () => broker.server.image.brokers.get(1)?.cordonedDirectories
    const idOf = (path: string) =>
      broker.server.logs.directories().find((directory) => directory.path === path)?.directoryId
    assert.deepEqual(cordoned(), [idOf('/data/b')])
    await cordon(client, '*')
    await until(() => cordoned()?.length === 2)
    const topics = [{ name: 'nowhere', numPartitions: 1, replicationFactor: -1 }]
    const refused = await client.call(CreateTopicsRequest, CreateTopicsResponse, 7, { topics, timeoutMs: 5_000 })
    assert.equal(refused.topics[0].errorCode, ErrorCode.INVALID_REPLICATION_FACTOR)
    assert.match(refused.topics[0].errorMessage ?? '', /all their log directories cordoned/)
    await cordon(client, '')
    await until(() => cordoned()?.length === 0)
    await createTopic(client, 'somewhere')
  })
})

test('delete.topic.enable=false is answered with the error of the request version', async () => {
  await using broker = await startBroker({ overrides: { 'delete.topic.enable': 'false' } })
  const client = await broker.connect()
  await createTopic(client, 'stays')
  for (const [version, expected] of [
    [1, ErrorCode.INVALID_REQUEST],
    [3, ErrorCode.TOPIC_DELETION_DISABLED]
  ] as const) {
    const request = { topicNames: ['stays'], timeoutMs: 5_000 }
    const { responses } = await client.call(DeleteTopicsRequest, DeleteTopicsResponse, version, request)
    assert.equal(responses[0].name, 'stays')
    assert.equal(responses[0].errorCode, expected)
  }
  assert.notEqual(broker.server.image.topic('stays'), undefined)
})

describe('unstable.feature.versions.enable', () => {
  for (const isEnabled of [false, true]) {
    test(`${isEnabled}: clients are offered ${isEnabled ? 'versions still in testing' : 'versions in production only'}`, async () => {
      await using broker = await startBroker({ overrides: { 'unstable.feature.versions.enable': String(isEnabled) } })
      const client = await broker.connect()
      const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
      const { supportedFeatures: told, finalizedFeatures } = await client.call(
        ApiVersionsRequest,
        ApiVersionsResponse,
        4,
        software
      )
      const expected = [...supportedFeatures(isEnabled)].map(([name, { maxVersion }]) => [name, maxVersion])
      assert.deepEqual(
        new Map(told.map(({ name, maxVersion }) => [name, maxVersion])),
        new Map(expected as [string, number][])
      )
      const finalized = finalizedFeatures.find(({ name }) => name === METADATA_VERSION_FEATURE)?.maxVersionLevel ?? 0
      assert.equal(finalized > latestProductionMetadataVersion.level, isEnabled)
    })
  }
})

test('an internal topic whose settings prevent its creation is logged, once', async () => {
  await using broker = await startBroker({ overrides: { 'offsets.topic.segment.bytes': '8000' } })
  for (let ask = 0; ask < 3; ask++)
    assert.deepEqual(
      await broker.server.topicCreation.create(['__consumer_offsets']),
      new Map([['__consumer_offsets', ErrorCode.INVALID_CONFIG]])
    )
  const told = broker.lines.filter((line) => line.includes('Auto topic creation failed for __consumer_offsets'))
  assert.equal(told.length, 1)
  assert.match(told[0], /WARN .* with error 'INVALID_CONFIG': .*segment\.bytes/)
})

describe('the segment size of internal topics', () => {
  for (const [topic, setting] of [
    ['__consumer_offsets', 'offsets.topic.segment.bytes'],
    ['__transaction_state', 'transaction.state.log.segment.bytes'],
    ['__share_group_state', 'share.coordinator.state.topic.segment.bytes']
  ]) {
    test(`for ${topic} is ${setting}`, async () => {
      await using broker = await startBroker({
        overrides: {
          [setting]: '7654321',
          'transaction.state.log.num.partitions': '1',
          'share.coordinator.state.topic.num.partitions': '1',
          'share.coordinator.state.topic.replication.factor': '1',
          'share.coordinator.state.topic.min.isr': '1'
        }
      })
      assert.deepEqual(await broker.server.topicCreation.create([topic]), new Map())
      assert.equal(broker.server.replicas.get(topic, 0)?.log.config.segmentBytes, 7654321)
    })
  }
})

describe('initial.broker.registration.timeout.ms', () => {
  for (const timeoutMs of [5_000, 90_000]) {
    test(`${timeoutMs}: how long a broker that the cluster already knows tries to register`, async () => {
      await simulate({ seed: 'registration' }, async (sim) => {
        const properties = {
          ...developmentProperties({ port: 0, dataDir: '/data' }),
          'initial.broker.registration.timeout.ms': String(timeoutMs)
        }
        const { config } = loadBrokerConfig({ properties })
        const metadata = {
          call: () => Promise.resolve({ errorCode: ErrorCode.DUPLICATE_BROKER_REGISTRATION, brokerEpoch: -1 })
        } satisfies Some<MetadataNode>
        const lifecycle = new BrokerLifecycle({
          world: sim.node('broker').world,
          config,
          clusterId: 'cluster',
          metadata: partial<MetadataNode>(metadata),
          listeners: () => [],
          features: new Map(),
          directories: () => [],
          previousBrokerEpoch: -1,
          appliedOffset: () => 0
        })
        await assert.rejects(sim.complete(lifecycle.register()), {
          code: 'REGISTRATION_FAILED',
          message: /DUPLICATE_BROKER_REGISTRATION/
        })
        assert.ok(sim.nowMs >= timeoutMs && sim.nowMs < timeoutMs + 1_000, `gave up after ${sim.nowMs} ms`)
      })
    })
  }
})
