// The deadline for shutting down a client, a run or a subscription. It covers running handlers, the last commit and
// leaving the group. Requests to brokers are aborted early when no broker has responded for a second.

import type { TimerHandle } from '@odradek/world'
import { timedOut, toKafkaError } from '../errors.ts'
import { warnAsConsumer } from '../logging.ts'
import type { Cluster } from './cluster.ts'

/**
 * The default for `close`, `unsubscribe` and a run whose signal has aborted: Docker kills a container 10 s after
 * SIGTERM, Kubernetes after 30 s.
 */
export const SHUTDOWN_TIMEOUT_MS = 9_000

const SILENCE_MS = 1_000
/** The part of the time that is reserved for the commit after the handlers. */
const COMMIT_MS = 2_000

export function workBudgetMs(timeoutMs: number): number {
  return timeoutMs - Math.min(COMMIT_MS, timeoutMs / 4)
}

export class ShutdownDeadline {
  readonly #cluster: Cluster
  readonly #deadlineMs: number
  readonly #controller = new AbortController()
  readonly #timer: TimerHandle
  readonly #unlisten: () => void
  #silenceTimer: TimerHandle | undefined
  workMsMax = Infinity
  #isReported = false

  /** `what` is for the error message, for example "Closing the consumer". */
  constructor(cluster: Cluster, what: string, timeoutMs: number) {
    const { clock, timers } = cluster.world
    this.#cluster = cluster
    this.#deadlineMs = clock.monotonicMs() + timeoutMs
    this.#timer = timers.schedule(timeoutMs, () => this.#controller.abort(timedOut(what, timeoutMs, cluster.obstacle)))
    this.#unlisten = cluster.onSilence(() => this.#onSilence())
    this.#onSilence()
  }

  #onSilence(): void {
    const { silentMs, obstacle, world } = this.#cluster
    this.#silenceTimer?.cancel()
    if (silentMs === undefined) return
    if (silentMs >= SILENCE_MS) this.#controller.abort(obstacle)
    else this.#silenceTimer = world.timers.schedule(SILENCE_MS - silentMs, () => this.#onSilence())
  }

  /** Aborts requests to brokers. */
  get signal(): AbortSignal {
    return this.#controller.signal
  }

  get leftMs(): number {
    return Math.max(0, this.#deadlineMs - this.#cluster.world.clock.monotonicMs())
  }

  /** How long to wait for handlers, in ms. */
  get workMs(): number {
    return Math.min(this.workMsMax, workBudgetMs(this.leftMs))
  }

  /** Stops waiting immediately. */
  abort(reason: unknown): void {
    this.#controller.abort(reason)
  }

  /** Stops the timers, and logs one line about unfinished work. */
  done(undone?: string): void {
    this.#timer.cancel()
    this.#silenceTimer?.cancel()
    this.#unlisten()
    if (!this.signal.aborted || this.#isReported || undone === undefined) return
    this.#isReported = true
    const { message } = toKafkaError(this.signal.reason)
    warnAsConsumer(this.#cluster, `${undone}: ${message}`)
  }
}
