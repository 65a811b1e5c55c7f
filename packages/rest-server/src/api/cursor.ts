// A cursor is the whole state of a reader, as Base64 for URLs:
//
//   1 · topic id (16 bytes) · for each partition from 0 on: offset, leader epoch + 1 · CRC-32C
//   2 · topic id · syncedAtMs or 0 · isMerging · for each partition: offset + 1, leader epoch + 1 · CRC-32C
//
// Numbers are varints. Version 1 is written whenever it suffices, because instances of release 0.5 read no other.
// The checksum also covers the topic's name, so that a truncated cursor or one of another topic is rejected. A cursor
// grants nothing, so it is not signed.
import { assert, crc32c } from '@odradek/base'
import type { Cursor, Position } from '@odradek/operations/follower'
import { ServiceError } from '../failure.ts'

const ID_BYTES = 16
const CHECKSUM_BYTES = 4
const POSITION_BYTES_MAX = 8 + 5
const CURSOR_CHARS_MAX = 60_000
const EPOCH_MAX = 2 ** 31 - 1

export function encodeCursor(
  topic: string,
  { topicId = '', positions, syncedAtMs = 0, isMerging = false }: Cursor
): string {
  const isExtended = syncedAtMs > 0 || isMerging || positions.values().some(({ offset }) => offset < 0)
  const bytes = Buffer.allocUnsafe(
    topic.length + 1 + ID_BYTES + (positions.size + 1) * POSITION_BYTES_MAX + CHECKSUM_BYTES
  )
  let at = bytes.write(topic, 'latin1')
  bytes[at++] = isExtended ? 2 : 1
  bytes.fill(0, at, at + ID_BYTES).write(topicId, at, ID_BYTES, 'base64url')
  at += ID_BYTES
  if (isExtended) at = writeNumber(bytes, writeNumber(bytes, at, syncedAtMs), Number(isMerging))

  for (let partition = 0; partition < positions.size; partition++) {
    const position = positions.get(partition)
    assert(position !== undefined, 'a cursor has each partition from 0 on')
    at = writeNumber(bytes, writeNumber(bytes, at, position.offset + Number(isExtended)), position.epoch + 1)
  }
  at = bytes.writeUInt32BE(crc32c(bytes.subarray(0, at)) >>> 0, at)
  return bytes.toString('base64url', topic.length, at)
}

export function parseCursor(topic: string, text: string): Cursor {
  const bytes = Buffer.from(text.slice(0, CURSOR_CHARS_MAX), 'base64url')
  const end = bytes.length - CHECKSUM_BYTES
  if (end < 1 + ID_BYTES || bytes.toString('base64url') !== text) throw invalidCursor('is damaged')
  const checksum = crc32c(Buffer.concat([Buffer.from(topic, 'latin1'), bytes.subarray(0, end)])) >>> 0
  if (checksum !== bytes.readUInt32BE(end)) throw invalidCursor(`is damaged, or is not one of ${topic}`)
  const isExtended = bytes[0] === 2
  if (bytes[0] !== 1 && !isExtended) throw invalidCursor(`has version ${bytes[0]}, which this service does not know`)

  let at = 1 + ID_BYTES
  const readNumber = (max: number): number => {
    for (let [value, scale] = [0, 1]; at < end && scale <= max; scale *= 128) {
      const byte = bytes[at++]
      value += (byte & 127) * scale
      if (byte < 128 && value <= max) return value
    }
    throw invalidCursor('is damaged')
  }
  const extension = isExtended && {
    syncedAtMs: readNumber(Number.MAX_SAFE_INTEGER) || undefined,
    isMerging: readNumber(1) === 1
  }
  const positions = new Map<number, Position>()
  while (at < end)
    positions.set(positions.size, {
      offset: readNumber(Number.MAX_SAFE_INTEGER) - Number(isExtended),
      epoch: readNumber(EPOCH_MAX) - 1
    })
  return { topicId: bytes.toString('base64url', 1, 1 + ID_BYTES), positions, ...extension }
}

function writeNumber(bytes: Buffer, start: number, value: number): number {
  let [at, rest] = [start, value]
  for (; rest >= 128; rest = Math.floor(rest / 128)) bytes[at++] = 128 + (rest % 128)
  bytes[at] = rest
  return at + 1
}

const invalidCursor = (why: string): ServiceError =>
  new ServiceError({ status: 400, code: 'CURSOR_INVALID', message: `The cursor ${why}` })
