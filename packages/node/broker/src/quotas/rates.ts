// Rates as Kafka's quotas measure them: over the last `windows` sample windows of `windowMs` each. A client may
// therefore use, in one burst, the quota that it left unused during that time.

/** A throttle time is an int32. */
const DELAY_MAX_MS = 0x7fffffff

export interface RateWindows {
  /** quota.window.num */
  readonly windows: number
  readonly windowMs: number
}

/** A sum over a sliding set of time windows. */
export class Rate {
  readonly #shape: RateWindows
  readonly #sums: number[]
  #window = 0
  /** The start time of the oldest window that still counts. */
  #beganMs: number
  /** The most recent throttle time, and when it ends. */
  pause: { readonly ms: number; readonly endMs: number } | undefined

  constructor(shape: RateWindows, nowMs: number) {
    this.#shape = shape
    this.#sums = new Array<number>(shape.windows).fill(0)
    this.#window = Math.floor(nowMs / shape.windowMs)
    this.#beganMs = nowMs
  }

  record(amount: number, nowMs: number): void {
    this.#advance(nowMs)
    this.#sums[this.#window % this.#shape.windows] += amount
  }

  /** The amount for each second. */
  perSecond(nowMs: number): number {
    this.#advance(nowMs)
    const { windows, windowMs } = this.#shape
    // A new client is measured as if it had been idle for all windows but one.
    const elapsedMs = Math.max(nowMs - this.#beganMs, (windows - 1) * windowMs, 1)
    let sum = 0
    for (const part of this.#sums) sum += part
    return (sum / elapsedMs) * 1000
  }

  /** The time until the rate falls to `limit` a second; 0 when it is lower. */
  delayMs(limit: number, nowMs: number): number {
    const rate = this.perSecond(nowMs)
    const { windows, windowMs } = this.#shape
    const elapsedMs = Math.max(nowMs - this.#beganMs, (windows - 1) * windowMs, 1)
    return rate <= limit ? 0 : Math.min(DELAY_MAX_MS, Math.round(((rate - limit) / limit) * elapsedMs))
  }

  #advance(nowMs: number): void {
    const { windows, windowMs } = this.#shape
    const current = Math.floor(nowMs / windowMs)
    const passed = Math.min(current - this.#window, windows)
    for (let step = 1; step <= passed; step++) this.#sums[(this.#window + step) % windows] = 0
    this.#window = Math.max(this.#window, current)
    this.#beganMs = Math.max(this.#beganMs, (current - windows + 1) * windowMs)
  }
}

/**
 * The token bucket for controller mutations (KIP-599). A request is accepted while any tokens are left, and may
 * overdraw the bucket.
 */
export class MutationTokens {
  readonly #shape: RateWindows
  #tokens: number
  lastMs: number

  constructor(shape: RateWindows, limit: number, nowMs: number) {
    this.#shape = shape
    this.#tokens = this.#most(limit)
    this.lastMs = nowMs
  }

  /**
   * Call this before `take`. Otherwise the idle time before a request would pay for the request, bypassing the bucket's
   * capacity.
   */
  refill(limit: number, nowMs: number): void {
    this.#tokens = Math.min(this.#most(limit), this.#tokens + (Math.max(0, nowMs - this.lastMs) / 1000) * limit)
    this.lastMs = Math.max(this.lastMs, nowMs)
  }

  delayMs(limit: number, nowMs: number): number {
    this.refill(limit, nowMs)
    return this.#tokens >= 0 ? 0 : Math.min(DELAY_MAX_MS, Math.ceil((-this.#tokens / limit) * 1000))
  }

  get tokens(): number {
    return this.#tokens
  }

  take(amount: number): void {
    this.#tokens -= amount
  }

  #most(limit: number): number {
    return limit * ((this.#shape.windows * this.#shape.windowMs) / 1000)
  }
}
