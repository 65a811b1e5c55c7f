// Decides how many jobs a worker may lock beyond its free handlers. It prefetches none, unless jobs are so short that
// the broker round trip would dominate. Then it prefetches as many as it finishes in 20 ms, but never more than it has
// just finished.

const HORIZON_MS = 20
/** The moving average of the job duration covers about this many jobs. */
const MEMORY = 100

export class Prefetch {
  readonly #concurrency: number
  readonly #max: number
  #finished = 0
  #meanMs = 0

  constructor({ concurrency, prefetchMax }: { concurrency: number; prefetchMax: number }) {
    this.#concurrency = concurrency
    this.#max = prefetchMax
  }

  get size(): number {
    if (this.#meanMs > HORIZON_MS) return 0

    const withinHorizon = Math.floor((HORIZON_MS * this.#concurrency) / this.#meanMs)
    return Math.min(this.#max, this.#finished, withinHorizon)
  }

  onFinished(durationMs: number): void {
    this.#finished++
    this.#meanMs += (durationMs - this.#meanMs) / Math.min(this.#finished, MEMORY)
  }

  /** Forgets the jobs so far, because the next ones may be of another kind. */
  reset(): void {
    this.#finished = 0
  }
}
