import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '@odradek/testkit/assert-fields'
import { PartitionState } from '../../../src/consumer/fetch/partition-state.ts'
import { UnfinishedOffsets } from '../../../src/consumer/fetch/unfinished-offsets.ts'
import { HandlerBacklog } from '../../../src/consumer/run/handler-backlog.ts'

for (const jump of ['seek', 'reset'])
  test(`a ${jump} keeps nothing of the old position`, () => {
    const state = Object.assign(new PartitionState('a', 0), {
      topicId: 'old',
      retryAtMs: 9,
      bufferedBytes: 9,
      skippedFrom: 9
    })
    state.unfinished.add(1)
    assert.deepEqual(
      [0, 59_999, 60_000].map((now) => state.waitsForWork(now)),
      [true, true, false]
    )
    if (jump === 'seek') state.seek(5)
    else state.requestReset({ kind: 'latest' })
    assertFields(
      { ...state },
      { topicId: undefined, retryAtMs: 0, bufferedBytes: 0, skippedFrom: undefined, version: 1, fetchVersion: 1 }
    )
    state.unfinished.add(5)
    assert.equal(state.unfinished.first, 5)
    assert.equal(state.waitsForWork(60_000), true)
  })

test('a partition delivers nothing while it is paused, held, leaving or gone', () => {
  for (const flag of ['isPaused', 'isHeld', 'isLeaving', 'isGone']) {
    const state = new PartitionState('a', 0)
    state.seek(0)
    assert.equal(state.canDeliver, true, flag)
    assert.equal(Object.assign(state, { [flag]: true }).canDeliver, false, flag)
  }
})

test('the offset to commit stops at the first unfinished record', () => {
  const state = new PartitionState('a', 0)
  state.seek(5)
  for (const offset of [3, 4]) state.unfinished.add(offset)
  state.unfinished.finish(4)
  assert.equal(state.finishedOffset, 3)
  state.unfinished.finish(3)
  assert.equal(state.finishedOffset, 5)
})

test('offsets that are finished or added a second time change nothing', () => {
  const offsets = new UnfinishedOffsets()
  for (const offset of [0, 1, 2, 3]) offsets.add(offset)
  for (const offset of [0, 0]) offsets.finish(offset)
  for (const offset of [1, 2]) offsets.addFirst(offset)
  assert.equal(offsets.first, 1)
  assert.equal(offsets.lastDone, -1)
  for (const offset of [3, 2]) offsets.finish(offset)
  assert.equal(offsets.lastDone, 3)
  offsets.finish(1)
  assert.equal(offsets.first, undefined)
})

test('a stuck partition leaves the others their share of the backlog, and gives up its own when it is empty', () => {
  const backlog = new HandlerBacklog(100)
  const [stuck, other] = [0, 1].map((partition) => new PartitionState('a', partition))
  const queued = { state: stuck, record: { serializedKeySize: -1, serializedValueSize: 10 } }
  for (let count = 0; count < 60; count++) backlog.add(queued)
  assert.equal(backlog.bytes, 600)
  backlog.markBlocked(true)
  assert.equal(stuck.isBlocked, true)
  assert.equal(backlog.capacities(false)(stuck), 0)
  assert.equal(backlog.capacities(true)(stuck), 40)
  assert.equal(backlog.capacities(false)(other), 50)
  while (backlog.remove(queued) > 0) {}
  assert.equal(backlog.bytes, 0)
  assert.equal(stuck.isBlocked, false)
  assert.equal(backlog.capacities(false)(other), 100)
})
