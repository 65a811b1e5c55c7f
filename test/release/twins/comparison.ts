// Plays a scenario with two releases, and confirms and shrinks what is worse. See docs/internals/publishing.md.
import { type Checkout, isLatestRelease } from './checkout.ts'
import { DIFFERENCES } from './differences.ts'
import { applyRemedies, type Entry } from './entry.ts'
import { KNOWN_FAILURES } from './known-failures.ts'
import { type Finding, findWorse } from './measures.ts'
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

interface SearchOptions {
  /** The only amount that counts. */
  readonly only?: string
  readonly rounds?: number
  /** Default: those that apply to the old side and the scenario's mode. */
  readonly entries?: readonly Entry[]
}

export class Comparison implements Disposable {
  readonly options: ComparisonOptions
  /** The entries describe the latest release, so they excuse nothing in a comparison with other code. */
  readonly usesEntries: boolean
  readonly #old: Side
  readonly #new: Side

  constructor(options: ComparisonOptions) {
    const { old: oldCheckout, usesCache } = options
    this.options = options
    this.usesEntries = isLatestRelease(oldCheckout) && !options.shiftsSchedules
    this.#old = new Side({ checkout: oldCheckout, oldCheckout, isOld: true, usesCache })
    // A release that is compared with itself needs the same settings on both sides.
    this.#new = new Side({ checkout: options.new, oldCheckout, isOld: options.shiftsSchedules === true, usesCache })
  }

  get cpuSeconds(): number {
    return this.#old.cpuSeconds + this.#new.cpuSeconds
  }

  /** Plays each side once, and again under other schedules for as long as something unexplained remains. */
  async findRegressions(scenario: Scenario, options: SearchOptions = {}): Promise<Finding[]> {
    const { only, rounds = ROUNDS } = options
    const candidates = options.entries ?? this.#listEntries(scenario)
    const plays = { old: [] as Outcome[], new: [] as Outcome[] }
    const remedied: Outcome[] = []
    for (let round = 0; ; round++) {
      ;[plays.old[round], plays.new[round]] = await Promise.all([
        this.#old.play(scenario, round),
        this.#playNew(scenario, round)
      ])
      const entries = candidates.filter((entry) => entry.applies(scenario, plays.new[0], plays.old[0]))
      const findEntries = ({ name }: Finding) => entries.filter(({ names }) => names.test(name))
      let findings = findWorse(plays)
        .filter(({ name }) => name === (only ?? name))
        .filter((finding) => findEntries(finding).every(({ remedy }) => remedy !== undefined))

      if (findings.some((finding) => findEntries(finding).length > 0)) {
        while (remedied.length <= round)
          remedied.push(await this.#playNew(applyRemedies(scenario, entries), remedied.length))
        const remaining = findWorse({ old: plays.old, new: remedied }).map(({ name }) => name)
        findings = findings.filter((finding) => findEntries(finding).length === 0 || remaining.includes(finding.name))
      }
      if (findings.length === 0 || round + 1 === rounds) return findings
    }
  }

  #listEntries({ mode }: Scenario): readonly Entry[] {
    if (!this.usesEntries) return []
    return mode === 'recommended' ? [...DIFFERENCES, ...KNOWN_FAILURES] : DIFFERENCES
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

  #playNew(scenario: Scenario, round: number): Promise<Outcome> {
    return this.#new.play(scenario, round + (this.options.shiftsSchedules ? ROUNDS : 0))
  }

  [Symbol.dispose](): void {
    this.#old[Symbol.dispose]()
    this.#new[Symbol.dispose]()
  }
}
