import assert from 'node:assert/strict'
import { test } from 'node:test'
import { allMutants } from '../../../scripts/mutants/all.ts'
import { fitToBudget, planGate } from '../../../scripts/test/budget.ts'
import { FILE_BUDGET_SECONDS, readCosts } from '../../../scripts/test/measured/costs.ts'
import { FULL_SUITE_TITLES } from '../../../scripts/test/tiers.ts'
import { reportExpensiveFiles } from '../../../scripts/test/times.ts'

/** The costs are multiples of the budget. */
function fit(budgets: Record<string, number>, requiredTitles: string[] = []) {
  const tests = Object.fromEntries(Object.entries(budgets).map(([title, each]) => [title, each * FILE_BUDGET_SECONDS]))
  const { omittedTitles, seedLimits } = fitToBudget({ seconds: 100, tests }, requiredTitles)
  return { omittedTitles, seedLimits }
}

test('an expensive file shortens its sweeps before it omits a test', () => {
  assert.deepEqual(fit({ 'a (40 seeds)': 0.5, b: 0.5 }), { omittedTitles: [], seedLimits: {} })
  assert.deepEqual(fit({ 'a (40 seeds)': 3, 'b (10 seeds)': 0.875, c: 0.125 }), {
    omittedTitles: [],
    seedLimits: { 'a (40 seeds)': 10, 'b (10 seeds)': 3 }
  })
})

test('an expensive file omits its most expensive tests, but keeps one whatever it costs', () => {
  assert.deepEqual(fit({ a: 0.9, b: 0.5, c: 0.5, d: 4 }).omittedTitles, ['a', 'd'])
  assert.deepEqual(fit({ a: 9, 'b (2 seeds)': 10 }), { omittedTitles: ['a'], seedLimits: { 'b (2 seeds)': 1 } })
})

test('the gate runs the test of every mutant with all its seeds', () => {
  assert.deepEqual(fit({ 'it kills (40 seeds)': 9, other: 9 }, ['kills']), { omittedTitles: ['other'], seedLimits: {} })

  const parts = planGate([...readCosts().keys()], readCosts())
  const weakened = allMutants.filter(({ killedBy: { file, title } }) => {
    const { omittedTitles = [], seedLimits = {} } = parts.get(file) ?? {}
    return [...omittedTitles, ...Object.keys(seedLimits)].some((each) => each.includes(title))
  })
  assert.deepEqual(weakened, [])
})

test('the gate runs all of a quick test, a check of the house or a release, and a file that has not been measured', () => {
  const cost = { seconds: 200, tests: { a: 100, b: 100 } }
  const measured = [
    'packages/foundation/base/test/quick.test.ts',
    'test/house/a.slow.test.ts',
    'test/release/a.sim.ts',
    'test/measured.sim.ts'
  ]
  const costs = new Map(measured.map((file) => [file, cost]))
  assert.deepEqual([...planGate([...measured, 'test/new.sim.ts'], costs).keys()], ['test/measured.sim.ts'])
})

test('the gate omits only the listed tests of an end-to-end file', () => {
  const parts = planGate(
    ['packages/plugins/iceberg/test/integration/command.e2e.ts', 'test/streams/killed.e2e.ts'],
    readCosts()
  )
  assert.deepEqual(
    [...parts].map(([file, { omittedTitles }]) => [file, omittedTitles]),
    [
      [
        'packages/plugins/iceberg/test/integration/command.e2e.ts',
        FULL_SUITE_TITLES['packages/plugins/iceberg/test/integration/command.e2e.ts']
      ]
    ]
  )
})

test('an expensive file is reported if it is new or has grown', () => {
  const expected: Record<string, number> = { 'known.sim.ts': 9, 'grown.sim.ts': 1 }
  const times = ['known.sim.ts', 'grown.sim.ts', 'new.sim.ts', 'new.e2e.ts'].map((file) => ({ file, cpu: 10 }))
  const lines = reportExpensiveFiles([...times, { file: 'cheap.sim.ts', cpu: 4 }], (file) => expected[file])
  assert.deepEqual(
    lines.map((line) => line.split(' ')[0]),
    ['grown.sim.ts', 'new.sim.ts']
  )
})
