// The Fetch handler at a real log whose reads fail, take time or meet a change of the replica.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { metadataRecord } from '@odradek/metadata'
import { AclOperation, ApiKey, ErrorCode, type FetchResponse, iterateBatches, ReplicaId } from '@odradek/protocol'
import { anonymous } from '@odradek/security'
import { assertFields } from '@odradek/testkit/assert-fields'
import { partial } from '@odradek/testkit/partial'
import { MemoryBudget } from '@odradek/transport'
import type { Need } from '../../src/access/authorizer.ts'
import { FetchSessionCache } from '../../src/fetch/fetch-session.ts'
import { fetchHandler } from '../../src/handlers/01-fetch.ts'
import { ClientQuotas } from '../../src/quotas/client-quotas.ts'
import { throttleMs } from '../../src/quotas/throttle.ts'
import { readSuccessors } from '../../src/replica/compaction-report.ts'
import type { FetchPartition } from '../../src/replica/cursor.ts'
import { Parking } from '../../src/request/parking.ts'
import { damageBatch, repairWith } from '../support/damage.ts'
import { appendTo, written } from '../support/partitions.ts'
import { callHandler, contextFor } from '../support/virtual-handlers.ts'
import {
  batchAt,
  brokerRecord,
  fail,
  idFor,
  removeTopicRecord,
  TOPIC_ID,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const {
  NONE,
  KAFKA_STORAGE_ERROR,
  CORRUPT_MESSAGE,
  OFFSET_OUT_OF_RANGE,
  OFFSET_MOVED_TO_TIERED_STORAGE,
  NOT_LEADER_OR_FOLLOWER
} = ErrorCode
const FOLLOWER = { replicaState: { replicaId: 2, replicaEpoch: 200 } }
const WAITING = { maxWaitMs: 500 }

/** Offsets 0 and 1 are committed, and offset 2 is not. */
async function openFetching(overrides = {}) {
  const node = await VirtualNode.open(overrides)
  const partition = await node.addReplica({ records: 2, replicas: [1, 2] })
  await written(partition, appendTo(partition, 'a'))
  const { log } = partition
  const broker = Object.assign(node, {
    fetchSessions: new FetchSessionCache(
      () => 9,
      () => 7
    ),
    quotas: new ClientQuotas(node.config),
    responseMemory: new MemoryBudget(1e6),
    fetchBytesMax: () => 1e6,
    ownEndpoint() {}
  })
  const seen = { releases: 0 }
  /** Resolves after the wait, if there is one, and after the response was sent. */
  const fetch = async (fields: object = {}, wanted: object = {}, facts: object = {}) => {
    const woken = Promise.withResolvers<void>()
    const parking = new Parking(woken.resolve)
    const request = {
      minBytes: 1,
      topics: [
        { topicId: TOPIC_ID, partitions: [{ partition: 0, logStartOffset: 0, partitionMaxBytes: 1000, ...wanted }] }
      ],
      ...fields
    }
    for (let isResumed = false; ; isResumed = true) {
      const context = contextFor(ApiKey.FETCH, 17, { parking, isResumed, ...facts })
      const response = await callHandler<FetchResponse | symbol>(fetchHandler, broker, request, context)
      if (typeof response === 'symbol') {
        await woken.promise
        continue
      }
      ;(context.toFrameResult({}) as { onSent?(): void }).onSent?.()
      const found = response.responses.at(0)?.partitions[0]
      const offsets = iterateBatches(Buffer.concat([found?.records ?? []].flat())).map(({ baseOffset }) => baseOffset)
      return {
        ...found,
        errorCode: found?.errorCode ?? response.errorCode,
        offsets,
        all: response.responses.flatMap(({ partitions }) => partitions)
      }
    }
  }
  const found = {
    errorCode: NONE,
    buffers: [batchAt(0)],
    sizeInBytes: batchAt(0).length,
    nextOffset: 9,
    release: () => seen.releases++
  }
  return { broker, world: node.world, partition, log, fetch, found, seen }
}
type Bench = Awaited<ReturnType<typeof openFetching>>

test('a fetch commits nothing when its follower has diverged, restarted, is not a replica or uses another listener', async () => {
  const rows: [fields: object, wanted: object, expected: object, facts?: object][] = [
    [FOLLOWER, { fetchOffset: 4, lastFetchedEpoch: 3 }, { divergingEpoch: { epoch: 3, endOffset: 3 } }],
    [FOLLOWER, { lastFetchedEpoch: 4 }, { divergingEpoch: { epoch: 3, endOffset: 3 } }],
    [FOLLOWER, { lastFetchedEpoch: 9 }, { errorCode: OFFSET_OUT_OF_RANGE }],
    [FOLLOWER, { fetchOffset: 4 }, { errorCode: OFFSET_OUT_OF_RANGE }],
    [
      FOLLOWER,
      { currentLeaderEpoch: 3 },
      { errorCode: ErrorCode.FENCED_LEADER_EPOCH, currentLeader: { leaderId: 1, leaderEpoch: 5 } }
    ],
    [{ replicaState: { replicaId: 2, replicaEpoch: 199 } }, {}, { errorCode: NOT_LEADER_OR_FOLLOWER }],
    [{ replicaState: { replicaId: 3, replicaEpoch: 200 } }, {}, { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH }],
    [FOLLOWER, {}, { errorCode: ErrorCode.CLUSTER_AUTHORIZATION_FAILED }, { listenerName: 'PUBLIC' }]
  ]
  const { broker, log, fetch } = await openFetching()
  broker.place({ replicas: [1, 2], leaderEpoch: 5 })
  for (const [fields, wanted, expected, facts] of rows) {
    assertFields(await fetch({ ...fields, ...WAITING }, { fetchOffset: 3, ...wanted }, facts), expected)
    assert.equal(log.highWatermark, 2)
  }
  assert.equal((await fetch(FOLLOWER, { fetchOffset: 3, lastFetchedEpoch: 3 })).highWatermark, 3)
})

test('only followers and the repair of a torn log get uncommitted records, and they need ClusterAction instead of Read', async () => {
  const { broker, fetch } = await openFetching()
  const repair = (replicaEpoch: number, replicaId: number = ReplicaId.DEBUGGING) => ({
    replicaState: { replicaId, replicaEpoch }
  })
  const node = { clientId: 'node-2-scrubber' }
  const rows: [object, object, count: number, operation: number][] = [
    [FOLLOWER, {}, 3, AclOperation.CLUSTER_ACTION],
    [repair(0), node, 3, AclOperation.CLUSTER_ACTION],
    [repair(-1), node, 2, AclOperation.CLUSTER_ACTION],
    [repair(0), {}, 2, AclOperation.READ],
    [repair(0, -1), node, 2, AclOperation.READ],
    [repair(0), { ...node, listenerName: 'PUBLIC' }, 2, AclOperation.READ]
  ]
  for (const [fields, facts, count, operation] of rows)
    for (const isAllowed of [true, false]) {
      Object.assign(broker, {
        authorizer: { allows: (_: object, need: Need) => (need.operation === operation) === isAllowed }
      })
      assert.equal((await fetch(fields, {}, facts)).offsets.length, isAllowed ? count : 0)
    }
})

test('damage is a retriable error while another replica may have the records, and a removed replica reports its removal', async () => {
  const refuse = (errorCode: number) => async () => ({ errorCode })
  const rows: [read: () => unknown, (bench: Bench) => unknown, number][] = [
    [refuse(CORRUPT_MESSAGE), () => undefined, KAFKA_STORAGE_ERROR],
    [refuse(CORRUPT_MESSAGE), ({ broker }) => broker.place({ replicas: [1] }), CORRUPT_MESSAGE],
    [refuse(OFFSET_OUT_OF_RANGE), () => undefined, OFFSET_OUT_OF_RANGE],
    [refuse(OFFSET_MOVED_TO_TIERED_STORAGE), () => undefined, KAFKA_STORAGE_ERROR],
    [
      refuse(OFFSET_MOVED_TO_TIERED_STORAGE),
      ({ log }) => Object.assign(log, { remote: { poll: () => ({ errorCode: OFFSET_OUT_OF_RANGE }) } }),
      OFFSET_OUT_OF_RANGE
    ],
    [fail, () => undefined, KAFKA_STORAGE_ERROR],
    [fail, ({ partition }) => partition.fail(NOT_LEADER_OR_FOLLOWER), NOT_LEADER_OR_FOLLOWER]
  ]
  for (const [read, duringRead, errorCode] of rows) {
    const bench = await openFetching()
    Object.assign(bench.log, { read })
    const { roomBytes } = bench.broker.responseMemory
    const pending = bench.fetch(WAITING)
    assert.equal(bench.broker.responseMemory.roomBytes, roomBytes - 1000)
    duringRead(bench)
    assert.deepEqual((await pending).errorCode, errorCode)
    assert.deepEqual(bench.broker.responseMemory.roomBytes, roomBytes)
  }
})

test('damage is not a retriable error once no other replica has the records', async () => {
  const { broker, log, fetch } = await openFetching()
  await damageBatch(log, 0)
  log.tail.clear()
  assertFields(await fetch(), { errorCode: KAFKA_STORAGE_ERROR })

  await repairWith(broker, log, { 2: CORRUPT_MESSAGE })
  assertFields(await fetch(), { errorCode: CORRUPT_MESSAGE })
})

test('a follower gets nothing that its leader has read while it was deposed', async () => {
  for (const [fields, offsets] of [
    [FOLLOWER, []],
    [{}, [0]]
  ] as const) {
    const { broker, log, fetch, found, seen } = await openFetching()
    Object.assign(log, { read: async () => found })
    const pending = fetch(fields)
    broker.place({ leaderEpoch: 5 })
    assert.deepEqual((await pending).offsets, offsets)
    assert.equal(seen.releases, 1)
  }
})

test('a fetch below its minimum reads once more when the log has grown meanwhile, and returns all buffers', async () => {
  for (const isGrowing of [true, false]) {
    const { world, log, partition, fetch, found, seen } = await openFetching()
    Object.assign(log, { read: () => written(partition, isGrowing ? appendTo(partition, 'b') : 0).then(() => found) })
    const outcome = watch(fetch({ ...FOLLOWER, ...WAITING, minBytes: 900 }))
    await world.settle()
    assert.equal(outcome.isDone, isGrowing)
    await world.advance(500)
    assert.deepEqual(outcome.value?.offsets, [0])
    assert.equal(seen.releases, 2)
  }
})

test('a consumer waits for tiered records whatever its request says, and a follower is sent past them', async () => {
  const { world, log, partition, fetch, found, seen } = await openFetching()
  const aborted = [{ producerId: 7, firstOffset: 0 }]
  const polls: object[] = [{ isDone: true }, { isDone: false }]
  const poll = (_: number, { needsAborted }: { needsAborted: boolean }) =>
    polls.shift() ?? { ...found, aborted: needsAborted ? aborted : [] }
  Object.assign(log, { read: () => ({ errorCode: OFFSET_MOVED_TO_TIERED_STORAGE }), remote: { poll } })
  assertFields(await fetch(FOLLOWER), { errorCode: OFFSET_MOVED_TO_TIERED_STORAGE, logStartOffset: 0 })
  const pending = fetch({ minBytes: 0, isolationLevel: 1 })
  await world.advance(100)
  partition.wakeFetches()
  assertFields(await pending, { offsets: [0], abortedTransactions: aborted })
  assert.equal(seen.releases, 1)
})

test('a throttled replica gets no records beyond the quota, which counts its bytes', async (t) => {
  const { broker, partition, fetch } = await openFetching()
  const record = t.mock.method(broker.host.leaderQuota, 'record')
  broker.place({ isr: [1] })
  partition.throttles.asLeader = true
  await fetch(FOLLOWER)
  broker.host.leaderQuota.isExceeded = true
  assert.deepEqual((await fetch(FOLLOWER)).offsets, [])
  assert.deepEqual(
    record.mock.calls.map((call) => call.arguments),
    [[partition.log.sizeInBytes, { isInSync: false }]]
  )
})

test('a partition that rests in a session returns to it with each change of its replica', async () => {
  const rows: [fields: object, (bench: Bench) => unknown, object][] = [
    [FOLLOWER, ({ partition }) => written(partition, appendTo(partition, 'b')), { offsets: [3] }],
    [FOLLOWER, ({ broker }) => broker.place({ replicas: [1, 3] }), { errorCode: ErrorCode.UNKNOWN_LEADER_EPOCH }],
    [{}, ({ fetch }) => fetch(FOLLOWER, { fetchOffset: 3 }), { offsets: [2] }],
    [{}, ({ partition }) => partition.fail(KAFKA_STORAGE_ERROR), { errorCode: KAFKA_STORAGE_ERROR }],
    [{}, ({ log }) => log.truncateTo(1), { errorCode: OFFSET_OUT_OF_RANGE }],
    [{}, ({ log, world }) => log.advanceLogStartOffset(1) && world.advance(3000), { logStartOffset: 1 }]
  ]
  for (const [fields, change, expected] of rows) {
    const bench = await openFetching()
    const next = (sessionEpoch: number) => bench.fetch({ ...fields, sessionId: 7, sessionEpoch, topics: [] })
    await bench.fetch({ ...fields, sessionEpoch: 0 }, { fetchOffset: fields === FOLLOWER ? 3 : 2 })
    await next(1)
    assert.equal(bench.partition.restingReaders.size, 1)
    await change(bench)
    assertFields(await next(2), expected)
  }
})

test('the partition of a follower does not rest outside the ISR, or while a replica outside it may hold back the high watermark', async () => {
  for (const placement of [{ isr: [1] }, { isr: [1, 2, 3], replicas: [1, 2, 3, 4] }]) {
    const { broker, partition, fetch } = await openFetching()
    broker.place(placement)
    for (const sessionEpoch of [0, 1, 2]) await fetch({ ...FOLLOWER, sessionId: 7, sessionEpoch }, { fetchOffset: 3 })
    assert.equal(partition.restingReaders.size, 0)
  }
})

test('a consumer is sent to the replica of its rack at once and in each response, and a follower serves it', async () => {
  const { broker, fetch } = await openFetching({
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
  })
  broker.publish(brokerRecord(2, { rack: 'near' }))
  await fetch(FOLLOWER, { fetchOffset: 2 })
  for (const [sessionEpoch, expected] of [
    [0, [2, []]],
    [1, [2, []]],
    [2, [-1, [0, 1]]]
  ] as const) {
    if (sessionEpoch === 2) broker.place({ leader: 3 })
    const { preferredReadReplica, offsets } = await fetch({ ...WAITING, rackId: 'near', sessionId: 7, sessionEpoch })
    assert.deepEqual([preferredReadReplica, offsets], expected)
  }
})

test('unread responses and quotas hold consumers back, but no follower', async () => {
  const { broker, world, fetch } = await openFetching()
  broker.quotas.onImage(
    broker.publish(
      metadataRecord('ClientQuotaRecord', 0, {
        entity: [{ entityType: 'user', entityName: null }],
        key: 'consumer_byte_rate',
        value: 1
      })
    ),
    broker.image
  )
  const identity = anonymous('127.0.0.1')
  const memory = broker.responseMemory.seenBy(identity.owner)
  broker.quotas.record('consumer_byte_rate', identity, 'test', { amount: 1000, nowMs: 0 })
  memory.reserve(1e6)
  const [consumer, follower] = [watch(fetch()), watch(fetch(FOLLOWER))]
  await world.settle()
  assert.equal(consumer.isDone, false)
  assert.deepEqual(follower.value?.offsets, [0, 1, 2])
  memory.release(1e6)
  await world.settle()
  assert.deepEqual(consumer.value?.offsets, [])
  const served = { handler: fetchHandler, response: {}, context: contextFor(ApiKey.FETCH, 17), handledMs: 0, nowMs: 0 }
  const isThrottledFetch = () => throttleMs(broker.quotas, { ...served, request: { replicaId: -1, ...FOLLOWER } }) > 0
  assert.equal(isThrottledFetch(), false)
  served.context.countRefusal()
  assert.equal(isThrottledFetch(), true)
})

test('a session reports a divergence and a withdrawn permission although the offsets are the same', async () => {
  const { broker, fetch } = await openFetching()
  const next = (sessionEpoch: number, wanted = {}) =>
    fetch({ sessionId: 7, sessionEpoch }, { fetchOffset: 2, ...wanted })
  await next(0)
  assert.equal((await next(1, { fetchOffset: 4, lastFetchedEpoch: 3 })).divergingEpoch?.endOffset, 3)
  await next(2)
  broker.publish(metadataRecord('AccessControlEntryRecord', 0, { id: idFor('acl') }))
  Object.assign(broker, { authorizer: { allows: () => false } })
  assert.equal(
    (await fetch({ sessionId: 7, sessionEpoch: 3, topics: [] })).errorCode,
    ErrorCode.TOPIC_AUTHORIZATION_FAILED
  )
})

test('a failed read makes its segment suspect, and a gap after the tiered records leads to the local ones', async (t) => {
  const { broker, log, fetch } = await openFetching()
  const segment = log.state.activeSegment
  broker.logs.node.onSuspect = () => undefined
  t.mock.method(log, 'read', () => ({ errorCode: OFFSET_MOVED_TO_TIERED_STORAGE }), { times: 1 })
  Object.assign(log, { remote: { poll: () => ({ errorCode: NONE, sizeInBytes: 0, nextOffset: 1 }) } })
  assert.deepEqual((await fetch()).offsets, [1])
  Object.assign(log, {
    read: () => Promise.reject(Object.assign(new Error('planned'), { code: 'EIO', path: segment.file.path }))
  })
  await fetch()
  assert.equal(segment.isSuspect, true)
})

test('a session that outgrows the memory ends, and a follower evicts only as many idle consumers as it needs', () => {
  let id = 0
  const cache = new FetchSessionCache(
    () => 99,
    () => ++id,
    { bytesMax: () => 40 * 400, existingPartitions: () => 99 }
  )
  const entries = (length: number) =>
    Array.from({ length }, (_, partition) => ({ topic: '', topicId: TOPIC_ID, partition }) as FetchPartition)
  const next = (sessionId: number, sessionEpoch: number, count = 0) =>
    cache.begin({ sessionId, sessionEpoch, usesTopicIds: true, partitions: entries(count), forgotten: [] }, 0).errorCode
  for (const _ of [1, 2]) cache.create(entries(14), true, 0)
  next(1, 1)
  assert.equal(cache.create(entries(14), true, 0, true), 3)
  assert.deepEqual(next(1, 2), NONE)
  assert.equal(cache.size, 2)
  assert.equal(next(1, 3, 40), ErrorCode.FETCH_SESSION_ID_NOT_FOUND)
  assert.equal(cache.partitionCount, 14)
})

test('committed records are read again, up to the new stable offset, when the log has changed during the search for aborted ones', async (t) => {
  const { log, fetch, found, seen } = await openFetching()
  t.mock.method(log, 'read', () => found, { times: 1 })
  t.mock.method(
    log,
    'abortedTransactions',
    async () => {
      Object.defineProperty(log, 'lastStableOffset', { value: 1 })
      log.state.filesMoved()
      return []
    },
    { times: 1 }
  )
  const { offsets, lastStableOffset } = await fetch({ isolationLevel: 1 })
  assert.deepEqual(offsets, [0])
  assert.equal(lastStableOffset, 1)
  assert.equal(seen.releases, 1)
})

test('a denied topic does not end the wait for the others, but is reported at once if it is alone', async () => {
  const { broker, world, fetch } = await openFetching()
  Object.assign(broker, { authorizer: { allows: (_: unknown, { name }: Need) => name !== 'secrets' } })
  broker.publish(metadataRecord('TopicRecord', 0, { name: 'secrets', topicId: idFor('secrets') }))
  const ask = (...ids: string[]) =>
    watch(fetch({ ...WAITING, topics: ids.map((topicId) => ({ topicId, partitions: [{ fetchOffset: 2 }] })) }))
  const [alone, mixed] = [ask(idFor('secrets')), ask(idFor('secrets'), TOPIC_ID)]
  await world.advance(499)
  assert.deepEqual([alone.value?.errorCode, mixed.isDone], [ErrorCode.TOPIC_AUTHORIZATION_FAILED, false])
  await world.advance(1)
  assert.equal(mixed.value?.errorCode, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
})

test('with a replica selector, the follower whose fetch advances the high watermark learns of it at once', async () => {
  for (const hasSelector of [false, true]) {
    const selector = { 'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector' }
    const { world, fetch } = await openFetching(hasSelector ? selector : {})
    const next = (sessionEpoch: number, fetchOffset: number) =>
      watch(fetch({ ...FOLLOWER, ...WAITING, sessionId: sessionEpoch && 7, sessionEpoch }, { fetchOffset }))
    next(0, 2)
    await world.settle()
    const acknowledgement = next(1, 3)
    await world.settle()
    assert.equal(acknowledgement.value?.highWatermark, hasSelector ? 3 : undefined)
    await world.advance(500)

    const idle = next(2, 3)
    await world.advance(499)
    assert.equal(idle.isDone, false)
  }
})

test('a missing topic does not end the wait for the others', async () => {
  const { world, fetch } = await openFetching()
  const partitions = [0, 9].map((partition) => ({ partition, fetchOffset: 2 }))
  const outcome = watch(
    fetch({ ...WAITING, topics: [TOPIC_ID, idFor('gone')].map((topicId) => ({ topicId, partitions })) })
  )
  await world.advance(499)
  assert.equal(outcome.isDone, false)
})

test('an idle partition does not delay one that has records, gets some during the read, or loads them from the store', async () => {
  for (const kind of ['local', 'growing', 'tiered']) {
    const { broker, world, log, partition, fetch, found } = await openFetching()
    await broker.addReplica({ partitionId: 1 })
    const polls = [{ isDone: true }, found]
    const grow = async () => {
      Object.assign(log, { read: () => found })
      partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 3, logStartOffset: 0 })
      return { ...found, sizeInBytes: 0 }
    }
    if (kind === 'growing') Object.assign(log, { read: grow })
    if (kind === 'tiered')
      Object.assign(log, {
        read: () => ({ errorCode: OFFSET_MOVED_TO_TIERED_STORAGE }),
        remote: { poll: () => polls.shift() }
      })
    const outcome = watch(
      fetch({
        maxWaitMs: kind === 'tiered' ? 0 : 500,
        topics: [{ topicId: TOPIC_ID, partitions: [{ partition: 0 }, { partition: 1 }] }]
      })
    )
    await world.settle()
    assert.deepEqual(outcome.value?.offsets, [0], kind)
  }
})

