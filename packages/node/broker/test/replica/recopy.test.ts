// A follower that has missed removals keeps its log until a second copy is complete.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ErrorCode } from '@odradek/protocol'
import { NO_SUCCESSORS } from '@odradek/storage'
import { partial } from '@odradek/testkit/partial'
import { reportCompaction, reportLosses } from '../../src/replica/compaction-report.ts'
import { type Fetched, type Follower, openFollower } from '../support/follower.ts'
import { batchAt, type Placement } from '../support/virtual-node.ts'

const OUT_OF_SYNC = { leader: 2, isr: [2, 3] }
const COMPACTED = { 'log.cleanup.policy': 'compact', 'replica.lag.time.max.ms': '999999999' }

/** A response of a leader whose log ends at 10, and who has removed tombstones below offset 6. */
function compacted(
  offsets: number[],
  {
    id = 1,
    endOffset = 6,
    successors = NO_SUCCESSORS,
    ...fields
  }: Fetched & { id?: number; endOffset?: number; successors?: typeof NO_SUCCESSORS } = {}
): Fetched {
  const epochs = { epochForOffset: () => successors.epoch }
  const state = {
    removals: { endOffset, id },
    successors,
    epochs,
    cleanedOffset: 0,
    logStartOffset: 0,
    logEndOffset: 10
  }
  const unknownTaggedFields = reportCompaction(partial({ state, config: { isCompact: true } }))
  const records = Buffer.concat(offsets.map((offset) => batchAt(offset)))
  return { records, highWatermark: 10, unknownTaggedFields, ...fields }
}

/** Release 0.9 reports only its removals. */
function withoutSuccessors(fetched: Fetched): Fetched {
  return { ...fetched, unknownTaggedFields: fetched.unknownTaggedFields?.slice(0, 1) }
}

async function readStoredSuccessors({ world, log }: Pick<Follower, 'world' | 'log'>): Promise<typeof NO_SUCCESSORS> {
  const [notes] = String(await world.disk.readFile(`${log.path}/odradek-segments`)).split('\n')
  return JSON.parse(notes).successors
}

/** The follower has offsets 0 to 2, and has just learned that it must copy the partition again. */
async function openRecopy({
  roomBytes = Infinity,
  placement = OUT_OF_SYNC
}: {
  roomBytes?: number
  placement?: Placement
} = {}) {
  const follower = await openFollower(placement, COMPACTED)
  const { log, world, waiting } = follower
  log.directory.setRoom(roomBytes)
  await follower.respond(compacted([7]))
  const position = () => waiting[0].body.topics[0].partitions[0].fetchOffset
  const copies = async () => (await world.disk.readdir('/data')).filter((name) => name.startsWith('events-0.'))
  return { ...follower, position, copies }
}

test('a follower keeps its records until the second copy has reached the high watermark', async () => {
  const { respond, range, position, copies, log, world } = await openRecopy()
  assert.deepEqual([range(), position()], [[0, 3], 0])
  await respond(compacted([1, 7]))
  assert.deepEqual([range(), position(), (await copies()).length], [[0, 3], 8, 1])

  await respond(compacted([9]))
  assert.deepEqual([range(), position(), await copies()], [[0, 10], 10, []])
  const files = await world.disk.readFile('/data/events-0/00000000000000000000.log')
  assert.deepEqual(files, Buffer.concat([1, 7, 9].map((offset) => batchAt(offset))))
  assert.deepEqual([log.highWatermark, log.state.removals.endOffset, log.directory.secondCopyBytes], [10, 6, 0])

  await respond(compacted([10], { highWatermark: 11 }))
  assert.deepEqual(range(), [0, 11])
})

test('a follower that has everything that its leader has removed continues, after any time', async () => {
  const { respond, range, world } = await openFollower(OUT_OF_SYNC, COMPACTED)
  await world.advance(40 * 86_400_000)
  await respond(compacted([7], { endOffset: 3 }))
  assert.deepEqual(range(), [0, 8])
})

test('a new leader is asked about the log first, and the copy then continues where it was', async () => {
  const { node, respond, range, position } = await openRecopy()
  await respond(compacted([1, 7]))
  node.place({ ...OUT_OF_SYNC, leaderEpoch: 4 })
  await respond()
  assert.equal(position(), 3)
  await respond(compacted([7]))
  assert.deepEqual([range(), position()], [[0, 3], 8])
})

