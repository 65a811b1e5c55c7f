// Shares the event loop fairly. All work that could block the loop runs in a lane: a queue for the work's owner or for
// its kind.
//
// A lane runs work immediately while it has time budget left. After that the lane is busy, and its work waits in order
// for the next turn (event loop iteration). Busy lanes split a turn's budget evenly, so an owner gains nothing from
// more connections, and a lightly loaded lane never waits behind them. Steps are not preempted, so a lane may exceed
// its share by one step. Each connection or task has at most one waiting step, so their limits also bound the lanes.
import { LOOP } from '@odradek/base'
import type { Clock, Pause, Scheduler, Stalls, Timers } from './ports.ts'

const IDLE_LANES_MAX = 10_000

interface Lane {
  readonly name: string
  readonly waiting: Set<() => void>
  /** The remaining budget. It carries over between turns, so that an idle lane needs no callback in each turn. */
  leftMs: number
  /** The end of the lane's share of the current turn. */
  endMs: number
  rests: boolean
  /** When the lane was last served, and how long that took. Only a lane that rests measures the duration. */
  beganMs: number
  servedMs: number
}

/** Returns a pause that names the work again whenever it resumes. */
export function namedPause(stalls: Stalls | undefined, work: string, pause: Pause): Pause {
  if (stalls === undefined) return pause
  return () => {
    const turn = pause()
    void turn?.then(() => stalls.begin(work))
    return turn
  }
}

export class LaneScheduler implements Scheduler {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #timers: Timers
  readonly #turnMs: number
  readonly #busy = new Map<string, Lane>()
  #lanes = new Map<string, Lane>()

  /** `turnMs` is the time budget that the busy lanes share in each turn. */
  constructor(clock: Pick<Clock, 'monotonicMs'>, timers: Timers, turnMs: number = LOOP.turnMs) {
    this.#clock = clock
    this.#timers = timers
    this.#turnMs = turnMs
  }

  mayRun(name: string, wake: () => void): boolean {
    const lane = this.#lane(name)
    if (lane.leftMs > 0) return true
    this.#wait(lane, wake)
    return false
  }

  charge(name: string, durationMs: number): void {
    const lane = this.#lane(name)
    lane.leftMs -= durationMs
    if (lane.leftMs <= 0) this.#makeBusy(lane)
  }

  run<T>(name: string, step: () => T): Promise<T> {
    return new Promise((resolve, reject) => {
      const start = (): void => {
        const beganMs = this.#clock.monotonicMs()
        try {
          resolve(step())
        } catch (error) {
          reject(error)
        }
        this.charge(name, this.#clock.monotonicMs() - beganMs)
      }
      if (this.mayRun(name, start)) start()
    })
  }

  slices(name: string): Pause {
    let endMs = this.#clock.monotonicMs() + this.#turnMs
    return () => {
      if (this.#clock.monotonicMs() < endMs) return undefined
      const lane = this.#lane(name)
      return new Promise((resolve) =>
        this.#wait(lane, () => {
          endMs = this.#clock.monotonicMs() + lane.leftMs
          resolve()
        })
      )
    }
  }

  turn(name: string, { rests = false } = {}): Promise<void> {
    const lane = this.#lane(name)
    lane.rests = rests
    return new Promise((resolve) =>
      this.#wait(lane, () => {
        lane.endMs = -Infinity
        resolve()
      })
    )
  }

  #lane(name: string): Lane {
    let lane = this.#lanes.get(name)
    if (lane !== undefined) return lane
    if (this.#lanes.size - this.#busy.size >= IDLE_LANES_MAX) this.#lanes = new Map(this.#busy)
    const leftMs = this.#turnMs / (this.#busy.size + 1)
    lane = { name, waiting: new Set(), leftMs, endMs: 0, rests: false, beganMs: 0, servedMs: 0 }
    this.#lanes.set(name, lane)
    return lane
  }

  #wait(lane: Lane, wake: () => void): void {
    lane.waiting.add(wake)
    this.#makeBusy(lane)
  }

  #makeBusy(lane: Lane): void {
    if (this.#busy.has(lane.name)) return
    this.#busy.set(lane.name, lane)
    this.#serveAfter(1, lane)
  }

  #serveAfter(turns: number, lane: Lane): void {
    if (turns === 0) void this.#serve(lane)
    else this.#defer(lane, () => this.#serveAfter(turns - 1, lane))
  }

  #defer(lane: Lane, serve: () => void): void {
    this.#timers.defer(serve)
    if (!lane.rests) return
    // This callback follows the promises of `serve`, and precedes all other work of the turn.
    this.#timers.defer(() => {
      lane.servedMs = this.#clock.monotonicMs() - lane.beganMs
    })
  }

  async #serve(lane: Lane): Promise<void> {
    lane.beganMs = this.#clock.monotonicMs()
    lane.leftMs = this.#turnMs / this.#busy.size
    lane.endMs = lane.beganMs + lane.leftMs
    for (const wake of lane.waiting) {
      lane.waiting.delete(wake)
      if (lane.waiting.size > 0) lane.leftMs = Math.min(lane.leftMs, LOOP.waiterMs)
      wake()
      // Work that has awaited its turn runs here, and so counts for the lane.
      await undefined
      lane.leftMs = lane.endMs - this.#clock.monotonicMs()
      if (lane.leftMs > 0) continue
      this.#defer(lane, () => this.#serveAgain(lane))
      return
    }
    this.#busy.delete(lane.name)
  }

  #serveAgain(lane: Lane): void {
    const { rests, servedMs } = lane
    if (!rests || servedMs < LOOP.longTurnMs) void this.#serve(lane)
    else this.#timers.schedule(Math.min(servedMs / 2, LOOP.restMsMax), () => this.#serveAfter(LOOP.restTurns, lane))
  }
}
