import assert from 'node:assert/strict'
import { test } from 'node:test'
import { crc32c } from '@odradek/base'
import type { Cursor, Position } from '@odradek/operations/follower'
import { encodeCursor, parseCursor } from '../src/api/cursor.ts'

const topicId = Buffer.alloc(16, 7).toString('base64url')
const FIRST = { offset: 300, epoch: 2 }
const SECOND = { offset: 0, epoch: -1 }
const syncedAtMs = Date.UTC(2030, 0)

const at = (...positions: Position[]): Cursor => ({ topicId, positions: new Map(positions.entries()) })

const CURSORS: Record<string, Cursor> = {
  'an ordinary topic': at(FIRST, SECOND),
  'a compacted topic': { ...at(FIRST, SECOND), syncedAtMs, isMerging: false },
  'a merge': { ...at(FIRST, SECOND), syncedAtMs: undefined, isMerging: true },
  'a merge of a compacted topic': { ...at(FIRST, SECOND), syncedAtMs, isMerging: true },
  'a partition without a leader': at(FIRST, { offset: -1, epoch: -1 })
}

/** What an instance of release 0.5 accepts, and the positions that it reads. */
function parseAsRelease05(topic: string, text: string): Position[] {
  const bytes = Buffer.from(text, 'base64url')
  const body = bytes.subarray(0, -4)
  assert.equal(bytes.readUInt32BE(body.length), crc32c(Buffer.concat([Buffer.from(topic), body])) >>> 0)
  assert.equal(body[0], 1, 'the version')

  const rest = [...body.subarray(17)]
  const readNumber = (): number => {
    const byte = rest.shift() ?? assert.fail('a position is incomplete')
    return byte < 128 ? byte : byte - 128 + 128 * readNumber()
  }
  const positions: Position[] = []
  while (rest.length > 0) positions.push({ offset: readNumber(), epoch: readNumber() - 1 })
  for (const { offset, epoch } of positions) assert.ok(Number.isSafeInteger(offset) && epoch < 2 ** 31 - 1)
  return positions
}

for (const [name, cursor] of Object.entries(CURSORS)) {
  test(`the cursor of ${name} keeps its state, and release 0.5 can resume it`, () => {
    const text = encodeCursor('news', cursor)
    assert.deepEqual(parseCursor('news', text), cursor)

    for (const [partition, read] of parseAsRelease05('news', text).entries()) {
      const position = cursor.positions.get(partition)
      if (position !== undefined && position.offset >= 0) assert.deepEqual(read, position)
      else assert.ok(read.epoch > 2 ** 30, 'no leader accepts anything but a real position')
    }
  })
}
