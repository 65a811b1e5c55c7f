// Logs a warning when the event loop was blocked for over a second, with the work that ran meanwhile.
//
// A timer reads the CPU time of the main thread. A process that is paused, or that waits for a core, uses none, so it
// stays quiet. Work is attributed by `begin`, which costs one reading of the clock: the time until the next call belongs
// to the named work, including its promise callbacks and any garbage collection.
import type { Stalls, TimerHandle, World } from './ports.ts'
import { namedPause } from './scheduler.ts'

const LOGGER = 'kafka.server.KafkaServer'
const CHECK_MS = 200
const STALL_MS = 1000
const WARNING_INTERVAL_MS = 60_000
/** Shorter steps are not recorded, which keeps the request path cheap. */
const STEP_MIN_MS = 1
const UNNAMED = ''

export class StallWatch implements Stalls {
  /** The given world, in which timers and sliced tasks also name their work. */
  readonly world: World
  readonly #base: World
  readonly #cpuMs: () => number
  /** The elapsed time of each kind of work since the last check. */
  readonly #durations = new Map<string, number>()
  #work = UNNAMED
  #beganMs = 0
  #timer: TimerHandle | undefined
  #warnedMs = -Infinity
  #unreported = 0

  /** `cpuMs` returns the CPU time that the main thread has used, or else that of the whole process. */
  constructor(world: World, cpuMs: () => number) {
    const { timers, scheduler } = world
    this.#base = world
    this.#cpuMs = cpuMs
    this.world = {
      ...world,
      stalls: this,
      timers: {
        schedule: (delayMs, callback) =>
          timers.schedule(delayMs, () => {
            this.begin('timers')
            callback()
          }),
        defer: timers.defer.bind(timers)
      },
      scheduler: {
        run: scheduler.run.bind(scheduler),
        mayRun: scheduler.mayRun.bind(scheduler),
        charge: scheduler.charge.bind(scheduler),
        turn: scheduler.turn.bind(scheduler),
        slices: (lane) => namedPause(this, lane, scheduler.slices(lane))
      }
    }
  }

  /** Call this after startup, whose long turns delay no client. */
  start(): void {
    this.begin(UNNAMED)
    this.#durations.clear()
    const cpuBeforeMs = this.#cpuMs()
    const beforeMs = this.#beganMs
    this.#timer = this.#base.timers.schedule(CHECK_MS, () => {
      // The CPU time of several threads can exceed the elapsed time.
      const usedMs = Math.min(this.#cpuMs() - cpuBeforeMs, this.#base.clock.monotonicMs() - beforeMs)
      if (usedMs > STALL_MS) this.#report(usedMs)
      this.start()
    })
    this.#timer.unref?.()
  }

  stop(): void {
    this.#timer?.cancel()
    this.#timer = undefined
  }

  begin(work: string): void {
    if (this.#timer === undefined && work !== UNNAMED) return
    const nowMs = this.#base.clock.monotonicMs()
    const durationMs = nowMs - this.#beganMs
    if (durationMs >= STEP_MIN_MS) this.#durations.set(this.#work, (this.#durations.get(this.#work) ?? 0) + durationMs)
    this.#work = work
    this.#beganMs = nowMs
  }

  #report(usedMs: number): void {
    const { clock, logger } = this.#base
    if (clock.monotonicMs() - this.#warnedMs < WARNING_INTERVAL_MS) {
      this.#unreported++
      return
    }
    this.begin(UNNAMED)
    const [work, durationMs] = [...this.#durations].sort(([, a], [, b]) => b - a).at(0) ?? [UNNAMED, 0]
    const cause =
      work !== UNNAMED && durationMs >= usedMs / 2 ? `mostly by "${work}"` : 'by no single request type or task'
    const earlier =
      this.#unreported === 0 ? '' : ` Stalls that were not logged since the previous warning: ${this.#unreported}.`
    const seconds = (usedMs / 1000).toFixed(1)
    logger.log(
      'WARN',
      LOGGER,
      `The event loop was blocked for about ${seconds} s of CPU time, ${cause}, and this node served no client meanwhile. A nearly full heap can also cause this.${earlier}`
    )
    this.#warnedMs = clock.monotonicMs()
    this.#unreported = 0
  }
}
