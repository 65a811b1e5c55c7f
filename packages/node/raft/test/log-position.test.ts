import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findLogPosition, isReplacedBy, truncationOffset } from '../src/log-position.ts'

/** A log by the offsets where its epochs begin. */
function logOf(epochs: Record<number, number>, logEndOffset: number) {
  const starts = Object.entries(epochs).map(([epoch, startOffset]) => ({ epoch: Number(epoch), startOffset }))
  const last = starts.at(-1)?.epoch ?? 0
  return {
    logEndOffset,
    lastEpoch: last,
    firstEpoch: starts[0] ?? { epoch: -1, startOffset: logEndOffset },
    endOffsetForEpoch(epoch: number) {
      if (epoch > last) return { epoch: -1, endOffset: -1 }
      const known = starts.findLast((start) => start.epoch <= epoch)
      const next = starts.find((start) => start.epoch > epoch)
      return { epoch: known?.epoch ?? epoch, endOffset: next?.startOffset ?? logEndOffset }
    }
  }
}

test('a follower continues when both logs agree, and otherwise learns where they diverge', () => {
  const leader = logOf({ 1: 0, 3: 10, 5: 20 }, 30)
  assert.deepEqual(findLogPosition(leader, [], 0, 0), { type: 'valid' })
  assert.deepEqual(findLogPosition(leader, [], 20, 3), { type: 'valid' })
  assert.deepEqual(findLogPosition(leader, [], 21, 3), { type: 'diverging', epoch: 3, endOffset: 20 })
  assert.deepEqual(findLogPosition(leader, [], 25, 4), { type: 'diverging', epoch: 3, endOffset: 20 })
  assert.deepEqual(findLogPosition(leader, [], 31, 5), { type: 'diverging', epoch: 5, endOffset: 30 })
})

test('a follower whose log diverges before the start of the log fetches the newest snapshot', () => {
  const leader = logOf({ 3: 178, 5: 264 }, 300)
  const snapshots = [
    { offset: 178, epoch: 3 },
    { offset: 200, epoch: 3 }
  ]
  const snapshot = { type: 'snapshot', id: snapshots[1] }
  for (const [offset, epoch] of [
    [0, 0],
    [172, 2],
    [172, 3],
    [178, 2],
    [190, 2]
  ])
    assert.deepEqual(findLogPosition(leader, snapshots, offset, epoch), snapshot)
  assert.deepEqual(findLogPosition(leader, snapshots, 178, 3), { type: 'valid' })
  assert.deepEqual(findLogPosition(leader, snapshots, 190, 3), { type: 'valid' })
})

test('a follower truncates to the end of the last common epoch', () => {
  const follower = logOf({ 1: 0, 2: 10 }, 25)
  assert.equal(truncationOffset(follower, { epoch: 1, endOffset: 8 }), 8)
  assert.equal(truncationOffset(follower, { epoch: 1, endOffset: 12 }), 10)
  assert.equal(truncationOffset(follower, { epoch: 2, endOffset: 20 }), 20)
})

test('a shorter log of an epoch that the leader lacks diverges, and an empty one gets any snapshot but that of the formatting', () => {
  const [whole, shortened] = [logOf({ 2: 0, 4: 10 }, 30), logOf({ 4: 10 }, 30)]
  const snapshots = [{ offset: 10, epoch: 2 }]
  const positions = [
    findLogPosition(whole, [], 5, 3),
    findLogPosition(whole, snapshots, 5, 1),
    findLogPosition(whole, [{ offset: 0, epoch: 0 }], 0, 0),
    findLogPosition(shortened, snapshots, 10, 2),
    findLogPosition(shortened, snapshots, 11, 4),
    findLogPosition(whole, snapshots, 0, 0)
  ]
  assert.deepEqual(
    positions.map(({ type }) => type),
    ['diverging', 'diverging', 'valid', 'valid', 'valid', 'snapshot']
  )
})

test('a snapshot replaces a log that ends before its offset or its epoch', () => {
  const logs = [logOf({ 2: 0 }, 9), logOf({ 1: 0 }, 20), logOf({ 2: 0 }, 10), logOf({}, 10)]
  assert.deepEqual(
    logs.map((log) => isReplacedBy(log, { offset: 10, epoch: 2 })),
    [true, true, false, false]
  )
})
