import assert from 'node:assert/strict'
import { test } from 'node:test'
import { offsetExpiryField, offsetProgressField, readOffsetExpiry, readOffsetProgress } from '../src/extensions.ts'

test('the fields of a thousand offsets share a few allocations, and each keeps its values', () => {
  const offsets = Array.from({ length: 1000 }, (_, index) => {
    const expiry = { leftMs: index - 1, periodMs: index + 0.5 }
    const progress = { unchangedMs: 2 * index, commitIntervalMs: 3 * index }
    return { expiry, progress, unknownTaggedFields: [offsetExpiryField(expiry), offsetProgressField(progress)] }
  })

  for (const offset of offsets)
    assert.deepEqual([readOffsetExpiry(offset), readOffsetProgress(offset)], [offset.expiry, offset.progress])
  const allocations = new Set(offsets.flatMap((offset) => offset.unknownTaggedFields.map(({ data }) => data.buffer)))
  assert.ok(allocations.size <= 10, `${allocations.size} allocations`)
})
