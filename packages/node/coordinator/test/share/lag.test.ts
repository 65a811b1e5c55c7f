import assert from 'node:assert/strict'
import { test } from 'node:test'
import { decideLag } from '../../src/share/lag.ts'

test("the lag is the leader's count, or else the number of unfinished offsets", () => {
  for (const [counted, startOffset, deliveryCompleteCount, lag] of [
    [0, 10, 5, 0],
    [7, -1, -1, 7],
    ['uncounted', 10, 5, 85],
    ['uncounted', -1, 0, -1],
    ['uncounted', 10, -1, -1],
    ['unavailable', 10, 5, -1]
  ] as const) {
    assert.equal(decideLag({ counted, startOffset, deliveryCompleteCount, endOffset: 100 }), lag)
  }
})
