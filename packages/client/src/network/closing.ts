// The one deadline of a consumer's close. It is `timeoutMs` of the call, else `endTimeoutMs` of the run, else 9 s.
// It also replaces the deadline of a run that was ending already, because its signal had aborted.

import { AsyncLocalStorage } from 'node:async_hooks'
import type { Cluster } from './cluster.ts'
import { END_TIMEOUT_MS, Ending, workBudgetMs } from './ending.ts'
import { endsWithin } from './retry.ts'
import { Turn } from './turn.ts'

/** The wait for a handler or loop that has called close() itself, and may be awaiting it. */
const OWN_WORK_MS = 100
/** The default wait for a loop. Some readers take a single record and never return. */
const LOOP_MS = 3_000

/** The closing of the consumer whose handler is running. Before Node 24 it would slow down every promise. */
const handlers = Number.parseInt(process.versions.node, 10) >= 24 ? new AsyncLocalStorage<Closing>() : undefined

export class Closing {
  readonly #cluster: Cluster
  /** The wait for work in a close without a deadline. That work may itself be awaiting the close. */
  readonly #endlessWorkMs: number
  /** The turn of the event loop in which a loop has received or acknowledged its current record. */
  readonly #loopTurn: Turn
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
    this.#loopTurn = new Turn(cluster.world)
  }

  /** Called when a loop receives a record, and again if it acknowledges that record. */
  onLoopRecord(event: 'received' | 'acknowledged'): void {
    this.#isLoopRecordAcknowledged = event === 'acknowledged'
    this.#loopTurn.mark()
  }

  /** Begins a loop of handlers, so that a close can tell whether one of them has called it. */
  runHandlers(loop: () => Promise<void>): void {
    void (handlers === undefined ? loop() : handlers.run(this, loop))
  }

  begin(what: string, timeoutMs: number | undefined): Ending {
    const isEndless = timeoutMs === Infinity
    const askedMs = isEndless
      ? Math.max(this.#endlessWorkMs, this.runTimeoutMs ?? 0)
      : workBudgetMs(timeoutMs ?? this.runTimeoutMs ?? END_TIMEOUT_MS)

    // A handler that has called this may be awaiting it. Then it cannot end, so the call does not extend its time.
    const ownMs =
      this.runTimeoutMs === Infinity ? this.#endlessWorkMs : workBudgetMs(this.runTimeoutMs ?? END_TIMEOUT_MS)
    const workMs = handlers?.getStore() === this ? Math.min(askedMs, ownMs) : askedMs
    this.#workDeadlineMs = this.#cluster.world.clock.monotonicMs() + workMs
    this.#onBegin?.()

    // A short limit of the run shortens the wait for its handlers, but not that for the last commit.
    const ending = new Ending(this.#cluster, what, timeoutMs ?? Math.max(END_TIMEOUT_MS, this.runTimeoutMs ?? 0))

    // A loop that is active in this turn may be the caller. An explicit timeout still protects an unfinished record.
    const mayBeInLoop = this.#loopTurn.isNow
    if (mayBeInLoop && this.#isLoopRecordAcknowledged) {
      ending.workMsMax = workMs
      this.#loopMs = Math.min(OWN_WORK_MS, workMs)
      return ending
    }

    const isOwnClose = this.isInHandler || (mayBeInLoop && (timeoutMs === undefined || isEndless))
    ending.workMsMax = isOwnClose ? OWN_WORK_MS : workMs
    if (timeoutMs !== undefined) this.#loopMs = ending.workMsMax
    return ending
  }

  /** How long to wait for the current record of a loop: `limitMs` at most, unless close() was given a time. */
  loopMs(limitMs: number): number {
    return this.#loopMs ?? Math.min(LOOP_MS, limitMs)
  }

  /** Waits for the handlers of an ending run: for `runMs`, or as long as a close allows. False if they still run. */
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
