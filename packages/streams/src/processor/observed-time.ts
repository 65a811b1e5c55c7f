// The largest timestamp that a window aggregation has seen, stored in the metadata of the committed offsets. Java loses
// this time on a restart or rebalance, so a late record can reopen a closed window there, and a second, incorrect final
// result follows the correct one.
import { crc32c } from '@odradek/base'
import type { TaskContext } from './types.ts'

/** Offset metadata is limited to 4,096 characters by default, and each entry takes 30. */
const METADATA_ENTRIES_MAX = 32

export class ObservedTime {
  readonly #metadata: Map<string, number>
  readonly #key: string
  #value: number

  constructor({ metadata, nodeName }: Pick<TaskContext, 'metadata' | 'nodeName'>, store: string) {
    this.#metadata = metadata
    // The streams of a cogroup share a store, but each has its own time. Store names cannot contain #, so the key is
    // unique.
    this.#key = `#${crc32c(Buffer.from(`${store} ${nodeName}`)).toString(16)}`
    this.#value = metadata.get(this.#key) ?? -1
  }

  /** -1 before the first record. */
  get value(): number {
    return this.#value
  }

  advance(time: number): void {
    if (time <= this.#value) return
    this.#value = time
    if (this.#metadata.size < METADATA_ENTRIES_MAX || this.#metadata.has(this.#key)) this.#metadata.set(this.#key, time)
  }
}
