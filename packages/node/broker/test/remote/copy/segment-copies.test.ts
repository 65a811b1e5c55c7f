// The copier, the checks of its copies, and the deletion of local segments that relies on them.
import assert from 'node:assert/strict'
import { deleteOldSegments, inspect, repairLog } from '@odradek/storage'
import { deleteSegments } from '../../../src/remote/copy/delete-segments.ts'
import { subtract } from '../../../src/remote/metadata/lineage.ts'
import { away, before, INTERVAL_MS, type Replica, replicaTest, span } from '../replica.ts'

async function deleteLocal({ offload, log }: Replica, wantedOffset: number): Promise<number> {
  offload.wantedOffset = wantedOffset
  await offload.deleteWanted()
  return log.localLogStartOffset
}

const findFaults = ({ checks, signal }: Replica) =>
  checks.scrub(span(0, Infinity), signal, async () => {}).then(() => checks.review(signal))

replicaTest('a segment is copied when it is committed, decided and due', 'a^b|c^x|^d', async (replica) => {
  const copy = () => replica.copier.copyAll().then(() => replica.listed)
  const lag = { localRetentionBytes: -1, copyLagMs: 2 ** 52, copyLagBytes: 3 * 69 + 1 }
  for (const tier of [{ isCopying: false }, lag]) {
    replica.configure({}, tier)
    assert.equal(await copy(), '')
  }
  replica.configure({}, { ...lag, localRetentionBytes: 3 * 69 })
  assert.equal(await copy(), '0-1')
  replica.configure({}, { ...lag, localRetentionMs: 1 })
  assert.equal(await copy(), '0-1')
  await replica.write('X')
  assert.equal(await copy(), '0-1 2-3')
  assert.deepEqual(replica.copies[1].leaderEpochs, [
    { leaderEpoch: 1, startOffset: 2 },
    { leaderEpoch: 2, startOffset: 3 }
  ])
})

const failures: Record<string, [cause: (replica: Replica) => unknown, error: RegExp]> = {
  'the store is the wrong one': [({ storeCheck }) => before(storeCheck, 'checkBeforeCopy', away), /away/],
  'its start is not recorded': [({ topic }) => before(topic, 'append', away), /away/],
  'the store is full': [({ store }) => Object.assign(store.conditions, { capacityBytes: 140 }), /full/],
  'its custom metadata is too long': [
    (replica) => replica.set('remote.log.metadata.custom.metadata.max.bytes', 21),
    /exceeds/
  ],
  'a batch is damaged': [({ node, log }) => node.storage.flipBit(log.state.segments[0].file.path, 67), /damaged/],
  'a base offset is damaged': [
    ({ node, log }) => node.storage.flipBit(log.state.segments[0].file.path, 76, 2),
    /damaged/
  ],
  'it waits for a replay': [
    ({ log }) => log.damage.loadSkips({ baseOffsets: [0], unsaved: [], firstOffset: 0 }),
    /waits for its repair/
  ],
  'the epochs are missing': [({ log }) => log.replaceEpochs([]), /without a leader epoch/],
  'the file shrinks': [
    ({ node, log, storage }) =>
      before(storage, 'copySegment', () => node.storage.truncate(log.state.segments[0].file.path, 69)),
    /too short/
  ],
  'the log is truncated': [
    ({ log, storage }) => before(storage, 'copySegment', () => log.truncateTo(1)),
    /deleted during/
  ],
  'the log is closed': [({ log, storage }) => before(storage, 'copySegment', () => log.abandon()), /deleted during/],
  'its records are deleted at the last read': [
    ({ log }) => before(log.state.segments[0].file, 'read', () => log.advanceLogStartOffset(2), 1),
    /deleted during/
  ],
  'the epoch ends': [({ storeCheck, ending }) => before(storeCheck, 'checkBeforeCopy', () => ending.abort()), /abort/],
  'another broker deletes it': [
    (replica) =>
      before(replica.storage, 'copySegment', () => deleteSegments(replica.services, replica.copies, () => true)),
    /another broker/
  ]
}
for (const [what, [cause, error]] of Object.entries(failures))
  replicaTest(`a copy fails and leaves nothing when ${what}`, 'ab|c', async (replica) => {
    cause(replica)
    await assert.rejects(replica.copier.copyAll(), error)
    assert.equal(replica.listed, '')
    assert.equal(replica.store.segments.size, 0)
    assert.equal(replica.copier.running.size, 0)
    assert.equal(replica.log.state.segments[0].isSuspect, what.endsWith('damaged'))
  })

