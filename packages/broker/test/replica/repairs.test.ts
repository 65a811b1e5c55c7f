import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { ErrorCode, type FetchRequest, ReplicaId } from '@odradek/protocol'
import { BrokerPeers } from '../../src/cluster/broker-peers.ts'
import { Repairs } from '../../src/replica/repairs.ts'
import {
  batchAt,
  brokerRecord,
  fail,
  mockPeers,
  never,
  type Placement,
  VirtualNode,
  watch
} from '../support/virtual-node.ts'

const BATCH_BYTES = batchAt(0).length
/** An error code, where NONE returns the batch; `lost` fails the connection. */
type Peer = number | 'lost' | ((offset: number) => Buffer | Promise<Buffer>)
const { NONE, CORRUPT_MESSAGE, NOT_LEADER_OR_FOLLOWER } = ErrorCode

/** A replica of four batches, of which those at `offsets` have a flipped bit. */
async function openDamaged(t: TestContext, peers: Record<number, Peer>, placement: Placement = {}, offsets = [1]) {
  const node = await VirtualNode.open({ 'odradek.unclean.recovery.timeout.ms': '3000' })
  const partition = await node.addReplica({ leader: 2, records: 4, ...placement })
  const { log } = partition
  const [segment] = log.state.segments
  const seen = { asked: [] as number[], requests: [] as FetchRequest[], changes: 0 }
  mockPeers(t, async (id, request: FetchRequest) => {
    const [peer, { fetchOffset }] = [peers[id], request.topics[0].partitions[0]]
    seen.asked.push(id)
    seen.requests.push(request)
    if (peer === 'lost') return fail()
    const found =
      typeof peer === 'number'
        ? { errorCode: peer, records: peer === NONE ? batchAt(fetchOffset) : null }
        : { errorCode: NONE, records: await peer(fetchOffset) }
    return { responses: [{ partitions: [found] }] }
  })
  const repairs = new Repairs(node, node.replicas, () => seen.changes++)
  for (const offset of offsets) await segment.file.write((offset + 1) * BATCH_BYTES - 2, [Buffer.from('X')])
  if (offsets.length > 0) {
    log.damage.suspect(segment)
    repairs.add(log)
  }
  const isIntact = async () =>
    (await node.world.disk.readFile(segment.file.path)).equals(
      Buffer.concat([0, 1, 2, 3].map((offset) => batchAt(offset)))
    )
  return { node, world: node.world, partition, log, segment, repairs, seen, isIntact }
}

test('a damaged batch comes from an in-sync replica first, and then from any other', async (t) => {
  for (const [peers, asked] of [
    [{ 2: NONE, 3: NONE }, [3]],
    [{ 2: NONE, 3: 'lost' }, [3, 2]],
    [{ 2: NONE, 3: CORRUPT_MESSAGE }, [3, 2]]
  ] as const) {
    const { world, repairs, seen, isIntact } = await openDamaged(t, peers, { leader: 3, isr: [1, 3] })
    await world.advance(250)
    assert.deepEqual(
      [seen.asked, await isIntact(), repairs.repairedCount, repairs.damaged, seen.changes, world.pendingTimers],
      [asked, true, 1, [], 2, 0]
    )
    assert.deepEqual(seen.requests[0].replicaState, { replicaId: ReplicaId.DEBUGGING, replicaEpoch: -1 })
  }
})

test('records have no copy only when every in-sync replica has looked into its log', async (t) => {
  const rows: [Peer, isr: number[], hasNoCopy: boolean, asked: number[]][] = [
    [CORRUPT_MESSAGE, [1, 2, 3], true, [1, 2, 3]],
    [ErrorCode.KAFKA_STORAGE_ERROR, [1, 2, 3], true, [1, 2, 3]],
    [ErrorCode.OFFSET_OUT_OF_RANGE, [1, 2, 3], true, [1, 2, 3]],
    [ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE, [1, 2, 3], true, [1, 2, 3]],
    [NOT_LEADER_OR_FOLLOWER, [1, 2, 3], false, [1, 2]],
    [ErrorCode.TOPIC_AUTHORIZATION_FAILED, [1, 2, 3], false, [1, 2]],
    ['lost', [1, 2, 3], false, [1, 2]],
    ['lost', [1, 2], true, [1, 2]]
  ]
  for (const [peer, isr, hasNoCopy, asked] of rows) {
    const { world, repairs, log, seen } = await openDamaged(t, { 2: CORRUPT_MESSAGE, 3: peer }, { isr })
    await repairs.runNow()
    if (!asked.includes(3)) assert.equal(seen.asked.filter((id) => id === 3).length, 1)
    repairs.add(log)
    await repairs.runNow()
    assert.deepEqual(repairs.damaged, [{ topic: 'events', partition: 0, startOffset: 1, endOffset: 2, hasNoCopy }])
    assert.deepEqual([log.damage.askedReplicas, repairs.repairedCount], [asked, 0])
    assert.deepEqual(
      world.errors.map((line) => line.includes('--give-up events-0:1-1')),
      [hasNoCopy]
    )
  }
})

