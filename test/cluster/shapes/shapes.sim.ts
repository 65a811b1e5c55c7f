// X4: on a cluster of any shape, Odradek's failover rules are never worse than Kafka's plain rules.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { testSeeds } from '@odradek/testkit'
import { compareRules } from './compare.ts'
import { drawScenario } from './scenario.ts'
import { drawSequence } from './sequences.ts'

async function assertNeverWorse(seed: number, draw = drawScenario): Promise<void> {
  const scenario = draw(seed)
  const { regressions } = await compareRules(scenario)
  assert.deepEqual(regressions, [], `SEEDS=${seed} ${JSON.stringify(scenario)}`)
}

test('our failover rules are never worse than the plain rules', async () => {
  for (const seed of testSeeds(10)) await assertNeverWorse(seed)
})

test('our failover rules are no worse for a fault that follows another', async () => {
  for (const seed of testSeeds(2)) await assertNeverWorse(seed, drawSequence)
})

test('a leader that was fenced early releases its clients within three seconds', () => assertNeverWorse(1287))

test('a client does not keep asking a cut-off coordinator for its coordinator', () => assertNeverWorse(1864))

test('brokers learn of a fencing although the quorum is lost just after it', () => assertNeverWorse(245))