replicaTest(
  'the copier passes a removed segment, repeats the record of an end, and keeps its quota',
  'ab|cd|ef|g',
  async (replica) => {
    const { log, topic, world } = replica
    replica.set('remote.log.manager.copy.max.bytes.per.second', 10)
    before(replica.storeCheck, 'checkBeforeCopy', () => log.advanceLogStartOffset(2) && deleteOldSegments(log))
    replica.configure({}, { localRetentionBytes: -1 })
    before(topic, 'append', away, 1)
    const beganMs = world.clock.monotonicMs()
    await replica.copier.copyAll()
    assert.equal(replica.listed, '2-3 4-5')
    assert.ok(world.clock.monotonicMs() - beganMs > 20_000)
  }
)

replicaTest('a segment is not copied before it is synced', 'ab|c', async (replica) => {
  Object.assign(replica.log.state, { syncedOffset: 1 })
  before(replica.log, 'flush', away)
  await assert.rejects(replica.copier.copyAll(), /away/)
})

replicaTest('local segments go as far as they are wanted, copied and replayed', 'a|b_c|d|x|e', async (replica) => {
  await replica.copier.copyAll()
  assert.equal(await deleteLocal(replica, 3), 1)
  assert.equal(replica.offload.wantedOffset, 0)
  replica.log.node.onSuspect = () => {}
  replica.log.damage.requireReplay(4)
  assert.equal(await deleteLocal(replica, 9), 4)
  await inspect(replica.log, replica.log.damage.segments[0])
  await repairLog(replica.log, { copies: [], givenUp: [] })
  replica.log.retainedFrom = () => 4
  assert.equal(await deleteLocal(replica, 9), 4)
  replica.log.retainedFrom = undefined
  assert.equal(await deleteLocal(replica, 9), 5)
  assert.equal(replica.listed, '0-0 1-3 4-4')
})

for (const part of ['log', 'offset', 'timestamp', 'transaction', 'producerSnapshot', 'leaderEpoch'] as const)
  for (const harm of ['missing', 'damaged'])
    replicaTest(
      `a segment whose copy has a ${harm} ${part} object is copied again before it goes`,
      'xX|c',
      async (replica) => {
        await replica.copier.copyAll()
        const { segmentId } = replica.copies[0]
        if (harm === 'missing') replica.lose(0, part)
        else replica.parts(0).set(part, Buffer.alloc(35, 1))
        assert.equal(await deleteLocal(replica, 2), 2)
        assert.equal(replica.listed, '0-1 0-1')
        assert.deepEqual(
          subtract(span(0, 2), replica.checks.faults[0].lost),
          ['log', 'offset', 'transaction'].includes(part) ? [] : [span(0, 2)]
        )
        await replica.offload.replaceLost()
        assert.equal(replica.listed, '0-1')
        assert.equal(replica.store.segments.has(segmentId), false)
        assert.equal(replica.segments.deletedEndOffset, 0)
      }
    )

for (const text of ['a_^c|', 'abc|'])
  replicaTest(`a copy of ${text} is not evidence for ab^c`, 'ab^c|d', async (replica) => {
    await replica.copyFromPeer(text)
    await replica.offload.secureAll(0)
    assert.equal(replica.listed, '0-2 0-2 3-3')
  })

