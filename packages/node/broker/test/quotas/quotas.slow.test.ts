import assert from 'node:assert/strict'
import { afterEach, beforeEach, describe, mock, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { BrokerConfig } from '@odradek/config'
import { MetadataDelta, MetadataImage, metadataRecord } from '@odradek/metadata'
import {
  AlterClientQuotasRequest,
  ApiKey,
  apiKeys,
  CreateTopicsRequest,
  CreateTopicsResponse,
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  ErrorCode,
  encodeRequestFrame,
  FetchRequest,
  FetchResponse,
  MetadataRequest,
  MetadataResponse,
  ProduceRequest,
  ProduceResponse
} from '@odradek/protocol'
import { Identity } from '@odradek/security'
import { partial } from '@odradek/testkit/partial'
import { ConnectionQuotas } from '@odradek/transport'
import type { CodecThreads } from '@odradek/world'
import { connectionLimitsFrom } from '../../src/node/limits.ts'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { MutationTokens, Rate } from '../../src/quotas/rates.ts'
import { type Served, throttleMs } from '../../src/quotas/throttle.ts'
import type { Partition } from '../../src/replica/partition.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, startBroker, type TestBroker } from '../support/test-broker.ts'

type Entity = Readonly<Record<string, string | null>>

describe('the quota of a client', () => {
  const quotas = new ClientQuotas(partial({}))
  const set = (entities: readonly Entity[]): void => {
    const delta = new MetadataDelta(MetadataImage.EMPTY)
    for (const [index, entity] of entities.entries()) {
      const data = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }))
      delta.replay(
        metadataRecord('ClientQuotaRecord', 0, { entity: data, key: 'producer_byte_rate', value: index + 1 })
      )
    }
    quotas.onImage(delta, delta.apply({ offset: 1, epoch: 1, timestampMs: 1 }))
  }
  const of = (user: string, clientId: string) =>
    quotas.findQuota(
      'producer_byte_rate',
      new Identity({ principal: { type: 'User', name: user }, host: '', proof: 'PLAIN' }),
      clientId
    )

  test('is the most specific one, in the order of Apache Kafka', () => {
    const order: readonly Entity[] = [
      { user: 'alice', 'client-id': 'app' },
      { user: 'alice', 'client-id': null },
      { user: 'alice' },
      { user: null, 'client-id': 'app' },
      { user: null, 'client-id': null },
      { user: null },
      { 'client-id': 'app' },
      { 'client-id': null }
    ]
    for (let first = 0; first < order.length; first++) {
      set(order.slice(first))
      assert.equal(of('alice', 'app')?.limit, 1, JSON.stringify(order[first]))
    }
    assert.equal(new ClientQuotas(partial({})).isActive, false)
  })

  test('is shared by all clients of a user when it is set for the user, and no client id counts as the default', () => {
    set([{ user: 'alice' }, { user: null, 'client-id': null }])
    assert.equal(of('alice', 'a')?.key, of('alice', 'b')?.key)
    assert.notEqual(of('bob', 'a')?.key, of('bob', 'b')?.key)
    set([{ user: '*' }])
    assert.equal(of('bob', 'a'), undefined)
  })
})

test('a rate is measured over all windows: unused quota may be spent at once, and an excess leads to a delay', () => {
  const rate = new Rate({ windows: 11, windowMs: 1_000 }, 0)
  rate.record(10_000, 0)
  assert.equal(rate.delayMs(1_000, 0), 0)
  rate.record(5_000, 100)
  assert.equal(rate.delayMs(1_000, 100), 5_000)
  assert.equal(rate.delayMs(1_000, 12_000), 0)
})

test('partition mutations may exceed their quota once, and then wait until the rate has recovered', () => {
  const tokens = new MutationTokens({ windows: 10, windowMs: 1_000 }, 2, 0)
  assert.equal(tokens.delayMs(2, 0), 0)
  tokens.take(30)
  assert.equal(tokens.delayMs(2, 0), 5_000)
  assert.equal(tokens.delayMs(2, 6_000), 0)
})

