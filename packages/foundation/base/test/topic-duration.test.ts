import assert from 'node:assert/strict'
import { test } from 'node:test'
import { readTopicDurationMs } from '../src/index.ts'

test('a negative or maximal duration is infinite, and only a missing one gets the fallback', () => {
  const read = (...values: (string | number | null | undefined)[]) => values.map((each) => readTopicDurationMs(each, 7))
  assert.deepEqual(read('0', '1500', 20), [0, 1500, 20])
  assert.deepEqual(read('-1', '-2', -1, '9223372036854775807'), Array(4).fill(Infinity))
  assert.deepEqual(read(undefined, null, '', Number.NaN), [7, 7, 7, 7])
})
