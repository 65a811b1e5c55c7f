// The largest timestamp that a window aggregation has seen, kept with the committed offsets. Java forgets it at a
// restart or a rebalance: a late record then reopens a closed window, and a second, wrong final result follows the
// right one.
import { crc32c } from '@odradek/base'
import type { TaskContext } from './types.ts'

/** The metadata of an offset has 4,096 characters by default, of which each time takes 30. */
const METADATA_ENTRIES_MAX = 32

export class ObservedTime {
  readonly #metadata: Map<string, number>
  readonly #key: string
  #value: number

  constructor({ metadata, nodeName }: Pick<TaskContext, 'metadata' | 'nodeName'>, store: string) {
    this.#metadata = metadata
    // The streams of a cogroup share a store, and each has its own time. No store has a # in its name.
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