const refusals: Record<string, [cause: (replica: Replica) => unknown, error: RegExp]> = {
  'the store is away': [({ storage }) => before(storage, 'fetchSegment', away), /away/],
  'an index is not returned': [({ storage }) => before(storage, 'fetchIndex', away, 1), /away/],
  'the store may be the wrong one': [({ storeCheck }) => before(storeCheck, 'checkLost', away), /away/],
  'copying is disabled': [(replica) => replica.configure({}, { isCopying: false }), /forbids a new copy/]
}
for (const [what, [cause, error]] of Object.entries(refusals))
  replicaTest(`a segment with a lost copy stays when ${what}`, 'ab|c', async (replica) => {
    await replica.copier.copyAll()
    replica.lose(0)
    cause(replica)
    await assert.rejects(deleteLocal(replica, 2), error)
    assert.equal(replica.log.localLogStartOffset, 0)
    assert.equal(replica.listed, '0-1')
    assert.equal(replica.offload.wantedOffset, 2)
  })

replicaTest('a segment stays when the epoch ends during its check', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  before(replica.storage, 'fetchSegment', () => replica.ending.abort())
  await assert.rejects(deleteLocal(replica, 2), /abort/)
  assert.equal(replica.log.localLogStartOffset, 0)
})

replicaTest('a store that damages all it gets is sent a segment less and less often', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  replica.storage.fetchSegment = async () => Buffer.alloc(1)
  replica.storeCheck.checkLost = away
  const counts: number[] = []
  for (const intervals of [0, 0, 0, 1.1, 2, 1.1]) {
    await replica.sleep(intervals * INTERVAL_MS)
    await assert.rejects(deleteLocal(replica, 2), /lacks some of the offsets 0 to 1/)
    counts.push(replica.copies.length)
  }
  assert.deepEqual(counts, [2, 3, 3, 4, 4, 5])
})

for (const isLost of [false, true])
  replicaTest(
    `after a slow check the store is asked again for a copy that is ${isLost ? 'lost' : 'intact'}`,
    'ab|c',
    async (replica) => {
      await replica.copier.copyAll()
      before(replica.storage, 'fetchSegment', () =>
        replica.sleep(70_000).then(() => isLost && replica.lose(0, 'leaderEpoch'))
      )
      assert.equal(await deleteLocal(replica, 2), 2)
      assert.deepEqual(replica.listed, isLost ? '0-1 0-1' : '0-1')
    }
  )

replicaTest('a follower that gives up its log copies what has not expired', 'a|b|c|d', async (replica) => {
  await replica.offload.secureAll(3)
  assert.equal(replica.listed, '3-3')
  await replica.copier.copy(replica.log.state.segments[1])
  await replica.setState(0, 'DELETE_SEGMENT_STARTED')
  await replica.offload.secureAll(0)
  assert.equal(replica.listed, '1-1~ 2-2 3-3')
})

replicaTest(
  'a removed replica replaces lost copies, and continues where a failure has stopped it',
  'a|b|c|d',
  async (replica) => {
    await replica.copier.copyAll()
    await replica.setState(0, 'DELETE_SEGMENT_STARTED')
    replica.lose(2)
    before(replica.storage, 'copySegment', away)
    await assert.rejects(replica.offload.secureCopied(), /away/)
    replica.lose(1)
    await replica.offload.secureCopied()
    assert.equal(replica.listed, '0-0~ 1-1 2-2 2-2')
  }
)

for (const isExpired of [false, true])
  replicaTest(
    `a follower ${isExpired ? 'leaves expired' : 'copies skipped'} segments`,
    'a|b|c|d|e',
    async (replica) => {
      for (const index of isExpired ? [1, 2] : [2]) await replica.copier.copy(replica.log.state.segments[index])
      if (isExpired) await replica.setState(0, 'DELETE_SEGMENT_STARTED')
      replica.log.updateHighWatermark(0)
      replica.start('follower')
      await replica.sleep()
      assert.equal(replica.listed, isExpired ? '1-1~ 2-2' : '0-0 1-1 2-2')
    }
  )

