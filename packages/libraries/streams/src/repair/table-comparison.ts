// Finds the rows of a store whose keys have no record in a partition of its topic. It changes nothing.
//
// The store must get no record of that partition meanwhile. Its keys are compared in passes of bounded size, and each
// pass reads the whole partition. docs/internals/streams-state.md says why no live key can be overlooked.
import type { Semaphore } from '@odradek/base'
import { type Consumer, type ConsumerRecord, KafkaError, type Serde, type TopicPartition } from '@odradek/client'
import { partitionKey, readRanges, watchRemovals } from '@odradek/client/internal'
import { ErrorCode } from '@odradek/protocol'
import { requireSynchronous } from '../errors.ts'
import { loadSchemas } from '../serdes/load-schemas.ts'
import type { StoredKeys } from '../state/store-base.ts'
import type { TimeSlices } from '../thread/time-slices.ts'
import { KeyMarks, Mark } from './key-marks.ts'

export interface ComparisonOptions extends TopicPartition {
  /** The next offset that the table needs. */
  readonly offset: number
  readonly keySerde: Serde<unknown>
  readonly createConsumer: () => Consumer
  /** Limits the number of partitions that are read at once. */
  readonly readers: Semaphore
  readonly slices: Pick<TimeSlices, 'isSliceOver' | 'yield'>
  /** Aborted before the store is closed. */
  readonly signal: AbortSignal
  readonly passKeysMax?: number
}

export interface MissingRow {
  /** Undefined if the stored key cannot be read, or if a delete would write other bytes and miss the row. */
  readonly key: { readonly value: unknown; readonly text: string } | undefined
  /** The timestamp of a versioned row; otherwise -1. */
  readonly timestamp: number
}

/** The marks of one pass take 48 MB. */
const PASS_KEYS_MAX = 4_000_000
const ROUNDS_MAX = 100

export class TableComparison {
  /** The offset up to which the partition has been read. */
  endOffset = 0
  /** The offset after the last unread tombstone that is all that the topic still has of a row; 0 without one. */
  awaitedOffset = 0
  /** A record's key could not be read, so it may belong to any row. */
  hasUnreadableKeys = false
  readonly #options: ComparisonOptions

  constructor(options: ComparisonOptions) {
    this.#options = options
  }