test("the leader learns a follower's new log start within a session", async () => {
  const { log, partition, fetch } = await openFetching()
  log.advanceLogStartOffset(2)
  for (const step of [0, 1]) {
    await fetch({ ...FOLLOWER, sessionId: 7, sessionEpoch: step }, { fetchOffset: 3, logStartOffset: step })
    assert.equal(partition.lowWatermark, step)
  }
})

test('a session takes a new leader epoch from its client, and reports that the error has ended', async () => {
  const { fetch } = await openFetching()
  const expected = [ErrorCode.FENCED_LEADER_EPOCH, NONE, ErrorCode.UNKNOWN_LEADER_EPOCH]
  for (const [sessionEpoch, errorCode] of expected.entries())
    assertFields(
      await fetch({ sessionId: 7, sessionEpoch }, { fetchOffset: 2, currentLeaderEpoch: 2 + sessionEpoch }),
      { partitionIndex: 0, errorCode }
    )
})

test("the session of a follower's former process is refused for its resting partitions too", async () => {
  const { broker, fetch } = await openFetching()
  for (const sessionEpoch of [0, 1]) await fetch({ ...FOLLOWER, sessionId: 7, sessionEpoch }, { fetchOffset: 3 })
  broker.host.isStale = () => true
  broker.publish(brokerRecord(2, { brokerEpoch: 300 }))
  assert.equal(
    (await fetch({ ...FOLLOWER, sessionId: 7, sessionEpoch: 2, topics: [] })).errorCode,
    NOT_LEADER_OR_FOLLOWER
  )
})

