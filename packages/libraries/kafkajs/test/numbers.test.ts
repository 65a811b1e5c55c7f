import assert from 'node:assert/strict'
import { test } from 'node:test'
import { parseOffset, parsePartition, parseTimestamp } from '../src/numbers.ts'

test('offsets and partitions are numbers or whole numbers in strings', () => {
  assert.deepEqual(['7', 7, 7n, ' 7 ', '-2'].map(parseOffset), [7, 7, 7, 7, -2])
  assert.deepEqual(['0', 3].map(parsePartition), [0, 3])
})

test('a missing value does not become offset 0', () => {
  for (const value of ['', ' ', null, undefined, 'abc', '1.5', 1.5, '0x2', '1e3', Number.NaN, '9007199254740993'])
    assert.throws(() => parseOffset(value), {
      name: 'KafkaJSNonRetriableError',
      message: /^Invalid offset, expected a long received/
    })
  for (const value of ['', null, -1, '-1'])
    assert.throws(() => parsePartition(value), { name: 'KafkaJSNonRetriableError' })
})

test('times may be dates', () => {
  assert.deepEqual([new Date(1500), '1500', 1500].map(parseTimestamp), [1500, 1500, 1500])
  for (const value of [new Date('no'), '', '2024-01-01'])
    assert.throws(() => parseTimestamp(value), { message: /^Invalid timestamp/ })
})
