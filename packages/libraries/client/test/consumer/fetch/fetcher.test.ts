import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OdradekError } from '@odradek/base'
import { BatchLayout } from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import {
  A0,
  A1,
  BACKOFF_MS,
  failure,
  LOST,
  OTHER_ID,
  refusal,
  TOPIC_ID,
  watch
} from '../../support/scripted-brokers.ts'
import { about, assigned, batch } from '../../support/scripted-consumer.ts'

function withInt32(position: number, value: number): Buffer {
  const bytes = batch(1)
  bytes.writeInt32BE(value, position)
  return bytes
}
const COUNT_AT = 57

for (const [damage, bytes, options, code] of [
  ['a wrong CRC', withInt32(BatchLayout.crc, 0), {}, 'CORRUPT_MESSAGE'],
  [
    'too many decompressed bytes',
    batch(1, 'k', { compression: 'gzip' }),
    { decompressedBytesMax: 2 },
    'CORRUPT_MESSAGE'
  ],
  ['a negative count', withInt32(COUNT_AT, -1), { checkCrcs: false }, 'INVALID_RECORD'],
  ['more records than its count', withInt32(COUNT_AT, 0), { checkCrcs: false }, 'INVALID_RECORD']
] as const)
  for (const later of ['the same response', 'the next response'])
    test(`a batch with ${damage} fails each poll until a seek, although ${later} has later records`, async (t) => {
      const { consumer, deliver, poll } = await assigned(t, options)
      if (later === 'the same response') await deliver(Buffer.concat([batch(0), bytes, batch(2)]))
      else for (const records of [Buffer.concat([batch(0), bytes]), batch(2)]) await deliver(records)
      assert.deepEqual([await poll(), await poll(), await poll(), await consumer.position(A0)], ['0', code, code, 1])
      consumer.seek(A0, 2)
      await deliver(batch(3))
      await deliver(batch(2))
      assert.equal(await poll(), '2')
    })

test('the damage of one partition does not cost the records of another', async (t) => {
  const { deliver, poll } = await assigned(t, {}, [A0, A1])
  await deliver(batch(0), withInt32(BatchLayout.crc, 0))
  assert.deepEqual([await poll(), await poll()], ['0', 'CORRUPT_MESSAGE'])
})

for (const [codes, reloads, isReported] of [
  [
    [
      'NOT_LEADER_OR_FOLLOWER',
      'REPLICA_NOT_AVAILABLE',
      'KAFKA_STORAGE_ERROR',
      'FENCED_LEADER_EPOCH',
      'OFFSET_NOT_AVAILABLE',
      'UNKNOWN_TOPIC_OR_PARTITION',
      'UNKNOWN_TOPIC_ID',
      'INCONSISTENT_TOPIC_ID'
    ],
    1,
    false
  ],
  [['UNKNOWN_LEADER_EPOCH', 'UNKNOWN_SERVER_ERROR', 'CORRUPT_MESSAGE'], 0, false],
  [['TOPIC_AUTHORIZATION_FAILED', 'OFFSET_OUT_OF_RANGE'], 0, true]
] as const)
  test(`errors like ${codes[0]} cause a back-off, ${reloads} requests for metadata and ${isReported ? 'an' : 'no'} error`, async (t) => {
    const { brokers, consumer, deliver, poll, fetching } = await assigned(t, { autoOffsetReset: 'none' })
    await deliver({ highWatermark: 0, lastStableOffset: 0 })
    for (const code of codes) {
      const before = brokers.count('Metadata')
      await deliver({ ...refusal(code), records: batch(0) })
      await brokers.expectRetry('Fetch')
      assert.deepEqual(
        [brokers.count('Metadata') - before, await poll(), fetching()],
        [reloads, isReported ? code : '', '0@0'],
        code
      )
    }
    assert.equal(consumer.caughtUpAgoMs(A0), codes.length * BACKOFF_MS)
  })

