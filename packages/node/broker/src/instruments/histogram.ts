// Percentiles of durations of the last one to two minutes: exponential buckets with eight steps for each doubling, so
// that a value is exact within 6 %. Recording touches two numbers and allocates nothing; there is one writer, the event
// loop.

/** The number of steps for each doubling. */
const STEP_BITS = 3
const STEPS = 1 << STEP_BITS
/** Up to 2^31 µs or 35 minutes; longer times count as this. */
const BUCKETS = (31 - STEP_BITS + 1) * STEPS
const VALUE_MAX = 0x7fffffff
const WINDOW_MS = 60_000

export class Histogram {
  count = 0
  #current = new Uint32Array(BUCKETS)
  #previous = new Uint32Array(BUCKETS)
  #windowEndMs = 0
  readonly #whole: Histogram | undefined

  /** Each value is also recorded in `whole`. */
  constructor(whole?: Histogram) {
    this.#whole = whole
  }

  /** Records a duration in ms; `nowMs` is the time of the clock for `quantiles`. */
  record(durationMs: number, nowMs: number): void {
    if (nowMs >= this.#windowEndMs) this.#rotate(nowMs)
    this.count++
    this.#current[bucketIndex(durationMs * 1000)]++
    this.#whole?.record(durationMs, nowMs)
  }

  /** Records a whole number, such as bytes, in place of microseconds. */
  recordAmount(amount: number, nowMs: number): void {
    this.record((amount + 0.5) / 1000, nowMs)
  }

  /** The number of values that `quantiles` covers. */
  recentCount(nowMs: number): number {
    if (nowMs >= this.#windowEndMs) this.#rotate(nowMs)
    let total = 0
    for (let bucket = 0; bucket < BUCKETS; bucket++) total += this.#current[bucket] + this.#previous[bucket]
    return total
  }

  /**
   * One value in ms for each of `quantiles`, which must ascend; 0 without recent values. `zeros` are values that were
   * not recorded.
   */
  quantiles(quantiles: readonly number[], nowMs: number, zeros = 0): number[] {
    const total = this.recentCount(nowMs) + zeros
    const values: number[] = []
    let seen = zeros
    let bucket = -1
    for (const quantile of quantiles) {
      while (bucket < BUCKETS - 1 && (bucket < 0 || seen < quantile * total)) {
        bucket++
        seen += this.#current[bucket] + this.#previous[bucket]
      }
      values.push(total === 0 ? 0 : bucketMidpoint(bucket) / 1000)
    }
    return values
  }

  #rotate(nowMs: number): void {
    const isNext = nowMs < this.#windowEndMs + WINDOW_MS
    const emptied = this.#previous
    this.#previous = this.#current
    this.#current = emptied.fill(0)
    if (!isNext) this.#previous.fill(0)
    // All histograms have the same windows, so that their counts can be compared.
    this.#windowEndMs = (Math.floor(nowMs / WINDOW_MS) + 1) * WINDOW_MS
  }
}

function bucketIndex(micros: number): number {
  const value = micros >= VALUE_MAX ? VALUE_MAX : micros | 0
  if (value < STEPS) return Math.max(0, value)
  const shift = 31 - Math.clz32(value) - STEP_BITS
  return shift * STEPS + (value >> shift)
}

function bucketMidpoint(bucket: number): number {
  if (bucket < 2 * STEPS) return bucket
  const shift = Math.floor(bucket / STEPS) - 1
  return (bucket - shift * STEPS + 0.5) * 2 ** shift
}
