// The format of a journal file. It is a sequence of frames, one for each round of syncs, and then zeros.
// Numbers are big-endian.
//
// frame: size of its entries (4), their CRC-32C (4), entries
// entry: segment base offset (8), position (4), size of the folder name (2), size of the records (4), topic id as text
//        (22), folder name, records
//
// The CRC starts from a salt in the file's name. After a power loss, a file that was growing can show the blocks of an
// earlier journal, and their frames must not be valid.

import { crc32c, type Uuid } from '@odradek/base'
import { readInt64, writeInt64 } from '../segment/batch-walk.ts'
import { journalName } from './own-files.ts'

const FRAME_HEADER_BYTES = 8
const TOPIC_ID_POSITION = 18
const ENTRY_HEADER_BYTES = 40

/** A copy of complete batches in a segment's file. */
export interface JournalEntry {
  readonly topicId: Uuid
  /** The name of the partition's folder. */
  readonly folder: string
  readonly baseOffset: number
  readonly position: number
  readonly records: Buffer
}

/** Returns the salt, or undefined for a file that is not a journal. */
export function parseJournalName(name: string): number | undefined {
  const salt = Number(/\d+/.exec(name)?.[0])
  return name === journalName(salt) ? salt : undefined
}

export function encodeFrame(entries: readonly JournalEntry[], salt: number): Buffer {
  let size = 0
  for (const { folder, records } of entries) size += ENTRY_HEADER_BYTES + Buffer.byteLength(folder) + records.length

  const frame = Buffer.allocUnsafe(FRAME_HEADER_BYTES + size)
  let at = FRAME_HEADER_BYTES
  for (const { topicId, folder, baseOffset, position, records } of entries) {
    const nameBytes = frame.write(folder, at + ENTRY_HEADER_BYTES)
    writeInt64(frame, at, baseOffset)
    frame.writeUInt32BE(position, at + 8)
    frame.writeUInt16BE(nameBytes, at + 12)
    frame.writeUInt32BE(records.length, at + 14)
    frame.write(topicId, at + TOPIC_ID_POSITION, 'latin1')
    at += ENTRY_HEADER_BYTES + nameBytes
    frame.set(records, at)
    at += records.length
  }

  frame.writeUInt32BE(size, 0)
  frame.writeUInt32BE(crc32c(frame, FRAME_HEADER_BYTES, frame.length, salt), 4)
  return frame
}

/** Stops at the first invalid frame. Only the last frame can be torn, and its records were not acknowledged. */
export function* decodeJournal(file: Buffer, salt: number): Generator<JournalEntry> {
  let at = 0
  while (at + FRAME_HEADER_BYTES <= file.length) {
    const start = at + FRAME_HEADER_BYTES
    const end = start + file.readUInt32BE(at)
    if (end > file.length || file.readUInt32BE(at + 4) !== crc32c(file, start, end, salt)) return

    at = start
    while (at < end) {
      const nameEnd = at + ENTRY_HEADER_BYTES + file.readUInt16BE(at + 12)
      const entryEnd = nameEnd + file.readUInt32BE(at + 14)
      yield {
        topicId: file.toString('latin1', at + TOPIC_ID_POSITION, at + ENTRY_HEADER_BYTES),
        folder: file.toString('utf8', at + ENTRY_HEADER_BYTES, nameEnd),
        baseOffset: readInt64(file, at),
        position: file.readUInt32BE(at + 8),
        records: file.subarray(nameEnd, entryEnd)
      }
      at = entryEnd
    }
  }
}
