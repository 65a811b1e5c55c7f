import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findDamagedRanges } from '../../../src/index.ts'
import { diskError, encode } from '../replica.ts'

const BATCH_BYTES = 70

async function survey(bytes: Buffer, endOffset: number, { isCompacted = false, code = '' } = {}): Promise<number[][]> {
  const read = async (position: number, target: Buffer, offset: number, length: number) => {
    if (code !== '') throw diskError(code)
    return bytes.copy(target, offset, position, position + length)
  }
  const { ranges } = await findDamagedRanges({
    file: { read },
    size: bytes.length,
    baseOffset: 0,
    endOffset,
    isCompacted
  })
  return ranges.map((range) => [
    range.position / BATCH_BYTES,
    range.endPosition / BATCH_BYTES,
    range.startOffset,
    range.endOffset
  ])
}

test('any changed byte outside of the leader epoch spoils its own batch, and at most the next', async () => {
  const bytes = Buffer.concat(encode('abcde'))
  for (let at = 0; at < bytes.length; at++)
    for (const bit of [1, 2, 128]) {
      const [index, byte] = [Math.floor(at / BATCH_BYTES), at % BATCH_BYTES]
      bytes[at] ^= bit
      // Either of two batches that contradict each other may be the wrong one.
      const end = index + (byte === 7 && bytes[at] > index && bytes[at] < 5 ? 2 : 1)
      assert.deepEqual(
        await survey(bytes, 5),
        byte >= 12 && byte < 16 ? [] : [[index, end, index, end]],
        `${at} ^ ${bit}`
      )
      bytes[at] ^= bit
    }
})

test('the batches between a gap and damage are trusted only in a compacted log', async () => {
  const bytes = Buffer.concat(encode('a_bcde'))
  bytes[3 * BATCH_BYTES + 62] ^= 1
  assert.deepEqual(await survey(bytes, 6), [[1, 4, 1, 5]])
  assert.deepEqual(await survey(bytes, 6, { isCompacted: true }), [[3, 4, 4, 5]])
})

test('a segment has at most 1000 ranges, of which the last takes in all further damage', async () => {
  const bytes = Buffer.concat(encode('a'.repeat(2010)))
  for (let at = 62; at < bytes.length; at += 2 * BATCH_BYTES) bytes[at] ^= 1
  const ranges = await survey(bytes, 2010)
  assert.equal(ranges.length, 1000)
  assert.deepEqual(ranges[1], [2, 3, 2, 3])
  assert.deepEqual(ranges[999], [1998, 2009, 1998, 2009])
})

test('a missing or unreadable file is damage, and any other error is none', async () => {
  const bytes = Buffer.concat(encode('ab'))
  for (const code of ['ENOENT', 'EIO']) assert.deepEqual(await survey(bytes, 2, { code }), [[0, 2, 0, 2]])
  await assert.rejects(survey(bytes, 2, { code: 'EMFILE' }), { code: 'EMFILE' })
})

test('in a compacted log a batch is damaged when the next one contradicts its offset', async () => {
  for (const [index, offset, expected] of [
    [1, 5, [1, 3, 1, 6]],
    [2, 0, [2, 3, 3, 6]],
    [2, 99, [2, 3, 3, 6]]
  ] as const) {
    const bytes = Buffer.concat(encode('a_b_c_d'))
    bytes[index * BATCH_BYTES + 7] = offset
    assert.deepEqual(await survey(bytes, 7, { isCompacted: true }), [expected])
  }
})

test('a damaged range does not end at a batch of earlier offsets', async () => {
  const [a, b, , d] = encode('abcd')
  assert.deepEqual(await survey(Buffer.concat([a, b.fill(0), a, d]), 4), [[1, 3, 1, 3]])
})
