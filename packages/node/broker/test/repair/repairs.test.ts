import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode, ReplicaId } from '@odradek/protocol'
import { inspect, type RemoteRecords } from '@odradek/storage'
import { assertFields } from '@odradek/testkit/assert-fields'
import { Repairs } from '../../src/repair/repairs.ts'
import { damageBatch, flipRecord, type Peer, startTorn, TestPeers } from '../support/damage.ts'
import { batchAt, brokerRecord, fail, never, type Placement, VirtualNode, watch } from '../support/virtual-node.ts'

const { NONE, CORRUPT_MESSAGE, NOT_LEADER_OR_FOLLOWER } = ErrorCode
const RECOVERY_TIMEOUT_MS = 3000
const ORIGINAL = Buffer.concat([0, 1, 2, 3].map((offset) => batchAt(offset)))
const UNREACHABLE_STORE: RemoteRecords = {
  poll: () => assert.fail('a repair does not poll'),
  read: fail,
  abortedTransactions: fail,
  offsetForTimestamp: fail,
  offsetOfMaxTimestamp: fail,
  lastCopiedOffset: fail,
  readCopy: fail,
  offload() {},
  scrub: fail,
  giveUp: fail
}

/** A replica of four batches, which follows broker 2. Those at `damaged` have a wrong byte, or that at 1 is torn. */
async function openReplica(
  others: Record<number, Peer>,
  { damaged = [1], isTorn = false, ...placement }: Placement & { damaged?: number[]; isTorn?: boolean } = {}
) {
  const node = await VirtualNode.open({ 'odradek.unclean.recovery.timeout.ms': String(RECOVERY_TIMEOUT_MS) })
  if (isTorn) await startTorn(node, { records: 4, tornOffset: 1 })
  const partition = await node.addReplica({ leader: 2, records: isTorn ? 0 : 4, ...placement })
  const { log } = partition
  if (!isTorn) for (const offset of damaged) await damageBatch(log, offset)

  const peers = new TestPeers(node, others)
  const repairs = new Repairs(node, node.replicas, () => {}, peers)
  if (damaged.length > 0) repairs.add(log)

  const isIntact = async () => (await node.world.disk.readFile(log.state.segments[0].file.path)).equals(ORIGINAL)
  return { node, world: node.world, partition, log, repairs, peers, isIntact }
}
type Replica = Awaited<ReturnType<typeof openReplica>>

for (const { what, inSync, asked } of [
  { what: 'has it', inSync: NONE, asked: [3] },
  { what: 'does not respond', inSync: 'lost', asked: [3, 2] },
  { what: 'is damaged too', inSync: CORRUPT_MESSAGE, asked: [3, 2] }
] as const)
  test(`a damaged batch is repaired when the in-sync replica ${what}`, async () => {
    const { world, repairs, peers, isIntact } = await openReplica({ 2: NONE, 3: inSync }, { leader: 3, isr: [1, 3] })
    await world.advance(1000)

    assert.deepEqual(peers.askedBrokers, asked, 'in-sync replicas are asked first')
    assertFields(peers.requests[0].request.replicaState, { replicaId: ReplicaId.DEBUGGING, replicaEpoch: -1 })
    assert.ok(await isIntact(), 'the segment has its original bytes')
    assert.deepEqual(repairs.damaged, [])
    assert.equal(repairs.repairedCount, 1)
  })

const thirdReplicas: { third: Peer; isr?: number[]; hasNoCopy: boolean }[] = [
  { third: CORRUPT_MESSAGE, hasNoCopy: true },
  { third: ErrorCode.KAFKA_STORAGE_ERROR, hasNoCopy: true },
  { third: ErrorCode.OFFSET_OUT_OF_RANGE, hasNoCopy: true },
  { third: ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, hasNoCopy: true },
  { third: NOT_LEADER_OR_FOLLOWER, hasNoCopy: false },
  { third: ErrorCode.TOPIC_AUTHORIZATION_FAILED, hasNoCopy: false },
  { third: 'lost', hasNoCopy: false },
  { third: 'lost', isr: [1, 2], hasNoCopy: true }
]
test('records have no copy only when every in-sync replica has looked into its log', async () => {
  for (const { third, isr = [1, 2, 3], hasNoCopy } of thirdReplicas) {
    const { world, repairs } = await openReplica({ 2: CORRUPT_MESSAGE, 3: third }, { isr })
    for (let attempts = 0; attempts < 2; attempts++) await repairs.runNow()

    assert.deepEqual(repairs.damaged, [{ topic: 'events', partition: 0, startOffset: 1, endOffset: 2, hasNoCopy }])
    assert.equal(repairs.repairedCount, 0)
    assert.equal(world.errors.length, 1, 'the error is logged once')
    assert.equal(world.errors[0].includes('--give-up events-0:1-1'), hasNoCopy, world.errors[0])
  }
})