for (const [error, reported] of [
  [LOST, ''],
  [failure('UNSUPPORTED_VERSION'), 'UNSUPPORTED_VERSION'],
  [new OdradekError('PROTOCOL_VIOLATION', 'garbage'), 'PROTOCOL_VIOLATION']
] as const)
  test(`a fetch that fails with ${error.code} begins a new session after the first back-off`, async (t) => {
    const { brokers, poll, fetching } = await assigned(t)
    for (let round = 0; round < 2; round++) {
      await brokers.respond('Fetch', { sessionId: 7 })
      await brokers.respond('Fetch', error)
      await brokers.expectRetry('Fetch')
      assert.equal(brokers.last('Fetch').sessionEpoch, 0)
      assert.equal(fetching(), '0@0')
      assert.deepEqual(await poll(), reported)
    }
  })

test('a broker without a usable version of Fetch is an error', async (t) => {
  const { brokers, deliver, poll } = await assigned(t)
  brokers.versions.Fetch = 3
  await deliver()
  assert.equal(await poll(), 'UNSUPPORTED_VERSION')
})

test('a lost session is renewed at once the first time, and with metadata after an error about topic ids', async (t) => {
  const { brokers } = await assigned(t)
  const before = brokers.count('Metadata')
  await brokers.respond('Fetch', refusal('FETCH_SESSION_ID_NOT_FOUND'))
  await brokers.respond('Fetch', refusal('FETCH_SESSION_TOPIC_ID_ERROR'))
  await brokers.expectRetry('Fetch')
  assert.equal(brokers.count('Metadata'), before + 1)
})