test('a session reports a partition that changes while another is read from its file', async () => {
  const rows: [(bench: Bench) => unknown, object][] = [
    [({ partition }) => partition.fail(KAFKA_STORAGE_ERROR), { errorCode: KAFKA_STORAGE_ERROR }],
    [({ log }) => log.advanceLogStartOffset(1), { logStartOffset: 1 }],
    [
      ({ partition }) =>
        partition.onFollowerFetch({ replicaId: 3, brokerEpoch: 200, fetchOffset: 3, logStartOffset: 0 }),
      { highWatermark: 3 }
    ]
  ]
  for (const [change, expected] of rows) {
    const bench = await openFetching()
    const isFollower = 'highWatermark' in expected
    bench.broker.place()
    const { log } = await bench.broker.addReplica({ partitionId: 1, records: 1 })
    const partitions = [{ partition: 0, fetchOffset: isFollower ? 3 : 2 }, { partition: 1 }]
    const next = (sessionEpoch: number, topics: object[] = []) =>
      bench.fetch({ ...(isFollower && FOLLOWER), sessionId: 7, sessionEpoch, topics })
    Object.assign(log, { read: async () => bench.found })
    await next(0, [{ topicId: TOPIC_ID, partitions }])
    const reading = next(1)
    change(bench)
    const { all } = await reading
    if ('logStartOffset' in expected) await bench.world.advance(3000)
    all.push(...(await next(2)).all)
    assertFields(
      all.findLast(({ partitionIndex }) => partitionIndex === 0),
      expected
    )
  }
})

