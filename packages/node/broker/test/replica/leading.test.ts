// A leader's waits, in-sync replicas and high watermark, when followers, the controller or the disk fail.

import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeEndMarker } from '@odradek/coordinator'
import { DIRECTORY_LOST, MetadataImage } from '@odradek/metadata'
import { ErrorCode, encodeBatch } from '@odradek/protocol'
import { Subscription } from '../../src/fetch/subscription.ts'
import type { FetchPartition } from '../../src/replica/cursor.ts'
import type { ReadableEnd } from '../../src/replica/delayed-fetch.ts'
import { OffsetWaiters } from '../../src/replica/offset-waiters.ts'
import { REMOVAL_HOLD_MS } from '../../src/replica/removal-estimate.ts'
import { ReplicaEvents } from '../../src/replica/replica-events.ts'
import { closestReplica } from '../../src/replica/replica-selector.ts'
import { findQuota, isThrottled } from '../../src/replica/replication-quota.ts'
import { damageBatch, repairWith, startTorn } from '../support/damage.ts'
import { appendTo, committed, stallWrites, TestHost, UNWANTED, written } from '../support/partitions.ts'
import {
  batchAt,
  brokerRecord,
  createWorld,
  directoryOf,
  type Placement,
  TOPIC_ID,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const { NONE, NOT_LEADER_OR_FOLLOWER, KAFKA_STORAGE_ERROR, REQUEST_TIMED_OUT } = ErrorCode

async function openLeader(placement: Placement = {}) {
  const node = await VirtualNode.open()
  const partition = await node.addReplica({ records: 2, replicas: [1, 2], ...placement })
  const fetch = (fetchOffset: number, replicaId = 2, logStartOffset = 0) =>
    partition.onFollowerFetch({ replicaId, brokerEpoch: 200, fetchOffset, logStartOffset })
  const park = (end: ReadableEnd = 'highWatermark', missingBytes = 1) =>
    node.replicas.parkFetch({ partitions: [partition], end, missingBytes, atMs: 9000, onDone() {} })
  const append = () => written(partition, appendTo(partition, 'a'))
  const proposals = () => node.host.changes.map(({ isr }) => isr.map(({ brokerId }) => brokerId))
  return { ...node, node, partition, log: partition.log, fetch, park, append, proposals }
}
type Leader = Awaited<ReturnType<typeof openLeader>>

test('waiting producers, deletions, fetches and coordinators learn that the leadership or the disk is lost', async () => {
  const fill = ({ world, append }: Leader) => {
    world.disk.isFullFor = (path) => path.endsWith('.log')
    return append()
  }
  const rows: [(leader: Leader) => unknown, errorCode: number, stillLeads: boolean, losses: number][] = [
    [({ node }) => node.place({ leader: 2, leaderEpoch: 4 }), NOT_LEADER_OR_FOLLOWER, false, 0],
    [({ log }) => log.directory.fail(new Error('planned'), 'a write'), KAFKA_STORAGE_ERROR, false, 1],
    [fill, KAFKA_STORAGE_ERROR, true, 1]
  ]
  for (const [change, errorCode, stillLeads, losses] of rows) {
    const leader = await openLeader()
    const { partition, replicas, world } = leader
    const lost: string[] = []
    partition.listen({ onHighWatermark() {}, onLost: () => lost.push('left') })()
    partition.listen({ onHighWatermark() {}, onLost: () => lost.push('listening') })
    const [fetch, waits] = [
      leader.park(),
      watch(Promise.all([committed(partition, 3), replicas.awaitDeletion(partition, 1, 5000)]))
    ]
    await change(leader)
    await world.settle()
    assert.deepEqual(
      [waits.value, partition.checkLeader() === NONE, fetch.isDone, lost],
      [[errorCode, errorCode], stillLeads, !stillLeads, Array(losses).fill('listening')]
    )
    assert.deepEqual(replicas.waits, { Produce: 0, Fetch: Number(stillLeads), ShareFetch: 0, DeleteRecords: 0 })
  }
})

test('a produce that times out gets one result for each partition, and its unwritten bytes count until they are written', async () => {
  const { node, world, replicas, partition, append, fetch } = await openLeader()
  const results: unknown[] = []
  const wait = (offset: number, isForAll: boolean, bytes: number) => ({
    partition,
    offset,
    isForAll,
    bytes,
    onResult: (code: number) => results.push([bytes, code])
  })
  replicas.awaitAcks([wait(2, true, 1), wait(3, true, 10), wait(3, false, 100)], 1000, () => results.push('done'))
  replicas.awaitAcks([wait(4, false, 5)], 2000, () => results.push('second done'))
  await world.advance(1000)
  assert.deepEqual(results.splice(0), [[1, NONE], [10, REQUEST_TIMED_OUT], [100, REQUEST_TIMED_OUT], 'done'])
  assert.equal(node.pinnedBytes, 110)
  await append()
  await append()
  fetch(4)
  await world.advance(5000)
  assert.deepEqual(results, [[5, NONE], 'second done'])
  assert.equal(node.pinnedBytes, 0)
  assert.equal(replicas.expired.produce, 2)
})

test('a deletion waits for a follower until its timeout, or until a review finds the follower fenced', async () => {
  const { world, host, replicas, partition, log, park } = await openLeader()
  log.advanceLogStartOffset(1)
  const waits = [1000, 5000].map((ms) => replicas.awaitDeletion(partition, 1, ms))
  await world.advance(1000)
  host.ineligible.add(2)
  partition.reviewIsr()
  assert.deepEqual(await Promise.all([...waits, replicas.awaitDeletion(partition, 1, 1)]), [
    REQUEST_TIMED_OUT,
    NONE,
    NONE
  ])
  assert.deepEqual(replicas.waits, { Produce: 0, Fetch: 0, ShareFetch: 0, DeleteRecords: 0 })
  park()
  replicas.close()
  assert.equal(world.pendingTimers, 0)
})

test('waiters are called by their offsets, whatever their order of arrival, except removed ones', () => {
  const waiters = new OffsetWaiters()
  const called: number[] = []
  for (const offset of [5, 2, 9, 3]) waiters.add(offset, () => called.push(offset))
  waiters.remove(() => undefined)
  waiters.reach(3)
  assert.deepEqual(called, [2, 3])
  assert.equal(waiters.size, 2)
})

test('one change of the ISR is pending at a time, and none is requested for an ineligible broker or a failed partition', async () => {
  const { node, host, partition, fetch, append, proposals } = await openLeader({ replicas: [1, 2, 3, 4], isr: [1, 4] })
  host.ineligible.add(2)
  fetch(2)
  fetch(2, 3)
  host.ineligible.clear()
  fetch(2)
  host.clockMs = 60_000
  partition.reviewIsr()
  const [change] = host.changes
  for (const other of [{ partitionEpoch: 9 }, { leaderEpoch: 2 }]) partition.onIsrRefused({ ...change, ...other })
  partition.onIsrDecided(change, { leaderEpoch: 4, partitionEpoch: 1, isr: [3] })
  assert.deepEqual(proposals(), [[1, 4, 3]])
  assert.equal(partition.wantsIsr(change), true)
  assert.deepEqual(partition.isr, [1, 4])
  partition.onIsrDecided(change, { leaderEpoch: 3, partitionEpoch: 0, isr: [1, 4] })
  assert.equal(partition.wantsIsr(change), false)
  node.place({ replicas: [1, 2, 5] })
  assert.deepEqual(
    [3, 5].map((id) => partition.checkFollower(id, 200)),
    [ErrorCode.UNKNOWN_LEADER_EPOCH, NONE]
  )
  await append()
  partition.fail(KAFKA_STORAGE_ERROR)
  partition.reviewIsr()
  assert.equal(proposals().length, 1)
})

test('a follower stays in sync while it is idle at the end, or reaches what the leader had at its previous fetch', async () => {
  const { host, partition, fetch, append, proposals } = await openLeader()
  fetch(2)
  host.clockMs = 100_000
  partition.reviewIsr()
  partition.onRested(2, 100_000)
  partition.onRested(2, 5)
  for (const [fetchOffset, count] of [
    [2, 0],
    [3, 0],
    [4, 0],
    [4, 1]
  ]) {
    await append()
    host.clockMs += 20_000
    fetch(fetchOffset)
    partition.reviewIsr()
    assert.equal(proposals().length, count)
  }
})

test('the high watermark waits for a replica that is about to join, unless it is ineligible, withdrawn or slow', async () => {
  const rows: [(leader: Leader) => unknown, number][] = [
    [() => undefined, 2],
    [({ host }) => host.ineligible.add(2), 3],
    [({ host }) => Object.assign(host, { clockMs: 30_001 }), 3],
    [({ node }) => node.place({ replicas: [1, 2], isr: [1], directories: [directoryOf(1), DIRECTORY_LOST] }), 3]
  ]
  for (const [change, highWatermark] of rows) {
    const leader = await openLeader({ isr: [1] })
    leader.fetch(2)
    leader.partition.onIsrRefused(leader.host.changes[0])
    await leader.append()
    change(leader)
    leader.partition.reviewIsr()
    assert.equal(leader.partition.highWatermark, highWatermark)
  }
})

test('the high watermark waits briefly for a throttled replica outside the ISR, and not while its quota is exceeded', async () => {
  const rows: [isThrottled: boolean, isExceeded: boolean, clockMs: number, highWatermark: number][] = [
    [true, false, 3000, 2],
    [true, false, 3001, 3],
    [true, true, 0, 3],
    [false, true, 3001, 2]
  ]
  for (const [isThrottled, isExceeded, clockMs, highWatermark] of rows) {
    const { host, partition, fetch, append } = await openLeader({ isr: [1] })
    fetch(2)
    partition.onIsrRefused(host.changes[0])
    partition.throttles.asLeader = isThrottled
    host.leaderQuota.isExceeded = isExceeded
    host.clockMs = clockMs
    await append()
    assert.equal(partition.highWatermark, highWatermark)
  }
})

test("a follower whose disk refuses the records still takes the leader's high watermark and log start", async () => {
  const { world, partition, log } = await openLeader({ leader: 2 })
  const times = { requestedMs: 0, nowMs: 0 }
  const copy = (offset: number, highWatermark: number, logStartOffset = 0) =>
    partition.appendFetched({ records: batchAt(offset), highWatermark, logStartOffset }, times)
  copy(2, 2)
  await written(partition, 3)
  world.disk.isFullFor = (path) => path.endsWith('.log')
  copy(3, 2)
  await world.settle()

  assert.notEqual(copy(3, 9, 1), undefined)
  assert.deepEqual([log.logStartOffset, log.highWatermark, log.logEndOffset], [1, 3, 3])
})

test('the high watermark does not wait for a replica that left the ISR until it has caught up again', async () => {
  const { node, host, partition, fetch, append } = await openLeader()
  fetch(2)
  host.clockMs += 2000
  node.place({ replicas: [1, 2], isr: [1] })
  await append()
  assert.equal(partition.highWatermark, 3)

  // The fetch that the outage has delayed proves nothing about the present.
  host.clockMs += 2000
  fetch(2)
  await append()
  assert.equal(partition.highWatermark, 4)

  fetch(4)
  partition.onIsrRefused(host.changes[0])
  await append()
  assert.equal(partition.highWatermark, 4)
})

test('a replica outside the ISR holds back removals, and gets no damaged compacted log before it was asked for a copy', async () => {
  const { node, host, partition, log } = await openLeader({ replicas: [1, 2, 3], isr: [1, 3] })
  const steps: [() => unknown, boolean][] = [
    [() => damageBatch(log, 0), false],
    [() => log.updateConfig({ ...log.config, isCompact: true }), true],
    [() => repairWith(node, log, { 2: ErrorCode.CORRUPT_MESSAGE }), false],
    [() => repairWith(node, log, { 2: ErrorCode.NONE }), false],
    [() => Object.assign(host.leaderQuota, { isExceeded: true }), false],
    [() => Object.assign(partition.throttles, { asLeader: true }), true]
  ]
  for (const [step, isHeldBack] of steps) {
    await step()
    assert.deepEqual(partition.isHeldBack(2), isHeldBack)
    assert.equal(partition.isHeldBack(3), false)
    assert.deepEqual(log.removalHoldMs(), REMOVAL_HOLD_MS)
  }
  node.place()
  assert.equal(log.removalHoldMs(), 0)
})

test("a truncation ends the waits for writes, and forgets the former leader's offsets", async () => {
  const { node, world, partition, log, park } = await openLeader({ leader: 2 })
  const reading = park()
  partition.appendFetched({ records: null, highWatermark: 9, logStartOffset: 1 }, { requestedMs: 0, nowMs: 0 })
  await world.settle()
  assert.match(String(await world.disk.readFile('/data/log-start-offset-checkpoint')), /events 0 1/)
  assert.equal(reading.isDone, true)
  assert.equal(partition.followerLag, 7)
  const [fenced, wait] = [park(), watch(written(partition, 3))]
  node.place({ leader: 2 })
  assert.equal(fenced.isDone, false)
  node.place({ leader: 3, leaderEpoch: 4 })
  await partition.truncateTo(1, UNWANTED)
  assert.equal(fenced.isDone, true)
  assert.deepEqual(wait.value, NOT_LEADER_OR_FOLLOWER)
  assert.equal(partition.followerLag, 0)
  assert.equal(log.highWatermark, 1)
  assert.match(node.host.logged[0], /^committedLost/)
})

test('an election waits for the last of two truncations, even for one that fails', async (t) => {
  const { node, partition, log } = await openLeader({ leader: 2 })
  const slow = Promise.withResolvers<void>()
  t.mock.method(log, 'truncateFullyAndStartAt', () => slow.promise)
  const onRole = t.mock.method(node.host, 'onRole')
  const failing = partition.truncateFullyAndStartAt(5, UNWANTED)
  node.place({ leaderEpoch: 4 })
  await partition.truncateTo(1, UNWANTED)
  partition.takeLateRole()
  assert.equal(partition.isLeader, false)
  assert.equal(onRole.mock.callCount(), 1)
  slow.reject(new Error('planned'))
  await assert.rejects(failing, /planned/)
  assert.equal(partition.isLeader, true)
})

test('a write wakes followers, and a commit wakes consumers, and followers that serve consumers', async () => {
  for (const isReadAtFollowers of [false, true]) {
    const { host, park, append, fetch } = await openLeader()
    Object.assign(host, { isReadAtFollowers })
    const waits = [park('logEnd'), park(), park('highWatermark', 1000)]
    await append()
    assert.deepEqual(
      waits.map(({ isDone }) => isDone),
      [true, false, false]
    )
    waits[0] = park('logEnd')
    fetch(3)
    assert.deepEqual(
      waits.map(({ isDone }) => isDone),
      [isReadAtFollowers, true, false]
    )
  }
})

test('a consumer is sent only to a running in-sync replica in its rack that has its offset', async () => {
  const { node, partition, fetch } = await openLeader({ replicas: [1, 2, 3] })
  fetch(2, 2, 1)
  fetch(1, 3)
  const rows: [brokerId: number, fields: object, fetchOffset: number, closest: number | undefined][] = [
    [3, {}, 2, undefined],
    [2, {}, 1, 2],
    [2, {}, 0, 3],
    [2, { fenced: true }, 1, 3],
    [2, { endPoints: [] }, 1, 3],
    [2, { rack: 'far' }, 1, 3],
    [1, {}, 1, undefined]
  ]
  for (const [id, fields, fetchOffset, closest] of rows) {
    node.publish(brokerRecord(id, { rack: 'near', ...fields }))
    assert.equal(
      closestReplica(partition, node.image, { rackId: 'near', listenerName: 'PLAINTEXT', fetchOffset }),
      closest
    )
  }
})

test('the high watermark is the end of the slowest required replica, also of a fenced one or one that is only proposed', async () => {
  const { host, partition, fetch, append } = await openLeader({ replicas: [1, 2, 3], isr: [1, 3] })
  fetch(2)
  host.ineligible.add(2).add(3)
  await append()
  fetch(3, 3)
  assert.equal(partition.highWatermark, 2)
  await append()
  fetch(4)
  assert.equal(partition.highWatermark, 3)
})

test('the low watermark is the lowest log start, whichever replica has it', async () => {
  const { partition, log, fetch } = await openLeader({ replicas: [1, 2, 3] })
  log.advanceLogStartOffset(2)
  fetch(2, 2, 1)
  fetch(2, 3, 2)
  assert.equal(partition.lowWatermark, 1)
})

test('a reader of committed records wakes when the first of two open transactions ends', async () => {
  const { partition, log, park } = await openLeader({ replicas: [1] })
  const [stable, any] = [park('lastStableOffset'), park()]
  for (const producerId of [1, 2])
    partition.append(
      encodeBatch({
        producerId,
        producerEpoch: 0,
        baseSequence: 0,
        isTransactional: true,
        timestamp: 1,
        records: [{ value: 'v' }]
      }),
      { origin: 'client', now: 1 }
    )
  await written(partition, log.logEndOffset)
  assert.equal(stable.isDone, false)
  assert.equal(any.isDone, true)
  partition.append(encodeEndMarker({ producerId: 1, producerEpoch: 0, isCommit: true, coordinatorEpoch: 0 }, 0, 1), {
    origin: 'coordinator',
    now: 1
  })
  await written(partition, log.logEndOffset)
  assert.equal(stable.isDone, true)
})

test('only committed bytes count for the minimum of a fetch', async () => {
  const { park, append, fetch } = await openLeader()
  const wait = park('highWatermark', 100)
  await append()
  await append()
  fetch(3)
  assert.equal(wait.isDone, false)
  fetch(4)
  assert.equal(wait.isDone, true)
})

test('a leader that may not begin its next epoch ends the earlier one', async () => {
  const { node, host, partition } = await openLeader()
  const wait = committed(partition, 3)
  host.mayLead = () => false
  node.place({ leaderEpoch: 4 })
  assert.equal(partition.isLeader, false)
  assert.deepEqual(await wait, NOT_LEADER_OR_FOLLOWER)
})

test('a damaged replica steps down while the others are just enough for min.insync.replicas, or its producers are wrong', async () => {
  const { partition, log } = await openLeader({ replicas: [1, 2, 3] })
  await damageBatch(log, 0)
  partition.reconfigure(log.config, 2)
  assert.equal(partition.stepsAsideForRepair, true)

  partition.reconfigure(log.config, 3)
  assert.equal(partition.stepsAsideForRepair, false, 'the others would be too few')

  const node = await VirtualNode.open()
  await startTorn(node, { records: 3, tornOffset: 1 })
  const skipped = await node.addReplica()
  skipped.reconfigure(skipped.log.config, 3)
  assert.equal(skipped.stepsAsideForRepair, true, 'it would refuse producers anyway')
})

test('a flood of events is summarized, except losses of committed records, and is logged again afterwards', async () => {
  const world = createWorld()
  const events = new ReplicaEvents(world)
  for (const [kind, count] of [
    ['truncated', 11],
    ['committedLost', 20],
    ['truncated', 11]
  ] as const) {
    for (let index = 0; index < 20; index++) events.write(kind, 'line')
    await world.advance(5000)
    assert.equal(world.lines.splice(0).length, count)
  }
})

test('a follower that has rested for long stays in sync when records arrive', async () => {
  const { host, partition, fetch, append, proposals } = await openLeader()
  const session = new Subscription()
  const entry = { topicId: TOPIC_ID, partition: 0, sentLogStartOffset: 0 } as FetchPartition
  fetch(2)
  host.clockMs = 100_000
  session.put(entry)
  session.review({ metadata: MetadataImage.EMPTY, end: 'logEnd', replicaId: 2, nowMs: host.clockMs })
  const [cursor] = session.awake()
  cursor.rest(partition, true)
  assert.deepEqual(session.awake(), [])
  await append()
  partition.reviewIsr()
  assert.deepEqual(proposals(), [])
  assert.deepEqual(session.awake(), [cursor])
})

test('the removal of a replica leaves the other partitions of its topic, and a later replica of its name', async () => {
  const { node, replicas, partition } = await openLeader()
  await node.addReplica({ partitionId: 1 })
  replicas.remove(partition)
  await node.addReplica()
  replicas.remove(partition)
  assert.equal(replicas.size, 2)
  for (const one of [...replicas.partitions()]) replicas.remove(one)
  assert.equal(replicas.topic('events'), undefined)
})

test('waits end at their own times, once, and leave their partition', async () => {
  const { world, replicas, partition } = await openLeader()
  const ends: number[] = []
  const waits = [300, 100, 200].map((atMs) =>
    replicas.parkFetch({
      partitions: [partition],
      end: 'logEnd',
      missingBytes: 1,
      atMs,
      onDone: () => ends.push(world.clock.monotonicMs())
    })
  )
  assert.equal(world.pendingTimers, 1)
  await world.advance(1000)
  waits[0].finish()
  assert.deepEqual(ends, [100, 200, 300])
  assert.equal(partition.fetchWaiters.size, 0)
})

test('a replica that is throttled in one role is not throttled in the other', () => {
  const host = new TestHost(1)
  for (const asLeader of [true, false]) {
    const partition = { topic: 'events', throttles: { asLeader, asFollower: !asLeader }, isAdding: () => false }
    assert.deepEqual(
      [findQuota(host, partition, 2), findQuota(host, partition)],
      asLeader ? [host.leaderQuota, undefined] : [undefined, host.followerQuota]
    )
  }
  assert.equal(isThrottled(['0:2', ' 0:1'], 0, 1), true)
})

test('records that the disk has not taken are neither replicated nor committed, and make no follower lag', async () => {
  for (const replicas of [[1], [1, 2]]) {
    const { host, partition, fetch, proposals } = await openLeader({ replicas })
    stallWrites(partition)
    appendTo(partition, 'a')
    fetch(2)
    host.clockMs = 100_000
    partition.reviewIsr()
    assert.equal(partition.endFor('logEnd'), 2)
    assert.equal(partition.highWatermark, 2)
    assert.deepEqual(proposals(), [])
  }
})

test("a follower takes its leader's high watermark only as far as it has written", async () => {
  const { partition } = await openLeader({ leader: 2 })
  const resume = stallWrites(partition)
  partition.appendFetched({ records: batchAt(2), highWatermark: 3, logStartOffset: 0 }, { requestedMs: 0, nowMs: 0 })
  assert.equal(partition.highWatermark, 2)
  resume()
  await written(partition, 3)
  assert.equal(partition.highWatermark, 3)
})

test('a follower that restarts with a shorter log counts with its new end, and joins with its new broker epoch', async () => {
  const { host, partition, fetch, proposals } = await openLeader({ isr: [1] })
  host.ineligible.add(2)
  fetch(2)
  host.ineligible.clear()
  const restarted = { replicaId: 2, brokerEpoch: 300, logStartOffset: 0 }
  partition.onFollowerFetch({ ...restarted, fetchOffset: 1 })
  assert.deepEqual(proposals(), [])
  partition.onFollowerFetch({ ...restarted, fetchOffset: 2 })
  assert.deepEqual(host.changes[0].isr, [
    { brokerId: 1, brokerEpoch: 100 },
    { brokerId: 2, brokerEpoch: 300 }
  ])
})

test("metadata that repeats the controller's response leaves a later change of the ISR pending", async () => {
  const { node, host, partition, fetch } = await openLeader({ replicas: [1, 2, 3], isr: [1] })
  fetch(2)
  partition.onIsrDecided(host.changes[0], { leaderEpoch: 3, partitionEpoch: 1, isr: [1, 2] })
  fetch(2, 3)
  node.place({ isr: [1, 2] })
  assert.equal(partition.wantsIsr(host.changes[1]), true)
})

test('a leader keeps its role and the start of its epoch while its log drops records of that epoch', async () => {
  const { node, partition, log, append } = await openLeader()
  await append()
  await append()
  const truncated = log.truncateTo(3)
  node.place({ replicas: [1, 2] })
  assert.equal(partition.isLeader, true)
  await truncated
  assert.equal(partition.isHighWatermarkBehind, false)
  assert.equal(partition.checkLeader(4), ErrorCode.UNKNOWN_LEADER_EPOCH)
})

test('a leader that loses its role within its epoch ends its waiting fetches', async () => {
  const { node, park } = await openLeader()
  const waiting = park('logEnd')
  node.place({ leader: -1 })
  assert.equal(waiting.isDone, true)
})

test('a follower whose leader knows none of its epochs keeps only its committed records, and reports no loss', async () => {
  const { node, host, partition, log, append } = await openLeader()
  await append()
  node.place({ leader: 2, leaderEpoch: 4 })
  await partition.truncateToMatch({ epoch: -1, endOffset: -1 })
  assert.equal(log.logEndOffset, 2)
  assert.deepEqual(
    host.logged.map((line) => line.split(':')[0]),
    ['truncated']
  )
})

test('an elected follower counts only the records after its truncation for a waiting fetch', async () => {
  const { node, partition, append, park } = await openLeader()
  await written(partition, appendTo(partition, ...'abcde'))
  node.place({ leader: 2, leaderEpoch: 4 })
  await partition.truncateTo(2, UNWANTED)
  node.place({ replicas: [1], leaderEpoch: 5 })
  const waiting = park()
  await append()
  assert.equal(waiting.isDone, true)
})

test('the first record after a full disk wakes a waiting fetch, although more were lost', async () => {
  const { world, partition, log, append, park } = await openLeader({ replicas: [1] })
  world.disk.isFullFor = (path) => path.endsWith('.log')
  await written(partition, appendTo(partition, ...'abcde'))
  await world.settle()
  world.disk.isFullFor = undefined
  log.directory.setWritable()
  await world.settle()
  const waiting = park()
  await append()
  assert.equal(waiting.isDone, true)
})

test('a committed transaction counts with all its bytes towards the minimum of a waiting fetch', async () => {
  const { partition, log, park } = await openLeader({ replicas: [1] })
  const producer = { producerId: 1, producerEpoch: 0 }
  const commit = async (baseSequence: number, bytes: number) => {
    const records = [{ value: 'v'.repeat(bytes) }]
    const batch = encodeBatch({ ...producer, baseSequence, isTransactional: true, timestamp: 1, records })
    partition.append(batch, { origin: 'client', now: 1 })
    await written(partition, log.logEndOffset)
    const waiting = park('lastStableOffset', 10_000)
    const marker = encodeEndMarker({ ...producer, isCommit: true, coordinatorEpoch: 0 }, 0, 1)
    partition.append(marker, { origin: 'coordinator', now: 1 })
    await written(partition, log.logEndOffset)
    return waiting.isDone
  }
  assert.deepEqual([await commit(0, 100_000), await commit(1, 100)], [true, false])
})

test('a confirmation does not acknowledge an acks=1 write that arrived after it was requested', async () => {
  const { partition, replicas, world } = await openLeader()
  const results: [value: string, errorCode: number][] = []
  const write = (value: string) => {
    const offset = appendTo(partition, value)
    const onResult = (errorCode: number) => results.push([value, errorCode])
    replicas.awaitAcks([{ partition, offset, isForAll: true, isUnconfirmed: true, bytes: 1, onResult }], 5000, () => {})
  }

  write('before')
  const confirm = replicas.collectUnconfirmedWrites()
  write('after')
  confirm()
  await world.settle()
  assert.deepEqual(results, [['before', NONE]])

  replicas.collectUnconfirmedWrites()()
  await world.settle()
  assert.deepEqual(results.slice(1), [['after', NONE]])
})