test('a fenced replica may have a copy, and one that falls silent after its verdict has none', async (t) => {
  const { node, repairs, log } = await openDamaged(t, { 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE }, {}, [1, 2])
  for (const [fenced, hasNoCopy] of [
    [true, false],
    [false, true],
    [true, true]
  ]) {
    node.publish(brokerRecord(3, { fenced }))
    await repairs.runNow()
    assert.equal(log.damage.hasNoCopy, hasNoCopy)
  }
  log.advanceLogStartOffset(2)
  assert.deepEqual(
    repairs.damaged.map(({ startOffset, endOffset }) => [startOffset, endOffset]),
    [[2, 3]]
  )
  log.advanceLogStartOffset(3)
  await repairs.runNow()
  assert.deepEqual([repairs.damaged, log.damage.hasNoCopy], [[], false])
})

test('a repair is repeated with a delay that grows to 30 seconds, until a copy appears', async (t) => {
  const peers: Record<number, Peer> = { 2: 'lost' }
  const { world, repairs, seen, isIntact } = await openDamaged(t, peers, { replicas: [1, 2] })
  for (const delayMs of [250, 500, 1000, 2000, 4000, 8000, 16_000, 30_000, 30_000]) {
    await world.advance(delayMs)
    assert.deepEqual(seen.asked.splice(0), [2])
  }
  peers[2] = NONE
  repairs.retryNow()
  await world.advance(250)
  assert.deepEqual([await isIntact(), world.pendingTimers], [true, 0])
})

test('a suspicion that the inspection does not confirm is no repair', async (t) => {
  const { world, repairs, log, segment, seen } = await openDamaged(t, {}, {}, [])
  log.damage.suspect(segment)
  repairs.add(log)
  await repairs.runNow()
  assert.deepEqual([segment.isSuspect, repairs.repairedCount, seen.asked, world.pendingTimers], [false, 0, [], 0])
})

test('only the offsets that the owner names for this partition are given up', async (t) => {
  const { node, repairs } = await openDamaged(t, {}, { leader: 1, replicas: [1] })
  for (const [lost, damagedCount] of [
    ['events-1:1-1', 1],
    ['events-0:0-0,events-0:2-3', 1],
    ['events-0:1-1', 0]
  ] as const) {
    node.reconfigure({ 'odradek.lost.records': lost })
    await repairs.runNow()
    assert.equal(repairs.damaged.length, damagedCount, lost)
  }
})

test('tiered storage is asked after the replicas, and its failure is no failure of the repair', async (t) => {
  const { repairs, log, isIntact } = await openDamaged(t, { 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE })
  Object.assign(log, { remote: { readCopy: fail } })
  await repairs.runNow()
  assert.equal(log.damage.hasNoCopy, true)
  Object.assign(log, { remote: { readCopy: async (offset: number) => batchAt(offset) } })
  await repairs.runNow()
  assert.deepEqual([await isIntact(), log.damage.hasNoCopy], [true, false])
})

test('remote offsets are given up again after a failure, with the knowledge whether a replica has their last record', async (t) => {
  const peers: Record<number, Peer> = { 2: () => Buffer.alloc(0), 3: CORRUPT_MESSAGE }
  const { node, world, repairs, log, seen } = await openDamaged(t, peers, {}, [])
  const calls: unknown[] = []
  const giveUp = async (spans: object[], isElsewhere: (span: object) => Promise<boolean>) => {
    calls.push([spans, await isElsewhere(spans[0])])
    return fail()
  }
  for (const [lost, remote, timers] of [
    ['events-0:5-9', undefined, 0],
    ['other-0:5-9', { giveUp }, 0],
    ['events-0:5-9', { giveUp }, 1]
  ] as const) {
    Object.assign(log, { remote })
    node.reconfigure({ 'odradek.lost.records': lost })
    repairs.retryNow()
    assert.equal(world.pendingTimers, timers)
  }
  await repairs.runNow()
  assert.equal(calls.length, 1)
  peers[3] = NONE
  await world.advance(500)
  const spans = [{ startOffset: 5, endOffset: 10 }]
  assert.deepEqual(calls, [
    [spans, false],
    [spans, true]
  ])
  assert.equal(seen.requests[0].topics[0].partitions[0].fetchOffset, 9)
})

