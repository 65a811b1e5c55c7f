import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatCosts, parseCosts, updateCosts } from '../../../scripts/test/measured/costs.ts'

test('costs change only if a measurement differs clearly, or a listed test is gone', () => {
  const files = ['a.sim.ts', 'b.sim.ts', 'c.sim.ts']
  const measure = (file: string, seconds: number, title = 'suite > test') => ({
    file,
    seconds,
    tests: { [title]: seconds }
  })
  const first = [...files, 'deleted.sim.ts'].map((file) => measure(file, 10))
  const old = parseCosts(formatCosts(updateCosts(new Map(), first, [])))

  const second = [measure(files[0], 11), measure(files[1], 20), measure(files[2], 11, 'renamed')]
  assert.deepEqual(Object.fromEntries(updateCosts(old, second, files)), {
    'a.sim.ts': { seconds: 10, tests: { 'suite > test': 10 } },
    'b.sim.ts': { seconds: 20, tests: { 'suite > test': 20 } },
    'c.sim.ts': { seconds: 11, tests: { renamed: 11 } }
  })
})
