import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Fields } from '../../src/confluent/fields.ts'
import { JsonText } from '../../src/json/values.ts'

const readInstant = (value: unknown) => new Fields(new Map([['at', value]]), 'A record', ['at']).instant('at')

test('a numeric time is in seconds, and its fraction is truncated to milliseconds', () => {
  const expected = { '2': 2000, '2.5': 2500, '2.05': 2050, '2.005': 2005, '2.123999': 2123 }
  for (const [text, ms] of Object.entries(expected)) {
    assert.deepEqual([readInstant(new JsonText(text)), readInstant(text)], [ms, ms], text)
  }
})
