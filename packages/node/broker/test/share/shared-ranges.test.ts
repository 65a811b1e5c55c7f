// Operations on ranges of records that belong to several members, or that retention has cut.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { AcknowledgeType, SharedRecords } from '../../src/share/shared-records.ts'

const limits = { deliveriesMax: 5, recordsMax: 2000, renewedLockEndMs: 60_000 }

function acquire(records: SharedRecords, memberId: string, firstOffset: number, lastOffset: number): string {
  const sizes = { maxRecords: 500, batchSize: 500, isStrict: false, lockEndMs: 30_000 }
  return records
    .acquire({ memberId, batches: [{ firstOffset, lastOffset }], fromOffset: firstOffset, ...sizes }, limits)
    .map((range) => `${range.firstOffset}-${range.lastOffset}`)
    .join()
}

test("a member's records are released on both sides of another member's", () => {
  const records = new SharedRecords(0, [])
  for (const [at, member] of [...'aba'].entries()) acquire(records, member, 2 * at, 2 * at + 1)
  records.settle(records.beginRelease('a', limits), true)
  assert.equal(acquire(records, 'c', 0, 5), '0-1,4-5')
})

test('an acknowledgement below a moved log start finishes no other record', () => {
  const records = new SharedRecords(0, [])
  acquire(records, 'a', 0, 9)
  records.skipTo(4)
  const change = records.beginAcknowledge(
    'a',
    [{ firstOffset: 0, lastOffset: 5, types: [AcknowledgeType.ACCEPT] }],
    limits
  )
  assert.ok(typeof change !== 'number')
  records.settle(change, true)
  records.settle(records.beginRelease('a', limits), true)
  assert.deepEqual([records.startOffset, acquire(records, 'b', 0, 9)], [6, '6-9'])
})
