// The single deadline of a consumer's `close`: the call's `timeoutMs`, or else the run's `endTimeoutMs`, or else 9 s.
// It also replaces the deadline of a run that was already stopping because its signal had aborted.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Cluster } from './cluster.ts'
import { EventLoopTurn } from './event-loop-turn.ts'
import { endsWithin } from './retry.ts'
import { SHUTDOWN_TIMEOUT_MS, ShutdownDeadline, workBudgetMs } from './shutdown-deadline.ts'

/** The wait for a handler or loop that has called close() itself, and may be awaiting it. */
const OWN_WORK_MS = 100
/** The default wait for a stream's loop. Some readers take a single record and never return. */
const LOOP_MS = 3_000

/** Identifies the consumer whose handler is running. */
const handlers = new AsyncLocalStorage<CloseCoordinator>()

export class CloseCoordinator {
  readonly #cluster: Cluster
  /** How long a `close` without a deadline waits for handlers, which may themselves be awaiting that `close`. */
  readonly #endlessWorkMs: number
  /** Tracks the event loop iteration in which a stream's loop received or acknowledged its current record. */
  readonly #loopTurn: EventLoopTurn
  #isLoopRecordAcknowledged = false
  #onBegin: (() => void) | undefined
  #workDeadlineMs: number | undefined
  #loopMs: number | undefined
  /** `endTimeoutMs` of the current run, if the program has set it. */
  runTimeoutMs: number | undefined
  /** True from the call of a handler to its first `await`. */
  isInHandler = false

  constructor(cluster: Cluster, endlessWorkMs: number) {
    this.#cluster = cluster
    this.#endlessWorkMs = endlessWorkMs
    this.#loopTurn = new EventLoopTurn(cluster.world)
  }

  /** Called when a loop receives a record, and again if it acknowledges that record. */
  onLoopRecord(event: 'received' | 'acknowledged'): void {
    this.#isLoopRecordAcknowledged = event === 'acknowledged'
    this.#loopTurn.mark()
  }

  /** Starts a handler loop in an async context that lets `close` detect a call from one of its handlers. */
  runHandlers(loop: () => Promise<void>): void {
    void handlers.run(this, loop)
  }

  begin(what: string, timeoutMs: number | undefined): ShutdownDeadline {
    const isEndless = timeoutMs === Infinity
    const askedMs = isEndless
      ? Math.max(this.#endlessWorkMs, this.runTimeoutMs ?? 0)
      : workBudgetMs(timeoutMs ?? this.runTimeoutMs ?? SHUTDOWN_TIMEOUT_MS)

    // A handler that has called `close` may be awaiting it, and so can never finish. Its call therefore cannot extend
    // the wait.
    const ownMs =
      this.runTimeoutMs === Infinity ? this.#endlessWorkMs : workBudgetMs(this.runTimeoutMs ?? SHUTDOWN_TIMEOUT_MS)
    const workMs = handlers.getStore() === this ? Math.min(askedMs, ownMs) : askedMs
    this.#workDeadlineMs = this.#cluster.world.clock.monotonicMs() + workMs
    this.#onBegin?.()

    // A short `endTimeoutMs` shortens the wait for the run's handlers, but not the wait for the final commit.
    const shutdown = new ShutdownDeadline(
      this.#cluster,
      what,
      timeoutMs ?? Math.max(SHUTDOWN_TIMEOUT_MS, this.runTimeoutMs ?? 0)
    )

    // A loop that is active in this event loop iteration may be the caller. An explicit timeout still protects an
    // unfinished record.
    const mayBeInLoop = this.#loopTurn.isNow
    if (mayBeInLoop && this.#isLoopRecordAcknowledged) {
      shutdown.workMsMax = workMs
      this.#loopMs = Math.min(OWN_WORK_MS, workMs)
      return shutdown
    }

    const isOwnClose = this.isInHandler || (mayBeInLoop && (timeoutMs === undefined || isEndless))
    shutdown.workMsMax = isOwnClose ? OWN_WORK_MS : workMs
    if (timeoutMs !== undefined) this.#loopMs = shutdown.workMsMax
    return shutdown
  }

  /** Returns how long to wait for a loop's current record: at most `limitMs`, unless `close` was given a timeout. */
  loopMs(limitMs: number): number {
    return this.#loopMs ?? Math.min(LOOP_MS, limitMs)
  }

  /** Waits for the handlers of a stopping run, for `runMs` or as long as `close` allows. Returns false on timeout. */
  async awaitHandlers(ended: Promise<unknown>, runMs: number): Promise<boolean> {
    const { world } = this.#cluster

    if (this.#workDeadlineMs === undefined) {
      const begun = Promise.withResolvers<void>()
      this.#onBegin = begun.resolve
      const isInTime = await endsWithin(world, Promise.race([ended, begun.promise]), runMs)
      if (this.#workDeadlineMs === undefined) return isInTime
    }

    return endsWithin(world, ended, Math.max(0, this.#workDeadlineMs - world.clock.monotonicMs()))
  }
}
