// A token bucket for each caller, stored as the time at which it is full again. A request is admitted while the
// bucket has one unit left, and may overdraw it, so a body larger than the burst is possible and is paid for afterwards.
import { Lru } from '@odradek/base'
import { HttpError } from '@odradek/http'
import type { Clock } from '@odradek/world'
import type { RestSettings } from '../settings.ts'

type RateSetting = 'rate.limit.requests.per.second' | 'rate.limit.bytes.per.second'

/** The least recently active callers beyond this budget get a full bucket. */
const MEMORY_BYTES_MAX = 16 << 20
const ENTRY_BYTES = 128
/** Absorbs the rounding errors of adding fractions of a millisecond. */
const TOLERANCE_MS = 0.001

class RateLimited extends HttpError {
  override readonly code = 'RATE_LIMITED'
}

export class RateLimits {
  readonly #requests: Buckets
  readonly #bytes: Buckets

  constructor(settings: RestSettings, clock: Pick<Clock, 'monotonicMs'>) {
    this.#requests = new Buckets('rate.limit.requests.per.second', settings, clock)
    this.#bytes = new Buckets('rate.limit.bytes.per.second', settings, clock)
  }

  /** Counts a request, or throws status 429. A rejected request costs nothing. Sent bytes never block a read. */
  admit(caller: string, { hasBody }: { readonly hasBody: boolean }): void {
    const isBytes = hasBody && this.#bytes.waitMs(caller) > this.#requests.waitMs(caller)
    const buckets = isBytes ? this.#bytes : this.#requests
    const seconds = Math.ceil(buckets.waitMs(caller) / 1000)
    if (seconds > 0) {
      const message = `The caller has exceeded ${buckets.setting}. Retry in ${seconds} s`
      throw new RateLimited(429, message, { 'retry-after': String(seconds) })
    }
    this.#requests.charge(caller, 1)
  }

  chargeBytes(caller: string, bytes: number): void {
    this.#bytes.charge(caller, bytes)
  }
}

class Buckets {
  readonly setting: RateSetting
  readonly #perSecond: number
  readonly #burstMs: number
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #fullAtMs = new Lru<string, number>(MEMORY_BYTES_MAX)

  constructor(setting: RateSetting, settings: RestSettings, clock: Pick<Clock, 'monotonicMs'>) {
    this.setting = setting
    this.#perSecond = settings[setting]
    this.#burstMs = settings['rate.limit.burst.seconds'] * 1000
    this.#clock = clock
  }

  waitMs(caller: string): number {
    const fullAtMs = this.#fullAtMs.get(caller)
    if (fullAtMs === undefined) return 0
    return Math.max(0, fullAtMs + 1000 / this.#perSecond - this.#burstMs - this.#clock.monotonicMs() - TOLERANCE_MS)
  }

  charge(caller: string, units: number): void {
    if (this.#perSecond === 0) return
    const fromMs = Math.max(this.#fullAtMs.get(caller) ?? 0, this.#clock.monotonicMs())
    this.#fullAtMs.set(caller, fromMs + (units * 1000) / this.#perSecond, ENTRY_BYTES + caller.length)
  }
}
