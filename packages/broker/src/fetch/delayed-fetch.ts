// A fetch that waits for enough data. Partitions report new readable bytes to it. It completes once: when there is enough data, when a
// partition changes, or when its time is over. It does not poll and reads no data itself.
import type { TimerHandle } from '@odradek/world'

/** The end of the readable records for followers, for consumers, and for consumers that read only committed transactions. */
export type ReadableEnd = 'logEnd' | 'highWatermark' | 'lastStableOffset'

/** A partition that notifies its waiting fetches. */
export interface FetchSource {
  readonly fetchWaiters: Set<DelayedFetch>
}

export class DelayedFetch {
  readonly isShared: boolean
  readonly end: ReadableEnd
  #missingBytes: number
  /** Undefined once the fetch is done, so that a session that still refers to it holds no request. */
  #onDone: (() => void) | undefined
  readonly #sources: FetchSource[] = []
  timer: TimerHandle | undefined

  constructor(options: { missingBytes: number; end: ReadableEnd; isShared?: boolean; onDone: () => void }) {
    this.#missingBytes = options.missingBytes
    this.end = options.end
    this.isShared = options.isShared === true
    this.#onDone = options.onDone
  }

  get isDone(): boolean {
    return this.#onDone === undefined
  }

  watch(source: FetchSource): void {
    this.#sources.push(source)
    source.fetchWaiters.add(this)
  }

  /** `bytes` more can be read in a watched partition. */
  onReadable(bytes: number): void {
    this.#missingBytes -= bytes
    if (this.#missingBytes <= 0) this.finish()
  }

  /** Completes the fetch with the available data. */
  finish(): void {
    const onDone = this.#onDone
    this.abandon()
    onDone?.()
  }

  /** Drops the fetch without an answer, because its client has disconnected, so that nothing refers to it. */
  abandon(): void {
    this.#onDone = undefined
    this.timer?.cancel()
    for (const source of this.#sources) source.fetchWaiters.delete(this)
    this.#sources.length = 0
  }
}
