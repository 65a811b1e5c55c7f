// X4: on a cluster of any shape, Odradek's failover rules are never worse than Kafka's plain rules.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testSeeds } from '@odradek/testkit'
import { findRegressions } from './compare.ts'
import { drawScenario } from './scenario.ts'

test('our failover rules are never worse than the plain rules', async () => {
  for (const seed of testSeeds(12)) {
    const scenario = drawScenario(seed)
    assert.deepEqual(await findRegressions(scenario), [], `SEEDS=${seed} ${JSON.stringify(scenario)}`)
  }
})
