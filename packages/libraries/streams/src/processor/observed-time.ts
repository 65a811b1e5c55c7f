// The largest timestamp that an operator has seen, stored in the metadata of the committed offsets. Java loses this time
// on a restart or rebalance, so a late record can reopen a closed window there, and a second, incorrect final result
// follows the correct one.
import { crc32c } from '@odradek/base'
import type { TaskContext } from './types.ts'

/** Offset metadata is limited to 4,096 characters by default, and each entry takes 30. */
const METADATA_ENTRIES_MAX = 32

/** Starts the names of the metadata entries that are omitted when the metadata is too long. */
export const OPTIONAL_PREFIX = '#?'

export function isOptional(name: string): boolean {
  return name.startsWith(OPTIONAL_PREFIX)
}

export class ObservedTime {
  readonly #metadata: Map<string, number>
  readonly #key: string
  readonly #seenKey: string
  readonly #context: { readonly watermark?: number }
  #value: number
  /** The largest timestamp, which `value` follows as far as the watermark allows. */
  #seen: number
  #isStored: boolean | undefined

  constructor(
    context: Pick<TaskContext, 'metadata' | 'nodeName'> & { readonly watermark?: number },
    store: string,
    { optional = false } = {}
  ) {
    const { metadata, nodeName } = context
    this.#context = context
    this.#metadata = metadata
    // The streams of a cogroup share a store, but each has its own time. Store names cannot contain #, so the key is
    // unique.
    this.#key = (optional ? OPTIONAL_PREFIX : '#') + crc32c(Buffer.from(`${store} ${nodeName}`)).toString(16)
    this.#value = metadata.get(this.#key) ?? -1
    this.#seenKey = `${OPTIONAL_PREFIX}${this.#key}`
    this.#seen = metadata.get(this.#seenKey) ?? -1
  }

  /** -1 before the first record. */
  get value(): number {
    return this.#value
  }

  advance(timestamp: number): void {
    const { watermark = Number.POSITIVE_INFINITY } = this.#context
    if (timestamp > this.#seen) {
      this.#seen = timestamp
      if (timestamp > watermark) this.#metadata.set(this.#seenKey, timestamp)
    }
    const time = Math.min(this.#seen, watermark)
    if (time <= this.#value) return
    this.#value = time
    this.#isStored ??= this.#hasRoom()
    if (this.#isStored) this.#metadata.set(this.#key, time)
  }

  #hasRoom(): boolean {
    if (isOptional(this.#key) || this.#metadata.has(this.#key)) return true
    return [...this.#metadata.keys()].filter((name) => !isOptional(name)).length < METADATA_ENTRIES_MAX
  }
}
