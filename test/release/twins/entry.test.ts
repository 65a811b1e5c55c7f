// The rules of an entry that need no play. The end-to-end tests play the examples.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { DIFFERENCES } from './differences.ts'
import { applyRemedies } from './entry.ts'
import { KNOWN_FAILURES } from './known-failures.ts'
import { PROGRAMS, type Program } from './programs/all.ts'
import type { Scenario } from './scenario.ts'

const LOSSES = ['missing records of a', 'missing records below a committed offset', 'wrong rows']

test('an entry without a remedy excuses no loss, and nothing in a scenario without settings and steps', () => {
  for (const { reason, names, applies } of [...DIFFERENCES, ...KNOWN_FAILURES].filter(({ remedy }) => !remedy)) {
    assert.ok(!LOSSES.some((name) => names.test(name)), reason)
    for (const kind of Object.keys(PROGRAMS))
      assert.ok(!applies({ program: { kind } as Program, topics: { a: {} }, steps: [] }, {}, {}), reason)
  }
})

test('a remedy sets only what the scenario leaves to the defaults', () => {
  const example: Scenario = {
    program: { kind: 'consumer', settings: { autoOffsetReset: 'none' } },
    topics: {},
    steps: []
  }
  const remedies = [{ autoOffsetReset: 'earliest' }, { isolationLevel: 'read_committed' }, undefined]
  const entries = remedies.map((remedy) => ({ reason: '', names: /./, applies: () => true, remedy, example }))

  assert.deepEqual(applyRemedies(example, entries).program.settings, {
    autoOffsetReset: 'none',
    isolationLevel: 'read_committed'
  })
})
