import assert from 'node:assert/strict'
import { test } from 'node:test'
import { planBatch, readBatchLimits } from '../../../src/consumer/run/batches.ts'

const limits = { maxRecords: 4, maxBytes: 100, maxWaitMs: 10 }

/** A queued record is its size in bytes, or its size and the limit from a failed batch. */
const rows: [title: string, queued: (number | [number, number])[], count: number, mayGrow: boolean][] = [
  ['a batch below both limits may grow', [10, 10, 10], 3, true],
  ['a batch with maxRecords is full', [1, 1, 1, 1], 4, false],
  ['further records are left', [1, 1, 1, 1, 1], 4, false],
  ['a batch with maxBytes is full', [50, 50], 2, false],
  ['a record that exceeds maxBytes is left, and is not overtaken', [50, 51, 1], 1, false],
  ['an oversized record is a batch of its own', [101, 1], 1, false],
  [
    'a failed batch is limited to its half',
    [
      [1, 2],
      [1, 2],
      [1, 2]
    ],
    2,
    false
  ],
  ['the rest of a failed batch does not wait', [[1, 2]], 1, false],
  ['a record that must be alone does not join a batch', [1, 1, [1, 1]], 2, false],
  ['no record joins one that must be alone', [[1, 1], 1], 1, false]
]

for (const [title, queued, count, mayGrow] of rows) {
  test(title, () => {
    const works = queued.map((each) => {
      const [bytes, batchMax] = typeof each === 'number' ? [each] : each
      return { record: { serializedKeySize: 1, serializedValueSize: bytes - 1 }, batchMax }
    })
    assert.deepEqual(planBatch(works, limits), { works: works.slice(0, count), mayGrow })
  })
}

test('the limits have defaults, and invalid ones are rejected', () => {
  assert.deepEqual(readBatchLimits({}, 500), { maxRecords: 500, maxBytes: 2 ** 20, maxWaitMs: 100 })
  assert.equal(readBatchLimits({ maxBytes: Infinity }, 500).maxBytes, Infinity)
  assert.equal(readBatchLimits({ maxWaitMs: 0 }, 500).maxWaitMs, 0)
  for (const options of [{ maxRecords: 0 }, { maxBytes: 1.5 }, { maxWaitMs: -1 }, { maxWaitMs: Infinity }])
    assert.throws(() => readBatchLimits(options, 500), { code: 'INVALID_CONFIG' })
})
