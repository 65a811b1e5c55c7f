import assert from 'node:assert/strict'
import { after, before, describe, test } from 'node:test'
import {
  DeleteTopicsRequest,
  DeleteTopicsResponse,
  ErrorCode,
  encodeBatch,
  FetchRequest,
  FetchResponse,
  type Input
} from '@odradek/protocol'
import type { RawClient } from '../support/raw-client.ts'
import {
  batchOf,
  createTopic,
  fetchOne,
  produce,
  startBroker,
  type TestBroker,
  valuesOf
} from '../support/test-broker.ts'

let broker: TestBroker
let client: RawClient
let producer: RawClient
before(async () => {
  broker = await startBroker({ overrides: { 'max.incremental.fetch.session.cache.slots': '5' } })
  client = await broker.connect()
  producer = await broker.connect()
})
after(() => broker[Symbol.asyncDispose]())

describe('Fetch', () => {
  for (let version = 4; version <= 18; version++) {
    test(`version ${version} reads the produced records`, async () => {
      const topic = `v${version}`
      const topicId = await createTopic(client, topic)
      await produce(client, topic, batchOf('a', 'b', 'c'))
      const response = await client.call(FetchRequest, FetchResponse, version, {
        maxWaitMs: 0,
        minBytes: 1,
        topics: [
          {
            ...(version >= 13 ? { topicId } : { topic }),
            partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1 << 20 }]
          }
        ]
      })
      const [{ partitions, topic: name, topicId: id }] = response.responses
      assert.equal(version >= 13 ? id : name, version >= 13 ? topicId : topic)
      assert.deepEqual(valuesOf(partitions[0].records), ['a', 'b', 'c'])
      assert.equal(partitions[0].highWatermark, 3)
      assert.equal(partitions[0].lastStableOffset, 3)
      assert.equal(partitions[0].abortedTransactions, null)
      assert.equal(response.sessionId, 0)
    })
  }

  test('from an offset inside a batch returns the whole batch', async () => {
    await createTopic(client, 'inside')
    await produce(client, 'inside', batchOf('a', 'b', 'c'))
    await produce(client, 'inside', batchOf('d'))
    assert.deepEqual(valuesOf((await fetchOne(client, 'inside', 1)).records), ['a', 'b', 'c', 'd'])
    assert.deepEqual(valuesOf((await fetchOne(client, 'inside', 3)).records), ['d'])
  })

  test('returns at least one batch, however small the limits, and no second one beyond them', async () => {
    await createTopic(client, 'limits')
    await produce(client, 'limits', batchOf('x'.repeat(500)))
    await produce(client, 'limits', batchOf('y'.repeat(500)))
    assert.equal(valuesOf((await fetchOne(client, 'limits', 0, { partitionMaxBytes: 1 })).records).length, 1)
    assert.equal(valuesOf((await fetchOne(client, 'limits', 0, { maxBytes: 1 })).records).length, 1)
    assert.equal(valuesOf((await fetchOne(client, 'limits', 0, { maxBytes: 2000 })).records).length, 2)
  })

  test('shares the limit of the request among partitions, except for the first batch', async () => {
    await createTopic(client, 'shared', { partitions: 2 })
    for (const partition of [0, 1]) await produce(client, 'shared', batchOf('z'.repeat(1000)), { partition })
    const response = await client.call(FetchRequest, FetchResponse, 12, {
      maxWaitMs: 0,
      minBytes: 1,
      maxBytes: 100,
      topics: [
        {
          topic: 'shared',
          partitions: [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 5000 }))
        }
      ]
    })
    const sizes = response.responses[0].partitions.map(({ records }) => valuesOf(records).length)
    assert.deepEqual(sizes, [1, 0])
  })

  test('returns one batch in total when the limit of the request is 0', async () => {
    await createTopic(client, 'nothing', { partitions: 2 })
    for (const partition of [0, 1]) await produce(client, 'nothing', batchOf('z'), { partition })
    const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 5000 }))
    const request = { maxWaitMs: 0, minBytes: 1, maxBytes: 0, topics: [{ topic: 'nothing', partitions }] }
    const { responses } = await client.call(FetchRequest, FetchResponse, 12, request)
    assert.deepEqual(
      responses[0].partitions.map(({ records }) => valuesOf(records)),
      [['z'], []]
    )
  })

  test('reads a repeated partition once, from the last offset given', async () => {
    await createTopic(client, 'named-twice')
    for (const value of ['a', 'b', 'c']) await produce(client, 'named-twice', batchOf(value))
    const from = (...offsets: number[]) => ({
      topic: 'named-twice',
      partitions: offsets.map((fetchOffset) => ({ partition: 0, fetchOffset, partitionMaxBytes: 5000 }))
    })
    const { responses } = await client.call(FetchRequest, FetchResponse, 12, {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [from(0, 1), from(2)]
    })
    assert.deepEqual(
      responses.map(({ partitions }) => partitions.map(({ records }) => valuesOf(records))),
      [[['c']]]
    )
  })

  test('serves partitions in the order of the request, even when another topic stands between those of one', async () => {
    await createTopic(client, 'clicks', { partitions: 2 })
    await createTopic(client, 'between')
    const wanted = ['clicks-0', 'between-0', 'clicks-1']
    const topics = wanted.map((name) => ({
      topic: name.slice(0, -2),
      partitions: [{ partition: Number(name.at(-1)), fetchOffset: 0, partitionMaxBytes: 5000 }]
    }))

    const { responses } = await client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 0, minBytes: 1, topics })
    const served = responses.flatMap(({ topic, partitions }) =>
      partitions.map((each) => `${topic}-${each.partitionIndex}`)
    )
    assert.deepEqual(served, wanted)
  })

  test('is empty at the end of the log, and out of range beyond the end or before the start', async () => {
    await createTopic(client, 'ends')
    await produce(client, 'ends', batchOf('a'))
    assert.deepEqual(valuesOf((await fetchOne(client, 'ends', 1)).records), [])
    assert.equal((await fetchOne(client, 'ends', 2)).errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    const before = await fetchOne(client, 'ends', -1)
    assert.equal(before.errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
    assert.equal(before.highWatermark, -1)
  })

  test('answers unknown topics and partitions with an error', async () => {
    assert.equal((await fetchOne(client, 'nowhere', 0)).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal((await fetchOne(client, 'ends', 0, { partition: 7 })).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    assert.equal((await fetchOne(client, 'ends', 0, { partition: -1 })).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const byId = await client.call(FetchRequest, FetchResponse, 13, {
      maxWaitMs: 0,
      minBytes: 1,
      topics: [
        { topicId: 'AAAAAAAAQACAAAAAAAAAAA', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100 }] }
      ]
    })
    assert.equal(byId.responses[0].partitions[0].errorCode, ErrorCode.UNKNOWN_TOPIC_ID)
  })

  test('is fenced when its leader epoch differs from the current one', async () => {
    await createTopic(client, 'fenced')
    const fetchWith = async (currentLeaderEpoch: number) => {
      const response = await client.call(FetchRequest, FetchResponse, 12, {
        maxWaitMs: 0,
        minBytes: 1,
        topics: [
          {
            topic: 'fenced',
            partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100, currentLeaderEpoch }]
          }
        ]
      })
      return response.responses[0].partitions[0].errorCode
    }
    const epoch = broker.server.replicas.get('fenced', 0)?.leaderEpoch as number
    assert.equal(await fetchWith(epoch), ErrorCode.NONE)
    assert.equal(await fetchWith(-1), ErrorCode.NONE)
    assert.equal(await fetchWith(epoch + 1), ErrorCode.UNKNOWN_LEADER_EPOCH)
    assert.equal(await fetchWith(epoch - 1), epoch === 0 ? ErrorCode.NONE : ErrorCode.FENCED_LEADER_EPOCH)
  })

  test('with a replica id is accepted from replicas of the partition only', async () => {
    await createTopic(client, 'unshared')
    const topics = [{ topic: 'unshared', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 100 }] }]
    const response = await client.call(FetchRequest, FetchResponse, 12, {
      replicaId: 2,
      maxWaitMs: 0,
      minBytes: 1,
      topics
    })
    assert.equal(response.responses[0].partitions[0].errorCode, ErrorCode.UNKNOWN_LEADER_EPOCH)
    assert.equal((await fetchOne(client, '__cluster_metadata', 0)).errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('with read_committed stops before an open transaction and lists aborted ones', async () => {
    await createTopic(client, 'tx')
    await produce(client, 'tx', batchOf('plain'))
    const partition = broker.server.replicas.get('tx', 0)
    const open = encodeBatch({
      records: [{ value: 'open' }],
      timestamp: Date.now(),
      producerId: 99,
      producerEpoch: 0,
      baseSequence: 0,
      isTransactional: true
    })
    partition?.append(open, { origin: 'client', now: Date.now() })
    await produce(client, 'tx', batchOf('after'))
    const committed = await fetchOne(client, 'tx', 0, { isolationLevel: 1 })
    assert.deepEqual(valuesOf(committed.records), ['plain'])
    assert.equal(committed.lastStableOffset, 1)
    assert.equal(committed.highWatermark, 3)
    assert.deepEqual(committed.abortedTransactions, [])
    assert.equal(valuesOf((await fetchOne(client, 'tx', 0)).records).length, 3)
  })
})

