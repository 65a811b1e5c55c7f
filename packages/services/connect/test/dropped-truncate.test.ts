import assert from 'node:assert/strict'
import { test } from 'node:test'
import { extractNewRecordState } from '../src/transforms/debezium/new-record-state.ts'

test('ExtractNewRecordState warns when it drops a truncate', () => {
  const warnings: string[] = []
  const flatten = extractNewRecordState({}, { now: () => 0, warn: (message) => warnings.push(message) })
  const blank = {
    topic: 'orders',
    partition: 0,
    timestamp: 0,
    headers: [],
    keySchema: null,
    key: null,
    valueSchema: null
  }

  assert.equal(flatten({ ...blank, value: { op: 't', source: {}, before: null, after: null } }), null)
  assert.match(warnings.join(), /drops a truncate of orders/)
})
