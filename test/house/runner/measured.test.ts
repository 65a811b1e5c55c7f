import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatCosts, parseCosts, updateCosts } from '../../../scripts/test/measured/costs.ts'
import type { Recording } from '../../../scripts/test/measured/recorder.ts'
import { formatTestMap, parseTestMap, type TestMap, updateTestMap } from '../../../scripts/test/measured/test-map.ts'

const SOURCE = 'packages/a/src/source.ts'

function runs(file: string, seconds: number, positions: number[]): Recording {
  return { file, seconds, tests: {}, functions: { [SOURCE]: positions } }
}

function chooseTests(recordings: Recording[], old: TestMap = new Map()) {
  const costs = new Map(recordings.map((recording) => [recording.file, recording]))
  return updateTestMap(old, recordings, costs).get(SOURCE)?.toSorted()
}

test('costs change only if a measurement differs clearly, or a listed test is gone', () => {
  const files = ['a.sim.ts', 'b.sim.ts', 'c.sim.ts']
  const measure = (file: string, seconds: number, title = 'suite > test') => ({
    ...runs(file, seconds, []),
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

test('the tests of a source file run each of its functions, and repeat them only if that is cheap', () => {
  const cheap = [runs('test/a', 1, [1]), runs('test/b', 1, [1])]
  assert.deepEqual(chooseTests([...cheap, runs('test/expensive', 50, [1])]), ['test/a', 'test/b'])

  const many = Array.from({ length: 100 }, (_, index) => runs(`test/${index}`, 0.1, [1]))
  const chosen = chooseTests([...many, runs('test/rare', 30, [1, 2])]) ?? []
  assert.ok(chosen.includes('test/rare') && chosen.length < 50, String(chosen))
})

test('measuring some tests keeps the others, and adds no test that only passes through a known file', () => {
  const old = new Map([[SOURCE, ['test/kept', 'test/still', 'test/no-longer']]])
  const recordings = [
    ...['test/still', 'test/passing-through', 'packages/a/test/new'].map((file) => runs(file, 1, [1])),
    { ...runs('test/no-longer', 1, []), functions: {} }
  ]
  assert.deepEqual(chooseTests(recordings, old), ['packages/a/test/new', 'test/kept', 'test/still'])
})

test('measuring a new test of another package adds it to the source files that it is named after', () => {
  const old = new Map(Object.entries({ [SOURCE]: ['test/kept'], 'other.ts': ['test/old/source'] }))
  const recordings = ['test/new/source', 'test/new/other', 'test/old/source'].map((file) => runs(file, 1, [1]))
  assert.deepEqual(chooseTests(recordings, old), ['test/kept', 'test/new/source'])
})

test('the map forgets a renamed test, and a source file that has no other', () => {
  const text = formatTestMap(new Map(Object.entries({ 'a.ts': ['kept', 'old'], 'b.ts': ['old'] })))
  assert.deepEqual([...parseTestMap(text, ['kept', 'renamed'])], [['a.ts', ['kept']]])
})
