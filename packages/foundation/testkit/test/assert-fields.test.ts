import assert from 'node:assert/strict'
import { test } from 'node:test'
import { assertFields } from '../src/assert-fields.ts'

test('further fields pass, and further items or other values do not', () => {
  const actual = { id: 1, topics: [{ name: 'a', replicas: [1, 2] }], byName: new Map([['a', [1]]]) }
  assertFields(actual, { topics: [{ replicas: [1, 2] }] })
  for (const expected of [
    { id: 2 },
    { topics: [] },
    { topics: [{ replicas: [2] }] },
    { byName: new Map() },
    { byName: new Map([['a', []]]) }
  ])
    assert.throws(() => assertFields(actual, expected), { code: 'ERR_ASSERTION' })
})
