import type { Outcome } from './reporter.ts'

export type Result = Omit<Outcome, 'file'>

/** Exactly the listed tests of a file may fail. */
export function findProblems({ passedCount, failures }: Result, listedTitles: readonly string[]): string[] {
  const unexpected = failures.filter(({ title }) => !listedTitles.includes(title))
  const problems = unexpected.map(({ title, error }) => `"${title}" fails: ${error}`)
  if (passedCount + failures.length === 0) problems.push('No test ran')

  const stale = listedTitles.filter((title) => !failures.some((failure) => failure.title === title))
  return [...problems, ...stale.map((title) => `"${title}" is listed, but does not fail`)]
}

/** Only a failed assertion shows a wrong result. Any other error may just mean that the release lacks a new API. */
export function findProofProblems({ released, current }: Record<'released' | 'current', Result>): string[] {
  const problems = findProblems(current, []).map((problem) => `With the current code: ${problem}`)
  const errors = released.failures.map(({ error }) => error)
  if (errors.some((error) => error.includes('ERR_ASSERTION'))) return problems
  return [...problems, ['The proof fails no assertion with the released code', ...errors].join('\n')]
}
