// Runs tests of the latest release against the current sources. See docs/internals/publishing.md.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync } from 'node:fs'
import { join, relative } from 'node:path'
import { type TestContext, test } from 'node:test'
import { toBatches } from '../../../scripts/test/batches.ts'
import { createScratchFolder } from '../formats/format.ts'
import { ROOT, releases } from '../releases.ts'
import { DIFFERENCES, REWORDINGS } from './differences.ts'
import { createOverlay, hasCommit, prepareTests } from './overlay.ts'
import { LATE_ERROR_PREFIX, OUTCOME_PREFIX, type Outcome } from './reporter.ts'
import { TIERS } from './tiers.ts'
import { findProblems } from './verdict.ts'

const BATCH_FILES_MAX = 50
const BATCH_TIMEOUT_MS = 15 * 60_000
const ADVICE =
  'Fix the product, or list a reworded message or a corrected result in test/release/previous/differences.ts.'

export function testPreviousRelease(tier: keyof typeof TIERS): void {
  const { commit } = releases[releases.length - 1]

  test(`the tests of ${commit} pass with the current sources (${tier})`, async (t) => {
    if (!hasCommit(commit)) {
      const message = `The commit ${commit} is missing. Use a git clone with history (git fetch --unshallow).`
      return process.env.CI === 'true' ? assert.fail(message) : t.skip(message)
    }

    using scratch = createScratchFolder()
    const overlay = { folder: scratch.path, commit }
    createOverlay(overlay, REWORDINGS)
    const gate = prepareTests(overlay, TIERS.gate)
    const full = prepareTests(overlay, TIERS.full).filter((file) => !gate.includes(file))
    for (const { file } of DIFFERENCES)
      assert.ok([...gate, ...full].includes(file), `${file} has a listed difference, but is in no tier`)

    const filter = new RegExp(process.env.PREVIOUS_TESTS ?? '')
    const paths = { gate, full }[tier].filter((file) => filter.test(file)).map((file) => join(scratch.path, file))
    if (paths.length === 0) return t.skip(`No file of this tier matches ${filter}`)

    for (const batch of toBatches(paths, BATCH_FILES_MAX)) {
      const files = batch.map((path) => relative(scratch.path, path))
      while (files.length > 0) files.splice(0, await runBatch(t, scratch.path, files))
    }
  })
}

/** Returns how many of the files ran. A process stops after a file that leaves a timer or a socket behind. */
async function runBatch(t: TestContext, cwd: string, files: readonly string[]): Promise<number> {
  const args = [
    `--import=${import.meta.resolve('../../../scripts/test/test-process.mjs')}`,
    `--test-reporter=${import.meta.resolve('./reporter.ts')}`,
    join(ROOT, 'scripts/test/batch.ts')
  ]
  // With NODE_TEST_CONTEXT, the child would ignore its reporter.
  const env = { ...process.env, NODE_TEST_CONTEXT: undefined, SEEDS: '1' }
  const options = { cwd, env, encoding: 'utf8', maxBuffer: 2 ** 28, timeout: BATCH_TIMEOUT_MS } as const
  const { status, stdout, stderr, error } = spawnSync(process.execPath, [...args, ...files], options)
  const lines = stdout.split('\n').filter((line) => line.startsWith(OUTCOME_PREFIX))
  const outcomes = lines
    .map((line): Outcome => JSON.parse(line.slice(OUTCOME_PREFIX.length)))
    .filter(({ file }) => files.includes(file))

  for (const outcome of outcomes) {
    const differences = DIFFERENCES.filter(({ file }) => file === outcome.file)
    await t.test(`${outcome.file} (${outcome.passedCount} passed)`, () => {
      const problems = findProblems(outcome, differences, readCurrent)
      assert.ok(problems.length === 0, [...problems, ADVICE].join('\n\n'))
    })
  }

  const expectedStatus = outcomes.some(({ failures }) => failures.length > 0) ? 1 : 0
  const hasCrashed = outcomes.length === 0 || status !== expectedStatus || stdout.includes(LATE_ERROR_PREFIX)
  assert.ok(!hasCrashed, `The test process failed (${error ?? status}): ${files.join(' ')}\n${stdout}${stderr}`)
  return outcomes.length
}

function readCurrent(file: string): string | undefined {
  return existsSync(join(ROOT, file)) ? readFileSync(join(ROOT, file), 'utf8') : undefined
}
