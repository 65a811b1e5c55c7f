// The comparison as tests. SEEDS chooses other seeds.
import assert from 'node:assert/strict'
import { execFileSync } from 'node:child_process'
import { type TestContext, test } from 'node:test'
import { parseSeeds } from '@odradek/testkit'
import { hasCommit } from '../previous/overlay.ts'
import { ROOT } from '../releases.ts'
import { openCheckout } from './checkout.ts'
import { Comparison, type ComparisonOptions, isExcused } from './comparison.ts'
import { DIFFERENCES, type Difference } from './differences.ts'
import { generateScenario } from './generate.ts'
import { findWorse } from './measures.ts'
import { describeFailure } from './report.ts'

const ADVICE = 'Fix the product, or list an intended difference in test/release/twins/differences.ts.'

interface CheckOptions {
  readonly commit: string
  readonly seeds: string
  /** Whether to check the examples of the release's intended differences too. */
  readonly checksExamples?: boolean
}

export function testAgainstRelease({ commit, seeds, checksExamples }: CheckOptions): void {
  test(`no scenario is worse than with ${commit} (seeds ${seeds})`, async (t) => {
    if (!requireCommit(t, commit)) return
    const old = openCheckout(commit)
    using comparison = new Comparison({ old, new: { ...openCheckout(ROOT), name: '.' } })
    await assertQuiet(comparison, seeds)

    for (const difference of checksExamples ? DIFFERENCES : [])
      if (difference.releases.at(-1) === old.version)
        await t.test(difference.reason, () => assertExample(comparison, difference))
  })
}

export function testDifferenceReleases(commits: readonly string[]): void {
  test('the example of each intended difference is played with one of the compared releases', (t) => {
    if (!commits.every((commit) => requireCommit(t, commit))) return
    const versions = commits.map((commit) => openCheckout(commit).version)
    const unchecked = DIFFERENCES.filter(({ releases }) => !versions.includes(releases.at(-1) ?? ''))
    assert.deepEqual(unchecked, [])
  })
}

export function testNoise({ commit, seeds }: CheckOptions): void {
  test(`${commit} is no worse than itself under other schedules (seeds ${seeds})`, async (t) => {
    if (!requireCommit(t, commit)) return
    const checkout = openCheckout(commit)
    const options: ComparisonOptions = { old: checkout, new: checkout, shiftsSchedules: true }
    using comparison = new Comparison(options)
    await assertQuiet(comparison, seeds)
  })
}

function requireCommit(t: TestContext, commit: string): boolean {
  if (hasCommit(commit)) return true
  const message = `The commit ${commit} is missing. Use a git clone with history (git fetch --unshallow).`
  if (process.env.CI === 'true') assert.fail(message)
  t.skip(message)
  return false
}

async function assertQuiet(comparison: Comparison, seeds: string): Promise<void> {
  const failures: string[] = []
  for (const seed of parseSeeds(process.env.SEEDS || seeds) ?? []) {
    const scenario = generateScenario(seed, comparison.options.old.version)
    const findings = await comparison.findRegressions(scenario)
    if (findings.length > 0)
      failures.push(describeFailure({ title: `Seed ${seed}`, scenario, findings }, comparison.options))
  }
  assert.ok(failures.length === 0, [...failures, ADVICE].join('\n\n'))
}

async function assertExample(comparison: Comparison, difference: Difference): Promise<void> {
  const [old, current] = await comparison.play(difference.example, 0)
  const plays = { old: [old], new: [current] }
  const outcomes = JSON.stringify(plays, null, 2)
  const isShown = findWorse(plays).some((finding) => isExcused(difference, finding, difference.example, plays))
  assert.ok(isShown, `The example does not show the difference: ${outcomes}`)
  if (difference.kind === 'message') return

  const improvements = findWorse({ old: plays.new, new: plays.old })
  const isCorrected = improvements.some(({ name }) => name === difference.corrects)
  assert.ok(isCorrected, `The old release is not worse in "${difference.corrects}": ${outcomes}`)
  if (difference.kind !== 'contradicted-manual') return

  const { page, quote } = difference.manual
  const text = execFileSync('git', ['show', `${comparison.options.old.name}:${page}`], { cwd: ROOT, encoding: 'utf8' })
  assert.ok(quote !== '' && text.includes(quote), `The old release's ${page} does not contain the quote`)
}