test('fetches follow a leader that an error names, and metadata when that one cannot be reached', async (t) => {
  const { brokers, deliver } = await assigned(t)
  await deliver({ ...refusal('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 2, leaderEpoch: 2 } })
  await brokers.expectRetry('Fetch')
  brokers.connectErrors[2] = LOST
  for (const connection of brokers.connections) if (connection.host === 'b2') connection.hangUp()
  await brokers.advance(0)
  brokers.topics.a.epoch = 3
  await brokers.advance(1000)
  assert.deepEqual(
    brokers.requests('Fetch').map(({ nodeId }) => nodeId),
    [1, 2, 1]
  )
})

for (const [event, response, waitMs] of [
  ['is behind', { responses: about(refusal('OFFSET_OUT_OF_RANGE')) }, 0],
  ['is no replica', { responses: about(refusal('NOT_LEADER_OR_FOLLOWER')) }, BACKOFF_MS],
  ['fails', LOST, BACKOFF_MS],
  ['was recommended long ago', {}, 0],
  ['has left the cluster', {}, 0]
] as const)
  test(`the leader is asked again when the preferred replica ${event}`, async (t) => {
    const { brokers, consumer, deliver } = await assigned(t)
    await deliver({ preferredReadReplica: 2 })
    if (event === 'was recommended long ago') await brokers.advance(300_000)
    if (event === 'has left the cluster') brokers.nodeIds = [1]
    await consumer.listTopics()
    await brokers.respond('Fetch', response)
    await brokers.advance(waitMs)
    assert.deepEqual(
      brokers.requests('Fetch').map(({ nodeId }) => nodeId),
      [1, 2, 1]
    )
  })

test('an offset that is out of range is reset only after the fetched records are finished', async (t) => {
  const { brokers, deliver, poll } = await assigned(t)
  await deliver(batch(0))
  for (const polled of ['0', '']) {
    await deliver(refusal('OFFSET_OUT_OF_RANGE'))
    await brokers.expectRetry('Fetch')
    assert.equal(await poll(), polled)
  }
  await deliver(refusal('OFFSET_OUT_OF_RANGE'))
  await brokers.expectRetry('ListOffsets')
})

test('responses about a partition that was removed, moved or never asked for have no effect', async (t) => {
  const { brokers, consumer, deliver, poll, fetching } = await assigned(t, {}, [A0, A1])
  await deliver(batch(0), batch(0))
  consumer.assign([A0])
  consumer.seek(A0, 5)
  await deliver(batch(1), refusal('TOPIC_AUTHORIZATION_FAILED'), batch(0))
  assert.equal(await poll(), '')
  assert.equal(fetching(), '0@5')
  assert.equal(brokers.waiting, 'Fetch')
})

test('responses without progress are not repeated in a loop', async (t) => {
  const { brokers, deliver } = await assigned(t)
  await deliver(batch(0).subarray(0, 30))
  await brokers.expectRetry('Fetch')
  for (let count = 0; count < 5; count++) await deliver({})
  await brokers.expectRetry('Fetch')
  await deliver(batch(0))
  await deliver({})
  assert.equal(brokers.waiting, 'Fetch')
})

for (const limit of ['prefetchBytes', 'maxPartitionFetchBytes'])
  test(`${limit} stops fetches until the records are polled or dropped`, async (t) => {
    const { brokers, consumer, deliver, poll } = await assigned(t, { [limit]: batch(0).length })
    for (const free of [poll, () => consumer.seek(A0, 0), () => [[A1], [A0]].map((list) => consumer.assign(list))]) {
      await deliver(batch(await consumer.position(A0)))
      assert.equal(brokers.waiting, '')
      free()
      await brokers.advance(0)
      assert.equal(brokers.waiting, 'Fetch')
    }
  })

test('a topic without an id is fetched by its name', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  delete brokers.topics.a.topicId
  await consumer.listTopics()
  await deliver()
  assert.equal(brokers.requests('Fetch')[1].version, 12)
})

for (const isBehind of [false, true])
  test(`close ends the fetch session, and waits ${isBehind ? 'not behind another fetch' : 'for the response'}`, async (t) => {
    const { brokers, consumer } = await assigned(t)
    await brokers.respond('Fetch', { sessionId: 7, responses: about(refusal(isBehind ? 'NONE' : 'CORRUPT_MESSAGE')) })
    const closed = watch(consumer.close())
    await brokers.advance(0)
    assertFields(brokers.last('Fetch'), { sessionId: 7, sessionEpoch: -1 })
    if (!isBehind) await brokers.respond('Fetch', LOST)
    assert.equal(closed.state, 'done')
    assert.equal(brokers.pendingTimers, 0)
    assert.equal(brokers.connections.size, 0)
  })

for (const [isolationLevel, offsets, lag] of [
  ['read_committed', '0 3', 2],
  ['read_uncommitted', '0 2 3', 5]
] as const)
  test(`with ${isolationLevel}, an aborted transaction hides no earlier records and none outside of transactions`, async (t) => {
    const { consumer, deliver, poll } = await assigned(t, { isolationLevel })
    const produced = (offset: number, isTransactional = true) =>
      batch(offset, 'k', { producerId: 7, producerEpoch: 0, baseSequence: 0, isTransactional })
    const abortedTransactions = [
      { producerId: 8, firstOffset: 9 },
      { producerId: 7, firstOffset: 2 }
    ]
    await deliver({
      records: Buffer.concat([produced(0), produced(2), produced(3, false)]),
      abortedTransactions,
      highWatermark: 9,
      lastStableOffset: 6
    })
    await deliver({ highWatermark: -1, lastStableOffset: -1 })
    assert.deepEqual(await poll(), offsets)
    assert.deepEqual(consumer.currentLag(A0), lag)
    if (isolationLevel === 'read_uncommitted') return
    for (const offset of [4, 5]) await deliver({ records: produced(offset), abortedTransactions })
    for (const skipped of [[{ ...A0, from: 4, to: 6 }], []]) assert.deepEqual((await consumer.poll(0)).skipped, skipped)
    for (const records of [produced(6), batch(7)]) await deliver({ records, abortedTransactions })
    assert.deepEqual((await consumer.poll(0)).skipped, [])
  })

test('records in the old format are read from the position on', async (t) => {
  const { consumer, deliver, poll } = await assigned(t, { checkCrcs: false })
  // Offset, size, CRC, magic 0, attributes, and a null key and value.
  const message = (offset: number) =>
    Buffer.from(`000000000000000${offset}0000000e000000000000${'ff'.repeat(8)}`, 'hex')
  consumer.seek(A0, 2)
  await deliver()
  await deliver(Buffer.concat([0, 1, 2, 3].map(message)))
  assert.equal(await poll(), '2 3')
  assert.equal(await consumer.position(A0), 4)
})

test('a paused partition that fills the buffer leaves room for the others', async (t) => {
  const { consumer, deliver, poll } = await assigned(t, { prefetchBytes: batch(0).length }, [A0, A1])
  consumer.pause([A0])
  await deliver(batch(0))
  await deliver({}, batch(5))
  assert.equal(await poll(), '5')
  assert.deepEqual(consumer.paused(), [A0])
})

test('a reset asks the leader, and ignores the fetch that was in flight', async (t) => {
  const { brokers, consumer, deliver, poll } = await assigned(t, { autoOffsetReset: 'none' })
  await deliver({ preferredReadReplica: 2 })
  consumer.seekToEnd()
  await deliver(refusal('OFFSET_OUT_OF_RANGE'))
  await brokers.respond('ListOffsets', { topics: about({ offset: 9 }) })
  assert.equal(await poll(), '')
  assert.deepEqual(
    brokers.requests('Fetch').map(({ nodeId }) => nodeId),
    [1, 2, 1]
  )
})

test('a partition that has lost its leader is looked up until it has one', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  brokers.topics.a.leaders = [-1]
  await consumer.listTopics()
  await deliver()
  brokers.topics.a.leaders = [2]
  await brokers.advance(1000)
  assert.equal(brokers.requests('Fetch')[1].nodeId, 2)
})

test('a fetch has the settings and the leader epoch, and its session forgets a paused partition', async (t) => {
  const options = {
    isolationLevel: 'read_committed',
    clientRack: 'r',
    fetchMinBytes: 3,
    prefetchBytes: 900,
    maxPartitionFetchBytes: 500
  } as const
  const { brokers, consumer } = await assigned(t, options, [A0, A1])
  consumer.pause([A1])
  await brokers.respond('Fetch', { sessionId: 7, responses: about({ records: batch(0) }) })
  const topic = { topic: 'a', topicId: TOPIC_ID }
  assert.deepEqual(brokers.last('Fetch'), {
    replicaId: -1,
    isolationLevel: 1,
    rackId: 'r',
    minBytes: 3,
    maxBytes: 900 - batch(0).length,
    maxWaitMs: 500,
    sessionId: 7,
    sessionEpoch: 1,
    topics: [
      { ...topic, partitions: [{ partition: 0, currentLeaderEpoch: 1, fetchOffset: 1, partitionMaxBytes: 500 }] }
    ],
    forgottenTopicsData: [{ ...topic, partitions: [1] }]
  })
})

test('a preferred replica is kept through its responses, and left when its log is offline', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  for (const preferredReadReplica of [2, -1]) await deliver({ preferredReadReplica })
  const topics = about({ leaderId: 1, leaderEpoch: 1, offlineReplicas: [2] })
  brokers.handlers.Metadata = (body) => ({ ...brokers.metadata(body), topics })
  await consumer.listTopics()
  await deliver()
  assert.equal(String(brokers.requests('Fetch').map(({ nodeId }) => nodeId)), '1,2,2,1')
})

