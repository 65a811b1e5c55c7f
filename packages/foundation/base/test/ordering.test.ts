import assert from 'node:assert/strict'
import { test } from 'node:test'
import { countUpTo, countWhile } from '../src/ordering.ts'

test('a binary search finds every boundary, and tests only a few indexes within the length', () => {
  for (let length = 0; length <= 33; length++) {
    for (let boundary = 0; boundary <= length; boundary++) {
      const tested: number[] = []
      const found = countWhile(length, (index) => tested.push(index) > 0 && index < boundary)

      assert.equal(found, boundary)
      assert.ok(tested.length <= 6 && tested.every((index) => index >= 0 && index < length), String(tested))
    }
  }
})

test('countUpTo includes all values that equal the limit', () => {
  const counts = [0, 1, 2, 3, 9].map((limit) => countUpTo([1, 3, 3, 3, 5], limit))
  assert.deepEqual(counts, [0, 1, 1, 4, 5])
})
