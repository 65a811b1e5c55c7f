import assert from 'node:assert/strict'
import { test } from 'node:test'
import { encodeBatch } from '@odradek/protocol'
import { createDiskError } from '@odradek/world'
import { findDamagedRanges } from '../../../src/damage/detect/damaged-ranges.ts'

const records = [{ key: null, value: Buffer.alloc(2930, 'v'), timestamp: 1, headers: [] }]
const bytes = Buffer.concat([0, 1, 2, 3, 4].map((baseOffset) => encodeBatch({ baseOffset, records })))

function examineWithBadByte(code: 'EIO' | 'EMFILE', at: number) {
  const read = async (position: number, target: Buffer, offset: number, length: number) => {
    if (position <= at && at < position + length) throw createDiskError(code, 'planned', 'read')
    return bytes.copy(target, offset, position, position + length)
  }
  return findDamagedRanges({ file: { read }, size: bytes.length, baseOffset: 0, endOffset: 5, isCompacted: false })
}

test('an unreadable sector damages only the batches in it', async () => {
  const { ranges } = await examineWithBadByte('EIO', 5000)
  assert.deepEqual(
    ranges.map(({ startOffset, endOffset }) => [startOffset, endOffset]),
    [[1, 3]]
  )
})

test('a lack of descriptors is no damage', () => assert.rejects(examineWithBadByte('EMFILE', 5000), { code: 'EMFILE' }))