replicaTest(
  'a lost copy is replaced by committed segments, and deleted once that is allowed',
  'ab|cd',
  async (replica) => {
    const { offload, log, storeCheck } = replica
    await replica.copyFromPeer('abc|')
    replica.lose(0)
    await findFaults(replica)
    log.updateHighWatermark(3)
    await assert.rejects(offload.replaceLost(), /not complete yet/)
    log.updateHighWatermark(4)
    storeCheck.mayDelete = async () => false
    await offload.replaceLost()
    assert.equal(replica.listed, '0-2 0-1 2-3')
    storeCheck.mayDelete = async () => true
    await offload.replaceLost()
    await replica.checks.review(replica.signal)
    assert.equal(replica.listed, '0-1 2-3')
    assert.deepEqual(replica.checks.faults, [])
  }
)

for (const [what, texts, index] of [
  ['is earlier', ['ab^c|', 'ab^c|'], 1],
  ['has a hole', ['ab^c|', 'a_^c|'], 0],
  ['has another history', ['abc|', 'ab^c|'], 0]
] as const)
  replicaTest(`a damaged copy stays when the other one ${what}`, 'ab^c|d', async (replica) => {
    for (const text of texts) await replica.copyFromPeer(text)
    replica.flip(index, 0)
    await findFaults(replica)
    await replica.dropLocal()
    await replica.offload.replaceLost()
    replica.store.conditions.isAway = true
    await replica.offload.replaceLost()
    assert.equal(replica.listed, '0-2 0-2')
  })

replicaTest(
  'the lost offsets follow the damage of a copy as it grows and is repaired',
  'abcdefgh|i',
  async (replica) => {
    const { checks, signal } = replica
    await replica.tier()
    const flip = async (offset: number, { isRead = false } = {}) => {
      replica.flip(0, offset)
      if (isRead) checks.suspect(replica.copies[0], offset)
      for (let round = 0; round < 2; round++) await checks.review(signal)
      return checks.lostSpans()
    }
    assert.deepEqual(await flip(1, { isRead: true }), [span(1, 2)])
    checks.suspect(replica.copies[0], 1)
    assert.equal(replica.suspicions, 1)
    assert.deepEqual(await flip(6, { isRead: true }), [span(1, 2), span(6, 7)])
    assert.deepEqual(await flip(6), [span(1, 2)])
    assert.deepEqual(await flip(1), [])
    assert.equal(checks.isDoubted(replica.copies[0]), false)
    assert.deepEqual(replica.warnings, ['lost'])
  }
)

replicaTest('two damaged copies make up for each other', 'abcd|e', async (replica) => {
  await replica.copier.copyAll()
  await replica.copyFromPeer('abcd|')
  replica.flip(0, 1)
  replica.flip(1, 2)
  await findFaults(replica)
  await replica.dropLocal()
  const brokers = [1, 2].map((offset) => replica.checks.bestSpan(replica.segments, offset)?.segment.brokerId)
  assert.deepEqual([brokers, replica.checks.lostSpans()], [[2, 1], []])
})

replicaTest('a suspicion outlasts a store that is away, and spreads to the next copies', 'a|b|c|d', async (replica) => {
  const { checks, signal, store } = replica
  await replica.tier()
  for (const index of [0, 1]) replica.lose(index)
  checks.suspect(replica.copies[0], 0)
  store.conditions.isAway = true
  await assert.rejects(checks.review(signal), /away/)
  await assert.rejects(checks.scrub(span(0, 3), signal), /away/)
  store.conditions.isAway = false
  await checks.review(signal)
  assert.deepEqual(checks.lostSpans(), [span(0, 2)])
  replica.log.advanceLogStartOffset(1)
  await checks.review(signal)
  assert.equal(checks.faults.length, 1)
})

replicaTest('a copy that its leader has just deleted is not a fault', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  const leader = await replica.peer('')
  await deleteSegments(leader.services, leader.copies, () => true)
  await findFaults(replica)
  assert.deepEqual(replica.checks.faults, [])
  assert.deepEqual(replica.warnings, [])
})

replicaTest('checks read past the cache of the store', 'ab|c', async (replica) => {
  await replica.copier.copyAll()
  let forgotten = 0
  replica.storage.forget = () => forgotten++
  await replica.checks.scrub(span(0, 2), replica.signal)
  await findFaults(replica)
  assert.equal(forgotten, 2)
})
