// Decodes the messages of PostgreSQL's plug-in pgoutput, version 1: whole transactions in the order of their commits,
// with values as text.

import type { Text } from './database.ts'

/** Undefined stands for a value in TOAST storage that an update did not change: the log does not contain it. */
export type Tuple = readonly (Text | undefined)[]

export interface Column {
  readonly name: string
  readonly typeId: number
  readonly modifier: number
}

export interface Relation {
  readonly id: number
  readonly schema: string
  readonly name: string
  readonly columns: readonly Column[]
  /** The columns that identify a row. Empty under REPLICA IDENTITY FULL. */
  readonly key: readonly string[]
  /** Whether `key` is the primary key, and not another index. */
  readonly isKeyPrimary: boolean
}

export interface RowChange {
  readonly kind: 'row'
  readonly lsn: bigint
  readonly tableId: number
  readonly before: Tuple | undefined
  readonly after: Tuple | undefined
  readonly op: 'c' | 'u' | 'd'
}

export interface Begin {
  readonly kind: 'begin'
  readonly lsn: bigint
  readonly commitLsn: bigint
  readonly timeUs: number
  readonly id: number
}

/** The result of pg_logical_emit_message. */
export interface LogicalMessage {
  readonly kind: 'message'
  readonly lsn: bigint
  readonly isTransactional: boolean
  readonly prefix: string
  readonly content: Buffer
}

export type Message =
  | Begin
  | LogicalMessage
  | { readonly kind: 'origin'; readonly lsn: bigint; readonly name: string }
  | RowChange
  | { readonly kind: 'commit' | 'keepalive'; readonly lsn: bigint }
  | { readonly kind: 'relation'; readonly relation: Relation }
  | { readonly kind: 'truncate'; readonly lsn: bigint; readonly tableIds: readonly number[] }

/** PostgreSQL counts time from the year 2000. */
export const EPOCH_US = 946_684_800_000_000n

class Cursor {
  readonly #bytes: Buffer
  #at = 0

  constructor(bytes: Buffer) {
    this.#bytes = bytes
  }

  /** Returns the position of the skipped bytes. */
  skip(length: number): number {
    this.#at += length
    return this.#at - length
  }

  letter(): string {
    return String.fromCharCode(this.unsigned(1))
  }

  unsigned(length: number): number {
    return this.#bytes.readUIntBE(this.skip(length), length)
  }

  long(): bigint {
    return this.#bytes.readBigUInt64BE(this.skip(8))
  }

  name(): string {
    const end = this.#bytes.indexOf(0, this.#at)
    return this.#bytes.toString('utf8', this.skip(end + 1 - this.#at), end)
  }

  bytes(): Buffer {
    return Buffer.from(this.#bytes.subarray(this.skip(this.unsigned(4)), this.#at))
  }

  tuple(): Tuple {
    const values: (Text | undefined)[] = []
    for (let left = this.unsigned(2); left > 0; left--) {
      const kind = this.letter()
      if (kind === 't') values.push(this.#bytes.toString('utf8', this.skip(this.unsigned(4)), this.#at))
      else values.push(kind === 'n' ? null : undefined)
    }
    return values
  }
}

/** Takes the content of a CopyData message. Returns undefined for names of types, which no record needs. */
export function decode(bytes: Buffer): Message | undefined {
  const cursor = new Cursor(bytes)
  const frame = cursor.letter()
  const lsn = cursor.long()
  if (frame === 'k') return { kind: 'keepalive', lsn }
  cursor.skip(16)
  const letter = cursor.letter()
  switch (letter) {
    case 'B':
      return {
        kind: 'begin',
        lsn,
        commitLsn: cursor.long(),
        timeUs: Number(cursor.long() + EPOCH_US),
        id: cursor.unsigned(4)
      }
    case 'C':
      cursor.skip(9)
      return { kind: 'commit', lsn: cursor.long() }
    case 'R':
      return { kind: 'relation', relation: decodeRelation(cursor) }
    case 'I':
    case 'U':
    case 'D': {
      const tableId = cursor.unsigned(4)
      const before = cursor.letter() === 'N' ? undefined : cursor.tuple()
      if (letter === 'D') return { kind: 'row', op: 'd', lsn, tableId, before, after: undefined }
      if (before !== undefined) cursor.skip(1)
      return { kind: 'row', op: letter === 'I' ? 'c' : 'u', lsn, tableId, before, after: cursor.tuple() }
    }
    case 'T': {
      const length = cursor.unsigned(4)
      cursor.skip(1)
      return { kind: 'truncate', lsn, tableIds: Array.from({ length }, () => cursor.unsigned(4)) }
    }
    case 'M': {
      const isTransactional = cursor.unsigned(1) === 1
      return { kind: 'message', isTransactional, lsn: cursor.long(), prefix: cursor.name(), content: cursor.bytes() }
    }
    case 'O':
      return { kind: 'origin', lsn: cursor.long(), name: cursor.name() }
    case 'Y':
      return undefined
    default:
      throw new Error(`pgoutput sent a message of the unknown kind ${letter}`)
  }
}

function decodeRelation(cursor: Cursor): Relation {
  const table = { id: cursor.unsigned(4), schema: cursor.name(), name: cursor.name() }
  const identity = cursor.letter()
  const columns = Array.from({ length: cursor.unsigned(2) }, () => ({
    isKey: cursor.unsigned(1) === 1 && identity !== 'f',
    name: cursor.name(),
    typeId: cursor.unsigned(4),
    modifier: cursor.unsigned(4) | 0
  }))
  const key = columns.filter(({ isKey }) => isKey).map(({ name }) => name)
  return { ...table, columns, key, isKeyPrimary: identity === 'd' && key.length > 0 }
}
