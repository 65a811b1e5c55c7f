import assert from 'node:assert/strict'
import { test } from 'node:test'
import { formatRecordSuffix, parseRecordSuffix } from '../src/topic-partition.ts'

test('the suffix that identifies a failed record keeps its released format', () => {
  const record = { topic: 'shop.orders-2', partition: 0, offset: 41 }
  const suffix = ', at the record shop.orders-2-0@41'
  assert.equal(formatRecordSuffix(record), suffix)
  assert.deepEqual(parseRecordSuffix(`Tolerance exceeded in error handler${suffix}`), record)
  assert.equal(parseRecordSuffix('Tolerance exceeded in error handler'), undefined)
})
