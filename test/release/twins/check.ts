// The comparison with the latest release, as tests. SEEDS chooses other seeds.
import assert from 'node:assert/strict'
import { type TestContext, test } from 'node:test'
import { parseSeeds } from '@odradek/testkit'
import { hasCommit } from '../previous/overlay.ts'
import { ROOT } from '../releases.ts'
import { LATEST_RELEASE, openCheckout } from './checkout.ts'
import { Comparison } from './comparison.ts'
import type { Entry } from './entry.ts'
import { generateScenario } from './generate.ts'
import { describeFailure } from './report.ts'
import type { Mode } from './scenario.ts'

const ADVICE = 'Fix the product, or list an intended difference in test/release/twins/differences.ts.'

export function testSeeds(mode: Mode, seeds: string): void {
  test(`no scenario of the mode "${mode}" is worse than with the latest release (seeds ${seeds})`, async (t) => {
    if (!requireRelease(t)) return
    using comparison = compareWithSources()
    await assertQuiet(comparison, mode, seeds)
  })
}

export function testExamples(file: string, entries: readonly Entry[]): void {
  test(`each entry of ${file} is still needed, and explains its example`, async (t) => {
    if (!requireRelease(t)) return
    using comparison = compareWithSources()
    for (const entry of entries) await t.test(entry.reason, () => assertExample(comparison, entry))
  })
}

export function testNoise(seeds: string): void {
  test(`the latest release is no worse than itself under other schedules (seeds ${seeds})`, async (t) => {
    if (!requireRelease(t)) return
    const checkout = openCheckout(LATEST_RELEASE)
    using comparison = new Comparison({ old: checkout, new: checkout, shiftsSchedules: true })
    await assertQuiet(comparison, 'same', seeds)
  })
}

const compareWithSources = () =>
  new Comparison({ old: openCheckout(LATEST_RELEASE), new: { ...openCheckout(ROOT), name: '.' } })

function requireRelease(t: TestContext): boolean {
  if (hasCommit(LATEST_RELEASE)) return true
  const message = `The commit ${LATEST_RELEASE} is missing. Use a git clone with history (git fetch --unshallow).`
  if (process.env.CI === 'true') assert.fail(message)
  t.skip(message)
  return false
}

async function assertQuiet(comparison: Comparison, mode: Mode, seeds: string): Promise<void> {
  const failures: string[] = []
  for (const seed of parseSeeds(process.env.SEEDS || seeds) ?? []) {
    const scenario = generateScenario(seed, mode)
    const findings = await comparison.findRegressions(scenario)
    if (findings.length > 0)
      failures.push(describeFailure({ title: `Seed ${seed}`, scenario, findings }, comparison.options))
  }
  assert.ok(failures.length === 0, [...failures, ADVICE].join('\n\n'))
}

async function assertExample(comparison: Comparison, entry: Entry): Promise<void> {
  const { example: scenario, names } = entry
  const worse = await comparison.findRegressions(scenario, { entries: [], rounds: 1 })
  assert.ok(
    worse.some(({ name }) => names.test(name)),
    'The example is no longer worse in the amounts of this entry. Delete the entry.'
  )

  const findings = await comparison.findRegressions(scenario)
  assert.ok(findings.length === 0, describeFailure({ title: 'The example', scenario, findings }, comparison.options))
}
