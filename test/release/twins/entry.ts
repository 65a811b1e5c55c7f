// The form of an entry in differences.ts and known-failures.ts, and what it excuses.
import type { Outcome, Scenario, Settings } from './scenario.ts'

export interface Entry {
  readonly reason: string
  /** The amounts that may be worse. Only an entry with a remedy may allow all. */
  readonly names: RegExp
  /** Limits the entry to the scenarios that have its cause. The outcomes are those of each side's first play. */
  applies(scenario: Scenario, outcome: Outcome, oldOutcome: Outcome): boolean
  /**
   * The program's settings that remove the cause. The new side plays again with them, and an amount that is still worse
   * has another cause, so the entry does not excuse it.
   */
  readonly remedy?: Settings
  /** Must be worse in one of the amounts. If it no longer is, delete the entry. */
  readonly example: Scenario
}

/** Adds the remedies of the entries to the program. The scenario's own settings take precedence. */
export function applyRemedies(scenario: Scenario, entries: readonly Entry[]): Scenario {
  const settings = Object.assign({}, ...entries.map(({ remedy }) => remedy), scenario.program.settings)
  return { ...scenario, program: { ...scenario.program, settings } }
}
