// Plays a scenario with two releases, and confirms and shrinks what is worse. See docs/internals/publishing.md.
import type { Checkout } from './checkout.ts'
import { DIFFERENCES, type Difference } from './differences.ts'
import { type Finding, findWorse, type Plays } from './measures.ts'
import type { Outcome, Scenario } from './scenario.ts'
import { shrink } from './shrink.ts'
import { Side } from './side.ts'

/** An amount that is a coin toss on both sides is confirmed in one of 4^ROUNDS scenarios. */
const ROUNDS = 5

export interface ComparisonOptions {
  readonly old: Checkout
  readonly new: Checkout
  readonly usesCache?: boolean
  /** Gives the new side other schedules, so that a release against itself shows the noise. */
  readonly shiftsSchedules?: boolean
}

export function isExcused(difference: Difference, { name }: Finding, scenario: Scenario, plays: Plays): boolean {
  if (!difference.names.test(name) || (difference.kind === 'message' && !name.startsWith('warning'))) return false
  return difference.applies(scenario, { old: plays.old[0], new: plays.new[0] }, name)
}

export class Comparison implements Disposable {
  readonly options: ComparisonOptions
  readonly #old: Side
  readonly #new: Side

  constructor(options: ComparisonOptions) {
    const { old: oldCheckout, usesCache } = options
    this.options = options
    this.#old = new Side({ checkout: oldCheckout, oldCheckout, usesCache })
    this.#new = new Side({ checkout: options.new, oldCheckout, usesCache })
  }

  get cpuSeconds(): number {
    return this.#old.cpuSeconds + this.#new.cpuSeconds
  }

  play(scenario: Scenario, round: number): Promise<[old: Outcome, current: Outcome]> {
    const shift = this.options.shiftsSchedules ? ROUNDS : 0
    return Promise.all([this.#old.play(scenario, round), this.#new.play(scenario, round + shift)])
  }

  /** Plays each side once, and again under other schedules for as long as something unexplained remains. */
  async findRegressions(
    scenario: Scenario,
    { only, rounds = ROUNDS }: { only?: string; rounds?: number } = {}
  ): Promise<Finding[]> {
    const differences = DIFFERENCES.filter(({ releases }) => releases.includes(this.options.old.version))
    const plays = { old: [] as Outcome[], new: [] as Outcome[] }
    for (let round = 0; ; round++) {
      ;[plays.old[round], plays.new[round]] = await this.play(scenario, round)
      const findings = findWorse(plays)
        .filter(({ name }) => name === (only ?? name))
        .filter((finding) => !differences.some((difference) => isExcused(difference, finding, scenario, plays)))
      if (findings.length === 0 || round + 1 === rounds) return findings
    }
  }

  /** Returns a smaller scenario with the same finding, or the given one if the result is not confirmed. */
  async shrink(scenario: Scenario, { name }: Finding): Promise<Scenario> {
    const shows = async (candidate: Scenario, rounds: number) =>
      (await this.findRegressions(candidate, { only: name, rounds })).length > 0
    const smallest = await shrink(scenario, (candidate) => shows(candidate, 1))
    return (await shows(smallest, ROUNDS)) ? smallest : scenario
  }

  /** Prints the steps, warnings, errors and outcome of each side. */
  async trace(scenario: Scenario): Promise<void> {
    for (const [name, side] of Object.entries({ old: this.#old, new: this.#new })) {
      console.log(`The ${name} release:`)
      console.log(await side.play(scenario, 0, true))
    }
  }

  [Symbol.dispose](): void {
    this.#old[Symbol.dispose]()
    this.#new[Symbol.dispose]()
  }
}
