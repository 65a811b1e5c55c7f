// The seeded scenarios that twins.e2e.ts leaves out.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ROOT } from './releases.ts'
import { testExamples, testNoise, testSeeds } from './twins/check.ts'
import { openCheckout } from './twins/checkout.ts'
import { Comparison } from './twins/comparison.ts'
import { DIFFERENCES } from './twins/differences.ts'
import { generateScenario } from './twins/generate.ts'

testSeeds('same', '3-250')
testSeeds('recommended', '3-150')
testExamples('differences.ts', DIFFERENCES)

// Only the old side gets the share group defaults of 0.12, so the two sides of 0.11 would have different settings.
const noiseSeeds = Array.from({ length: 50 }, (_, index) => index + 1)
const usesShareGroup = (seed: number) => generateScenario(seed, 'same').program.kind === 'share'
testNoise(noiseSeeds.filter((seed) => !usesShareGroup(seed)).join())

test('share groups of the sources are no worse than themselves under other schedules', async () => {
  const checkout = openCheckout(ROOT)
  using comparison = new Comparison({ old: checkout, new: checkout, shiftsSchedules: true })
  for (const seed of noiseSeeds.filter(usesShareGroup))
    assert.deepEqual(await comparison.findRegressions(generateScenario(seed, 'same')), [], `Seed ${seed}`)
})
