import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatSegmentNotes, parseSegmentNotes } from '../../src/damage/segment-notes.ts'

const notes = { cleanedOffset: 9, gaps: [{ startOffset: 2, endOffset: 4 }], hasUnverifiedGaps: true, damaged: [6] }
const LINE = '{"cleanedOffset":9,"gaps":[{"startOffset":2,"endOffset":4}],"hasDoubts":true,"damaged":[6]}\n'
const UNVERSIONED = LINE.repeat(2)
const file = String(formatSegmentNotes(notes))

test('a new file starts with the two lines that 0.4 and 0.5 read, and both formats are readable', () => {
  assert.equal(file.slice(0, UNVERSIONED.length), UNVERSIONED)
  assert.match(file.slice(UNVERSIONED.length), /^version=1 crc32c=[0-9a-f]{8}\n$/)
  assert.deepEqual(parseSegmentNotes(file), notes)
  assert.deepEqual(parseSegmentNotes(UNVERSIONED), notes)
})

test('every flipped bit is detected, even if it is flipped in both copies', () => {
  for (let bit = 0; bit < file.length * 8; bit++) {
    const bytes = Buffer.from(file)
    const byte = bit >> 3
    for (const position of byte < LINE.length ? [byte, byte + LINE.length] : [byte]) {
      bytes[position] ^= 1 << (bit % 8)
      assert.equal(parseSegmentNotes(String(bytes)), undefined, `bit ${bit % 8} of byte ${position}`)
    }
  }
})

test('a file that is truncated, malformed or of an unknown version is ignored', () => {
  const malformed = UNVERSIONED.replaceAll(']', '')
  for (const text of ['', LINE, file.slice(0, -3), malformed, file.replace('version=1', 'version=2')]) {
    assert.equal(parseSegmentNotes(text), undefined, text)
  }
})
