// Runs the proof of a difference twice: with the code of the release, and with the current code.
import { spawnSync } from 'node:child_process'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, symlinkSync } from 'node:fs'
import { join } from 'node:path'
import { createScratchFolder } from '../formats/format.ts'
import { ROOT } from '../releases.ts'
import type { Correction, TestName } from './differences.ts'
import { extractRelease } from './overlay.ts'
import { parseOutcomes, REPORTER_OPTION, SPAWN_OPTIONS } from './reporter.ts'
import { findProofProblems, type Result } from './verdict.ts'

/** These contain relative links, so their copies lead to the packages of the release. */
const WORKSPACE_LINKS = ['odradek', '@odradek', '.bin']

/** Returns the reasons why the correction is not proven. */
export function checkProof(commit: string, correction: Correction): string[] {
  using release = createScratchFolder()
  extractRelease({ folder: release.path, commit }, ['.'])
  linkDependencies(release.path)
  cpSync(join(ROOT, correction.proof.file), join(release.path, correction.proof.file))

  const problems = findProofProblems({
    released: runTest(release.path, correction.proof),
    current: runTest(ROOT, correction.proof)
  })
  if (correction.kind !== 'contradicted-manual') return problems

  const { page, quote } = correction.manual
  const path = join(release.path, page)
  const isQuoted = quote !== '' && existsSync(path) && readFileSync(path, 'utf8').includes(quote)
  return isQuoted ? problems : [...problems, `${page} of ${commit} does not contain the quote`]
}

export function linkDependencies(folder: string): void {
  // The package `odradek` refers to itself through these files, which re-export the sources.
  cpSync(join(ROOT, 'lib'), join(folder, 'lib'), { recursive: true, verbatimSymlinks: true })
  mkdirSync(join(folder, 'node_modules'))
  for (const name of readdirSync(join(ROOT, 'node_modules'))) {
    const [from, to] = [ROOT, folder].map((checkout) => join(checkout, 'node_modules', name))
    if (WORKSPACE_LINKS.includes(name)) cpSync(from, to, { recursive: true, verbatimSymlinks: true })
    else if (name !== '.cache') symlinkSync(from, to)
  }
}

function runTest(cwd: string, { file, title }: TestName): Result {
  const args = [REPORTER_OPTION, `--test-name-pattern=^${RegExp.escape(title)}$`, file]
  const { status, stdout, stderr } = spawnSync(process.execPath, args, { ...SPAWN_OPTIONS, cwd })
  const outcomes = parseOutcomes(stdout)
  const failures = outcomes.flatMap((outcome) => outcome.failures)
  if (status !== 0 && failures.length === 0) failures.push({ title, error: `The process failed: ${stderr}` })
  return { passedCount: outcomes.reduce((sum, { passedCount }) => sum + passedCount, 0), failures }
}
