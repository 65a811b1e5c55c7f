// The rules of an entry that need no play. twins-full.e2e.ts plays the examples.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isExcused } from './comparison.ts'
import { DIFFERENCES, type Difference } from './differences.ts'
import { PROGRAMS, type Program } from './programs/all.ts'
import type { Outcome, Scenario } from './scenario.ts'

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

function excusesWith(reason: RegExp, name: string, old: Outcome, outcome: Outcome): boolean {
  const difference = DIFFERENCES.find((each) => reason.test(each.reason))
  assert.ok(difference)
  return isExcused(difference, { name, old: [], new: [] }, difference.example, { old: [old], new: [outcome] })
}

test('repeated failures on a record without a timestamp excuse only records that remain as lag', () => {
  const [name, crashes] = ['missing records of b', 'error of program: PROCESSING_FAILED']
  const old = { [crashes]: 1, 'offsets absent in ref': 1 }
  const check = (changes: Outcome) =>
    excusesWith(/without a timestamp/, name, old, { [crashes]: 4, [name]: 7, 'lag in b': 7, ...changes })

  assert.equal(check({}), true)
  for (const changes of [{ 'lag in b': 6 }, { [crashes]: 1 }, { 'offsets absent in ref': 1 }])
    assert.equal(check(changes), false)
})

test('a reset that the old release refused excuses only the lag that it removes', () => {
  const name = 'missing records below a committed offset'
  const refusal = {
    'error of resetOffsets: UNKNOWN_MEMBER_ID': 1,
    'warning of program: The coordinator could not be notified': 1
  }
  const check = (changes: Outcome) =>
    excusesWith(/reset to the end/, name, { ...refusal, 'lag in a': 15 }, { [name]: 4, 'lag in a': 11, ...changes })

  assert.equal(check({}), true)
  for (const changes of [{ [name]: 5 }, { 'missing records of a': 1 }, refusal]) assert.equal(check(changes), false)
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
