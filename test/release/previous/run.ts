// Runs tests of the latest release against the current sources. See docs/internals/publishing.md.
import assert from 'node:assert/strict'
import { spawnSync } from 'node:child_process'
import { join, relative } from 'node:path'
import { type TestContext, type TestOptions, test } from 'node:test'
import { toBatches } from '../../../scripts/test/batches.ts'
import { createScratchFolder } from '../formats/format.ts'
import { ROOT, releases } from '../releases.ts'
import { DIFFERENCES, REWORDINGS } from './differences.ts'
import { createOverlay, hasCommit, prepareTests } from './overlay.ts'
import { checkProof } from './proof.ts'
import { LATE_ERROR_PREFIX, parseOutcomes, REPORTER_OPTION, SPAWN_OPTIONS } from './reporter.ts'
import { TIERS } from './tiers.ts'
import { findProblems } from './verdict.ts'

const BATCH_FILES_MAX = 50
const ADVICE =
  'Fix the product, or list a reworded message or a corrected result in test/release/previous/differences.ts.'

export function testPreviousRelease(tier: keyof typeof TIERS, options: TestOptions = {}): void {
  const { commit } = releases[releases.length - 1]

  test(`the tests of ${commit} pass with the current sources (${tier})`, options, async (t) => {
    if (!hasCommit(commit)) {
      const message = `The commit ${commit} is missing. Use a git clone with history (git fetch --unshallow).`
      return process.env.CI === 'true' ? assert.fail(message) : t.skip(message)
    }

    using scratch = createScratchFolder()
    const overlay = { folder: scratch.path, commit }
    createOverlay(overlay, REWORDINGS)
    const gate = prepareTests(overlay, TIERS.gate)
    const full = prepareTests(overlay, TIERS.full).filter((file) => !gate.includes(file))
    const guides = prepareTests(overlay, TIERS.guides)
    for (const { file } of DIFFERENCES)
      assert.ok([...gate, ...full, ...guides].includes(file), `${file} has a listed difference, but is in no tier`)

    for (const difference of tier === 'gate' ? DIFFERENCES : [])
      await t.test(`"${difference.title}" expects a wrong result`, () =>
        assert.deepEqual(checkProof(commit, difference), [])
      )

    const filter = new RegExp(process.env.PREVIOUS_TESTS ?? '')
    const paths = { gate, full, guides }[tier]
      .filter((file) => filter.test(file))
      .map((file) => join(scratch.path, file))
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
    REPORTER_OPTION,
    join(ROOT, 'scripts/test/batch.ts')
  ]
  const { status, stdout, stderr, error } = spawnSync(process.execPath, [...args, ...files], { ...SPAWN_OPTIONS, cwd })
  const outcomes = parseOutcomes(stdout).filter(({ file }) => files.includes(file))

  for (const outcome of outcomes) {
    const differences = DIFFERENCES.filter(({ file }) => file === outcome.file)
    await t.test(`${outcome.file} (${outcome.passedCount} passed)`, () => {
      const problems = findProblems(
        outcome,
        differences.map(({ title }) => title)
      )
      assert.ok(problems.length === 0, [...problems, ADVICE].join('\n\n'))
    })
  }

  const expectedStatus = outcomes.some(({ failures }) => failures.length > 0) ? 1 : 0
  const hasCrashed = outcomes.length === 0 || status !== expectedStatus || stdout.includes(LATE_ERROR_PREFIX)
  assert.ok(!hasCrashed, `The test process failed (${error ?? status}): ${files.join(' ')}\n${stdout}${stderr}`)
  return outcomes.length
}
