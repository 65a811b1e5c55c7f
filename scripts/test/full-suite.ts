// Reports whether the full suite has passed. As a program, it exits with 1 unless it has passed with these sources.
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { cacheDir } from '../../test/interop/support/toolchains.ts'
import { SavedResults } from './saved-results.ts'
import { STATIC_CHECKS } from './static-checks.ts'
import { findTestFiles, root } from './test-files.ts'

const lastPassFile = join(cacheDir, 'last-full-suite')

export const openResults = (): SavedResults | undefined => SavedResults.open({ checkout: root, cacheDir })

const countRemaining = (results: SavedResults): number =>
  results.remaining([...STATIC_CHECKS, ...findTestFiles()]).length

/** Call it at the end of a run. Returns a line for the summary. */
export function concludeRun(results: SavedResults): string {
  if (results.haveSourcesChanged()) {
    results.discard()
    return 'The sources changed during this run, so its results do not count towards the full suite.'
  }

  const remaining = countRemaining(results)
  if (remaining === 0) {
    writeFileSync(lastPassFile, spawnSync('git', ['describe', '--always', '--dirty'], { cwd: root }).stdout)
    return 'The full suite has passed with these sources.'
  }
  const lastPass = existsSync(lastPassFile) ? ` It last passed at ${readFileSync(lastPassFile, 'utf8').trim()}.` : ''
  return `The full suite has ${remaining} more files to pass: \`npm test -- --all\` runs them.${lastPass}`
}

if (import.meta.main) {
  const results = openResults()
  if (results === undefined || countRemaining(results) > 0) {
    console.error(
      'The full test suite has not passed with these sources. Run `npm test -- --all` in a Git checkout first.'
    )
    process.exitCode = 1
  }
}
