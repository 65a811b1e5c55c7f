import type { Difference } from './differences.ts'
import type { Outcome } from './reporter.ts'

/** Exactly the listed tests of a file may fail. `readCurrent` returns a file of this checkout, if it exists. */
export function findProblems(
  { passedCount, failures }: Omit<Outcome, 'file'>,
  differences: readonly Difference[],
  readCurrent: (file: string) => string | undefined
): string[] {
  const unexpected = failures.filter(({ title }) => !differences.some((difference) => difference.title === title))
  const problems = unexpected.map(({ title, error }) => `"${title}" fails: ${error}`)
  if (passedCount + failures.length === 0) problems.push('No test ran')

  for (const { title, proof } of differences) {
    if (!failures.some((failure) => failure.title === title)) problems.push(`"${title}" is listed, but does not fail`)

    const hasProof = [...'\'"`'].some((quote) => readCurrent(proof.file)?.includes(quote + proof.title + quote))
    if (!hasProof) problems.push(`${proof.file} has no test "${proof.title}"`)
  }
  return problems
}