describe('a fetch with a minimum of bytes', () => {
  const waiting = (topic: string, fields: Input<FetchRequest> & { fetchOffset?: number } = {}) => {
    const { fetchOffset = 0, ...request } = fields
    return {
      maxWaitMs: 5_000,
      minBytes: 1,
      ...request,
      topics: [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: 1 << 20 }] }]
    }
  }

  test('is answered by the next produce request', async () => {
    await createTopic(client, 'wait')
    client.request(FetchRequest, 12, waiting('wait', { maxWaitMs: 60_000 }))
    await produce(producer, 'wait', batchOf('here'))
    const { body } = await client.response(FetchResponse, 12)
    assert.deepEqual(valuesOf(body.responses[0].partitions[0].records), ['here'])
    assert.equal(broker.server.replicas.get('wait', 0)?.fetchWaiters.size, 0)
  })

  test('waits until the minimum number of bytes is available', async () => {
    await createTopic(client, 'many')
    const one = batchOf('x'.repeat(100))
    client.request(FetchRequest, 12, waiting('many', { minBytes: 3 * one.length, maxWaitMs: 60_000 }))
    await produce(producer, 'many', one)
    await produce(producer, 'many', batchOf('x'.repeat(100)))
    assert.equal(broker.server.replicas.get('many', 0)?.fetchWaiters.size, 1)
    await produce(producer, 'many', batchOf('x'.repeat(100)))
    const { body } = await client.response(FetchResponse, 12)
    assert.equal(valuesOf(body.responses[0].partitions[0].records).length, 3)
  })

  test('ends after its maximum wait', async () => {
    await createTopic(client, 'timed')
    const started = performance.now()
    const response = await client.call(FetchRequest, FetchResponse, 12, waiting('timed', { maxWaitMs: 120 }))
    assert.ok(performance.now() - started >= 119)
    assert.deepEqual(valuesOf(response.responses[0].partitions[0].records), [])
  })

  test('ends with an error when its topic is deleted', async () => {
    await createTopic(client, 'doomed')
    client.request(FetchRequest, 12, waiting('doomed', { maxWaitMs: 60_000 }))
    await producer.call(DeleteTopicsRequest, DeleteTopicsResponse, 5, { topicNames: ['doomed'], timeoutMs: 5_000 })
    const { body } = await client.response(FetchResponse, 12)
    assert.equal(body.responses[0].partitions[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('does not wait when a partition has an error, or when it has no partitions', async () => {
    const error = await client.call(FetchRequest, FetchResponse, 12, waiting('nowhere', { maxWaitMs: 60_000 }))
    assert.equal(error.responses[0].partitions[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
    const nothing = await client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 60_000, minBytes: 1, topics: [] })
    assert.deepEqual(nothing.responses, [])
  })

  test('waits for existing topics although another topic of the request is unknown', async () => {
    await createTopic(client, 'there')
    const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }]
    const topics = [
      { topic: 'not-there', partitions },
      { topic: 'there', partitions }
    ]
    const waiting = client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 20_000, minBytes: 1, topics })
    await produce(producer, 'there', batchOf('came'))
    const { responses } = await waiting
    assert.deepEqual(
      responses.map(({ topic, partitions: [{ errorCode, records }] }) => [topic, errorCode, valuesOf(records)]),
      [
        ['not-there', ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, []],
        ['there', ErrorCode.NONE, ['came']]
      ]
    )
  })

  test('by topic id names the deleted topic in its response, and no new topic of the same name', async () => {
    const topicId = await createTopic(client, 'had-a-name')
    const topics = [{ topicId, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
    const codes = async (request: Input<FetchRequest>) => {
      const { responses, sessionId } = await client.call(FetchRequest, FetchResponse, 17, {
        minBytes: 1,
        maxWaitMs: 20_000,
        ...request
      })
      return { sessionId, codes: responses.map(({ partitions: [{ errorCode }] }) => errorCode) }
    }
    const remove = () =>
      producer.call(DeleteTopicsRequest, DeleteTopicsResponse, 6, { topics: [{ name: 'had-a-name' }], timeoutMs: 5000 })
    const { sessionId } = await codes({ topics, sessionId: 0, sessionEpoch: 0, maxWaitMs: 0 })
    const waiting = codes({ topics })
    await remove()
    assert.deepEqual((await waiting).codes, [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    assert.deepEqual((await codes({ sessionId, sessionEpoch: 1 })).codes, [ErrorCode.UNKNOWN_TOPIC_OR_PARTITION])
    assert.deepEqual((await codes({ topics })).codes, [ErrorCode.UNKNOWN_TOPIC_ID])
    await createTopic(producer, 'had-a-name')
    assert.deepEqual((await codes({ sessionId, sessionEpoch: 2 })).codes, [ErrorCode.INCONSISTENT_TOPIC_ID])
    assert.deepEqual((await codes({ topics, sessionId, sessionEpoch: 3 })).codes, [ErrorCode.INCONSISTENT_TOPIC_ID])
  })

  test('with invalid numbers is bounded', async () => {
    await createTopic(client, 'odd')
    const negative = await client.call(
      FetchRequest,
      FetchResponse,
      12,
      waiting('odd', { maxWaitMs: -5, minBytes: -7, maxBytes: -9 })
    )
    assert.equal(negative.responses[0].partitions[0].errorCode, ErrorCode.NONE)
    client.request(FetchRequest, 12, waiting('odd', { maxWaitMs: 2147483647, minBytes: 2147483647, maxBytes: 100 }))
    await produce(producer, 'odd', batchOf('x'.repeat(200)))
    const { body } = await client.response(FetchResponse, 12)
    assert.equal(valuesOf(body.responses[0].partitions[0].records).length, 1)
  })

  test('leaves nothing behind when its client disconnects', async () => {
    await createTopic(client, 'gone')
    const other = await broker.connect()
    other.request(FetchRequest, 12, waiting('gone', { maxWaitMs: 2147483647 }))
    while (broker.server.replicas.get('gone', 0)?.fetchWaiters.size !== 1) await new Promise(setImmediate)
    other.close()
    while (broker.server.replicas.get('gone', 0)?.fetchWaiters.size !== 0) await new Promise(setImmediate)
  })
})

describe('a fetch session', () => {
  const partitions = (...offsets: number[]) =>
    offsets.map((fetchOffset, partition) => ({ partition, fetchOffset, partitionMaxBytes: 1 << 20 }))
  const call = (body: Input<FetchRequest>) =>
    client.call(FetchRequest, FetchResponse, 12, { maxWaitMs: 0, minBytes: 1, ...body })

  test('responds only with changes', async () => {
    await createTopic(client, 'session', { partitions: 3 })
    const full = await call({
      sessionId: 0,
      sessionEpoch: 0,
      topics: [{ topic: 'session', partitions: partitions(0, 0, 0) }]
    })
    const { sessionId } = full
    assert.ok(sessionId > 0)
    assert.equal(full.responses[0].partitions.length, 3)
    assert.deepEqual((await call({ sessionId, sessionEpoch: 1 })).responses, [])
    await produce(producer, 'session', batchOf('new'), { partition: 1 })
    const changed = await call({ sessionId, sessionEpoch: 2 })
    assert.deepEqual(
      changed.responses.map(({ partitions: found }) =>
        found.map(({ partitionIndex, records }) => [partitionIndex, valuesOf(records)])
      ),
      [[[1, ['new']]]]
    )
    const moved = await call({
      sessionId,
      sessionEpoch: 3,
      topics: [{ topic: 'session', partitions: [{ partition: 1, fetchOffset: 1, partitionMaxBytes: 100 }] }]
    })
    assert.deepEqual(moved.responses, [])
    const forgotten = await call({
      sessionId,
      sessionEpoch: 4,
      forgottenTopicsData: [{ topic: 'session', partitions: [1] }]
    })
    assert.deepEqual(forgotten.responses, [])
    await produce(producer, 'session', batchOf('unseen'), { partition: 1 })
    assert.deepEqual((await call({ sessionId, sessionEpoch: 5 })).responses, [])
  })

  test('is refused when it does not exist or its epoch differs', async () => {
    assert.equal((await call({ sessionId: 123456, sessionEpoch: 1 })).errorCode, ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
    const { sessionId } = await call({
      sessionId: 0,
      sessionEpoch: 0,
      topics: [{ topic: 'session', partitions: partitions(0) }]
    })
    const refused = await call({ sessionId, sessionEpoch: 9 })
    assert.equal(refused.errorCode, ErrorCode.INVALID_FETCH_SESSION_EPOCH)
    assert.equal(refused.sessionId, 0)
    assert.deepEqual(refused.responses, [])
  })

  test('is not created when all slots are taken', async () => {
    const ids: number[] = []
    for (let i = 0; i < 8; i++)
      ids.push(
        (await call({ sessionId: 0, sessionEpoch: 0, topics: [{ topic: 'session', partitions: partitions(0) }] }))
          .sessionId
      )
    assert.equal(ids.at(-1), 0)
    assert.equal(broker.server.fetchSessions.size, 5)
  })
})

test('a waiting fetch of a session gets the records when they arrive', async () => {
  await using own = await startBroker()
  const reader = await own.connect()
  await createTopic(reader, 'awaited')
  const topics = [{ topic: 'awaited', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }] }]
  const fields = { maxWaitMs: 10_000, minBytes: 1, maxBytes: 1_000_000 }
  const { sessionId } = await reader.call(FetchRequest, FetchResponse, 12, {
    ...fields,
    maxWaitMs: 0,
    sessionEpoch: 0,
    topics
  })
  assert.notEqual(sessionId, 0)
  const response = reader.call(FetchRequest, FetchResponse, 12, { ...fields, sessionId, sessionEpoch: 1, topics: [] })
  while (own.server.replicas.waitingFetches !== 1) await new Promise((resolve) => setImmediate(resolve))
  await produce(await own.connect(), 'awaited', batchOf('news'))
  const { responses } = await response
  assert.equal(responses.length, 1)
  assert.ok((responses[0].partitions[0].records as Buffer).length > 0)
})

describe('partitions of a session without news', () => {
  const COUNT = 20

  /** A session on an empty topic, after the fetch that put all its partitions to rest. */
  async function restingSession() {
    const own = await startBroker({ overrides: { 'metadata.max.idle.interval.ms': '0' } })
    const [reader, writer] = [await own.connect(), await own.connect()]
    await createTopic(reader, 'calm', { partitions: COUNT })
    const partitions = Array.from({ length: COUNT }, (_, partition) => ({
      partition,
      fetchOffset: 0,
      partitionMaxBytes: 1 << 20
    }))
    let [sessionId, sessionEpoch] = [0, 0]
    const fetch = async (body: Input<FetchRequest> = {}) => {
      const response = await reader.call(FetchRequest, FetchResponse, 12, {
        minBytes: 1,
        sessionId,
        sessionEpoch: sessionEpoch++,
        ...body
      })
      sessionId = response.sessionId
      return response.responses.flatMap((topic) => topic.partitions)
    }
    await fetch({ topics: [{ topic: 'calm', partitions }] })
    await fetch()
    const { replicas } = own.server
    const resting = () => [...replicas.partitions()].filter(({ restingReaders }) => restingReaders.size > 0).length
    assert.equal(resting(), COUNT)
    const untilWaiting = async () => {
      while (replicas.waitingFetches !== 1) await new Promise(setImmediate)
    }
    return { fetch, writer, replicas, resting, untilWaiting, [Symbol.asyncDispose]: () => own[Symbol.asyncDispose]() }
  }

  test('are not read by each fetch', async () => {
    await using session = await restingSession()
    const before = session.replicas.traffic.fetchRequests
    for (let round = 0; round < 50; round++) assert.deepEqual(await session.fetch(), [])
    assert.ok(session.replicas.traffic.fetchRequests - before <= 10 * COUNT)
  })

  test('count towards the minimum of a waiting fetch, append by append', async () => {
    await using session = await restingSession()
    const response = session.fetch({ maxWaitMs: 600_000, minBytes: 2500 })
    await session.untilWaiting()
    for (const partition of [7, 3, 7]) await produce(session.writer, 'calm', batchOf('x'.repeat(1000)), { partition })
    const counts = (await response).map(({ partitionIndex, records }) => [partitionIndex, valuesOf(records).length])
    assert.deepEqual(counts.sort(), [
      [3, 1],
      [7, 2]
    ])
  })

  test('end a waiting fetch when their topic is deleted', async () => {
    await using session = await restingSession()
    const response = session.fetch({ maxWaitMs: 600_000 })
    await session.untilWaiting()
    await session.writer.call(DeleteTopicsRequest, DeleteTopicsResponse, 6, {
      topics: [{ name: 'calm' }],
      timeoutMs: 5000
    })
    assert.equal((await response)[0].errorCode, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  })

  test('are read again when the client moves their offset', async () => {
    await using session = await restingSession()
    const [moved] = await session.fetch({ topics: [{ topic: 'calm', partitions: [{ partition: 4, fetchOffset: 9 }] }] })
    assert.equal(moved.partitionIndex, 4)
    assert.equal(moved.errorCode, ErrorCode.OFFSET_OUT_OF_RANGE)
  })

  test('do not refer to a session that has forgotten them or ended', async () => {
    await using session = await restingSession()
    await session.fetch({ forgottenTopicsData: [{ topic: 'calm', partitions: [0, 1] }] })
    assert.equal(session.resting(), COUNT - 2)
    await session.fetch({ sessionEpoch: -1 })
    assert.equal(session.resting(), 0)
  })
})

test('a fetch waits while unread responses fill the memory, and is dropped with its connection', async () => {
  await using own = await startBroker()
  const [reader, leaving] = [await own.connect(), await own.connect()]
  await createTopic(reader, 'full')
  await produce(reader, 'full', batchOf('x'))
  const { responseMemory } = own.server
  responseMemory.reserve(responseMemory.limitBytes)
  const topics = [{ topic: 'full', partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000 }] }]
  const fields = { maxWaitMs: 0, minBytes: 1, maxBytes: 1_000, sessionEpoch: -1, topics }
  let isAnswered = false
  const response = reader.call(FetchRequest, FetchResponse, 12, fields).finally(() => {
    isAnswered = true
  })
  while (own.server.requestCount < 1) await new Promise((resolve) => setImmediate(resolve))
  leaving.request(FetchRequest, 12, fields)
  await new Promise((resolve) => setTimeout(resolve, 50))
  leaving.close()
  while (own.server.connectionCount > 1) await new Promise((resolve) => setImmediate(resolve))
  assert.equal(isAnswered, false)
  responseMemory.release(responseMemory.limitBytes)
  assert.deepEqual(valuesOf((await response).responses[0].partitions[0].records), ['x'])
  assert.equal(responseMemory.usedBytes, 0)
})
