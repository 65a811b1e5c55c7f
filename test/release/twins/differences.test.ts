// The rules of an entry that need no play. twins-full.e2e.ts plays the examples.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isExcused } from './comparison.ts'
import { DIFFERENCES, type Difference } from './differences.ts'
import { PROGRAMS, type Program } from './programs/all.ts'
import type { Scenario } from './scenario.ts'

const createUneventful = (kind: string): Scenario => ({ program: { kind } as Program, topics: { a: {} }, steps: [] })

/** Whether the entry excuses an outcome that is worse only in this amount. */
function excuses(difference: Difference, scenario: Scenario, name: string): boolean {
  return isExcused(difference, { name, old: [0], new: [1] }, scenario, { old: [{}], new: [{ [name]: 1 }] })
}

test('an entry excuses only its amounts in its scenarios, and an entry for a message only warnings', () => {
  const example = createUneventful('consumer')
  const entry: Difference = { releases: [], kind: 'message', reason: '', names: / of a$/, applies: () => true, example }
  const correction: Difference = { ...entry, kind: 'lost-data', corrects: 'wrong rows' }

  assert.equal(excuses(entry, example, 'warning of a'), true)
  assert.equal(excuses(entry, example, 'missing records of a'), false)
  assert.equal(excuses(correction, example, 'missing records of a'), true)
  assert.equal(excuses(correction, example, 'missing records of b'), false)
  assert.equal(excuses({ ...correction, applies: () => false }, example, 'missing records of a'), false)
})

test('no entry excuses an amount in a scenario without settings and steps', () => {
  const names = [
    'missing records of a',
    'missing records below a committed offset',
    'wrong rows',
    'repeated records',
    'error of program: ILLEGAL_STATE',
    'result: counts',
    'offsets absent in b',
    'lag in a',
    'rebuilds of ref',
    'ms of the longest delivery',
    'warning of program: Anything'
  ]
  for (const scenario of Object.keys(PROGRAMS).map(createUneventful)) {
    for (const difference of DIFFERENCES) {
      const excused = names.filter((name) => excuses(difference, scenario, name))
      assert.deepEqual(excused, [], `${scenario.program.kind}: ${difference.reason}`)
    }
  }
})

test('a new leader may leave fewer jobs waiting only within the rate', () => {
  const difference = DIFFERENCES.find(({ reason }) => /the rate allows/.test(reason))
  assert.ok(difference)
  const name = 'result: waiting jobs'
  // With the last records, the scenario has 157 jobs.
  const scenario = { ...difference.example, topics: { a: { backlog: 150 } } }
  const check = (waitingCount: number) =>
    difference.applies(scenario, { old: { [name]: 100 }, new: { [name]: waitingCount } }, name)

  assert.deepEqual([56, 57, 101].map(check), [false, true, false])
})
