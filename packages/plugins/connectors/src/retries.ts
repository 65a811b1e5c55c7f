// Counts a sink's failed attempts and computes the backoff. The worker does the waiting, so that the task stays in its
// consumer group. `max.retries` and `errors.retry.timeout` limit the retries, which are otherwise unlimited.

import { definePluginSettings, RetriableError, type Settings, setting } from '@odradek/connect'
import { type Backoff, type Clock, exactBackoffMs } from '@odradek/world'

const BACKOFF_MS_MAX = 60_000
/** An excessive Retry-After must not stall a task for days. */
const RETRY_AFTER_MS_MAX = 3_600_000

const retrySettings = definePluginSettings({
  'max.retries': {
    ...setting.int(undefined),
    doc: 'Maximum number of retries after a retriable error. Unlimited if unset.'
  },
  'retry.backoff.ms': { ...setting.long(1000), doc: 'The backoff before the first retry.' }
})

export const retryDefinitions = retrySettings.descriptions

export class Retries {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #retriesMax: number
  readonly #timeoutMs: number
  readonly #backoff: Backoff
  #failures = 0
  #firstFailureMs = 0

  constructor(clock: Pick<Clock, 'monotonicMs'>, settings: Settings, { isConstant = false } = {}) {
    this.#clock = clock
    this.#retriesMax = retrySettings.get(settings, 'max.retries') ?? Number.MAX_SAFE_INTEGER
    const timeoutMs = Number(settings['errors.retry.timeout'])
    this.#timeoutMs = timeoutMs > 0 ? timeoutMs : Number.POSITIVE_INFINITY
    const initialMs = Math.max(retrySettings.get(settings, 'retry.backoff.ms'), 1)
    this.#backoff = { initialMs, maxMs: isConstant ? initialMs : Math.max(initialMs, BACKOFF_MS_MAX) }
  }

  get failures(): number {
    return this.#failures
  }

  get isLimited(): boolean {
    return this.#retriesMax < Number.MAX_SAFE_INTEGER || Number.isFinite(this.#timeoutMs)
  }

  reset(): void {
    this.#failures = 0
  }

  /** Returns the error to throw: a RetriableError with its backoff, or a fatal error once the retries are exhausted. */
  afterFailure(error: RetriableError): Error {
    const nowMs = this.#clock.monotonicMs()
    if (this.#failures === 0) this.#firstFailureMs = nowMs
    const leftMs = this.#firstFailureMs + this.#timeoutMs - nowMs
    const retries = this.#failures++
    if (retries >= this.#retriesMax || leftMs <= 0) {
      const limit = leftMs <= 0 ? 'errors.retry.timeout' : 'max.retries'
      return new Error(`${error.message}; ${limit} ends the retries after ${retries}`, { cause: error })
    }
    const backoffMs = Math.min(exactBackoffMs(this.#backoff, retries), leftMs)
    const retryAfterMs = Math.max(backoffMs, Math.min(error.retryAfterMs ?? 0, RETRY_AFTER_MS_MAX))
    return new RetriableError(error.message, { cause: error.cause, retryAfterMs })
  }

  async attempt(call: () => Promise<void>): Promise<void> {
    try {
      await call()
    } catch (error) {
      throw error instanceof RetriableError ? this.afterFailure(error) : error
    }
    this.reset()
  }
}