test('the copy is discarded, and the log kept, when the copy no longer fits or is not needed', async () => {
  type Copying = Awaited<ReturnType<typeof openRecopy>>
  const rows: [string, (follower: Copying) => unknown, endOffset: number][] = [
    ['a further removal', ({ respond }) => respond(compacted([5], { id: 2 })), 3],
    ['retention', ({ respond }) => respond({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE }), 3],
    ['a divergence', ({ respond }) => respond({ divergingEpoch: { epoch: 3, endOffset: 1 } }), 3],
    ['an unclean election', ({ node }) => node.place({ leader: 1, isr: [1], leaderEpoch: 4 }), 3],
    ['the deletion of the topic', ({ node, partition }) => node.replicas.remove(partition), 3],
    [
      'a leader that has removed nothing',
      async ({ node, respond }) => {
        node.place({ ...OUT_OF_SYNC, leaderEpoch: 4 })
        await respond()
        await respond(compacted([3, 9], { endOffset: 0, id: 0 }))
      },
      10
    ]
  ]
  for (const [label, step, endOffset] of rows) {
    const follower = await openRecopy()
    await follower.respond(compacted([1]))
    await step(follower)
    await follower.world.settle()
    assert.deepEqual([follower.range(), await follower.copies()], [[0, endOffset], []], label)
    assert.equal(follower.log.directory.secondCopyBytes, 0, label)
  }
})

test('a copy also replaces a log whose records the leader has all deleted', async () => {
  const { respond, range } = await openRecopy()
  await respond(compacted([1, 4], { logStartOffset: 3 }))
  assert.deepEqual(range(), [3, 5])
  await respond(compacted([7], { logStartOffset: 3 }))
  assert.deepEqual(range(), [3, 8])
})

