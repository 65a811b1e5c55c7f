// Reports whether the full suite has passed. As a program, it exits with 1 unless it has passed with these sources.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../../test/support/toolchains.ts'
import { SavedResults } from './saved-results.ts'
import { STATIC_CHECKS } from './static-checks.ts'
import { findTestFiles, root } from './test-files.ts'

const lastPassFile = join(cacheDir, 'last-full-suite')

const OVERRIDES = [
  /^(SEEDS?|FAULTS|FUZZ_\w+|JAVA_(SEED|ROUNDS)|KILL_ROUNDS|COPIED_RECORDS|ROWS|METADATA_DELAY_MS)$/,
  /^(ADMIN_COMMANDS|COPIES|KUBERNETES_SCENARIO|TRANSCRIPT_TOOLS|GOLDENS_DIR|SITE_IS_BUILT)$/,
  /^ODRADEK_(INTEROP_\w+|PACKAGE|WHEEL|PLAIN_SWEEPS|TEST_SECONDS)$/
]

/** A run with a variable that changes what the tests check neither saves nor uses results. */
export const changesTests = (variable: string): boolean => OVERRIDES.some((pattern) => pattern.test(variable))

export function openResults(): SavedResults | undefined {
  const hasOverride = Object.keys(process.env).some(changesTests)
  return hasOverride ? undefined : SavedResults.open({ checkout: root, cacheDir })
}

const wholeSuite = (): string[] => [...STATIC_CHECKS, ...findTestFiles()]

/** Call it when a run ends or is interrupted. Returns a line for the summary. */
export function concludeRun(results: SavedResults): string {
  const outdated = results.withdrawOutdated().length
  if (outdated > 0) return `The inputs of ${outdated} files changed during this run, so their results do not count.`

  const remaining = results.remaining(wholeSuite()).length
  if (remaining === 0) {
    writeFileSync(lastPassFile, spawnSync('git', ['describe', '--always', '--dirty'], { cwd: root }).stdout)
    return 'The full suite has passed with these sources.'
  }
  const lastPass = existsSync(lastPassFile) ? ` It last passed at ${readFileSync(lastPassFile, 'utf8').trim()}.` : ''
  return `The full suite has ${remaining} more files to pass: \`npm test -- --all\` runs them.${lastPass}`
}

/** Returns why these sources cannot be released, if there is a reason. */
export function findReleaseObstacle({ allowsSkipped }: { allowsSkipped: boolean }): string | undefined {
  const results = openResults()
  if (results === undefined || results.remaining(wholeSuite(), ['passed', 'skipped']).length > 0)
    return 'The full test suite has not passed with these sources. Run `npm test -- --all` first, in a Git checkout and without variables such as SEEDS.'

  const skipped = results.remaining(wholeSuite())
  if (skipped.length === 0 || allowsSkipped) return undefined
  return `Tests were skipped in ${skipped.join(', ')}. Run \`npm test -- --all\` to see why. If this machine cannot run them, add --allow-skipped.`
}

if (import.meta.main) {
  const obstacle = findReleaseObstacle({ allowsSkipped: process.argv.includes('--allow-skipped') })
  if (obstacle !== undefined) {
    console.error(obstacle)
    process.exitCode = 1
  }
}
