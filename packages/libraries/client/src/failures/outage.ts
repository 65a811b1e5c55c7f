// Recognizes the errors that mean that a dependency is down, and waits between tries, for `run` and for workers.
//
// Invariant: an outage is not the fault of a record or job, so it uses no attempt and causes no copy of it.
import type { Backoff, World } from '@odradek/world'
import type { Waiter, WaitOptions } from '../health/waits.ts'
import type { WorkTracker } from '../health/work-tracker.ts'
import { backoffMs, linked, sleep } from '../network/retry.ts'
import { PermanentError } from './failures.ts'

/** A wrapper of handlers sets this property of an error to true, so that the program needs no `isOutage`. */
const OUTAGE = Symbol.for('odradek.outage')

/** The maximum is how long work may still wait after its dependency is back. */
const OUTAGE_BACKOFF = { initialMs: 100, maxMs: 5000 }

interface OutageTest {
  readonly world: World
  readonly loggerName: string
  readonly isOutage: ((error: unknown) => boolean) | undefined
}

/** Never throws. If the program's predicate fails, that is logged, and the error is an ordinary failure. */
export function createOutageTest({ world, loggerName, isOutage }: OutageTest): (error: unknown) => boolean {
  return (error) => {
    if (error instanceof PermanentError) return false
    try {
      if (Object(error)[OUTAGE] === true) return true

      const result: unknown = isOutage?.(error)
      if (!(result instanceof Promise)) return Boolean(result)

      // A promise is truthy, so every bad record would wait forever.
      result.catch(() => {})
      throw new TypeError('isOutage must return a boolean, not a promise')
    } catch (thrown) {
      world.logger.log('ERROR', loggerName, "isOutage failed, so the handler's error uses an attempt", thrown)
      return false
    }
  }
}

interface DependencyWaitOptions extends Pick<WaitOptions, 'kind' | 'topic' | 'message' | 'loggerName'> {
  readonly backoff?: Backoff
}

/** One wait for a dependency, which `health()` lists from the first `pause` until `end`. */
export class DependencyWait {
  readonly #world: World
  readonly #waiter: Waiter
  readonly #backoff: Backoff
  #failures = 0

  constructor({ world, work }: { readonly world: World; readonly work: WorkTracker }, options: DependencyWaitOptions) {
    const { backoff = OUTAGE_BACKOFF, ...reported } = options
    this.#world = world
    this.#waiter = work.waiter({ ...reported, cause: 'dependency' })
    this.#backoff = backoff
  }

  /** Reports a failed try, and resolves when the next one is due. Resolves to false as soon as a signal aborts. */
  async pause(error: unknown, ...signals: readonly AbortSignal[]): Promise<boolean> {
    if (signals.some(({ aborted }) => aborted)) return false

    this.#waiter.report(error)
    const { controller, unlink } = linked(...signals)
    await sleep(this.#world, backoffMs(this.#backoff, this.#failures++, this.#world), controller.signal).catch(() => {})
    unlink()
    return !controller.signal.aborted
  }

  end(): void {
    this.#waiter.end()
  }
}
