// Sleep, backoff and retry helpers, each bounded by a deadline or a signal.
import { OdradekError } from '@odradek/base'
import { type Backoff, backoffMs, sleep, unlessAborted, type World } from '@odradek/world'
import { type KafkaError, timedOut, toKafkaError } from '../errors.ts'

export { type Backoff, backoffMs, sleep, unlessAborted }

/** Resolves to false when the promise has not settled within the timeout. */
export async function endsWithin(world: World, promise: Promise<unknown>, timeoutMs: number): Promise<boolean> {
  const { promise: over, resolve } = Promise.withResolvers<boolean>()
  const timer = world.timers.schedule(timeoutMs, () => resolve(false))
  try {
    return await Promise.race([promise.then(() => true), over])
  } finally {
    timer.cancel()
  }
}

/**
 * Aborts with the first of the signals. Some versions of Node keep the result of AbortSignal.any as long as its sources
 * exist, so this one is released by `unlink`.
 */
export function linked(...signals: readonly (AbortSignal | undefined)[]): {
  controller: AbortController
  unlink: () => void
} {
  const controller = new AbortController()
  const links = signals.flatMap((signal) =>
    signal === undefined ? [] : [{ signal, onAbort: () => controller.abort(signal.reason) }]
  )
  for (const { signal, onAbort } of links) {
    if (signal.aborted) onAbort()
    else signal.addEventListener('abort', onAbort, { once: true })
  }
  const unlink = (): void => {
    for (const { signal, onAbort } of links) signal.removeEventListener('abort', onAbort)
  }
  return { controller, unlink }
}

export interface RetryOptions {
  readonly world: World
  /** The name of the operation for the error message. */
  readonly what: string
  readonly timeoutMs: number
  readonly signal?: AbortSignal
  /** The client's own signal, which also ends the operation. */
  readonly closing?: AbortSignal
  readonly backoff: Backoff
  /** Default: until the deadline. */
  readonly retries?: number
  /**
   * The error to report when the deadline passes before the first attempt has failed: the reason why the attempt itself
   * was waiting.
   */
  readonly obstacle?: () => KafkaError | undefined
}

/**
 * Runs `attempt` until it succeeds, fails with a non-retriable error, or times out. A timeout is REQUEST_TIMED_OUT with
 * the last failure as its cause. The signal that `attempt` gets aborts at the deadline, or with the caller's signal.
 */
export async function retrying<T>(
  options: RetryOptions,
  attempt: (signal: AbortSignal, failures: number) => Promise<T>
): Promise<T> {
  const { world, signal, closing, timeoutMs, backoff, retries = Infinity } = options
  signal?.throwIfAborted()
  closing?.throwIfAborted()

  const { controller, unlink } = linked(signal, closing)
  let last: KafkaError | undefined
  const onDeadline = (): void => controller.abort(timedOut(options.what, timeoutMs, last ?? options.obstacle?.()))
  const timer = world.timers.schedule(timeoutMs, onDeadline)

  try {
    for (let failures = 0; ; failures++) {
      try {
        return await attempt(controller.signal, failures)
      } catch (error) {
        if (controller.signal.aborted) throw controller.signal.reason
        if (!(error instanceof OdradekError)) throw error
        last = toKafkaError(error)
        if (!last.retriable || failures >= retries) throw last
      }
      await sleep(world, backoffMs(backoff, failures, world), controller.signal)
    }
  } finally {
    timer.cancel()
    unlink()
  }
}
