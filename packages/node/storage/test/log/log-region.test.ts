import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import { lendRegion } from '../../src/log/log-region.ts'
import { Segment } from '../../src/segment/segment.ts'

const BYTES = 77

/** Six batches of two records each. */
function openSegment(indexIntervalBytes: number) {
  const offsets = [0, 2, 4, 6, 8, 10]
  const bytes = Buffer.concat(
    offsets.map((baseOffset) => encodeBatch({ baseOffset, timestamp: 1, records: [{ value: 'a' }, { value: 'b' }] }))
  )
  const pageCache = {
    has: () => true,
    peek: (position: number, target: Buffer) => bytes.copy(target, 0, position) === target.length
  }
  const segment = new Segment(
    0,
    partial({ pageCache, lend: (position: number, length: number) => ({ position, length }) }),
    0
  )
  for (const offset of offsets) segment.addBatch(offset + 1, 1, BYTES, indexIntervalBytes)
  segment.writtenSize = bytes.length
  const lend = (offset: number, endOffset = 12, maxBytes = 1000) => {
    const lent = lendRegion(segment, { offset, endOffset, maxBytes, minBytes: 1, minOneBatch: true })
    return lent && { ...lent.region, nextOffset: lent.nextOffset }
  }
  return { segment, bytes, lend }
}

test('a region has the whole batches from its offset on that are written, fit and end in time', () => {
  for (const interval of [1, 100, 1000]) {
    const { segment, lend } = openSegment(interval)
    segment.writtenSize -= BYTES
    for (let offset = 0; offset <= 12; offset++)
      for (let endOffset = 0; endOffset <= 10; endOffset++)
        for (const fitting of [0, 2, 9]) {
          const first = offset >> 1
          const end = Math.min(endOffset >> 1, first + Math.max(fitting, 1))
          const expected = { position: first * BYTES, length: (end - first) * BYTES, nextOffset: 2 * end }
          assert.deepEqual(lend(offset, endOffset, fitting * BYTES), end > first ? expected : undefined)
        }
  }
})

for (const [what, harm] of Object.entries<(segment: Segment, bytes: Buffer) => unknown>({
  'known damage': (segment) => Object.assign(segment, { damage: [{}] }),
  'indexes that were never read': (segment) => Object.assign(segment, { indexState: 'unloaded' }),
  'an evicted index': ({ offsets }) => [offsets.append(1, 0), offsets.markSaved(1, true)],
  'an index entry that points past its offset': ({ offsets }) => offsets.append(1, 3 * BYTES),
  'an index entry that points past the end offset': ({ offsets }) => offsets.append(5, 5 * BYTES),
  'an older format': (_, bytes) => bytes.writeInt8(1, 2 * BYTES + 16),
  'a length below a header': (_, bytes) => bytes.writeInt32BE(1, 4 * BYTES + 8),
  'a length beyond the file': (_, bytes) => bytes.writeInt32BE(2000, 2 * BYTES + 8),
  'offsets that go back': (_, bytes) => bytes.writeBigInt64BE(0n, 3 * BYTES),
  'bytes that leave the page cache': ({ file }) => Object.assign(file, { lend() {} })
}))
  test(`a segment with ${what} is left to the ordinary read`, () => {
    const { segment, bytes, lend } = openSegment(1000)
    harm(segment, bytes)
    assert.equal(lend(2, 8), undefined)
  })
