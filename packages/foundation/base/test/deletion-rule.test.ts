import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertDeletable, createPrng, deletableEnd, EVIDENCE_AGE_MS_MAX, type OffsetSpan } from '../src/index.ts'

test('a deletion ends at the first offset that is wanted and in no freshly seen copy', () => {
  const prng = createPrng(1)
  const nowMs = EVIDENCE_AGE_MS_MAX + 1
  const anySpan = (): OffsetSpan => {
    const startOffset = prng.below(10)
    return { startOffset, endOffset: startOffset + prng.below(8) }
  }
  for (let round = 0; round < 1000; round++) {
    const span = anySpan()
    const unwanted = Array.from({ length: prng.below(3) }, anySpan)
    const copies = Array.from({ length: prng.below(5) }, () => ({ ...anySpan(), seenMs: prng.below(3) }))
    const valid = [...unwanted, ...copies.filter(({ seenMs }) => seenMs > 0)]
    let end = span.startOffset
    while (end < span.endOffset && valid.some(({ startOffset, endOffset }) => startOffset <= end && end < endOffset))
      end++
    const grounds = { unwanted, copies, nowMs }
    assert.equal(deletableEnd(span, grounds), end)
    if (end < span.endOffset) assert.throws(() => assertDeletable(span, grounds), /just seen in a copy/)
    else assertDeletable(span, grounds)
  }
})
