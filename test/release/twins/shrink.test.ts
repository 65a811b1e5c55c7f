import assert from 'node:assert/strict'
import { test } from 'node:test'
import { hasStep, type Scenario } from './scenario.ts'
import { shrink } from './shrink.ts'

test('shrinking keeps only the steps and settings that the failure needs', async () => {
  const scenario: Scenario = {
    program: { kind: 'consumer', style: 'poll', settings: { maxPollRecords: 1, fetchMinBytes: 9 } },
    topics: { a: { backlog: 10, configs: {} }, b: { partitions: 2 } },
    steps: [{ do: 'pause' }, { do: 'burst' }, { do: 'killBroker', ms: 5 }, { do: 'resume' }],
    members: 2
  }
  const fails = async (candidate: Scenario) =>
    hasStep(candidate, 'killBroker') && candidate.program.settings?.maxPollRecords === 1

  assert.deepEqual(await shrink(scenario, fails), {
    program: { kind: 'consumer', settings: { maxPollRecords: 1 } },
    topics: { a: {}, b: {} },
    steps: [{ do: 'killBroker', ms: 5 }]
  })
})