test('a torn end is dropped only when no replica that an election would wait for is silent', async (t) => {
  const alone = { leader: -1, isr: [1] }
  const rows: [Placement, Peer, endsNowAndLater: number[]][] = [
    [{ leader: 2 }, 'lost', [1, 1]],
    [{ leader: 3 }, 'lost', [4, 4]],
    [{ leader: 1 }, 'lost', [4, 1]],
    [alone, 'lost', [4, 1]],
    [{ leader: -1 }, CORRUPT_MESSAGE, [1, 1]],
    [{ leader: -1 }, 'lost', [4, 4]],
    [{ ...alone, elr: [3] }, 'lost', [4, 4]],
    [{ ...alone, lastKnownElr: [3] }, 'lost', [4, 4]],
    [{ leader: -1, replicas: [1, 4] }, 'lost', [4, 1]]
  ]
  for (const [placement, peer, expected] of rows) {
    const { world, repairs, log } = await openDamaged(t, { 2: CORRUPT_MESSAGE, 3: peer }, placement)
    log.damage.tornAbove = 0
    Object.assign(log, { remote: { readCopy: never } })
    await repairs.runNow()
    const first = log.logEndOffset
    await world.advance(3000)
    assert.deepEqual([first, log.logEndOffset], expected, JSON.stringify(placement))
  }
})

test('the time for optional replicas begins when the last required one has responded', async (t) => {
  const peers: Record<number, Peer> = { 2: 'lost', 3: 'lost' }
  const { world, log } = await openDamaged(t, peers, { leader: -1, isr: [2] })
  log.damage.tornAbove = 0
  await world.advance(4000)
  peers[2] = CORRUPT_MESSAGE
  await world.advance(2000)
  assert.equal(log.logEndOffset, 4)
  await world.advance(1500)
  assert.equal(log.logEndOffset, 1)
})

test('an elected replica with a torn log asks for uncommitted batches, and leads when it has them', async (t) => {
  const { node, partition, repairs, log, seen, isIntact } = await openDamaged(t, { 2: NONE })
  log.damage.tornAbove = 0
  node.host.mayLead = () => log.damage.segments.length === 0
  node.place({ leaderEpoch: 4 })
  assert.equal(partition.isLeader, false)
  await repairs.runNow()
  assert.deepEqual([await isIntact(), partition.isLeader, seen.requests[0].replicaState.replicaEpoch], [true, true, 0])
})

test('after a failed repair only a follower outside the ISR drops its torn end', async (t) => {
  const rows: [Placement, tornAbove: number, endOffset: number][] = [
    [{ isr: [2] }, 0, 1],
    [{ isr: [1, 2] }, 0, 4],
    [{ leader: -1, isr: [2] }, 0, 4],
    [{ isr: [2] }, Infinity, 4]
  ]
  for (const [placement, tornAbove, endOffset] of rows) {
    const { world, repairs, log, isIntact } = await openDamaged(t, { 2: NONE }, placement)
    log.damage.tornAbove = tornAbove
    t.mock.method(log.damage.rewrites, 'run', fail, { times: 1 })
    await repairs.runNow()
    assert.deepEqual(
      [log.logEndOffset, log.damage.hasNoCopy, world.errors.length],
      [endOffset, false, endOffset === 4 ? 1 : 0]
    )
    await world.advance(500)
    assert.equal(await isIntact(), endOffset === 4)
  }
})

test('a broker that stops during a repair neither gives records up nor drops a torn end', async (t) => {
  for (const [tornAbove, replicas] of [
    [0, [1, 2]],
    [Infinity, [1, 2, 3]]
  ] as const) {
    const stop = (): Buffer => {
      repairs.close()
      return Buffer.alloc(0)
    }
    const { node, world, repairs, log, seen } = await openDamaged(t, { 2: stop, 3: NONE }, { replicas })
    const close = t.mock.method(BrokerPeers.prototype, 'close')
    node.reconfigure({ 'odradek.lost.records': 'events-0:1-1' })
    log.damage.tornAbove = tornAbove
    await repairs.runNow()
    await repairs.runNow()
    assert.deepEqual(
      [
        log.logEndOffset,
        repairs.damaged.length,
        seen.asked,
        seen.changes,
        world.errors,
        world.pendingTimers,
        close.mock.callCount()
      ],
      [4, 1, [2], 2, [], 0, 1]
    )
  }
})

