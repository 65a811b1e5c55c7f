import assert from 'node:assert/strict'
import { test } from 'node:test'
import { type Configs, chooseReplicationFactor, MIN_ISR, planOverrides } from '../src/copy-safety.ts'

const facts = (configs: Configs, replicationFactor = 3, ...overrides: string[]) => ({
  partitionCount: 1,
  replicationFactor,
  configs: { 'cleanup.policy': 'delete', ...configs },
  overrides: new Set(overrides)
})

test("the replication factor follows the source and the target's defaults, as far as there are machines", () => {
  for (const [source, machineCount, defaultFactor, minIsr, expected] of [
    [3, 1, 1, 1, 1],
    [1, 5, 1, 1, 2],
    [4, 5, 3, 2, 4],
    [1, 5, 1, 2, 3],
    [1, 2, 3, 1, 3]
  ]) {
    assert.equal(chooseReplicationFactor(source, { machineCount, defaultFactor, minIsr }), expected)
  }
})

test('a new copy gets an override only where it is less safe and nobody has chosen that', () => {
  const [forever, short] = [{ 'retention.ms': '-1' }, { 'retention.ms': '5' }]
  const compact = { 'cleanup.policy': 'compact' }
  const isr = (count: number) => ({ [MIN_ISR]: String(count) })
  for (const [source, copy, settings, expected] of [
    [facts(forever), facts(short), {}, forever],
    [facts(short), facts(forever), {}, {}],
    [facts(forever), facts(short, 3, 'retention.ms'), {}, {}],
    [facts(forever), facts(short), { 'use.defaults.from': 'target' }, {}],
    [facts(forever), facts(short), { 'config.properties.exclude': 'retention.*' }, {}],
    [facts(compact), facts({}), {}, compact],
    [facts({ ...compact, ...forever }), facts({ ...compact, ...short }), {}, {}],
    [facts(isr(2)), facts(isr(1)), {}, isr(2)],
    [facts(isr(2)), facts(isr(1), 2), {}, {}],
    [facts(isr(2), 1), facts(isr(1), 2), {}, {}],
    [facts(isr(2)), facts(isr(1)), { 'config.properties.exclude': MIN_ISR }, {}]
  ] as const) {
    assert.deepEqual(Object.fromEntries(planOverrides({ source, copy }, settings)), expected)
  }
})
