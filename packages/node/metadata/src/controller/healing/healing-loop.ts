// Runs the healer's rounds for one term of a controller: at intervals, and as soon as a copy may have ended.
import { runInSlices, type TimerHandle, type World } from '@odradek/world'
import type { ControllerOutcome, ControllerState } from '../controller-state.ts'
import { adjustMinIsrs } from './grown-min-isr.ts'
import { Healer } from './healer.ts'

interface Controller {
  state(): ControllerState
  propose(handle: (state: ControllerState) => ControllerOutcome<unknown>): void
}

const LOGGER = 'org.apache.kafka.controller.QuorumController'
const INTERVAL_MS = 2000
/** In a large cluster, periodic rounds take at most this fraction of the time. */
const BUSY_SHARE = 0.02
const INTERVAL_MAX_MS = 30_000

export class HealingLoop {
  readonly healer = new Healer()
  readonly #world: World
  readonly #controller: Controller
  /** Undefined during a round. */
  #timer: TimerHandle | undefined
  #isDue = false
  #isStopped = false

  constructor(world: World, controller: Controller) {
    this.#world = world
    this.#controller = controller
    this.#schedule(INTERVAL_MS)
  }

  onIsrChanged(): void {
    if (!this.healer.isMoving || this.#isDue) return
    this.#isDue = true
    if (this.#timer !== undefined) this.#schedule(0)
  }

  stop(): void {
    this.#isStopped = true
    this.#timer?.cancel()
  }

  #schedule(delayMs: number): void {
    this.#timer?.cancel()
    if (!this.#isStopped) this.#timer = this.#world.timers.schedule(delayMs, () => void this.#run())
  }

  async #run(): Promise<void> {
    const { clock, scheduler, logger } = this.#world
    const startMs = clock.monotonicMs()
    this.#timer = undefined
    this.#isDue = false
    this.#world.stalls?.begin('healing')
    try {
      const round = await runInSlices(this.healer.plan(this.#controller.state()), scheduler.slices('healing'))
      if (!this.#isStopped && adjustMinIsrs(this.#controller.state()).length > 0)
        this.#controller.propose((state) => ({ records: adjustMinIsrs(state), response: undefined }))
      if (round !== undefined && !this.#isStopped) this.#controller.propose((state) => this.healer.decide(state, round))
    } catch (error) {
      logger.log('ERROR', LOGGER, 'A round of healing and balancing failed', error)
    }
    const restMs = Math.min(INTERVAL_MAX_MS, (clock.monotonicMs() - startMs) / BUSY_SHARE)
    this.#schedule(this.#isDue ? 0 : Math.max(INTERVAL_MS, restMs))
  }
}