test('a log waits while its disk hangs or it has no replica, and is forgotten when it is deleted or offline', async (t) => {
  type Bench = Awaited<ReturnType<typeof openDamaged>>
  const rows: [(bench: Bench) => unknown, isKept: boolean][] = [
    [({ log }) => log.directory.setStalled(true), true],
    [({ node, partition }) => node.replicas.remove(partition), true],
    [({ log }) => log.abandon(), false],
    [({ log }) => log.directory.fail(new Error('planned'), 'a write'), false]
  ]
  for (const [change, isKept] of rows) {
    const bench = await openDamaged(t, { 2: 'lost', 3: 'lost' })
    const { world, repairs, seen, log } = bench
    await repairs.runNow()
    await change(bench)
    if (log.isClosed) assert.deepEqual(repairs.damaged, [])
    await repairs.runNow()
    assert.deepEqual(
      [seen.asked, repairs.damaged.length, world.pendingTimers],
      [[2, 3], Number(isKept), Number(isKept)]
    )
    repairs.close()
    assert.equal(world.pendingTimers, 0)
  }
})

test('a round ends when the disk of its repair begins to hang', async (t) => {
  const { world, repairs, log } = await openDamaged(t, { 2: never })
  const round = watch(repairs.runNow())
  await world.settle()
  assert.equal(round.isDone, false)
  log.directory.setStalled(true)
  await world.settle()
  assert.equal(round.isDone, true)
})

test('a compacted log takes no second copy after its first has fallen silent in the middle', async (t) => {
  const partly: Peer = (offset) => (offset === 1 ? batchAt(1) : fail())
  for (const [isCompact, peer, isRepaired] of [
    [true, partly, false],
    [false, partly, true],
    [true, 'lost', true],
    [true, NONE, true]
  ] as const) {
    const { repairs, log, isIntact } = await openDamaged(t, { 2: peer, 3: NONE }, {}, [1, 2])
    log.updateConfig({ ...log.config, isCompact })
    await repairs.runNow()
    assert.equal(await isIntact(), isRepaired)
  }
})

test('a wrong leader epoch of a batch counts as repaired only when a copy has replaced it', async (t) => {
  for (const [peer, isRepaired] of [
    [NONE, true],
    ['lost', false]
  ] as const) {
    const { repairs, partition, segment, isIntact } = await openDamaged(t, { 2: peer, 3: peer }, {}, [])
    await segment.file.write(0, [batchAt(0, 9)])
    await repairs.correctEpochs(partition, segment, [
      { position: 0, endPosition: BATCH_BYTES, startOffset: 0, endOffset: 1 }
    ])
    assert.deepEqual([await isIntact(), repairs.repairedCount], [isRepaired, Number(isRepaired)])
  }
})

test('an inherited gap stays in doubt while a replica is out of sync or returns nothing, or the log is damaged', async (t) => {
  const rows: [Peer, Placement, damaged: number[], hasDoubts: boolean][] = [
    [NONE, {}, [], false],
    [NONE, { isr: [1, 2] }, [], true],
    [NONE, {}, [1], true],
    ['lost', {}, [], true],
    [() => Buffer.alloc(0), {}, [], true]
  ]
  for (const [peer, placement, damaged, hasDoubts] of rows) {
    const { repairs, partition, log } = await openDamaged(t, { 2: peer, 3: peer }, placement, damaged)
    log.damage.restore({ gaps: [{ startOffset: 1, endOffset: 2 }], cleanedOffset: 0, hasDoubts: true, damaged: [] })
    await repairs.compareGaps(partition)
    assert.equal(log.damage.hasDoubts, hasDoubts)
  }
})

test('a repair asks for its own partition, and gives nothing up for one whose name begins alike', async (t) => {
  const { node, repairs, seen } = await openDamaged(t, { 2: CORRUPT_MESSAGE, 3: CORRUPT_MESSAGE }, { partitionId: 10 })
  node.reconfigure({ 'odradek.lost.records': 'events-1:1-1,events-100:1-1' })
  await repairs.runNow()
  assert.deepEqual([repairs.damaged.length, seen.requests[0].topics[0].partitions[0].partition], [1, 10])
})
