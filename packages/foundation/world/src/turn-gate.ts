import type { TurnBudget } from './ports.ts'

/** Keeps a dispatcher from starting handlers once the turn's budget is spent, and calls it again in a later turn. */
export class TurnGate {
  readonly #budget: TurnBudget | undefined
  readonly #resume: () => void
  #isWaiting = false

  constructor(budget: TurnBudget | undefined, resume: () => void) {
    this.#budget = budget
    this.#resume = resume
  }

  get isWaiting(): boolean {
    return this.#isWaiting
  }

  /** Call this before a handler starts. If it returns true, the work must stay queued until `resume` is called. */
  mustWait(): boolean {
    if (this.#isWaiting || !this.#budget?.isSpentSampled()) return this.#isWaiting

    this.#isWaiting = true
    void this.#budget.nextSlice().then(() => {
      this.#isWaiting = false
      this.#resume()
    })
    return true
  }
}
