// Buffers the records of a stream in timestamp order, until the joined table has caught up.
import type { Serde } from '@odradek/client'
import type { RecordBytes, RecordContext, StreamRecord } from '../processor/record.ts'
import { resolveSerde, type SerdeSource, toBytes } from '../serdes/serde-source.ts'
import { fromLatin1, intText, longBytes, longIn, longText, toLatin1 } from './bytes.ts'
import { FieldReader, FieldWriter, intBytes, measureContext, sized } from './record-context.ts'
import type { SortedBytes } from './sorted-bytes.ts'
import type { ChangelogRecord, StateStore, StoreContext } from './state-store.ts'

/** First byte of the keys in the changelog. */
const TIME_FIRST = '\0'

export class TimeOrderedBuffer<K, V> implements StateStore {
  readonly name: string
  readonly #sources: { readonly key: SerdeSource<K>; readonly value: SerdeSource<V> }
  #context!: StoreContext
  #map!: SortedBytes
  #key!: Serde<K>
  #value!: Serde<V>
  #sequence = 0

  constructor(name: string, serdes: { readonly key: SerdeSource<K>; readonly value: SerdeSource<V> }) {
    this.name = name
    this.#sources = serdes
  }

  init(context: StoreContext): void {
    this.#context = context
    this.#map = context.open()
    this.#key = resolveSerde(this.#sources.key, context.serdes, 'key')
    this.#value = resolveSerde(this.#sources.value, context.serdes, 'value')
  }

  put(time: number, { key, value }: StreamRecord, context: RecordContext): void {
    const topic = this.#context.changelogTopic
    const prefix = TIME_FIRST + longText(time) + toLatin1(toBytes(this.#key, key as K, topic))
    // The sequence restarts with the process, so a buffer on disk may already contain the next number.
    do this.#sequence = (this.#sequence + 1) & 0x7fffffff
    while (this.#map.get(prefix + intText(this.#sequence)) !== undefined)
    const text = prefix + intText(this.#sequence)
    const none = intBytes(-1)
    const stored = Buffer.concat([
      new FieldWriter(measureContext(context)).context(context).finish(),
      none,
      none,
      ...sized(toBytes(this.#value, value as V, topic)),
      longBytes(0)
    ])
    this.#map.set(text, stored)
    this.#context.log(fromLatin1(text), stored, null)
  }

  /** Removes the records up to `time`, the oldest first. Yields after each `take`. */
  *takeUntil(
    time: number,
    take: (key: K, value: V, context: RecordContext, bytes: RecordBytes) => void
  ): Generator<void> {
    const topic = this.#context.changelogTopic
    for (const [entry, bytes] of this.#map.entries()) {
      if (longIn(entry, 1) > time) return
      const reader = new FieldReader(bytes)
      const context = reader.context()
      reader.sized()
      reader.sized()
      const raw = { key: fromLatin1(entry.slice(9, -4)), value: reader.sized() as Buffer }
      yield take(this.#key.deserialize(raw.key, topic), this.#value.deserialize(raw.value, topic), context, raw)
      this.#map.delete(entry)
      this.#context.log(fromLatin1(entry), null, null)
    }
  }

  restore({ key, value }: ChangelogRecord): void {
    const text = toLatin1(key)
    if (value === null) this.#map.delete(text)
    else this.#map.set(text, value)
    this.#sequence = Math.max(this.#sequence, key.readInt32BE(key.length - 4))
  }
}
