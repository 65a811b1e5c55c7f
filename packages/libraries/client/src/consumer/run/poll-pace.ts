// Decides when a stream polls between buffered records. Reading the clock for each record would slow a fast loop down,
// so within one event loop iteration, the reads become rarer for as long as the records take no noticeable time.
import type { World } from '@odradek/world'
import { EventLoopTurn } from '../../network/event-loop-turn.ts'

const INTERVAL_MS = 20
const STRIDE_MAX = 32

export class PollPace {
  readonly #clock: World['clock']
  readonly #budget: World['turnBudget']
  readonly #turn: EventLoopTurn
  #polledAtMs = 0
  #stride = 1
  #left = 1

  constructor(world: World) {
    this.#clock = world.clock
    this.#budget = world.turnBudget
    this.#turn = new EventLoopTurn(world)
  }

  onPoll(): void {
    this.#polledAtMs = this.#clock.monotonicMs()
    this.#stride = 1
    this.#left = 1
  }

  isDue(): boolean {
    // The poll yields.
    if (this.#budget?.isSpentSampled()) return true
    if (--this.#left > 0 && this.#turn.isNow) return false
    this.#turn.mark()
    this.#stride = Math.min(STRIDE_MAX, this.#stride * 2)
    this.#left = this.#stride
    return this.#clock.monotonicMs() - this.#polledAtMs >= INTERVAL_MS
  }
}