test('a fenced replica may have a copy, and one that falls silent after its verdict has none', async () => {
  const { node, repairs, log } = await openReplica({ 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE }, { damaged: [1, 2] })
  for (const { fenced, hasNoCopy } of [
    { fenced: true, hasNoCopy: false },
    { fenced: false, hasNoCopy: true },
    { fenced: true, hasNoCopy: true }
  ]) {
    node.publish(brokerRecord(3, { fenced }))
    await repairs.runNow()
    assertFields(repairs.damaged, [{ startOffset: 1, endOffset: 3, hasNoCopy }])
  }

  log.advanceLogStartOffset(2)
  assertFields(repairs.damaged, [{ startOffset: 2, endOffset: 3 }])

  log.advanceLogStartOffset(3)
  await repairs.runNow()
  assert.deepEqual(repairs.damaged, [], 'deleted records are no damage')
})

test('a repair is repeated less and less often, and succeeds within 30 seconds of a copy', async () => {
  const others: Record<number, Peer> = { 2: 'lost' }
  const { world, peers, isIntact } = await openReplica(others, { replicas: [1, 2] })
  for (let seconds = 0; seconds < 120; seconds++) await world.advance(1000)
  assert.ok(peers.requests.length < 20, `${peers.requests.length} requests in two minutes`)

  others[2] = NONE
  await world.advance(30_000)
  assert.ok(await isIntact())
})

test('a suspicion that the inspection does not confirm does not count as a repair', async () => {
  const { repairs, log, peers } = await openReplica({}, { damaged: [] })
  log.damage.suspect(log.state.activeSegment)
  repairs.add(log)
  await repairs.runNow()

  assert.deepEqual(log.damage.segments, [])
  assert.deepEqual(peers.askedBrokers, [])
  assert.equal(repairs.repairedCount, 0)
})

test('only the offsets that the owner names for this partition are given up', async () => {
  const { node, repairs } = await openReplica({}, { leader: 1, replicas: [1] })
  for (const [lost, isGivenUp] of Object.entries({
    'events-1:1-1': false,
    'events-0:0-0,events-0:2-3': false,
    'events-0:1-1': true
  })) {
    node.reconfigure({ 'odradek.lost.records': lost })
    await repairs.runNow()
    assert.equal(repairs.damaged.length === 0, isGivenUp, lost)
  }
})

test('a repair asks for its own partition, and gives nothing up for one whose name begins alike', async () => {
  const { node, repairs, peers } = await openReplica({ 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE }, { partitionId: 10 })
  node.reconfigure({ 'odradek.lost.records': 'events-1:1-1,events-100:1-1' })
  await repairs.runNow()

  assertFields(repairs.damaged, [{ partition: 10, startOffset: 1 }])
  assertFields(peers.requests[0].request.topics, [{ partitions: [{ partition: 10 }] }])
})

test('tiered storage is asked after the replicas, and its failure does not fail the repair', async () => {
  const { repairs, log, isIntact } = await openReplica({ 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE })
  log.remote = UNREACHABLE_STORE
  await repairs.runNow()
  assertFields(repairs.damaged, [{ hasNoCopy: true }])

  log.remote = { ...UNREACHABLE_STORE, readCopy: async (offset) => batchAt(offset) }
  await repairs.runNow()
  assert.ok(await isIntact())
  assert.deepEqual(repairs.damaged, [])
})

