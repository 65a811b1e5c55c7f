// Sizes the transactions that retry or remove failed jobs. An open transaction delays all newer jobs, and the
// coordinator aborts it at its timeout, so a quota or a slow link needs smaller ones.
import type { World } from '@odradek/world'

const RECORDS_MAX = 1000
const BYTES_MAX = 256 * 1024
/** Short, because the open transaction of a crashed caller blocks newer jobs until it times out. */
const TIMEOUT_MS = 10_000
/** Below the 15 minutes that a broker allows by default. */
export const TRANSACTION_TIMEOUT_MS_MAX = 640_000
const SLOW_MS = 2000
/** Approximately the size of a resolution record, or of the headers that a written job gains. */
export const OVERHEAD_BYTES = 100

export class Pacing {
  readonly #clock: World['clock']
  #bytesMax = BYTES_MAX
  #timeoutMs = TIMEOUT_MS

  constructor(clock: World['clock']) {
    this.#clock = clock
  }

  /** For the next producer. It doubles after each timeout, because a single job cannot be split. */
  get transactionTimeoutMs(): number {
    return this.#timeoutMs
  }

  /** Yields the items of each transaction. */
  async *inChunks<T>(items: AsyncIterable<T> | Iterable<T>, measure: (item: T) => number): AsyncGenerator<T[]> {
    let chunk: T[] = []
    let bytes = 0

    for await (const item of items) {
      chunk.push(item)
      bytes += measure(item)
      if (chunk.length < RECORDS_MAX && bytes < this.#bytesMax) continue

      yield chunk
      chunk = []
      bytes = 0
    }
    if (chunk.length > 0) yield chunk
  }

  /** Runs a transaction, and shrinks the following ones if it was slow. */
  async time(transaction: () => Promise<void>): Promise<void> {
    const startMs = this.#clock.monotonicMs()
    const elapsedMs = () => this.#clock.monotonicMs() - startMs
    try {
      await transaction()
    } catch (error) {
      if (elapsedMs() >= this.#timeoutMs) this.#timeoutMs = Math.min(2 * this.#timeoutMs, TRANSACTION_TIMEOUT_MS_MAX)
      throw error
    } finally {
      if (elapsedMs() > SLOW_MS) this.#bytesMax = Math.max(this.#bytesMax / 2, BYTES_MAX / 16)
    }
  }
}

export function measureRecord(record: {
  readonly key: Uint8Array | null
  readonly value: Uint8Array | null
  readonly headers: readonly { readonly key: string; readonly value: Uint8Array | null }[]
}): number {
  const headerBytes = record.headers.reduce((sum, { key, value }) => sum + key.length + (value?.length ?? 0), 0)
  return OVERHEAD_BYTES + (record.key?.length ?? 0) + (record.value?.length ?? 0) + headerBytes
}