describe('a quota of 1', () => {
  function quotasWith(key: string, entityType = 'user', entityName: string | null = 'alice'): ClientQuotas {
    const quotas = new ClientQuotas(new BrokerConfig(new Map([['quota.window.size.seconds', '3']])))
    const delta = new MetadataDelta(MetadataImage.EMPTY)
    delta.replay(metadataRecord('ClientQuotaRecord', 0, { entity: [{ entityType, entityName }], key, value: 1 }))
    quotas.onImage(delta, delta.apply({ offset: 1, epoch: 1, timestampMs: 1 }))
    return quotas
  }
  const identity = new Identity({ principal: { type: 'User', name: 'alice' }, host: '', proof: 'PLAIN' })
  const served = (apiKey: number, { bytes = 0, isDenied = false, isLoggingIn = false }) =>
    ({
      ...{
        handler: { api: apiKeys.get(apiKey) },
        request: {},
        context: { identity, clientId: '', refusals: Number(isDenied), isLoggingIn },
        handledMs: 5_000,
        nowMs: 0
      },
      response: { responses: [{ partitions: [{ records: Buffer.alloc(bytes) }] }] }
    }) as Served

  test('byte a second limits share consumers and the size of a fetch, with a throttle time that fits its field', () => {
    const quotas = quotasWith('consumer_byte_rate')
    assert.equal(quotas.fetchBytesMax(identity, ''), 30)
    assert.equal(throttleMs(quotas, served(ApiKey.SHARE_FETCH, { bytes: 40 })), 10_000)
    assert.equal(throttleMs(quotas, served(ApiKey.SHARE_FETCH, { bytes: 3_000_000 })), 2 ** 31 - 1)
  })

  test('percent spares requests between nodes unless they are denied, and pauses for one window at most', () => {
    const quotas = quotasWith('request_percentage')
    assert.deepEqual(
      [false, true].map((isDenied) => throttleMs(quotas, served(ApiKey.WRITE_TXN_MARKERS, { isDenied }))),
      [0, 3_000]
    )
  })

  test('percent spares clients that log in, because they have no principal yet', () => {
    const quotas = quotasWith('request_percentage', 'user', null)
    assert.deepEqual(
      [true, false].map((isLoggingIn) => throttleMs(quotas, served(ApiKey.API_VERSIONS, { isLoggingIn }))),
      [0, 3_000]
    )
  })

  test('connection a second matches each spelling of an address, and refuses connections that would wait longer', () => {
    const quotas = quotasWith('connection_creation_rate', 'ip', '0:0:0:0:0:0:0:1')
    const connections = connectionQuotas({}, (address) => quotas.connectionRate(address))
    const admissions = Array.from({ length: 50 }, () => connections.admit('SSL', '::1', 0))
    assert.equal(admissions.filter((admission) => 'delayMs' in admission).length, 11)
    assert.deepEqual(connections.admit('SSL', '::1', 2_000), { delayMs: 0 })
  })
})

function connectionQuotas(
  settings: Record<string, string>,
  rateForAddress?: (address: string) => number | undefined
): ConnectionQuotas {
  const texts = { listeners: 'PLAINTEXT://:1,SSL://:2', 'controller.listener.names': 'CONTROLLER', ...settings }
  const config = new BrokerConfig(new Map(Object.entries(texts)))
  return new ConnectionQuotas(() => ({ ...connectionLimitsFrom(config), perIpOverrides: new Map(), rateForAddress }))
}

test('clients that use up max.connections do not shut out the listener between brokers', () => {
  const connections = connectionQuotas({ 'max.connections': '1' })
  assert.deepEqual(
    ['SSL', 'SSL', 'PLAINTEXT'].map((name) => 'refused' in connections.admit(name, '127.0.0.1', 0)),
    [false, true, false]
  )
})