test('an idle partition returns to its leader when the recommendation of a replica expires', async (t) => {
  const { brokers, deliver } = await assigned(t, { metadataMaxAgeMs: 10_000 })
  await brokers.advance(5_000)
  await deliver({ preferredReadReplica: 2 })
  for (const waitMs of [9_000, 2_000]) {
    await brokers.advance(waitMs)
    await deliver()
  }
  assert.equal(String(brokers.requests('Fetch').map(({ nodeId }) => nodeId)), '1,2,2,1')
})

test('a new leader is reached at the address in the response', async (t) => {
  const { brokers } = await assigned(t)
  delete brokers.handlers.Metadata
  await brokers.respond('Fetch', {
    responses: about({ ...refusal('NOT_LEADER_OR_FOLLOWER'), currentLeader: { leaderId: 3, leaderEpoch: 2 } }),
    nodeEndpoints: [{ nodeId: 3, host: 'b3', port: 9092 }]
  })
  await brokers.expectRetry('Fetch')
})

test('a batch that the broker has truncated is fetched again, and frees its buffer', async (t) => {
  const records = Buffer.concat([batch(0), batch(1).subarray(0, 65)])
  const { deliver, poll, fetching } = await assigned(t, { maxPartitionFetchBytes: records.length })
  await deliver(records)
  assert.equal(await poll(), '0')
  assert.equal(fetching(), '0@1')
})

