import assert from 'node:assert/strict'
import { describe, test } from 'node:test'
import { developmentProperties, loadBrokerConfig } from '@odradek/config'
import {
  ApiVersionsRequest,
  ApiVersionsResponse,
  DescribeTopicPartitionsRequest,
  DescribeTopicPartitionsResponse,
  ErrorCode,
  encodeBatch
} from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'
import type { Authentication } from '../../src/authentication/authentication.ts'
import { connectionLimitsFrom, openLogFilesFrom, requestMemoryFrom, responseMemoryFrom } from '../../src/node/limits.ts'
import { Listeners } from '../../src/node/listeners.ts'
import { batchOf, createTopic, fetchOne, produce, startBroker, valuesOf } from '../support/test-broker.ts'

function configOf(overrides: Record<string, string>) {
  return loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }), overrides }).config
}

function limitsOf(overrides: Record<string, string>, openFilesMax?: number) {
  return connectionLimitsFrom(configOf(overrides), openFilesMax)
}

describe('limits of connections', () => {
  test('leave some file descriptors for logs', () => {
    assert.equal(limitsOf({}, 1_000).connectionsMax, 800)
    assert.equal(limitsOf({}, 1_000_000).connectionsMax, 10_000)
    assert.equal(limitsOf({}).connectionsMax, 10_000)
    assert.equal(limitsOf({ 'max.connections': '50000' }, 1_000).connectionsMax, 50_000)
  })

  test('leave to log files the descriptors that connections cannot need', () => {
    assert.equal(openLogFilesFrom(configOf({}), 1_024), 102)
    assert.equal(openLogFilesFrom(configOf({}), 20_000), 8_000)
    assert.equal(openLogFilesFrom(configOf({ 'max.connections': '50000' }), 20_000), 2_000)
    assert.equal(openLogFilesFrom(configOf({}), 1_000_000), 32_768)
    assert.equal(openLogFilesFrom(configOf({}), undefined), 512)
  })

  test('have defaults where Kafka leaves the settings unlimited', () => {
    const limits = limitsOf({})
    assert.equal(limits.connectionsPerIpMax, 8_000)
    assert.equal(limitsOf({ 'max.connections': '1' }).connectionsPerIpMax, 1)
    assert.deepEqual(
      ['127.0.0.1', '::1', '192.0.2.7'].map((address) => limits.isPerIpExempt?.(address)),
      [true, true, false]
    )
    assert.equal(limitsOf({ 'max.connections.per.ip': '5' }).isPerIpExempt?.('127.0.0.1'), false)
    const { config } = loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }) })
    assert.deepEqual(requestMemoryFrom(config), 32 << 20)
    assert.deepEqual(responseMemoryFrom(), 128 << 20)
    assert.deepEqual(requestMemoryFrom(config, 64 << 20), 16 << 20)
    assert.deepEqual(responseMemoryFrom(64 << 20), 16 << 20)
  })

  test('are set for a listener, or else for the node', () => {
    const limits = limitsOf({
      'max.connections': '7',
      'listener.name.plaintext.max.connections': '3',
      'listener.name.plaintext.max.connection.creation.rate': '11'
    })
    assert.deepEqual(limits.listener('PLAINTEXT'), { connectionsMax: 3, creationRate: 11, isProtected: false })
    assert.deepEqual(limits.listener('CONTROLLER'), { connectionsMax: 7, creationRate: Infinity, isProtected: false })
    assert.equal(limits.connectionsMax, 7)
  })

  test('use the backlog of the system for connections that wait to be accepted, unless it is set', async () => {
    for (const [overrides, expected] of [
      [{}, undefined],
      [{ 'socket.listen.backlog.size': '77' }, 77]
    ] as const) {
      const { config } = loadBrokerConfig({
        properties: developmentProperties({ port: 0, dataDir: '/data' }),
        overrides
      })
      const asked: unknown[] = []
      const listen = (options: { port: number; host: string; backlog?: number }) => {
        asked.push(options.backlog)
        return Promise.resolve({ ...options, close: () => Promise.resolve() })
      }
      const world = partial<World>({ ...createNodeWorld({}), network: { listen } })
      const authentication = partial<Authentication>({ listeners: { open: () => undefined, close: () => undefined } })
      const listeners = await Listeners.bind({
        world,
        config,
        authentication,
        quotas: partial({})
      })
      assert.deepEqual(asked, [expected, expected])
      await listeners.close()
    }
  })

  test('for a host apply to its addresses', async () => {
    await using broker = await startBroker({ overrides: { 'max.connections.per.ip.overrides': 'localhost:2' } })
    const [first, second, third] = [await broker.connect(), await broker.connect(), await broker.connect()]
    for (const client of [first, second])
      assert.equal((await client.call(ApiVersionsRequest, ApiVersionsResponse, 0, {})).errorCode, ErrorCode.NONE)
    assert.equal(await third.isEndedByBroker(), true)
  })

  test('keep the controller reachable when clients use up those of the broker', async () => {
    await using broker = await startBroker({ overrides: { 'max.connections': '2' } })
    const call = async (connect: () => ReturnType<typeof broker.connect>) => {
      const client = await connect()
      const { errorCode } = await client.call(ApiVersionsRequest, ApiVersionsResponse, 0, {})
      return errorCode
    }
    assert.deepEqual([await call(broker.connect), await call(broker.connect)], [ErrorCode.NONE, ErrorCode.NONE])
    const refused = await broker.connect()
    assert.equal(await refused.isEndedByBroker(), true)
    assert.equal(await call(broker.connectToController), ErrorCode.NONE)
  })
})