test('a parked fetch meets a revoked ACL, a lost leadership or a deleted topic, with or without a session', async () => {
  const revoke = ({ broker, world }: Bench) => {
    Object.assign(broker, { authorizer: { allows: () => false } })
    broker.publish(
      metadataRecord('AccessControlEntryRecord', 0, {
        id: idFor('acl'),
        resourceType: 2,
        resourceName: 'events',
        patternType: 3,
        principal: 'User:*',
        host: '*',
        operation: 3,
        permissionType: 2
      })
    )
    return world.advance(500)
  }
  const revokeAndCommit = (bench: Bench) => {
    bench.partition.onFollowerFetch({ replicaId: 2, brokerEpoch: 200, fetchOffset: 3, logStartOffset: 0 })
    return revoke(bench)
  }
  const remove = ({ broker, partition }: Bench) => {
    broker.publish(removeTopicRecord())
    broker.replicas.remove(partition, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
  }
  const rows: [(bench: Bench) => unknown, number][] = [
    [revoke, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
    [revokeAndCommit, ErrorCode.TOPIC_AUTHORIZATION_FAILED],
    [({ broker }) => broker.place({ leader: 2, leaderEpoch: 4 }), ErrorCode.FENCED_LEADER_EPOCH],
    [remove, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION]
  ]
  const atEnd = { fetchOffset: 2, currentLeaderEpoch: 3 }
  // This one waits as bytes.
  const wide = () => [
    { topicId: TOPIC_ID, partitions: Array.from({ length: 300 }, (_, partition) => ({ partition, ...atEnd })) }
  ]
  for (const [change, errorCode] of rows) {
    for (const fields of [{}, { topics: wide() }, { sessionId: 7, sessionEpoch: 2, topics: [] }]) {
      const bench = await openFetching()
      for (const sessionEpoch of [0, 1]) await bench.fetch({ sessionId: 7, sessionEpoch }, atEnd)
      const response = bench.fetch({ ...WAITING, ...fields }, atEnd)
      await bench.world.settle()
      assert.equal(bench.broker.replicas.waitingFetches, 1)
      await change(bench)
      assertFields(await response, { errorCode, offsets: [] })
    }
  }
})

test('a partition whose records a quota has withheld keeps its turn before a backlog', async () => {
  const { broker, fetch } = await openFetching()
  await broker.addReplica({ partitionId: 1, records: 5 })
  const partitions = [0, 1].map((partition) => ({ partition, fetchOffset: 1, partitionMaxBytes: 1000 }))
  const next = (sessionEpoch: number, topics: object[] = []) =>
    fetch({ sessionId: 7, sessionEpoch, topics, maxBytes: 1 })
  await next(0, [{ topicId: TOPIC_ID, partitions }])
  const delaysMs = [100, 0]
  Object.assign(broker, { quotas: { isActive: true, fetchBytesMax: () => 1e6, fetchDelayMs: () => delaysMs.shift() } })
  assertFields(await next(1), { offsets: [] })
  assertFields(await next(2), { partitionIndex: 0, offsets: [1] })
})

test('the new leader is named although another partition of the fetch has no error', async () => {
  const { broker, fetch } = await openFetching()
  await broker.addReplica({ partitionId: 1 })
  broker.place({ leader: 2, leaderEpoch: 4 })
  const partitions = [0, 1].map((partition) => ({ partition, currentLeaderEpoch: 3 }))
  assert.deepEqual((await fetch({ topics: [{ topicId: TOPIC_ID, partitions }] })).currentLeader, {
    leaderId: 2,
    leaderEpoch: 4
  })
})

test('a consumer is not sent to a replica that lacks its offset', async () => {
  const { broker, fetch } = await openFetching({
    'replica.selector.class': 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
  })
  broker.publish(brokerRecord(2, { rack: 'near' }))
  await fetch(FOLLOWER, { fetchOffset: 2, logStartOffset: 1 })
  assert.deepEqual((await fetch({ rackId: 'near' })).offsets, [0, 1])
})

test('a read that fails repeatedly is logged once, and one of damaged records is counted', async () => {
  const { broker, world, log, fetch } = await openFetching()
  broker.place({ replicas: [1] })
  for (const read of [fail, fail, () => ({ errorCode: CORRUPT_MESSAGE })]) {
    Object.assign(log, { read })
    await fetch()
  }
  const { replicas } = broker
  assert.equal(world.errors.length, 1)
  assert.equal(replicas.traffic.failedFetchRequests, 1)
  assert.equal(replicas.topic('events')?.traffic.failedFetchRequests, 1)
})

test('a leader reports its lost keys to a follower that has diverged or has nothing to fetch', async () => {
  const { log, fetch } = await openFetching()
  log.state.setSuccessors({ endOffset: 2, epoch: 3, lossEpoch: 3 })
  for (const fetchOffset of [4, 3]) {
    const { all } = await fetch(FOLLOWER, { fetchOffset, lastFetchedEpoch: 3 })
    assert.equal(readSuccessors(partial({ unknownTaggedFields: all[0].unknownTaggedFields }))?.lossEpoch, 3)
  }
})