test('a copy that ends below the log does not replace it when the leader deletes records during a fetch', async () => {
  const { respond, range, position, copies, log } = await openRecopy()
  await respond(compacted([1], { logStartOffset: 3 }))
  assert.deepEqual([range(), log.directory.state, position()], [[3, 3], 'online', 2])
  await respond({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
  assert.deepEqual([position(), await copies()], [3, []])
})

test('without room for both, a follower outside the ISR deletes its log first, at the start or during the copy', async () => {
  const small = await openRecopy({ roomBytes: 10 })
  assert.deepEqual([small.range(), small.position(), await small.copies()], [[0, 0], 0, []])

  const filling = await openRecopy()
  filling.log.directory.setRoom(10)
  await filling.respond(compacted([1]))
  assert.deepEqual([filling.range(), filling.position(), await filling.copies()], [[0, 0], 0, []])
})

test('without room for both, a follower in the ISR keeps its log until it has left', async () => {
  const { node, world, respond, range, waiting } = await openRecopy({ roomBytes: 10, placement: { leader: 2 } })
  assert.deepEqual([range(), waiting.length], [[0, 3], 0])
  node.place(OUT_OF_SYNC)
  await world.settle()
  await respond(compacted([7]))
  assert.deepEqual(range(), [0, 0])
})

test('a follower waits for the room that another copy will free', async () => {
  const { world, log, respond, range, waiting } = await openFollower(OUT_OF_SYNC, COMPACTED)
  log.directory.setRoom(1000)
  log.directory.secondCopyBytes = 900
  await respond(compacted([7]))
  assert.deepEqual([range(), waiting.length], [[0, 3], 0])

  log.directory.secondCopyBytes = 0
  await world.advance(5000)
  await respond(compacted([7]))
  assert.deepEqual([range(), waiting[0].body.topics[0].partitions[0].fetchOffset], [[0, 3], 0])
})

test('a replica whose role changes while its copy is synced keeps its log', async () => {
  const { node, world, log, respond, range, copies } = await openRecopy()
  const rewrite = Promise.withResolvers<void>()
  void log.damage.rewrites.run(() => rewrite.promise)
  await respond(compacted([1, 7, 9]))
  node.place({ leader: 1, isr: [1], leaderEpoch: 4 })
  rewrite.resolve()
  await world.settle()
  assert.deepEqual([range(), await copies()], [[0, 3], []])
})

test('the lag is that of the second copy', async () => {
  const { respond, partition } = await openRecopy()
  await respond(compacted([0]))
  assert.equal(partition.followerLag, 9)
  await respond(compacted([7]))
  assert.equal(partition.followerLag, 2)
})

/** The leader's epoch 3 has overwritten values with records below offset 9. The follower has copied up to offset 5. */
async function openUnfinished(
  fetched = compacted([4], { endOffset: 0, successors: { endOffset: 9, epoch: 3, lossEpoch: -1 } })
) {
  const follower = await openFollower(OUT_OF_SYNC, COMPACTED)
  await follower.respond(fetched)
  assert.deepEqual(follower.range(), [0, 5])
  return follower
}

test('a log that has copied gaps fetches from a new leader only if that one has their successors', async () => {
  const ofRelease09 = withoutSuccessors(compacted([4], { endOffset: 0 }))
  for (const fetched of [undefined, ofRelease09]) {
    for (const [endOffset, position] of [
      [10, 5],
      [8, 0]
    ]) {
      const { node, leader, respond, range, waiting } = await openUnfinished(fetched)
      leader.epochEnd = { leaderEpoch: 3, endOffset }
      node.place({ ...OUT_OF_SYNC, leaderEpoch: 4 })
      await respond()
      assert.deepEqual([range(), waiting[0].body.topics[0].partitions[0].fetchOffset], [[0, 5], position])
    }
  }
})

test('an unfinished copy that is elected makes followers with more keys copy it again', async (t) => {
  const elected = await openUnfinished()
  const logged = t.mock.method(elected.world.logger, 'log').mock
  elected.node.place({ leader: 1, isr: [1], leaderEpoch: 4 })
  assert.match(
    logged.calls.map((call) => call.arguments).join('\n'),
    /WARN.*leads with an unfinished copy of a compacted log, which ends at offset 5/
  )
  const { respond, waiting } = await openFollower(OUT_OF_SYNC, COMPACTED)
  await respond({ highWatermark: 3, unknownTaggedFields: reportCompaction(elected.log) })
  assert.equal(waiting[0].body.topics[0].partitions[0].fetchOffset, 0)
})

test('an elected unfinished copy stores the epoch of its losses for the next startup', async () => {
  const { node, world, log } = await openUnfinished()
  node.place({ leader: 1, isr: [1], leaderEpoch: 4 })
  await world.settle()
  assert.deepEqual(await readStoredSuccessors({ world, log }), { endOffset: 5, epoch: 3, lossEpoch: 4 })
})

test('a follower that is ahead of an elected unfinished copy learns of its losses before it truncates', async () => {
  const elected = await openUnfinished()
  elected.node.place({ leader: 1, isr: [1], leaderEpoch: 4 })
  const { leader, respond, range, waiting } = await openFollower(OUT_OF_SYNC, COMPACTED)
  leader.epochEnd = { leaderEpoch: 2, endOffset: 2 }
  await respond({ divergingEpoch: { epoch: 3, endOffset: 2 }, unknownTaggedFields: reportLosses(elected.log) })
  assert.deepEqual([range(), waiting[0].body.topics[0].partitions[0].fetchOffset], [[0, 3], 0])
})

test('a diverged log that was cleaned stays until a shorter copy replaces it, unless the disk has no room', async () => {
  for (const roomBytes of [Infinity, 10]) {
    const { log, leader, respond, range, waiting } = await openFollower(OUT_OF_SYNC, COMPACTED)
    await respond({ highWatermark: 3 })
    log.state.setSuccessors({ endOffset: 3, epoch: 3, lossEpoch: -1 })
    log.directory.setRoom(roomBytes)
    leader.epochEnd = { leaderEpoch: 2, endOffset: 2 }
    await respond({ divergingEpoch: { epoch: 3, endOffset: 2 } })
    assert.deepEqual([range(), waiting[0].body.topics[0].partitions[0].fetchOffset], [[0, roomBytes > 10 ? 3 : 0], 0])

    await respond(compacted([0, 1], { endOffset: 0, highWatermark: 1 }))
    assert.deepEqual([range(), log.highWatermark, log.state.successors.endOffset], [[0, 2], 1, 0])
  }
})

test('no truncation drops committed records without grounds', async () => {
  const { partition, range } = await openFollower()
  const stale = { copies: [{ startOffset: 0, endOffset: 3, seenMs: 0 }], nowMs: 3_600_000 }
  const partly = { unwanted: [{ startOffset: 0, endOffset: 2 }] }
  for (const grounds of [{}, stale, partly]) {
    await assert.rejects(partition.truncateTo(1, grounds), /unwanted/)
    await assert.rejects(partition.truncateFullyAndStartAt(9, grounds), /unwanted/)
    await assert.rejects(partition.replaceLog(assert.fail, grounds), /unwanted/)
  }
  assert.deepEqual(range(), [0, 3])
})

test('a leader removes no tombstone while a copy of its sealed segments advances, and for a day after that', async () => {
  const { world, log, partition } = await openFollower({ leader: 1, isr: [1, 2] }, COMPACTED)
  const fetch = (replicaId: number, fetchOffset: number) =>
    partition.onFollowerFetch({ replicaId, brokerEpoch: 200, fetchOffset, logStartOffset: 0 })
  log.roll(1)
  fetch(2, 1)
  assert.equal(log.removalHoldMs(), 86_400_000)
  fetch(3, 1)
  await world.advance(86_399_000)
  fetch(3, 1)
  assert.equal(log.removalHoldMs(), Infinity)
  await world.advance(1000)
  assert.equal(log.removalHoldMs(), 86_400_000)
})

test('a follower stores the successors of each gap, except an estimate that rises within a second', async () => {
  const rows = [
    { isReported: true, laterMs: 0, leaderEpoch: 3, stored: 10 },
    { isReported: false, laterMs: 0, leaderEpoch: 3, stored: 8 },
    { isReported: false, laterMs: 1000, leaderEpoch: 3, stored: 10 },
    { isReported: false, laterMs: 0, leaderEpoch: 4, stored: 10 }
  ]
  for (const { isReported, laterMs, leaderEpoch, stored } of rows) {
    const gapBefore = (offset: number): Fetched => {
      const successors = { endOffset: offset + 4, epoch: 3, lossEpoch: -1 }
      const fetched = compacted([offset], { endOffset: 0, successors, highWatermark: successors.endOffset })
      return isReported ? fetched : withoutSuccessors(fetched)
    }
    const follower = await openUnfinished(gapBefore(4))
    await follower.world.advance(laterMs)
    follower.node.place({ ...OUT_OF_SYNC, leaderEpoch })
    await follower.respond()
    await follower.respond(gapBefore(6))
    assert.deepEqual([follower.range(), (await readStoredSuccessors(follower)).endOffset], [[0, 7], stored])
  }
})

test('successors still count in a topic that is no longer compacted', async () => {
  const { log: source } = await openUnfinished()
  source.updateConfig({ ...source.config, isCompact: false })
  const fetched = { records: batchAt(4), highWatermark: 5, unknownTaggedFields: reportCompaction(source) }
  for (const response of [fetched, withoutSuccessors(fetched)]) {
    const { respond, log } = await openFollower(OUT_OF_SYNC)
    await respond(response)
    assert.equal(log.state.successors.endOffset, 5)
  }
})

test('a cleaned log that is out of range is copied again instead of truncated', async () => {
  const { leader, respond, range, waiting } = await openUnfinished()
  leader.latest = 2
  await respond({ errorCode: ErrorCode.OFFSET_OUT_OF_RANGE })
  assert.deepEqual([range(), waiting[0].body.topics[0].partitions[0].fetchOffset], [[0, 5], 0])
})

test('a second copy is discarded if a new leader lacks its successors', async () => {
  const { node, leader, respond, position, copies } = await openRecopy()
  await respond(compacted([1, 7], { successors: { endOffset: 10, epoch: 3, lossEpoch: -1 } }))
  leader.epochEnd = { leaderEpoch: 3, endOffset: 9 }
  node.place({ ...OUT_OF_SYNC, leaderEpoch: 4 })
  await respond()
  await respond(compacted([7]))
  assert.deepEqual([position(), await copies()], [3, []])
})

test('an old log takes an unreported gap only if it has caught up, and was not truncated since', async () => {
  const caughtUp = { records: batchAt(3), highWatermark: 4 }
  const rows: [Fetched[], position: number][] = [
    [[caughtUp], 8],
    [[{ ...caughtUp, highWatermark: 10 }], 0],
    [[caughtUp, { divergingEpoch: { epoch: 3, endOffset: 3 } }], 0]
  ]
  for (const [responses, position] of rows) {
    const { world, respond, waiting } = await openFollower(OUT_OF_SYNC, COMPACTED)
    await world.advance(86_400_000)
    await respond({ highWatermark: 4 })
    for (const response of responses) await respond(response)
    await respond({ records: batchAt(7), highWatermark: 10 })
    assert.equal(waiting[0].body.topics[0].partitions[0].fetchOffset, position)
  }
})
