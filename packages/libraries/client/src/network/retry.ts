// Sleep, backoff and retry helpers, each bounded by a deadline or a signal.
import { OdradekError } from '@odradek/base'
import { type Backoff, backoffMs, endsWithin, onAbort, sleep, unlessAborted, type World } from '@odradek/world'
import { type KafkaError, timedOut, toKafkaError } from '../errors.ts'

export { type Backoff, backoffMs, endsWithin, sleep, unlessAborted }

/**
 * Returns a controller that aborts when any of the signals does. Call `unlink` to release it. Some Node versions keep
 * the result of AbortSignal.any alive for as long as its sources exist.
 */
export function linked(...signals: readonly (AbortSignal | undefined)[]): {
  controller: AbortController
  unlink: () => void
} {
  const controller = new AbortController()
  const links = signals.map((signal) => onAbort(signal, () => controller.abort(signal?.reason)))
  const unlink = (): void => {
    for (const unlisten of links) unlisten()
  }
  return { controller, unlink }
}

export interface RetryOptions {
  readonly world: World
  /** The name of the operation for the error message. */
  readonly what: string
  readonly timeoutMs: number
  readonly signal?: AbortSignal
  /** The signal that aborts when the client closes, which also cancels the operation. */
  readonly closing?: AbortSignal
  readonly backoff: Backoff
  /** Default: until the deadline. */
  readonly retries?: number
  /** A failure after this long ends the call. Unlike `timeoutMs`, it never interrupts an attempt that is only slow. */
  readonly budgetMs?: number
  /** Subscribes to failures that a running attempt retries internally, which also count for `budgetMs`. */
  readonly onObstacle?: (listener: () => void) => () => void
  /**
   * Returns the cause to report if the deadline passes before any attempt has failed: the reason why the first attempt
   * is still waiting.
   */
  readonly obstacle?: () => KafkaError | undefined
  readonly onRetry?: (error: KafkaError) => void
}

/**
 * Runs `attempt` until it succeeds, fails with a non-retriable error, or times out. A timeout is REQUEST_TIMED_OUT with
 * the last failure as its cause. The signal that `attempt` gets aborts at the deadline, or with the caller's signal.
 */
export async function retrying<T>(
  options: RetryOptions,
  attempt: (signal: AbortSignal, failures: number) => Promise<T>
): Promise<T> {
  const { world, signal, closing, timeoutMs, backoff, retries = Infinity, budgetMs = Infinity } = options
  signal?.throwIfAborted()
  closing?.throwIfAborted()

  const { controller, unlink } = linked(signal, closing)
  let last: KafkaError | undefined
  const onDeadline = (): void => controller.abort(timedOut(options.what, timeoutMs, last ?? options.obstacle?.()))
  const timer = world.timers.schedule(timeoutMs, onDeadline)
  const budgetEndMs = world.clock.monotonicMs() + budgetMs
  const checkBudget = (cause = options.obstacle?.()): void => {
    if (world.clock.monotonicMs() >= budgetEndMs) controller.abort(timedOut(options.what, budgetMs, cause))
  }
  const unlisten = budgetMs === Infinity ? undefined : options.onObstacle?.(checkBudget)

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
      checkBudget(last)
      controller.signal.throwIfAborted()
      options.onRetry?.(last)
      const leftMs = Math.max(0, budgetEndMs - world.clock.monotonicMs()) + 1
      await sleep(world, Math.min(leftMs, backoffMs(backoff, failures, world)), controller.signal)
    }
  } finally {
    timer.cancel()
    unlink()
    unlisten?.()
  }
}
