// A reused journal file with padded frames. One frame is damaged, including its size, so only the header of the next
// frame shows where that starts, and that the damaged one had been acknowledged.
import assert from 'node:assert/strict'
import { readFileSync, writeFileSync } from 'node:fs'
import { decodeJournal, encodeFrame } from '../../../../packages/node/storage/src/directory/journal-format.ts'
import { archived } from '../archive.ts'

const FILE = 'frames'
const SALT = 7
const BLOCK_BYTES = 4096
const ENTRIES = ['first', 'damaged', 'last', 'of an earlier use'].map((text, index) => ({
  topicId: 'A'.repeat(22),
  folder: 'orders-0',
  baseOffset: 2 ** 40,
  position: 100 * index,
  records: Buffer.from(text)
}))

export const journalFrames = archived({
  name: 'journal-frames',
  title: 'the replay reports a damaged frame, reads the frames after it, and ignores those of an earlier use',

  async record() {
    const frames = [SALT, SALT, SALT, SALT - 2].map((salt, index) => {
      const position = index * BLOCK_BYTES
      return encodeFrame([ENTRIES[index]], { salt, position, acknowledgedSize: position, blockBytes: BLOCK_BYTES })
    })
    frames[1][0] ^= 1
    writeFileSync(FILE, Buffer.concat(frames))
  },

  async verify() {
    const expected = { entries: [ENTRIES[0], ENTRIES[2]], damagedPosition: BLOCK_BYTES }
    assert.deepEqual(decodeJournal(readFileSync(FILE), SALT), expected)
  }
})
