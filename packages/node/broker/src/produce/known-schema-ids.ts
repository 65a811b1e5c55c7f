// Caches the schema ids that the registry has accepted for a topic's keys or values, and quickly checks a batch against
// them.
//
// An id is stored in Confluent's wire format: a magic byte, the id or GUID, and the Protobuf message indexes if the
// subject depends on them. The id is at the start of the key or value, or in a header, which takes precedence.
import type { RecordPart } from '@odradek/config'
import { RecordReader } from '@odradek/protocol'

const ID_BYTES_MIN = 5
const IDS_MAX = 1000
const HEADERS = { key: Buffer.from('__key_schema_id'), value: Buffer.from('__value_schema_id') }

interface KnownId {
  readonly bytes: Buffer
  acceptedAtMs: number
}

export class KnownSchemaIds {
  readonly #isKey: boolean
  readonly #header: Buffer
  /** By the four bytes after the magic byte. */
  readonly #ids = new Map<number, KnownId[]>()
  #count = 0

  constructor(part: RecordPart) {
    this.#isKey = part === 'key'
    this.#header = HEADERS[part]
  }

  get size(): number {
    return this.#count
  }

  add(id: Uint8Array, nowMs: number): void {
    const bytes = Buffer.from(id)
    const known = this.#find(bytes, 0, bytes.length)
    if (known !== undefined) {
      known.acceptedAtMs = nowMs
      return
    }
    if (this.#count >= IDS_MAX) this.forgetBefore(Infinity)
    const key = bytes.readInt32BE(1)
    this.#ids.set(key, [...(this.#ids.get(key) ?? []), { bytes, acceptedAtMs: nowMs }])
    this.#count++
  }

  renew(nowMs: number): void {
    for (const list of this.#ids.values()) {
      for (const known of list) known.acceptedAtMs = nowMs
    }
  }

  forgetBefore(timeMs: number): void {
    for (const [key, list] of this.#ids) {
      const kept = list.filter(({ acceptedAtMs }) => acceptedAtMs > timeMs)
      this.#count -= list.length - kept.length
      if (kept.length === 0) this.#ids.delete(key)
      else this.#ids.set(key, kept)
    }
  }

  /**
   * The oldest acceptance time among the schema ids of valid, uncompressed records. Returns -Infinity if an id is
   * unknown, and Infinity if the records have no ids.
   */
  oldestAcceptanceMs(records: Buffer): number {
    const reader = new RecordReader(records, 0, records.length)
    let oldestMs = Infinity
    let last: Buffer | undefined
    while (!reader.isAtEnd) {
      reader.next()
      let start = this.#isKey ? reader.keyStart : reader.valueStart
      let length = this.#isKey ? reader.keyLength : reader.valueLength
      if (length < 0) continue
      const header = reader.headerCount === 0 ? undefined : this.#lastHeader(reader)
      if (header !== undefined) ({ start, length } = header)
      if (last !== undefined && startsWith(records, start, length, last)) continue
      const known = this.#find(records, start, length)
      if (known === undefined) return -Infinity
      oldestMs = Math.min(oldestMs, known.acceptedAtMs)
      last = known.bytes
    }
    return oldestMs
  }

  #find(buffer: Buffer, start: number, length: number): KnownId | undefined {
    if (length < ID_BYTES_MIN) return undefined
    return this.#ids.get(buffer.readInt32BE(start + 1))?.find(({ bytes }) => startsWith(buffer, start, length, bytes))
  }

  #lastHeader(reader: RecordReader): { start: number; length: number } | undefined {
    const { position, buffer } = reader
    let found: { start: number; length: number } | undefined
    reader.position = reader.headersStart
    for (let i = 0; i < reader.headerCount; i++) {
      const nameLength = reader.varint(true)
      const isId = nameLength === this.#header.length && startsWith(buffer, reader.position, nameLength, this.#header)
      reader.position += nameLength
      const length = reader.varint(true)
      if (isId) found = length < 0 ? undefined : { start: reader.position, length }
      reader.position += Math.max(0, length)
    }
    reader.position = position
    return found
  }
}

function startsWith(buffer: Buffer, start: number, length: number, prefix: Buffer): boolean {
  if (length < prefix.length) return false
  for (let i = 0; i < prefix.length; i++) {
    if (buffer[start + i] !== prefix[i]) return false
  }
  return true
}
