// The results that the adapter writes: a line for each variant of a test, with the fields of `Result` between tabs.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'

/**
 * From the best to the worst. `words`: every assertion held except for the text of a message. `n/a`: the test failed
 * after it had used something that only a broker in its own JVM has.
 */
const OUTCOMES = ['pass', 'words', 'n/a', 'FAIL'] as const
export type Outcome = (typeof OUTCOMES)[number]

/** The variant in a run without --all-variants. In other runs it is a number. */
export const FIRST_VARIANT = 'first'

export interface Result {
  readonly outcome: Outcome
  /** `class#method` */
  readonly test: string
  readonly variant: string
  readonly durationMs: number
  readonly detail: string
  /** The same for all variants of one run of a test. */
  readonly finishedMs: number
}

export function resultsFile(folder: string, isControl = false): string {
  return join(folder, isControl ? 'control.tsv' : 'results.tsv')
}

export function readResults(file: string): Result[] {
  return existsSync(file) ? parseResults(readFileSync(file, 'utf8')) : []
}

export function parseResults(text: string): Result[] {
  const lines = text.split('\n').filter((line) => line !== '')
  return lines.map((line) => {
    const [word, test, variant, durationMs, detail, finishedMs] = line.split('\t')
    const outcome = OUTCOMES.find((known) => known === word)
    if (outcome === undefined || !(Number(finishedMs) > 0)) throw new Error(`This is no line of results: ${line}`)
    return { outcome, test, variant, durationMs: Number(durationMs), detail, finishedMs: Number(finishedMs) }
  })
}

/** The result of each test: the worst variant of its newest run. */
export function newestResults(results: readonly Result[]): Map<string, Result> {
  const badness = ({ outcome }: Result): number => OUTCOMES.indexOf(outcome)
  const decisiveLast = results.toSorted((a, b) => a.finishedMs - b.finishedMs || badness(a) - badness(b))
  return new Map(decisiveLast.map((result) => [result.test, result]))
}
