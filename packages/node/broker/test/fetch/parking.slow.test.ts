// Fetches that wait: with and without an interceptor, which gets their responses as promises.
import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'
import {
  AlterPartitionReassignmentsRequest,
  CreateTopicsRequest,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse
} from '@odradek/protocol'
import { createMemoryDisk } from '@odradek/world/node'
import type { InterceptedRequest } from '../../src/request/interceptor.ts'
import type { RawClient } from '../support/raw-client.ts'
import { batchOf, createTopic, produce, startBroker, type TestBroker, valuesOf } from '../support/test-broker.ts'
import { TestCluster } from '../support/test-cluster.ts'

function fetchOf(topic: string, fetchOffset: number, fields: object = {}) {
  const partitions = [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }]
  return { maxWaitMs: 60_000, minBytes: 1, topics: [{ topic, partitions }], ...fields }
}

async function untilWaiting(broker: TestBroker, count: number): Promise<void> {
  while (broker.server.replicas.waitingFetches !== count) await setImmediate()
}

async function nextValues(client: RawClient): Promise<string[]> {
  const { body } = await client.response(FetchResponse, 12)
  return valuesOf(body.responses[0].partitions[0].records)
}

for (const isIntercepted of [false, true]) {
  describe(`a parked fetch ${isIntercepted ? 'with' : 'without'} an interceptor`, { timeout: 30_000 }, () => {
    const seen: unknown[] = []
    const intercept = async (request: InterceptedRequest) => {
      const response = await request.proceed()
      seen.push(response)
      return response
    }
    let broker: TestBroker
    let producer: RawClient
    before(async () => {
      const disk = createMemoryDisk()
      {
        await using writer = await startBroker({ disk })
        const client = await writer.connect()
        await createTopic(client, 'cold')
        await produce(client, 'cold', batchOf('in a file'))
      }
      broker = await startBroker({
        disk,
        isNew: false,
        interceptor: isIntercepted ? { mayHold: false, intercept } : undefined
      })
      producer = await broker.connect()
    })
    after(async () => {
      await broker[Symbol.asyncDispose]()
      assert.equal(seen.length > 0, isIntercepted)
      assert.ok(!seen.includes('later'))
    })

    test('keeps its own bytes while larger and smaller fetches are queued behind it', async () => {
      await createTopic(producer, 'queued')
      const client = await broker.connect()
      const rackLengths = [0, 1000, 30_000, 10, 5000, 0]
      for (const [offset, length] of rackLengths.entries())
        client.request(FetchRequest, 12, fetchOf('queued', offset, { rackId: 'r'.repeat(length) }))
      for (const offset of rackLengths.keys()) {
        await untilWaiting(broker, 1)
        const value = `${offset}`.padEnd(30_000)
        await produce(producer, 'queued', batchOf(value))
        assert.deepEqual(await nextValues(client), [value])
      }
    })

    test('waits after it has read a file', async () => {
      const client = await broker.connect()
      client.request(FetchRequest, 12, fetchOf('cold', 0, { minBytes: 1000 }))
      await untilWaiting(broker, 1)
      await produce(producer, 'cold', batchOf('x'.repeat(1000)))
      assert.equal((await nextValues(client))[0], 'in a file')
    })

    test('reports that its session has ended during the wait', async () => {
      await createTopic(producer, 'session')
      const client = await broker.connect()
      const first = fetchOf('session', 0, { sessionEpoch: 0, maxWaitMs: 10 })
      const { sessionId } = await client.call(FetchRequest, FetchResponse, 12, first)
      assert.ok(sessionId > 0)
      const waiting = client.call(FetchRequest, FetchResponse, 12, {
        sessionId,
        sessionEpoch: 1,
        maxWaitMs: 60_000,
        minBytes: 1
      })
      await untilWaiting(broker, 1)
      await producer.call(FetchRequest, FetchResponse, 12, { sessionId, sessionEpoch: -1 })
      await produce(producer, 'session', batchOf('x'))
      assert.equal((await waiting).errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    })
  })
}

// The expected values are those of Apache Kafka 4.3.
describe('a fetch that waits for fetch.min.bytes', { timeout: 30_000 }, () => {
  const repeated = (compression: 'none' | 'gzip', bytes: number) =>
    encodeBatch({ compression, timestamp: Date.now(), records: [{ key: null, value: Buffer.alloc(bytes, 'a') }] })

  async function waitsAfter(configs: Record<string, string>, minBytes: number, batches: Buffer[]): Promise<boolean[]> {
    await using broker = await startBroker()
    const [client, producer] = [await broker.connect(), await broker.connect()]
    await createTopic(producer, 't', { configs })
    client.request(FetchRequest, 12, fetchOf('t', 0, { minBytes }))
    await untilWaiting(broker, 1)
    const waits: boolean[] = []
    for (const batch of batches) {
      await produce(producer, 't', batch)
      waits.push(broker.server.replicas.waitingFetches > 0)
    }
    return waits
  }

  test('counts the size of a batch in the log, not the size that its producer has sent', async () => {
    assert.deepEqual(await waitsAfter({ 'compression.type': 'uncompressed' }, 100_000, [repeated('gzip', 400_000)]), [
      false
    ])
    assert.deepEqual(await waitsAfter({ 'compression.type': 'gzip' }, 100_000, [repeated('none', 400_000)]), [true])
  })

  test('ends when a new segment has readable records', async () => {
    const batches = [repeated('none', 600_000), repeated('none', 600_000)]
    assert.deepEqual(await waitsAfter({ 'segment.bytes': String(1 << 20) }, 5_000_000, batches), [true, false])
  })
})

test('requests that wait at a leader or a follower name the next leader, as in Apache Kafka', {
  timeout: 30_000
}, async () => {
  await using cluster = await TestCluster.start(['broker,controller', 'broker', 'broker'])
  const servers = [1, 2, 3].map((id) => cluster.nodes.get(id)!.server)
  const assignments = [{ partitionIndex: 0, brokerIds: [1, 2, 3] }]
  const creation = CreateTopicsRequest.create({
    topics: [{ name: 't', numPartitions: -1, replicationFactor: -1, assignments }]
  })
  const [{ topicId }] = (await servers[0].callController('createTopics', creation)).topics
  while (servers.some(({ replicas }) => replicas.get('t', 0) === undefined)) await setImmediate()
  const [leader, , follower] = servers.map(({ replicas }) => replicas.get('t', 0)!)
  leader.onFollowerFetch = () => {}
  const produced = produce(await cluster.connect(1), 't', batchOf('never committed'))
  const partitions = [{ partition: 0, currentLeaderEpoch: 0, partitionMaxBytes: 1000 }]
  const fetched = [1, 3].map(async (id) => {
    const client = await cluster.connect(id)
    const response = await client.call(
      FetchRequest,
      FetchResponse,
      17,
      fetchOf('t', 0, { topics: [{ topicId, partitions }] })
    )
    return response.responses[0].partitions[0]
  })
  const isAwaited = ({ fetchWaiters }: typeof leader) => [...fetchWaiters].some(({ end }) => end === 'highWatermark')
  while (leader.log.logEndOffset === 0 || !isAwaited(leader) || !isAwaited(follower)) await setImmediate()
  const topics = [{ name: 't', partitions: [{ partitionIndex: 0, replicas: [2, 3] }] }]
  await servers[0].callController('alterPartitionReassignments', AlterPartitionReassignmentsRequest.create({ topics }))
  const { NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH } = ErrorCode
  const responses = await Promise.all([produced, ...fetched])
  assert.deepEqual(
    responses.map(({ errorCode, currentLeader }) => [errorCode, currentLeader.leaderId]),
    [NOT_LEADER_OR_FOLLOWER, NOT_LEADER_OR_FOLLOWER, FENCED_LEADER_EPOCH].map((errorCode) => [errorCode, 2])
  )
})

test('a broker that stops answers its waiting fetches', { timeout: 30_000 }, async () => {
  await using broker = await startBroker({ overrides: { 'controlled.shutdown.enable': 'false' } })
  const client = await broker.connect()
  await createTopic(client, 'quiet')
  client.request(FetchRequest, 12, fetchOf('quiet', 0))
  await untilWaiting(broker, 1)
  await broker.server.shutdown()
  assert.deepEqual(await nextValues(client), [])
})

test('a waiting fetch holds less than 1 KB of the heap', { timeout: 120_000 }, async () => {
  setFlagsFromString('--expose-gc')
  const gc = runInNewContext('gc')
  const liveBytes = async () => {
    await setImmediate()
    gc()
    await setImmediate()
    gc()
    return process.memoryUsage().heapUsed
  }
  await using broker = await startBroker()
  const producer = await broker.connect()
  await createTopic(producer, 'quiet')
  const clients: RawClient[] = []
  for (let count = 0; count < 400; count++) clients.push(await broker.connect())
  const growths: number[] = []
  for (let offset = 0; offset < 5; offset++) {
    const idleBytes = await liveBytes()
    for (const client of clients) client.request(FetchRequest, 12, fetchOf('quiet', offset))
    await untilWaiting(broker, clients.length)
    growths.push(((await liveBytes()) - idleBytes) / clients.length)
    await produce(producer, 'quiet', batchOf('x'))
    for (const client of clients) await nextValues(client)
  }
  // Compiled code adds to some of the rounds.
  const median = growths.toSorted((a, b) => a - b)[2]
  assert.ok(median < 1024, `${growths.map(Math.round)} bytes each`)
})
