// Where an outcome is deliberately worse than that of an earlier release, or differs from it.
import type { WrongResult } from '../previous/differences.ts'
import type { Outcome, Scenario } from './scenario.ts'

interface Scope {
  /** The old releases that differ. */
  readonly releases: readonly string[]
  readonly reason: string
  /** The amounts that may differ. */
  readonly names: RegExp
  /** Limits the entry to the scenarios that have its cause. */
  applies(scenario: Scenario, outcomes: { readonly old: Outcome; readonly new: Outcome }): boolean
  /** Must show the difference with the latest of `releases`. */
  readonly example: Scenario
}

export type Difference = Scope &
  (
    | /** A new or reworded warning. It excuses no other amount. */ { readonly kind: 'message' }
    /** The price of a correction. In the example, the old release must be worse in the amount `corrects`. */
    | (WrongResult & { readonly corrects: string })
  )

export const DIFFERENCES: readonly Difference[] = []
