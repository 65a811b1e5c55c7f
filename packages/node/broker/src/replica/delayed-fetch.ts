// A fetch that waits for enough data. Partitions report new readable bytes to it. It completes once: when there is
// enough data, when a partition changes, or when its time is over. It does not poll and reads no data itself.
import { type Deadline, type Deadlines, NOT_QUEUED } from '../replica/deadlines.ts'

/**
 * The end of the readable records for followers, for consumers, and for consumers that read only committed
 * transactions.
 */
export type ReadableEnd = 'logEnd' | 'highWatermark' | 'lastStableOffset'

/** A partition that notifies its waiting fetches. */
export interface FetchSource {
  readonly fetchWaiters: Set<DelayedFetch>
}

/** The waiting fetches of one broker. */
export interface WaitingFetches {
  readonly deadlines: Deadlines<DelayedFetch>
  /** The number of waits that timed out, by kind of reader. */
  readonly expired: { consumer: number; follower: number; share: number }
}

export interface FetchWait {
  readonly partitions: readonly FetchSource[]
  readonly missingBytes: number
  readonly end: ReadableEnd
  readonly atMs: number
  /** It is a ShareFetch. */
  readonly isShared?: boolean
  readonly onDone: () => void
}

/**
 * The fetch is its own entry in the deadline queue, and has no timer. Every object that survives a wait makes V8's full
 * garbage collections more frequent (see parking.ts).
 */
export class DelayedFetch implements Deadline {
  readonly isShared: boolean
  readonly end: ReadableEnd
  readonly atMs: number
  /** Its index in the queue of deadlines. */
  position = NOT_QUEUED
  readonly #all: WaitingFetches
  #missingBytes: number
  /** Undefined once the fetch is done, so that a session that still refers to it holds no request. */
  #onDone: (() => void) | undefined
  readonly #sources: FetchSource[]

  constructor(all: WaitingFetches, wait: FetchWait) {
    this.#all = all
    this.#missingBytes = wait.missingBytes
    this.end = wait.end
    this.atMs = wait.atMs
    this.isShared = wait.isShared === true
    this.#onDone = wait.onDone
    this.#sources = wait.partitions.slice()
    for (const source of this.#sources) source.fetchWaiters.add(this)
    all.deadlines.add(this)
  }

  get isDone(): boolean {
    return this.#onDone === undefined
  }

  get takesAnyRecord(): boolean {
    return this.#missingBytes <= 1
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

  onExpired(): void {
    const reader = this.end === 'logEnd' ? 'follower' : 'consumer'
    this.#all.expired[this.isShared ? 'share' : reader]++
    this.finish()
  }

  /** Completes the fetch with the available data. */
  finish(): void {
    const onDone = this.#onDone
    this.abandon()
    onDone?.()
  }

  /** Drops the fetch without a response, because its client has disconnected, so that nothing refers to it. */
  abandon(): void {
    this.#onDone = undefined
    this.#all.deadlines.remove(this)
    while (this.#sources.length > 0) this.#sources.pop()?.fetchWaiters.delete(this)
  }
}