test('remote offsets are given up again after a failure, and the store learns whether a replica has them', async () => {
  const others: Record<number, Peer> = { 2: () => Buffer.alloc(0), 3: CORRUPT_MESSAGE }
  const { node, world, repairs, log, peers } = await openReplica(others, { damaged: [] })
  const attempts: object[] = []
  log.remote = {
    ...UNREACHABLE_STORE,
    async giveUp([span], isElsewhere) {
      attempts.push({ ...span, isElsewhere: await isElsewhere(span) })
      await fail()
    }
  }

  node.reconfigure({ 'odradek.lost.records': 'other-0:5-9' })
  await repairs.runNow()
  assert.deepEqual(attempts, [])

  node.reconfigure({ 'odradek.lost.records': 'events-0:5-9' })
  await repairs.runNow()
  assert.deepEqual(attempts, [{ startOffset: 5, endOffset: 10, isElsewhere: false }])
  assertFields(peers.requests[0].request.topics, [{ partitions: [{ fetchOffset: 9 }] }])

  others[3] = NONE
  await world.advance(30_000)
  assert.deepEqual(attempts.at(1), { startOffset: 5, endOffset: 10, isElsewhere: true })
})

const ALONE = { leader: -1, isr: [1] }
const tornEnds: { what: string; placement: Placement; third?: Peer; dropped: 'at once' | 'later' | 'never' }[] = [
  { what: 'the leader lacks it', placement: { leader: 2 }, dropped: 'at once' },
  { what: 'all replicas lack it', placement: { leader: -1 }, third: CORRUPT_MESSAGE, dropped: 'at once' },
  { what: 'the leader is silent', placement: { leader: 3 }, dropped: 'never' },
  { what: 'an in-sync replica is silent', placement: { leader: -1 }, dropped: 'never' },
  { what: 'an eligible replica is silent', placement: { ...ALONE, elr: [3] }, dropped: 'never' },
  { what: 'a last known eligible replica is silent', placement: { ...ALONE, lastKnownElr: [3] }, dropped: 'never' },
  { what: 'it is elected, and a follower is silent', placement: { leader: 1 }, dropped: 'later' },
  { what: 'a replica is silent that no election needs', placement: ALONE, dropped: 'later' },
  { what: 'an in-sync replica is not registered', placement: { leader: -1, replicas: [1, 4] }, dropped: 'later' }
]
for (const { what, placement, third = 'lost', dropped } of tornEnds)
  test(`a torn end is dropped ${dropped} when ${what}`, async () => {
    const { world, repairs, log } = await openReplica({ 2: CORRUPT_MESSAGE, 3: third }, { ...placement, isTorn: true })
    // The store's metadata may wait for this very log.
    log.remote = { ...UNREACHABLE_STORE, readCopy: never }

    await repairs.runNow()
    assert.equal(log.logEndOffset, dropped === 'at once' ? 1 : 4)

    await world.advance(RECOVERY_TIMEOUT_MS)
    assert.equal(log.logEndOffset, dropped === 'never' ? 4 : 1)
  })

test('the time for optional replicas begins when the last required one has responded', async () => {
  const others: Record<number, Peer> = { 2: 'lost', 3: 'lost' }
  const { world, log } = await openReplica(others, { leader: -1, isr: [2], isTorn: true })
  await world.advance(RECOVERY_TIMEOUT_MS + 1000)

  others[2] = CORRUPT_MESSAGE
  await world.advance(RECOVERY_TIMEOUT_MS - 1000)
  assert.equal(log.logEndOffset, 4)
  await world.advance(1500)
  assert.equal(log.logEndOffset, 1)
})

test('an elected replica with a torn log asks for uncommitted batches, and leads when it has them', async () => {
  const { node, partition, repairs, log, peers, isIntact } = await openReplica({ 2: NONE }, { isTorn: true })
  node.host.mayLead = () => log.damage.segments.length === 0
  node.place({ leaderEpoch: 4 })
  assert.equal(partition.isLeader, false)

  await repairs.runNow()
  assert.equal(peers.requests[0].request.replicaState.replicaEpoch, 0)
  assert.ok(await isIntact())
  assert.ok(partition.isLeader)
})

for (const { who, placement, endOffset } of [
  { who: 'a follower outside the ISR drops', placement: { isr: [2] }, endOffset: 1 },
  { who: 'an in-sync follower keeps', placement: { isr: [1, 2] }, endOffset: 4 },
  { who: 'a replica without a leader keeps', placement: { leader: -1, isr: [2] }, endOffset: 4 }
])
  test(`${who} its torn end when the disk refuses the repair`, async () => {
    const { world, repairs, log } = await openReplica({ 2: NONE }, { ...placement, isTorn: true })
    let refusals = 1
    world.disk.isFullFor = (path) => path.endsWith('.log') && refusals-- > 0

    await repairs.runNow()
    assert.equal(log.logEndOffset, endOffset)
  })

