import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findWorse } from './measures.ts'

const CASES: [name: string, old: number[], current: number[], isWorse: boolean][] = [
  ['missing records of a', [0, 0], [1, 1], true],
  ['missing records of a', [0, 1], [1, 1], false],
  ['missing records of a', [0, 0], [1, 0], false],
  ['missing records of a', [1, 1], [0, 0], false],
  ['result: counts', [8, 8], [7, 7], true],
  ['result: counts', [8, 6], [7, 7], false],
  ['offsets absent in a', [1], [0], true],
  ['repeated records', [10], [14], false],
  ['repeated records', [10], [15], true],
  ['ms of the longest send', [2000], [6000], false],
  ['ms of the longest send', [2000], [6001], true],
  ['warning of broker: Disk', [0], [1], true],
  ['warning of broker: Disk', [1], [8], false],
  ['warning of broker: Disk', [1], [9], true]
]

test('an amount is worse if every new play exceeds every old one by its margin', () => {
  for (const [name, old, current, isWorse] of CASES) {
    const toOutcomes = (amounts: number[]) => amounts.map((amount) => (amount === 0 ? {} : { [name]: amount }))
    const expected = isWorse ? [{ name, old, new: current }] : []
    assert.deepEqual(findWorse({ old: toOutcomes(old), new: toOutcomes(current) }), expected)
  }
})

test('the most serious finding comes first', () => {
  const findings = findWorse({ old: [{}], new: [{ 'warning of broker': 1, 'missing rows': 1, 'error of commit': 1 }] })
  assert.deepEqual(
    findings.map(({ name }) => name),
    ['missing rows', 'error of commit', 'warning of broker']
  )
})

test('a longer delivery is not worse if fewer records are missing', () => {
  const old = [{ 'missing records of a': 2 }]
  const find = (missingCount: number) =>
    findWorse({ old, new: [{ 'missing records of a': missingCount, 'ms until the last records': 60_000 }] })
  assert.equal(find(1).length, 0)
  assert.equal(find(2).length, 1)
})

test('a release that misses fewer records may have a higher result, but not a lower one', () => {
  const old = [{ 'missing records of a': 2, 'result: joins': 5 }]
  const find = (missingCount: number, joins: number) =>
    findWorse({ old, new: [{ 'missing records of a': missingCount, 'result: joins': joins }] }).length
  assert.deepEqual([find(1, 6), find(1, 4), find(2, 6)], [0, 1, 1])
})

test('missing history is not worse as long as the backlog of jobs covers it', () => {
  const old = [{ 'missing history of a': 3, 'lag in jobs': 10 }]
  const find = (count: number) => findWorse({ old, new: [{ 'missing history of a': count, 'lag in jobs': 10 }] }).length
  assert.deepEqual([find(10), find(11)], [0, 1])
})

test('an amount without a measure is an error', () => {
  assert.throws(() => findWorse({ old: [{ lost: 1 }], new: [{}] }), /No measure/)
})
