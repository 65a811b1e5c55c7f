// The format of a journal file. It is a sequence of frames, one for each round, and then zeros or the frames of an
// earlier use of the file. Numbers are big-endian.
//
// frame:  size of its entries (4), their CRC-32C (4), header, entries
// entry:  segment base offset (8), position (4), size of the folder name (2), size of the records (4), topic id as text
//         (22), folder name, records
// fence:  an entry without records. It cancels the earlier entries of its log, also in a file with a lower salt.
// header: an entry without a folder. Its position is the size of the file's acknowledged frames, its topic id is the
//         file's signature, and its records are zeros that pad the frame. Release 0.12 wrote no headers or fences.
//
// The CRC starts from a salt in the file's name, so that the frames of an earlier file in the same blocks are not valid.

import { crc32c, type Uuid } from '@odradek/base'
import { readInt64, writeInt64 } from '../segment/batch-walk.ts'
import { journalName } from './own-files.ts'

const FRAME_HEADER_BYTES = 8
const TOPIC_ID_POSITION = 18
const ENTRY_HEADER_BYTES = 40
const NO_BYTES = Buffer.alloc(0)

/** A copy of complete batches in a segment's file. */
export interface JournalEntry {
  readonly topicId: Uuid
  /** The name of the partition's folder. */
  readonly folder: string
  readonly baseOffset: number
  readonly position: number
  readonly records: Buffer
}

export interface FramePlace {
  readonly salt: number
  readonly position: number
  /** The frames before this position have been acknowledged. */
  readonly acknowledgedSize: number
  /** The frame ends at a multiple of this size. */
  readonly blockBytes: number
}

export interface DecodedJournal {
  /** Includes the fences. */
  readonly entries: readonly JournalEntry[]
  /** The position of the first frame that was acknowledged but is invalid. */
  readonly damagedPosition: number | undefined
}

/** Returns the salt, or undefined for a file that is not a journal. */
export function parseJournalName(name: string): number | undefined {
  const salt = Number(/\d+/.exec(name)?.[0])
  return name === journalName(salt) ? salt : undefined
}

export function createFence(topicId: Uuid, folder: string): JournalEntry {
  return { topicId, folder, baseOffset: 0, position: 0, records: NO_BYTES }
}

export function isFence({ records }: JournalEntry): boolean {
  return records.length === 0
}

export function entrySize({ folder, records }: JournalEntry): number {
  return ENTRY_HEADER_BYTES + Buffer.byteLength(folder) + records.length
}

/** Marks the start of a frame. Clients do not know the salt, so their records cannot imitate it. */
function signature(salt: number): string {
  return `frame of ${salt}`.padEnd(ENTRY_HEADER_BYTES - TOPIC_ID_POSITION)
}

export function encodeFrame(entries: readonly JournalEntry[], place: FramePlace): Buffer {
  const { salt, position, acknowledgedSize, blockBytes } = place
  let size = FRAME_HEADER_BYTES + ENTRY_HEADER_BYTES
  for (const entry of entries) size += entrySize(entry)
  const paddingBytes = (blockBytes - ((position + size) % blockBytes)) % blockBytes

  const frame = Buffer.allocUnsafe(size + paddingBytes)
  const records = paddingBytes === 0 ? NO_BYTES : Buffer.alloc(paddingBytes)
  const header = { topicId: signature(salt), folder: '', baseOffset: 0, position: acknowledgedSize, records }
  let at = writeEntry(frame, FRAME_HEADER_BYTES, header)
  for (const entry of entries) at = writeEntry(frame, at, entry)

  frame.writeUInt32BE(frame.length - FRAME_HEADER_BYTES, 0)
  frame.writeUInt32BE(crc32c(frame, FRAME_HEADER_BYTES, frame.length, salt), 4)
  return frame
}

/** Returns the end of the entry. */
function writeEntry(frame: Buffer, at: number, { topicId, folder, baseOffset, position, records }: JournalEntry) {
  const nameBytes = frame.write(folder, at + ENTRY_HEADER_BYTES)
  writeInt64(frame, at, baseOffset)
  frame.writeUInt32BE(position, at + 8)
  frame.writeUInt16BE(nameBytes, at + 12)
  frame.writeUInt32BE(records.length, at + 14)
  frame.write(topicId, at + TOPIC_ID_POSITION, 'latin1')
  frame.set(records, at + ENTRY_HEADER_BYTES + nameBytes)
  return at + ENTRY_HEADER_BYTES + nameBytes + records.length
}

/**
 * Reads every valid frame. An invalid one is damaged if a later frame shows that it had been acknowledged. Otherwise it
 * counts as torn by a crash, which also happens to the earlier of two overlapping frames.
 */
export function decodeJournal(file: Buffer, salt: number): DecodedJournal {
  const entries: JournalEntry[] = []
  let invalidPosition = Infinity
  let acknowledgedSize = 0

  for (let at = 0; at + FRAME_HEADER_BYTES <= file.length;) {
    if (!isValidFrame(file, at, salt)) {
      invalidPosition = Math.min(invalidPosition, at)
      at = findNextFrame(file, at, salt)
      continue
    }

    // Frames without a header did not overlap.
    const found = [...decodeEntries(file.subarray(at + FRAME_HEADER_BYTES, frameEnd(file, at)))]
    acknowledgedSize = found[0].folder === '' ? found[0].position : at
    for (const entry of found) {
      if (entry.folder !== '') entries.push(entry)
    }
    at = frameEnd(file, at)
  }
  return { entries, damagedPosition: invalidPosition < acknowledgedSize ? invalidPosition : undefined }
}

function frameEnd(file: Buffer, at: number): number {
  return at + FRAME_HEADER_BYTES + file.readUInt32BE(at)
}

function isValidFrame(file: Buffer, at: number, salt: number): boolean {
  const start = at + FRAME_HEADER_BYTES
  const end = start <= file.length ? frameEnd(file, at) : 0
  return end > start && end <= file.length && file.readUInt32BE(at + 4) === crc32c(file, start, end, salt)
}

/** Returns the next position where a frame may start, or the end of the file. The size at `at` may be wrong. */
function findNextFrame(file: Buffer, at: number, salt: number): number {
  const signaturePosition = FRAME_HEADER_BYTES + TOPIC_ID_POSITION
  const found = file.indexOf(signature(salt), at + signaturePosition + 1, 'latin1')
  if (found >= 0) return found - signaturePosition
  return isValidFrame(file, frameEnd(file, at), salt) ? frameEnd(file, at) : file.length
}

function* decodeEntries(bytes: Buffer): Generator<JournalEntry> {
  for (let at = 0; at < bytes.length;) {
    const nameEnd = at + ENTRY_HEADER_BYTES + bytes.readUInt16BE(at + 12)
    const end = nameEnd + bytes.readUInt32BE(at + 14)
    yield {
      topicId: bytes.toString('latin1', at + TOPIC_ID_POSITION, at + ENTRY_HEADER_BYTES),
      folder: bytes.toString('utf8', at + ENTRY_HEADER_BYTES, nameEnd),
      baseOffset: readInt64(bytes, at),
      position: bytes.readUInt32BE(at + 8),
      records: bytes.subarray(nameEnd, end)
    }
    at = end
  }
}
