// The common part of this package's stores: serdes and changelog.

import type { Serde } from '@odradek/client'
import type { RecordHeader } from '@odradek/protocol'
import { requireSynchronous } from '../errors.ts'
import { loadSchemas } from '../serdes/load-schemas.ts'
import { resolveSerde, type SerdeSource, toBytes } from '../serdes/serde-source.ts'
import { fromLatin1, toLatin1 } from './bytes.ts'
import type { ChangelogRecord, StateStore, StoreContext } from './state-store.ts'

export interface StoreSerdes<K, V> {
  readonly key?: SerdeSource<K>
  readonly value?: SerdeSource<V>
}

export interface KeyRange {
  readonly from: string
  has(key: string): boolean
}

/** The keys of a table's store, as Latin-1 strings of their bytes. */
export interface StoredKeys {
  /** At least the number of rows. */
  readonly sizeMax: number
  /** Reads no values. The timestamp is that of a versioned row, and otherwise -1. */
  entries(): IterableIterator<[text: string, timestamp: number]>
  read(text: string): unknown
  write(key: unknown): string
}

export abstract class StoreBase<K, V> implements StateStore {
  readonly name: string
  readonly #sources: StoreSerdes<K, V>
  #lastKey: K | undefined
  #lastText = ''
  protected context!: StoreContext
  protected keySerde!: Serde<K>
  protected valueSerde!: Serde<V>

  constructor(name: string, serdes: StoreSerdes<K, V>) {
    this.name = name
    this.#sources = serdes
  }

  init(context: StoreContext): void {
    this.context = context
    this.keySerde = resolveSerde(this.#sources.key, context.serdes, 'key')
    this.valueSerde = resolveSerde(this.#sources.value, context.serdes, 'value')
    this.open(context)
  }

  protected abstract open(context: StoreContext): void
  abstract restore(record: ChangelogRecord): void

  load(records: readonly Pick<ChangelogRecord, 'value'>[]): Promise<void> | undefined {
    return loadSchemas({ value: this.valueSerde }, this.context.changelogTopic, records)
  }

  protected keyBytes(key: K): Buffer {
    return toBytes(this.keySerde, key, this.context.changelogTopic)
  }

  /**
   * Operators read a key and then write it, so the last serialized key is cached, unless the key is an object, which
   * may have changed.
   */
  protected keyText(key: K): string {
    if (typeof key !== 'string' && typeof key !== 'number') return toLatin1(this.keyBytes(key))
    if (!Object.is(key, this.#lastKey)) {
      this.#lastText = toLatin1(this.keyBytes(key))
      this.#lastKey = key
    }
    return this.#lastText
  }

  /** The lowest key of a range, and a test for its keys. Both ends are included, and a missing end is open. */
  protected keyRange(first: K | undefined, last: K | undefined): KeyRange {
    const [from = '', to] = [first, last].map((key) =>
      key === undefined || key === null ? undefined : toLatin1(this.keyBytes(key))
    )
    return { from, has: (key) => key >= from && (to === undefined || key <= to) }
  }

  protected keyFrom(bytes: Buffer): K {
    return this.keySerde.deserialize(bytes, this.context.changelogTopic)
  }

  protected withKeySerde(keys: Pick<StoredKeys, 'sizeMax' | 'entries'>): StoredKeys {
    return { ...keys, read: (text) => this.keyFrom(fromLatin1(text)), write: (key) => this.keyText(key as K) }
  }

  protected valueBytes(value: V): Buffer {
    return toBytes(this.valueSerde, value, this.context.changelogTopic)
  }

  protected valueFrom(bytes: Buffer): V {
    return requireSynchronous(this.valueSerde.deserialize(bytes, this.context.changelogTopic), 'a serde')
  }

  protected log(key: Buffer, value: Buffer | null, timestamp?: number, headers?: readonly RecordHeader[]): void {
    this.context.log(key, value, timestamp ?? this.context.record().timestamp, headers)
  }
}
