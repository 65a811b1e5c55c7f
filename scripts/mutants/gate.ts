// Checks mutants against their gate tests. A mutant is killed only if its test passes without the bug and fails with it.
import type { Mutant, Verdict } from './mutant.ts'
import type { TestResult } from './reporter.ts'
import { spawnTest } from './spawn-test.ts'

export interface TestRun {
  readonly results: readonly TestResult[]
  /** Why the process failed, if it did. */
  readonly error?: string
}

const TIMEOUT_MS = 5 * 60_000
/** The gate runs the default seeds, whatever the caller's environment selects. */
const DEFAULT_SEEDS = {
  SEEDS: undefined,
  FAULTS: undefined,
  ODRADEK_TEST_SECONDS: undefined,
  ODRADEK_PLAIN_SWEEPS: undefined
}

/** Mutants whose tests are in the same file share one control run. */
export function* runGateTests(mutants: readonly Mutant[]): Generator<[Mutant, Verdict]> {
  for (const [file, group] of Map.groupBy(mutants, ({ killedBy }) => killedBy.file)) {
    const titles = group.map(({ killedBy }) => killedBy.title)
    const control = runTests(file, titles)
    for (const mutant of group) {
      const mutated = runTests(file, [mutant.killedBy.title], mutant)
      yield [mutant, judge({ control, mutated })]
    }
  }
}

export function judge({ control, mutated }: { control: TestRun; mutated: TestRun }): Verdict {
  const notKilled = (reason: string): Verdict => ({ isKilled: false, reason })
  if (control.error !== undefined) return notKilled(`the control run failed: ${control.error}`)

  const failure = mutated.results.find(({ outcome }) => outcome === 'failed')
  const passesWithoutBug = control.results.some(({ title }) => title === failure?.title)
  if (failure !== undefined && passesWithoutBug) return { isKilled: true, reason: failure.message ?? failure.title }

  if (mutated.error !== undefined) return notKilled(`the run crashed: ${mutated.error}`)
  return notKilled(mutated.results.length === 0 ? 'no test with this title ran' : 'the test passes with the bug')
}

export function runTests(file: string, titles: readonly string[], mutant?: Mutant): TestRun {
  const flags = [
    `--test-reporter=${import.meta.resolve('./reporter.ts')}`,
    ...titles.map((title) => `--test-name-pattern=${RegExp.escape(title)}`)
  ]
  const { output, status, error, stderr } = spawnTest(file, {
    mutant,
    flags,
    env: DEFAULT_SEEDS,
    timeoutMs: TIMEOUT_MS
  })
  if (error !== undefined) return { results: [], error: error.message }

  const lines = (output[3] ?? '').split('\n').filter((line) => line !== '')
  const results = lines.map((line): TestResult => JSON.parse(line))
  if (status === 0) return { results }

  const failure = results.find(({ outcome }) => outcome !== 'passed')
  return { results, error: failure ? `${failure.title}: ${failure.message}` : stderr || `exit status ${status}` }
}