// The expected values are those of Apache Kafka 4.3. The clock of the broker stands still unless a test moves it.
describe('a broker with quotas', () => {
  let broker: TestBroker
  let client: RawClient
  let nowMs = 0
  beforeEach(async () => {
    broker = await startBroker({ overrides: { 'quota.window.num': '2', 'controller.quota.window.num': '1' } })
    client = await broker.connect()
    await createTopic(client, 'topic')
    nowMs = broker.world.clock.monotonicMs()
    mock.method(broker.world.clock, 'monotonicMs', () => nowMs)
  })
  afterEach(() => {
    mock.restoreAll()
    return broker[Symbol.asyncDispose]()
  })

  /** Changes a quota, by default of RawClient's client id. Returns the error code. */
  async function alter(
    key: string,
    value: number | undefined,
    entity: Entity = { 'client-id': 'raw' }
  ): Promise<number> {
    const ops = [value === undefined ? { key, value: 0, remove: true } : { key, value, remove: false }]
    const data = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }))
    const request = AlterClientQuotasRequest.create({ entries: [{ entity: data, ops }] })
    const { entries } = await broker.server.callController('alterClientQuotas', request)
    await broker.server.whenMetadataApplied()
    return entries[0].errorCode
  }

  const produce = (bytes: number) => ({
    acks: -1,
    timeoutMs: 60_000,
    topicData: [{ name: 'topic', partitionData: [{ index: 0, records: batchOf('x'.repeat(bytes)) }] }]
  })

  test('must be finite', async () => {
    assert.equal(await alter('request_percentage', Number.POSITIVE_INFINITY), ErrorCode.INVALID_REQUEST)
  })

  test('counts the whole request of a producer, and handles none of the requests that it has sent ahead', async () => {
    await alter('producer_byte_rate', 1)
    const frame = Buffer.concat(
      encodeRequestFrame(ProduceRequest, { apiVersion: 12, correlationId: 1, clientId: 'raw' }, produce(10))
    )
    client.send(Buffer.concat([frame, frame, frame]))
    assert.equal((await client.response(ProduceResponse, 12)).body.throttleTimeMs, (frame.length - 4 - 1) * 1_000)
    await alter('producer_byte_rate', undefined)
    const { throttleTimeMs, responses } = await (await broker.connect()).call(
      ProduceRequest,
      ProduceResponse,
      12,
      produce(10)
    )
    assert.deepEqual([throttleTimeMs, responses[0].partitionResponses[0].baseOffset], [0, 1])
  })

  /** Each call of the method takes this time. */
  function slowDown<T extends object>(owner: T, name: keyof T, ms: number): void {
    const method = (owner[name] as (...args: unknown[]) => unknown).bind(owner)
    const slow = (...args: unknown[]) => {
      nowMs += ms
      return method(...args)
    }
    Object.assign(owner, { [name]: slow })
  }

  test('counts the work for a producer on other threads and after them as the time of its request', async (t) => {
    await createTopic(client, 'packed', { configs: { 'compression.type': 'gzip' } })
    await alter('request_percentage', 1)
    const threads = broker.world.codecThreads as CodecThreads
    const run = threads.run.bind(threads)
    const slowRun: CodecThreads['run'] = (bytes, job) =>
      run(bytes, async (thread) => {
        const running = job(thread)
        await null
        nowMs += 12
        return running
      })
    t.mock.method(threads, 'run', slowRun)
    slowDown(broker.server.replicas.get('packed', 0) as Partition, 'append', 3)
    const topicData = [{ ...produce(100_000).topicData[0], name: 'packed' }]
    const { throttleTimeMs } = await client.call(ProduceRequest, ProduceResponse, 12, { ...produce(0), topicData })
    assert.equal(throttleTimeMs, 500)
  })

  test('counts the time of a fetch before and after its wait', async () => {
    await alter('request_percentage', 1)
    const { replicas } = broker.server
    const partition = replicas.get('topic', 0) as Partition
    slowDown(replicas, 'parkFetch', 15)
    const topics = [{ topic: 'topic', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const response = client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 60_000, minBytes: 1, topics })
    while (replicas.waitingFetches === 0) await setImmediate()
    partition.wakeFetches()
    assert.equal((await response).throttleTimeMs, 500)
  })

  test('gives a consumer one large batch, and then reports its throttle time', async () => {
    const request = produce(130_000)
    await client.call(ProduceRequest, ProduceResponse, 12, request)
    await alter('consumer_byte_rate', 1_000)
    const topics = [{ topic: 'topic', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 }] }]
    const response = await client.call(FetchRequest, FetchResponse, 12, {
      maxWaitMs: 0,
      minBytes: 0,
      maxBytes: 1,
      topics
    })
    const bytes = request.topicData[0].partitionData[0].records.length
    assert.deepEqual(
      [response.responses[0].partitions[0].records?.length, response.throttleTimeMs],
      [bytes, bytes - 1_000]
    )
  })

  /** The error codes by topic and the throttle time, on a new connection. */
  async function create(
    version: number,
    partitions: Readonly<Record<string, number>>
  ): Promise<[Record<string, number>, number]> {
    const topics = Object.entries(partitions).map(([name, numPartitions]) => ({
      name,
      numPartitions,
      replicationFactor: 1
    }))
    const request = { timeoutMs: 60_000, validateOnly: true, topics }
    const response = await (await broker.connect()).call(CreateTopicsRequest, CreateTopicsResponse, version, request)
    return [
      Object.fromEntries(response.topics.map(({ name, errorCode }) => [name, errorCode])),
      response.throttleTimeMs
    ]
  }

  test('refuses new topics above the mutation rate for clients that know the error, and counts no existing ones', async () => {
    const { TOPIC_ALREADY_EXISTS, THROTTLING_QUOTA_EXCEEDED } = ErrorCode
    await alter('controller_mutation_rate', 2)
    assert.deepEqual(await create(7, { topic: 50, one: 3 }), [{ topic: TOPIC_ALREADY_EXISTS, one: 0 }, 0])
    assert.deepEqual(await create(7, { two: 1, topic: 1 }), [
      { two: THROTTLING_QUOTA_EXCEEDED, topic: TOPIC_ALREADY_EXISTS },
      500
    ])
  })

  test('counts the partitions of a topic that is deleted by its id alongside an unknown one', async () => {
    const topicId = await createTopic(client, 'wide', { partitions: 3 })
    await alter('controller_mutation_rate', 2)
    const topics = [
      { name: null, topicId: 'AAAAAAAAQACAAAAAAAAAAA' },
      { name: null, topicId }
    ]
    await client.call(DeleteTopicsRequest, DeleteTopicsResponse, 6, { timeoutMs: 60_000, topics })
    assert.deepEqual(await create(7, { one: 1 }), [{ one: ErrorCode.THROTTLING_QUOTA_EXCEEDED }, 500])
  })

  test('makes older clients pause above the mutation rate, however long they were idle', async () => {
    await alter('controller_mutation_rate', 2)
    assert.deepEqual(await create(5, { one: 1 }), [{ one: 0 }, 0])
    nowMs += 3_000
    assert.deepEqual(await create(5, { two: 6 }), [{ two: 0 }, 2_000])
  })

  test('with two windows and a rate of 1, delays the second connection of an address and closes the third', async () => {
    await alter('connection_creation_rate', 1, { ip: '127.0.0.1' })
    await (await broker.connect()).call(MetadataRequest, MetadataResponse, 9, { topics: [] })
    await broker.connect()
    assert.equal(await (await broker.connect()).isEndedByBroker(), true)
    assert.match(broker.lines.join(''), /127\.0\.0\.1 waits 1000 ms/)
  })

  test('refuses quotas for strings that are not addresses, and beyond the range of their type', async () => {
    const codes = [await alter('producer_byte_rate', 1e30)]
    for (const ip of ['999.1.1.1', '1:2', '::1', '10.0.0.255'])
      codes.push(await alter('connection_creation_rate', 5, { ip }))
    assert.deepEqual(codes, [42, 42, 42, 0, 0])
  })
})
