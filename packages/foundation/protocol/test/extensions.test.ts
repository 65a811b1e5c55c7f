import assert from 'node:assert/strict'
import { test } from 'node:test'
import { offsetExpiryField, offsetProgressField, readOffsetExpiry, readOffsetProgress } from '../src/extensions.ts'
import { DecodeLimitError, OffsetFetchRequest, OffsetFetchResponse, type UnknownTaggedField } from '../src/index.ts'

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

test('the two fields of an offset do not lower the number of offsets that a response may have', () => {
  const expiry = offsetExpiryField({ leftMs: 1, periodMs: 2 })
  const progress = offsetProgressField({ unchangedMs: 3, commitIntervalMs: 4 })
  // Each tagged field is counted before its tag is known, so the last offset needs room for one more element.
  const limits = { elementsMax: 13, textBytesMax: 0 }
  const decode = (count: number, ...unknownTaggedFields: UnknownTaggedField[]) => {
    const partitions = Array.from({ length: count }, () => ({ unknownTaggedFields }))
    const bytes = OffsetFetchResponse.encode({ groups: [{ topics: [{ partitions }] }] }, 9)
    return OffsetFetchResponse.decodeAt(bytes, 0, 9, limits).value.groups[0].topics[0].partitions
  }

  assert.deepEqual(decode(10, expiry, progress)[9].unknownTaggedFields, [expiry, progress])
  assert.throws(() => decode(13, expiry), DecodeLimitError)
  assert.throws(() => decode(1, expiry, expiry, progress), DecodeLimitError)
  assert.throws(() => decode(1, { ...expiry, tag: 9 }), DecodeLimitError)
  const request = OffsetFetchRequest.encode({ unknownTaggedFields: [expiry] }, 9)
  assert.throws(() => OffsetFetchRequest.decodeAt(request, 0, 9, limits), DecodeLimitError)
})
