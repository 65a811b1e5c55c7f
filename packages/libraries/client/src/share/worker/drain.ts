// The phases of a worker's shutdown:
//
//   stop: no more fetches → grace period ends: signals abort → drained, or the deadline → exit: jobs are returned
import { setMaxListeners } from 'node:events'
import type { TimerHandle, World } from '@odradek/world'
import { workBudgetMs } from '../../network/shutdown-deadline.ts'

/** A handler may be waiting for its signal, so the grace period ends even if the shutdown has no deadline. */
const GRACE_WITHOUT_DEADLINE_MS = 300_000

export class Drain {
  /** The error that has stopped the worker. */
  failure: { readonly error: unknown } | undefined
  readonly #stop = new AbortController()
  readonly #exit = new AbortController()
  readonly #stopped = Promise.withResolvers<void>()
  readonly #drained = Promise.withResolvers<void>()
  readonly stopSignal: AbortSignal = this.#stop.signal
  readonly exitSignal: AbortSignal = this.#exit.signal
  /** Resolves when the worker takes no more jobs. */
  readonly stopped: Promise<void> = this.#stopped.promise
  /** Resolves after the stop, when no handler runs and no request is in flight. */
  readonly drained: Promise<void> = this.#drained.promise
  readonly #world: World
  readonly #graceMs: number | undefined
  readonly #onGraceEnd: () => void
  #isStopping = false
  #stoppedAtMs: number | undefined
  #graceTimer: TimerHandle | undefined

  constructor(world: World, { graceMs, onGraceEnd }: { graceMs: number | undefined; onGraceEnd: () => void }) {
    this.#world = world
    this.#graceMs = graceMs
    this.#onGraceEnd = onGraceEnd
    // Each job may listen to these signals, so many listeners are not a leak.
    setMaxListeners(0, this.stopSignal, this.exitSignal)
  }

  get isStopping(): boolean {
    return this.#isStopping
  }

  stop(reason: unknown): void {
    if (this.#isStopping) return

    this.#isStopping = true
    this.#stoppedAtMs = this.#world.clock.monotonicMs()
    this.#stop.abort(reason)
    this.#stopped.resolve()
    if (this.#graceMs === 0) this.#onGraceEnd()
  }

  /** Handlers have `workMs` from now. Their signals abort before that, which leaves them time to clean up. */
  setDeadline(workMs: number): void {
    if (this.#graceMs === 0 || this.exitSignal.aborted) return

    const nowMs = this.#world.clock.monotonicMs()
    const defaultMs = workMs === Infinity ? GRACE_WITHOUT_DEADLINE_MS : Infinity
    const leftMs = this.#graceMs === undefined ? defaultMs : (this.#stoppedAtMs ?? nowMs) + this.#graceMs - nowMs
    const graceMs = Math.min(Math.max(0, leftMs), workBudgetMs(workMs))
    this.#graceTimer?.cancel()
    if (graceMs < Infinity) this.#graceTimer = this.#world.timers.schedule(graceMs, this.#onGraceEnd)
  }

  onDrained(): void {
    this.#drained.resolve()
  }

  exit(): void {
    this.#graceTimer?.cancel()
    this.#exit.abort(this.stopSignal.reason)
    this.#onGraceEnd()
    this.#drained.resolve()
  }
}