test('the position follows each record with its epoch, and passes those that the cleaner has removed', async (t) => {
  const { consumer, deliver } = await assigned(t, { maxPollRecords: 1, checkCrcs: false })
  const cleaned = batch(1, 'kk', { partitionLeaderEpoch: 1 })
  cleaned.writeInt32BE(5, BatchLayout.lastOffsetDelta)
  await deliver(Buffer.concat([batch(0, 'k', { partitionLeaderEpoch: 0 }), cleaned]))
  for (const [offset, leaderEpoch] of [
    [1, 0],
    [2, 1],
    [7, 1]
  ]) {
    const [record] = (await consumer.poll(0)).toArray()
    assert.deepEqual(
      [record.leaderEpoch, record.topicId, consumer.consumedOffsets()],
      [leaderEpoch, TOPIC_ID, [{ ...A0, offset, leaderEpoch }]]
    )
  }
})

test('a consumer is caught up as of its request, and not by one from before a seek', async (t) => {
  const { brokers, consumer, deliver } = await assigned(t)
  for (const agoMs of [300, 600]) {
    await brokers.advance(300)
    await deliver({ highWatermark: 0, lastStableOffset: 0 })
    assert.equal(consumer.caughtUpAgoMs(A0), agoMs)
    consumer.seek(A0, 0)
  }
})

test('a broker that waits before its empty responses is asked again at once', async (t) => {
  const { brokers, deliver } = await assigned(t)
  for (let count = 0; count < 6; count++) await brokers.advance(500).then(() => deliver({}))
  assert.equal(brokers.waiting, 'Fetch')
})

test('the tenth failed read of one offset is logged', async (t) => {
  const { brokers, deliver } = await assigned(t)
  const codes = ['CORRUPT_MESSAGE', 'KAFKA_STORAGE_ERROR', 'UNKNOWN_SERVER_ERROR'] as const
  for (let count = 0; count < 12; count++) {
    await deliver(refusal(codes[count % 3]))
    await brokers.advance(BACKOFF_MS)
    if (count === 0) await deliver(batch(0))
    assert.equal(brokers.lines.length, Number(count >= 10))
  }
})

test('two topics share a fetch, and max.poll.records', async (t) => {
  const { brokers, consumer, deliver, poll } = await assigned(t, { maxPollRecords: 3 })
  const B0 = { topic: 'b', partition: 0 }
  brokers.topics.b = { topicId: OTHER_ID, leaders: [1] }
  consumer.assign([A0, B0])
  consumer.seek(B0, 5)
  await brokers.advance(BACKOFF_MS).then(() => deliver())
  assertFields(brokers.last('Fetch').topics, [
    { topicId: TOPIC_ID },
    { topicId: OTHER_ID, partitions: [{ fetchOffset: 5 }] }
  ])
  await brokers.respond('Fetch', {
    responses: [...about({ records: batch(0, 'kk') }), { topicId: OTHER_ID, partitions: [{ records: batch(5, 'kk') }] }]
  })
  assert.deepEqual([await poll(), await poll()], ['0 1 5', '6'])
})

test('the back-off grows with each failed fetch', async (t) => {
  const { brokers } = await assigned(t)
  for (const waiting of ['Fetch', '']) {
    await brokers.respond('Fetch', LOST).then(() => brokers.advance(BACKOFF_MS))
    assert.equal(brokers.waiting, waiting)
  }
})

test('of two aborted transactions that began before the response, a marker ends only its own', async (t) => {
  const { deliver, poll } = await assigned(t, { isolationLevel: 'read_committed' })
  const by = (producerId: number) => ({ producerId, producerEpoch: 0, baseSequence: 0, isTransactional: true })
  const abort = { isControl: true, records: [{ key: Buffer.alloc(4), value: Buffer.alloc(6), timestamp: 1 }] }
  await deliver({
    records: Buffer.concat([by(8), { ...by(7), ...abort }, by(8), by(7)].map((each, at) => batch(2 + at, 'k', each))),
    abortedTransactions: [7, 8].map((producerId, firstOffset) => ({ producerId, firstOffset }))
  })
  assert.equal(await poll(), '5')
})

test('the time of the append replaces that of each record', async (t) => {
  const { consumer, deliver } = await assigned(t, { checkCrcs: false })
  const stamped = batch(0)
  stamped.writeInt16BE(0b1000, BatchLayout.attributes)
  stamped.writeBigInt64BE(9n, BatchLayout.maxTimestamp)
  await deliver(stamped)
  assert.equal((await consumer.poll(0)).toArray()[0].timestamp, 9)
})
