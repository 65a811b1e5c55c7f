import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { combineBatches, type StateBatch } from '../../src/share-state/batches.ts'

const batch = (firstOffset: number, lastOffset: number, deliveryState: number, deliveryCount: number): StateBatch => ({
  firstOffset,
  lastOffset,
  deliveryState,
  deliveryCount
})

test('the state of an offset with more deliveries wins, then the later one', () => {
  assert.deepEqual(combineBatches([batch(0, 9, 0, 1)], [batch(3, 5, 2, 2)], -1), [
    batch(0, 2, 0, 1),
    batch(3, 5, 2, 2),
    batch(6, 9, 0, 1)
  ])
  assert.deepEqual(combineBatches([batch(0, 9, 2, 1)], [batch(3, 12, 0, 1)], -1), [
    batch(0, 9, 2, 1),
    batch(10, 12, 0, 1)
  ])
  assert.deepEqual(combineBatches([batch(0, 4, 2, 1)], [batch(5, 9, 2, 1)], 3), [batch(3, 9, 2, 1)])
})

test('combined batches have the state that each offset has by itself', () => {
  const prng = createPrng(7)
  const some = (): StateBatch[] =>
    Array.from({ length: prng.below(6) }, () => {
      const first = prng.below(30)
      return batch(first, first + prng.below(8), [0, 2, 4][prng.below(3)], 1 + prng.below(3))
    })
  const rank = ({ deliveryCount, deliveryState }: StateBatch): number => deliveryCount * 10 + deliveryState
  for (let round = 0; round < 2_000; round++) {
    const start = prng.below(10) - 1
    const first = some()
    const soFar = combineBatches([], first, -1)
    const newer = some()
    const combined = combineBatches(soFar, newer, start)
    for (let offset = 0; offset < 40; offset++) {
      const ranks = [...first, ...newer]
        .filter((one) => one.firstOffset <= offset && offset <= one.lastOffset)
        .map(rank)
      const expected = offset < start || ranks.length === 0 ? [] : [Math.max(...ranks)]
      const found = combined.filter((one) => one.firstOffset <= offset && offset <= one.lastOffset).map(rank)
      assert.deepEqual(found, expected, `round ${round}, offset ${offset}`)
    }
    for (let index = 1; index < combined.length; index++) {
      const [before, after] = [combined[index - 1], combined[index]]
      assert.ok(
        before.lastOffset + 1 < after.firstOffset || rank(before) !== rank(after),
        'neighbours that say the same are one'
      )
    }
  }
})

test('batches with offsets that no log can have are dropped', () => {
  const known = { firstOffset: 0, lastOffset: 4, deliveryState: 2, deliveryCount: 1 }
  for (const lastOffset of [2 ** 53, 2 ** 56, -(2 ** 56)])
    assert.deepEqual(combineBatches([known], [{ ...known, lastOffset }], 0), [known])
})
