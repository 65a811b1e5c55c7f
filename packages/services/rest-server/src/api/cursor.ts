// A cursor is the whole state of a reader, as Base64 for URLs:
//
//   version (1) · topic id (16 bytes) · for each partition from 0 on: offset, leader epoch + 1 (varints) · CRC-32C
//
// Instances of release 0.5 read no other format, so the newer state uses epochs that no leader reaches. An additional
// last position holds `syncedAtMs` and `isMerging`. Release 0.5 passes it on, as it does for any partition that it does
// not know yet. Where such an epoch meets a real partition, that release reads the partition from its start, after a gap.
//
// The checksum also covers the topic's name, so that a truncated cursor or one of another topic is rejected. A cursor
// grants nothing, so it is not signed.
import { assert, crc32c } from '@odradek/base'
import type { Cursor, Position } from '@odradek/operations/follower'
import { ServiceError } from '../failure.ts'

const VERSION = 1
const ID_BYTES = 16
const CHECKSUM_BYTES = 4
const POSITION_BYTES_MAX = 8 + 5
const CURSOR_CHARS_MAX = 60_000
const EPOCH_MAX = 2 ** 31 - 1
const SYNCED_EPOCH = EPOCH_MAX - 1
const MERGING_EPOCH = EPOCH_MAX - 2
const UNRESOLVED_ENTRY: Position = { offset: Number.MAX_SAFE_INTEGER, epoch: EPOCH_MAX - 3 }

export function encodeCursor(
  topic: string,
  { topicId = '', positions, syncedAtMs = 0, isMerging = false }: Cursor
): string {
  const bytes = Buffer.allocUnsafe(
    topic.length + 1 + ID_BYTES + (positions.size + 1) * POSITION_BYTES_MAX + CHECKSUM_BYTES
  )
  let at = bytes.write(topic, 'latin1')
  bytes[at++] = VERSION
  bytes.fill(0, at, at + ID_BYTES).write(topicId, at, ID_BYTES, 'base64url')
  at += ID_BYTES

  for (let partition = 0; partition < positions.size; partition++) {
    const position = positions.get(partition)
    assert(position !== undefined, 'a cursor has each partition from 0 on')
    at = writePosition(bytes, at, position.offset < 0 ? UNRESOLVED_ENTRY : position)
  }
  if (syncedAtMs > 0 || isMerging)
    at = writePosition(bytes, at, { offset: syncedAtMs, epoch: isMerging ? MERGING_EPOCH : SYNCED_EPOCH })
  at = bytes.writeUInt32BE(crc32c(bytes.subarray(0, at)) >>> 0, at)
  return bytes.toString('base64url', topic.length, at)
}

export function parseCursor(topic: string, text: string): Cursor {
  const bytes = Buffer.from(text.slice(0, CURSOR_CHARS_MAX), 'base64url')
  const end = bytes.length - CHECKSUM_BYTES
  if (end < 1 + ID_BYTES || bytes.toString('base64url') !== text) throw invalidCursor('is damaged')
  const checksum = crc32c(Buffer.concat([Buffer.from(topic, 'latin1'), bytes.subarray(0, end)])) >>> 0
  if (checksum !== bytes.readUInt32BE(end)) throw invalidCursor(`is damaged, or is not one of ${topic}`)
  if (bytes[0] !== VERSION) throw invalidCursor(`has version ${bytes[0]}, which this service does not know`)

  let at = 1 + ID_BYTES
  const readNumber = (max: number): number => {
    for (let [value, scale] = [0, 1]; at < end && scale <= max; scale *= 128) {
      const byte = bytes[at++]
      value += (byte & 127) * scale
      if (byte < 128 && value <= max) return value
    }
    throw invalidCursor('is damaged')
  }
  const topicId = bytes.toString('base64url', 1, 1 + ID_BYTES)
  const positions = new Map<number, Position>()
  while (at < end) {
    const [offset, epoch] = [readNumber(Number.MAX_SAFE_INTEGER), readNumber(EPOCH_MAX) - 1]
    if (at === end && (epoch === SYNCED_EPOCH || epoch === MERGING_EPOCH))
      return { topicId, positions, syncedAtMs: offset || undefined, isMerging: epoch === MERGING_EPOCH }
    positions.set(positions.size, epoch === UNRESOLVED_ENTRY.epoch ? { offset: -1, epoch: -1 } : { offset, epoch })
  }
  return { topicId, positions }
}

const writePosition = (bytes: Buffer, start: number, { offset, epoch }: Position): number =>
  writeNumber(bytes, writeNumber(bytes, start, offset), epoch + 1)

function writeNumber(bytes: Buffer, start: number, value: number): number {
  let [at, rest] = [start, value]
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = 128 + (rest % 128)
  bytes[at] = rest
  return at + 1
}

const invalidCursor = (why: string): ServiceError =>
  new ServiceError({ status: 400, code: 'CURSOR_INVALID', message: `The cursor ${why}` })
