// The records of one poll. Iterating over them marks them as finished: each record when the next one is requested, and
// all of them when the iteration completes. A `break` or an error leaves the current record unfinished. Records that
// are never iterated are finished by the next poll.
import { partitionKey, type TopicPartition } from '../types.ts'
import type { PartitionState } from './fetch/partition-state.ts'
import type { ConsumerRecord } from './record.ts'
import type { SkippedOffsets } from './types.ts'

/** A range of one partition's records in a poll's array, from index `from` (inclusive) to `to` (exclusive). */
export interface RecordRange {
  readonly state: PartitionState
  readonly from: number
  readonly to: number
}

/** Filters `records` in place, and returns their new ranges. */
export function keepRecords<R>(
  records: R[],
  taken: readonly RecordRange[],
  isKept: (record: R, state: PartitionState) => boolean
): RecordRange[] {
  const all = records.splice(0)
  return taken.flatMap(({ state, from, to }) => {
    const start = records.length
    for (let at = from; at < to; at++) {
      if (isKept(all[at], state)) records.push(all[at])
    }
    return records.length === start ? [] : { state, from: start, to: records.length }
  })
}

/** The state of a loop over the records of one poll. It does not refer to them, so that it keeps no batch in memory. */
const loops = new WeakMap<object, { isRunning: boolean }>()

/** Returns a function that lists `item` while a loop has started to iterate over `records`, and has not ended. */
export function listWhileIterated<T>(records: object, item: T): () => T[] {
  const loop = { isRunning: false }
  loops.set(records, loop)
  return () => (loop.isRunning ? [item] : [])
}

/** The property of a poll's records that is true if the last loop over them has not received all of them. */
export const HAS_UNFINISHED_LOOP = Symbol('hasUnfinishedLoop')

export class ConsumerRecords<K = Buffer, V = Buffer> implements Iterable<ConsumerRecord<K, V>> {
  /** The offset ranges that this poll skipped because they contain only transaction markers or aborted records. */
  readonly skipped: readonly SkippedOffsets[]
  readonly #records: readonly ConsumerRecord<K, V>[]
  readonly #taken: readonly RecordRange[]
  readonly #versions: readonly number[]
  #byPartition: Map<string, RecordRange[]> | undefined
  #hasUnfinishedLoop = false

  constructor(
    records: readonly ConsumerRecord<K, V>[],
    taken: readonly RecordRange[],
    skipped: readonly SkippedOffsets[] = []
  ) {
    this.skipped = skipped
    this.#records = records
    this.#taken = taken
    this.#versions = taken.map(({ state }) => state.version)
  }

  get count(): number {
    return this.#records.length
  }

  get isEmpty(): boolean {
    return this.#records.length === 0
  }

  /** @internal */
  get [HAS_UNFINISHED_LOOP](): boolean {
    return this.#hasUnfinishedLoop
  }

  get partitions(): TopicPartition[] {
    return [...new Set(this.#taken.map(({ state }) => state))].map(({ topic, partition }) => ({ topic, partition }))
  }

  /** The records of one partition, in order. */
  records({ topic, partition }: TopicPartition): ConsumerRecord<K, V>[] {
    this.#byPartition ??= Map.groupBy(this.#taken, ({ state }) => state.key)
    const ranges = this.#byPartition.get(partitionKey(topic, partition)) ?? []
    return ranges.flatMap(({ from, to }) => this.#records.slice(from, to))
  }

  toArray(): ConsumerRecord<K, V>[] {
    this.#hasUnfinishedLoop = false
    return [...this.#records]
  }

  *[Symbol.iterator](): Generator<ConsumerRecord<K, V>, void, undefined> {
    const records = this.#records
    let at = 0
    const loop = loops.get(this)
    if (loop !== undefined) loop.isRunning = true
    try {
      for (; at < records.length; at++) {
        this.#hasUnfinishedLoop = at + 1 < records.length
        yield records[at]
      }
    } finally {
      if (loop !== undefined) loop.isRunning = false
      this.#finish(at)
    }
  }

  /** Marks the records before index `at` as finished. */
  #finish(at: number): void {
    this.#taken.forEach(({ state, from, to }, index) => {
      if (from >= at || state.version !== this.#versions[index]) return
      state.unfinished.finishUpTo(this.#records[Math.min(at, to) - 1].offset)
      if (at < to) state.unfinished.addFirst(this.#records[at].offset)
    })
  }
}