test('fetch.max.bytes and max.request.partition.size.limit bound a response, whatever the request asks for', async () => {
  await using broker = await startBroker({
    overrides: { 'fetch.max.bytes': '1024', 'max.request.partition.size.limit': '2' }
  })
  const client = await broker.connect()
  await createTopic(client, 'wide', { partitions: 3 })
  for (const value of ['x'.repeat(900), 'y'.repeat(900)]) await produce(client, 'wide', batchOf(value))
  assert.equal(valuesOf((await fetchOne(client, 'wide', 0)).records).length, 1)
  const asked = { topics: [{ name: 'wide' }], responsePartitionLimit: 2000, cursor: null }
  const { topics, nextCursor } = await client.call(
    DescribeTopicPartitionsRequest,
    DescribeTopicPartitionsResponse,
    0,
    asked
  )
  assert.equal(topics[0].partitions.length, 2)
  assert.equal(nextCursor?.partitionIndex, 2)
})

test('max.decompressed.message.bytes limits each record of a compressed batch, and a topic inherits it', async () => {
  await using broker = await startBroker({ overrides: { 'max.decompressed.message.bytes': '57' } })
  const client = await broker.connect()
  await createTopic(client, 'orders')
  // A record has 6 bytes besides a short value.
  const send = async (compression: 'none' | 'lz4' | 'gzip', bytes: number) => {
    const records = [10, bytes, 10].map((length) => ({ value: Buffer.alloc(length) }))
    return (await produce(client, 'orders', encodeBatch({ compression, records, timestamp: Date.now() }))).errorCode
  }
  assert.deepEqual(
    [await send('lz4', 51), await send('lz4', 52), await send('gzip', 52), await send('none', 52)],
    [ErrorCode.NONE, ErrorCode.INVALID_RECORD, ErrorCode.INVALID_RECORD, ErrorCode.NONE]
  )
})

describe('odradek.decompression.ratio.max', () => {
  for (const [ratio, expected] of [
    ['1', ErrorCode.MESSAGE_TOO_LARGE],
    ['4', ErrorCode.NONE]
  ] as const) {
    test(`${expected === ErrorCode.NONE ? 'accepts' : 'refuses'} a batch of 3 MiB at ${ratio}`, async () => {
      await using broker = await startBroker({ overrides: { 'odradek.decompression.ratio.max': ratio } })
      const client = await broker.connect()
      await createTopic(client, 'squeezed')
      const records = encodeBatch({
        records: [{ value: Buffer.alloc(3 * 1024 * 1024) }],
        timestamp: Date.now(),
        compression: 'gzip'
      })
      const { errorCode, errorMessage } = await produce(client, 'squeezed', records)
      assert.equal(errorCode, expected)
      if (expected !== ErrorCode.NONE)
        assert.match(errorMessage ?? '', /1048588 bytes are allowed \(odradek.decompression.ratio.max times/)
    })
  }
})

describe('a listener without encryption or authentication', () => {
  const warnings = async (listeners: string) => {
    await using broker = await startBroker({
      overrides: { listeners, 'advertised.listeners': 'PLAINTEXT://127.0.0.1:9092' }
    })
    return broker.lines.filter((line) => line.includes('without encryption or authentication')).length
  }

  test('is logged at each startup when other machines can reach it, not on the loopback interface', async () => {
    assert.equal(await warnings('PLAINTEXT://0.0.0.0:0,CONTROLLER://127.0.0.1:0'), 1)
    assert.equal(await warnings('PLAINTEXT://:0,CONTROLLER://localhost:0'), 1)
    assert.equal(await warnings('PLAINTEXT://127.0.0.1:0,CONTROLLER://localhost:0'), 0)
  })
})