for (const isTorn of [true, false])
  test(`a broker that stops during a repair ${isTorn ? 'drops no torn end' : 'gives no records up'}`, async () => {
    const stop = (): Buffer => {
      repairs.close()
      return Buffer.alloc(0)
    }
    const replicas = isTorn ? [1, 2] : [1, 2, 3]
    const { node, world, repairs, log, peers } = await openReplica({ 2: stop, 3: NONE }, { replicas, isTorn })
    node.reconfigure({ 'odradek.lost.records': 'events-0:1-1' })
    for (let attempts = 0; attempts < 2; attempts++) await repairs.runNow()

    assert.equal(log.logEndOffset, 4)
    assertFields(repairs.damaged, [{ startOffset: 1, endOffset: 2 }])
    assert.deepEqual(world.errors, [])
    assert.ok(peers.isClosed)
    assert.equal(world.pendingTimers, 0, 'nothing keeps the process alive')
  })

const changes: Record<string, { change(replica: Replica): unknown; isKept: boolean }> = {
  'its disk hangs': { change: ({ log }) => log.directory.setStalled(true), isKept: true },
  'it has no replica': { change: ({ node, partition }) => node.replicas.remove(partition), isKept: true },
  'it is deleted': { change: ({ log }) => log.abandon(), isKept: false },
  'it is offline': { change: ({ log }) => log.directory.fail(new Error('planned'), 'a write'), isKept: false }
}
for (const [what, { change, isKept }] of Object.entries(changes))
  test(`a damaged log ${isKept ? 'waits' : 'is forgotten'} when ${what}`, async () => {
    const replica = await openReplica({ 2: NONE })
    await change(replica)
    await replica.repairs.runNow()

    assert.deepEqual(replica.peers.askedBrokers, [])
    assert.equal(replica.repairs.damaged.length, isKept ? 1 : 0)
  })

test('a round ends when the disk of its repair begins to hang', async () => {
  const { world, repairs, log } = await openReplica({ 2: never })
  const round = watch(repairs.runNow())
  await world.settle()
  assert.equal(round.isDone, false)

  log.directory.setStalled(true)
  await world.settle()
  assert.equal(round.isDone, true)
})

test('a compacted log takes no second copy after its first has fallen silent in the middle', async () => {
  const partly: Peer = (offset) => (offset === 1 ? batchAt(1) : fail())
  for (const { isCompact, first, isRepaired } of [
    { isCompact: true, first: partly, isRepaired: false },
    { isCompact: false, first: partly, isRepaired: true },
    { isCompact: true, first: 'lost', isRepaired: true },
    { isCompact: true, first: NONE, isRepaired: true }
  ] as const) {
    const { repairs, log, isIntact } = await openReplica({ 2: first, 3: NONE }, { damaged: [1, 2] })
    log.updateConfig({ ...log.config, isCompact })
    await repairs.runNow()
    assert.equal(await isIntact(), isRepaired)
  }
})

test('a replica that has not responded is not asked again in the same attempt', async () => {
  const { repairs, log, peers } = await openReplica({ 2: 'lost', 3: NONE }, { damaged: [1] })
  await flipRecord(log, 3)
  await inspect(log, log.state.activeSegment)
  await repairs.runNow()

  assert.deepEqual(peers.askedBrokers, [2, 3, 3])
})

test('a repair from a replica that has missed tombstones reports that deleted keys may exist again', async (t) => {
  const cleaned: Peer = (offset) =>
    Buffer.concat([0, 2, 3].filter((kept) => kept >= offset).map((kept) => batchAt(kept)))
  const { world, repairs, log } = await openReplica({ 2: cleaned, 3: cleaned })
  log.updateConfig({ ...log.config, isCompact: true })
  log.state.setRemovals({ endOffset: 4, id: 7 })
  const logged = t.mock.method(world.logger, 'log').mock
  await repairs.runNow()
  assert.match(logged.calls.map((call) => call.arguments).join('\n'), /ERROR.*has missed tombstones/)
})
