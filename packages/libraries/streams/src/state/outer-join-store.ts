// The unmatched records of a join, keyed by timestamp, side and record key. Records that share all three are stored as
// a list.

import { DecodeError } from '@odradek/base'
import type { Serde } from '@odradek/client'
import type { RecordBytes } from '../processor/record.ts'
import { resolveSerde, type SerdeSource, toBytes } from '../serdes/serde-source.ts'
import { fromLatin1, longBytes, readLong, toLatin1 } from './bytes.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StateStore, StoreContext } from './state-store.ts'

export type JoinSide = 'left' | 'right'

export interface Unmatched<K, VLeft, VRight> {
  readonly key: K
  readonly timestamp: number
  readonly side: JoinSide
  readonly value: VLeft | VRight
}

/** Kafka's format of a list whose entries have a length. */
const VARIABLE_SIZE = 1

export class OuterJoinStore<K, VLeft, VRight> implements StateStore {
  readonly name: string
  readonly #sources: {
    readonly key: SerdeSource<K>
    readonly left: SerdeSource<VLeft>
    readonly right: SerdeSource<VRight>
  }
  #context!: StoreContext
  #map!: SortedBytes
  #key!: Serde<K>
  #values!: Readonly<Record<JoinSide, Serde<VLeft | VRight>>>

  constructor(
    name: string,
    serdes: { readonly key: SerdeSource<K>; readonly left: SerdeSource<VLeft>; readonly right: SerdeSource<VRight> }
  ) {
    this.name = name
    this.#sources = serdes
  }

  init(context: StoreContext): void {
    this.#context = context
    this.#map = context.open()
    const { key, left, right } = this.#sources
    this.#key = resolveSerde(key, context.serdes, 'key')
    const serdes = {
      left: resolveSerde(left, context.serdes, 'value'),
      right: resolveSerde(right, context.serdes, 'value')
    }
    this.#values = serdes as unknown as Readonly<Record<JoinSide, Serde<VLeft | VRight>>>
  }

  add({ key, timestamp, side, value }: Unmatched<K, VLeft, VRight>): void {
    const bytes = this.#keyBytes(key, timestamp, side)
    const entry = encodeSide(side, toBytes(this.#values[side], value, this.#context.changelogTopic))
    const list = encodeList([...decodeList(this.#map.get(toLatin1(bytes))), entry])
    this.#map.set(toLatin1(bytes), list)
    this.#context.log(bytes, list, this.#context.record().timestamp)
  }

  /** Removes records that were joined, or forwarded without a match. */
  delete(key: K, timestamp: number, side: JoinSide): void {
    const bytes = this.#keyBytes(key, timestamp, side)
    if (this.#map.get(toLatin1(bytes)) === undefined) return
    this.#map.delete(toLatin1(bytes))
    this.#context.log(bytes, null, this.#context.record().timestamp)
  }

  /** The oldest first. */
  *all(): IterableIterator<Unmatched<K, VLeft, VRight> & { readonly raw: RecordBytes }> {
    for (const [entry, list] of this.#map.entries()) {
      const { key, timestamp, side } = decodeJoinKey(fromLatin1(entry))
      for (const bytes of decodeList(list)) {
        const raw = { key, value: bytes.subarray(1) }
        const value = this.#values[side].deserialize(raw.value, this.#context.changelogTopic)
        yield { key: this.#key.deserialize(key, this.#context.changelogTopic), timestamp, side, value, raw }
      }
    }
  }

  restore({ key, value }: ChangelogRecord): void {
    if (value === null) this.#map.delete(toLatin1(key))
    else this.#map.set(toLatin1(key), value)
  }

  #keyBytes(key: K, timestamp: number, side: JoinSide): Buffer {
    return encodeJoinKey(toBytes(this.#key, key, this.#context.changelogTopic), timestamp, side)
  }
}

export function encodeJoinKey(key: Buffer, timestamp: number, side: JoinSide): Buffer {
  return Buffer.concat([longBytes(timestamp), Buffer.from([side === 'left' ? 1 : 0]), key])
}

export function decodeJoinKey(bytes: Buffer): { key: Buffer; timestamp: number; side: JoinSide } {
  return { key: bytes.subarray(9), timestamp: readLong(bytes, 0), side: bytes[8] === 1 ? 'left' : 'right' }
}

/** Prefixes a value with its side of the join. */
export function encodeSide(side: JoinSide, value: Buffer): Buffer {
  return Buffer.concat([Buffer.from([side === 'left' ? 1 : 0]), value])
}

function encodeList(entries: readonly Buffer[]): Buffer {
  const head = Buffer.alloc(5)
  head[0] = VARIABLE_SIZE
  head.writeInt32BE(entries.length, 1)
  const parts = entries.flatMap((entry) => {
    const length = Buffer.allocUnsafe(4)
    length.writeInt32BE(entry.length)
    return [length, entry]
  })
  return Buffer.concat([head, ...parts])
}

function decodeList(bytes: Buffer | undefined): Buffer[] {
  if (bytes === undefined) return []
  if (bytes[0] !== VARIABLE_SIZE) throw new DecodeError(`a list of unmatched records begins with ${bytes[0]}`)
  const entries: Buffer[] = []
  for (let at = 5; at + 4 <= bytes.length;) {
    const length = bytes.readInt32BE(at)
    entries.push(bytes.subarray(at + 4, at + 4 + length))
    at += 4 + length
  }
  return entries
}
