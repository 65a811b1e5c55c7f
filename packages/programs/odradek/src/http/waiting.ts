// Timers, backoff, and the browser events that end a wait early.

export interface Timers {
  /** Calls back after the delay. Returns a function that cancels the timer. */
  schedule(delayMs: number, callback: () => void): () => void
  /** At least 0 and less than 1. */
  random(): number
}

const BACKOFF_MS = 250
const BACKOFF_MS_MAX = 10_000
const RETRY_AFTER_MS_MAX = 3_600_000

export const realTimers: Timers = {
  schedule(delayMs, callback) {
    const timer = setTimeout(callback, delayMs)
    return () => clearTimeout(timer)
  },
  random: () => Math.random()
}

/** Exponential backoff, but at least `Retry-After`. Jitter keeps clients from reconnecting all at once. */
export function retryDelayMs(retry: { failures: number; retryAfterMs: number | undefined; random: number }): number {
  const { failures, retryAfterMs = 0, random } = retry
  const halfMs = Math.min(BACKOFF_MS * 2 ** failures, BACKOFF_MS_MAX) / 2
  return Math.max(halfMs, Math.min(retryAfterMs, RETRY_AFTER_MS_MAX)) + halfMs * random
}

/** Resolves early if the signal aborts. */
export async function sleep(timers: Timers, delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  let cancel = (): void => {}
  const slept = new Promise<void>((resolve) => {
    cancel = timers.schedule(delayMs, resolve)
  })
  await untilAborted(slept, signal).catch(cancel)
}

export function untilAborted<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => reject(signal?.reason)
    if (signal?.aborted) onAbort()
    signal?.addEventListener('abort', onAbort)
    void promise.then(resolve, reject).then(() => signal?.removeEventListener('abort', onAbort))
  })
}

/**
 * Calls back when the page comes online, becomes visible or is unfrozen: its connections may have died unnoticed.
 * Returns a function that unsubscribes. Outside a browser it does nothing.
 */
export function onPageWake(callback: () => void): () => void {
  const scope: object = globalThis
  const page: (EventTarget & { visibilityState: string }) | undefined = Reflect.get(scope, 'document')
  // Edge runtimes also have a global addEventListener, which they allow only at startup.
  const network = 'ononline' in scope ? (scope as Partial<EventTarget>) : undefined
  const onVisibilityChange = (): void => {
    if (page?.visibilityState === 'visible') callback()
  }
  const apply = (method: 'addEventListener' | 'removeEventListener'): void => {
    network?.[method]?.('online', callback)
    page?.[method]('resume', callback)
    page?.[method]('visibilitychange', onVisibilityChange)
  }
  apply('addEventListener')
  return () => apply('removeEventListener')
}
