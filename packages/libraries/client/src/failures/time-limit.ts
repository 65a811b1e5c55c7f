// The optional time limit of one attempt, for `consumer.run` and `queue.work`.
//
// Each attempt has a signal of its own. A timer and an abort listener for each attempt would cost more than a fast
// handler, so attempts that start within a millisecond share them. See docs/internals/client.md.
import { onAbort, type TimerHandle, type World } from '@odradek/world'

type Handler<T> = (input: T, context: { readonly signal: AbortSignal; readonly attempt: number }) => unknown

interface Limit {
  readonly world: World
  readonly what: 'job' | 'handler'
  readonly timeoutMs: number
}

interface Attempt {
  readonly startMs: number
  /** The signal of the run or worker. */
  readonly outer: AbortSignal
  readonly controller: AbortController
  readonly reject: (error: Error) => void
}

/** The resolution of Node's timers. */
const GROUP_MS = 1

export function withTimeLimit<T>(
  world: World,
  what: Limit['what'],
  handler: Handler<T>,
  timeoutMs = Infinity
): Handler<T> {
  if (timeoutMs === Infinity) return handler

  let latest: AttemptGroup | undefined
  return (input, context) =>
    new Promise<void>((resolve, reject) => {
      const startMs = world.clock.monotonicMs()
      if (!latest?.accepts(startMs)) latest = new AttemptGroup({ world, what, timeoutMs }, startMs)
      const group = latest
      const controller = new AbortController()
      const attempt = { startMs, outer: context.signal, controller, reject }
      group.add(attempt)

      const succeed = (): void => {
        group.delete(attempt)
        resolve()
      }
      const fail = (error: unknown): void => {
        group.delete(attempt)
        reject(error)
      }
      try {
        Promise.resolve(handler(input, { signal: controller.signal, attempt: context.attempt })).then(succeed, fail)
      } catch (error) {
        fail(error)
      }
    })
}

/** Its timer keeps the process alive, at most until the end of the event loop iteration in which its last attempt ends. */
class AttemptGroup {
  readonly #limit: Limit
  readonly #startMs: number
  /** The running attempts, in the order of their deadlines. */
  readonly #attempts: Attempt[] = []
  readonly #unlisten = new Map<AbortSignal, () => void>()
  #timer: TimerHandle
  #isOpen = true
  #isCloseDeferred = false

  constructor(limit: Limit, startMs: number) {
    this.#limit = limit
    this.#startMs = startMs
    this.#timer = limit.world.timers.schedule(limit.timeoutMs, () => this.#expire())
  }

  /** The clock jumps in either direction when a test installs or removes fake timers. */
  accepts(startMs: number): boolean {
    return this.#isOpen && startMs >= this.#startMs && startMs < this.#startMs + GROUP_MS
  }

  add(attempt: Attempt): void {
    const { outer, controller } = attempt
    this.#attempts.push(attempt)
    if (outer.aborted) controller.abort(outer.reason)
    else if (!this.#unlisten.has(outer)) this.#listen(outer)
  }

  delete(attempt: Attempt): void {
    const attempts = this.#attempts
    if (attempts.at(-1) === attempt) attempts.pop()
    else if (attempts.includes(attempt)) attempts.splice(attempts.indexOf(attempt), 1)
    if (attempts.length > 0 || this.#isCloseDeferred) return

    const { clock, timers } = this.#limit.world
    if (!this.accepts(clock.monotonicMs())) {
      this.#close()
      return
    }

    // The next record of a backlog starts before this callback.
    this.#isCloseDeferred = true
    timers.defer(() => {
      this.#isCloseDeferred = false
      if (attempts.length === 0) this.#close()
    })
  }

  #listen(outer: AbortSignal): void {
    const forward = (): void => {
      for (const { controller } of this.#attempts.filter((each) => each.outer === outer)) controller.abort(outer.reason)
    }
    this.#unlisten.set(outer, onAbort(outer, forward))
  }

  #close(): void {
    this.#isOpen = false
    this.#timer.cancel()
    for (const unlisten of this.#unlisten.values()) unlisten()
    this.#unlisten.clear()
  }

  #expire(): void {
    const { world, what, timeoutMs } = this.#limit
    const nowMs = world.clock.monotonicMs()
    this.#isOpen = false
    while (this.#attempts.length > 0) {
      const { startMs, controller, reject } = this.#attempts[0]
      const leftMs = startMs + timeoutMs - nowMs
      if (startMs > this.#startMs && leftMs > 0) {
        this.#timer = world.timers.schedule(leftMs, () => this.#expire())
        return
      }

      this.#attempts.shift()
      const error = new Error(`The ${what} took longer than its limit of ${timeoutMs} ms`)
      error.name = 'TimeoutError'

      // Reject before aborting, so that a handler that returns on abort does not count as successful.
      reject(error)
      controller.abort(error)
    }
    this.#close()
  }
}