  /** Yields the missing rows of each pass. The caller may delete the rows that it has received. */
  async *passes(store: StoredKeys): AsyncGenerator<AsyncGenerator<MissingRow>> {
    const { readers, signal, passKeysMax = PASS_KEYS_MAX } = this.#options
    const [added, judged] = [store.entries(), store.entries()]
    try {
      for (let isLast = false; !isLast;) {
        const pass = await readers.run(async () => {
          signal.throwIfAborted()
          const marks = new KeyMarks(Math.min(passKeysMax, 2 * store.sizeMax + 2))
          const count = await this.#addKeys(store, added, marks)
          return { marks, count, tombstoneEnd: count === 0 ? 0 : await this.#markKeys(store, marks) }
        })
        isLast = pass.marks.room >= 2
        yield this.#findMissing(store, judged, pass)
        signal.throwIfAborted()
      }
    } finally {
      added.return?.()
      judged.return?.()
    }
  }

  /** Adds each key as it is stored, and as the serde would write it today. Returns the number of rows. */
  async #addKeys(store: StoredKeys, entries: Entries, marks: KeyMarks): Promise<number> {
    let count = 0
    for (; marks.room >= 2; count++) {
      if (this.#options.slices.isSliceOver()) await this.#yield()
      const next = entries.next()
      if (next.done) break
      const [text] = next.value
      marks.add(text)
      const rewritten = rewriteKey(store, text)?.text ?? text
      if (rewritten !== text) marks.add(rewritten)
    }
    return count
  }

  /** Returns the offset after the last tombstone that was the first record of its key. */
  async #markKeys(store: StoredKeys, marks: KeyMarks): Promise<number> {
    let tombstoneEnd = 0
    for await (const records of this.#readPartition()) {
      this.#options.signal.throwIfAborted()
      for (const record of records) {
        if (this.#options.slices.isSliceOver()) await this.#yield()
        const text = this.#readKey(store, record)
        if (text === undefined) continue
        if (record.rawValue !== null) marks.raise(text, Mark.VALUE)
        else if (marks.raise(text, Mark.TOMBSTONE)) tombstoneEnd = record.offset + 1
      }
    }
    return tombstoneEnd
  }

  /**
   * While a range is read, compaction can remove a key's record in favor of one beyond the range. So each round
   * continues to the new end of the log, until a round meets no gap.
   */
  async *#readPartition(): AsyncGenerator<readonly ConsumerRecord[]> {
    const { topic, partition, offset, keySerde, signal } = this.#options
    const target = { topic, partition }
    await using consumer = this.#options.createConsumer()
    const takeSpans = watchRemovals(consumer)
    let [start] = (await consumer.beginningOffsets([target], { signal })).values()

    for (let round = 0; round < ROUNDS_MAX; round++) {
      const [logEnd] = (await consumer.endOffsets([target], { signal })).values()
      const end = Math.max(logEnd, offset)
      let hasGap = false
      for await (const records of readRanges(consumer, [{ ...target, start, end }], { signal, includesLater: true })) {
        if (takeSpans(target).some(({ gapOffset }) => gapOffset !== undefined)) hasGap = true
        await loadSchemas({ key: keySerde }, topic, records)
        yield records
      }
      this.endOffset = end
      if (!hasGap) return
      start = await consumer.position(target, { signal })
    }
    const message = `Compaction has overtaken the reader of ${partitionKey(topic, partition)} ${ROUNDS_MAX} times`
    throw new KafkaError(ErrorCode.REQUEST_TIMED_OUT, { message, retriable: true })
  }

  /** The bytes under which the store keeps the record's row. They can differ from those in the topic. */
  #readKey(store: StoredKeys, { rawKey, headers }: ConsumerRecord): string | undefined {
    const { keySerde, topic } = this.#options
    if (rawKey === null) return undefined
    try {
      const bytes = keySerde.withHeaders?.(rawKey, headers, 'key') ?? rawKey
      const key = requireSynchronous(keySerde.deserialize(bytes, topic), 'a serde')
      return key === null || key === undefined ? undefined : store.write(key)
    } catch {
      this.hasUnreadableKeys = true
      return undefined
    }
  }

  async *#findMissing(store: StoredKeys, entries: Entries, pass: Pass): AsyncGenerator<MissingRow> {
    const { marks, count, tombstoneEnd } = pass
    for (let index = 0; index < count; index++) {
      if (this.#options.slices.isSliceOver()) await this.#yield()
      this.#options.signal.throwIfAborted()
      const next = entries.next()
      if (next.done) return
      const [text, timestamp] = next.value
      const mark = marks.get(text)
      if (mark === undefined || mark === Mark.VALUE) continue

      const key = rewriteKey(store, text)
      const best = Math.max(mark, marks.get(key?.text ?? text) ?? Mark.VALUE)
      if (best === Mark.TOMBSTONE) this.awaitedOffset = Math.max(this.awaitedOffset, tombstoneEnd)
      if (best === Mark.NOTHING) yield { key: key?.text === text ? key : undefined, timestamp }
    }
  }

  async #yield(): Promise<void> {
    await this.#options.slices.yield()
    this.#options.signal.throwIfAborted()
  }
}

type Entries = ReturnType<StoredKeys['entries']>

interface Pass {
  readonly marks: KeyMarks
  /** The number of rows. */
  readonly count: number
  readonly tombstoneEnd: number
}

function rewriteKey(store: StoredKeys, text: string): MissingRow['key'] {
  try {
    const value = store.read(text)
    return { value, text: store.write(value) }
  } catch {
    return undefined
  }
}
