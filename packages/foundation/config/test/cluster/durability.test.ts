import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findWeakenedSettings } from '../../src/cluster/durability.ts'

test('a setting is weakened if any offer is less safe than the original, or if the offers are unknown', () => {
  for (const [name, original, safe, unsafe] of [
    ['retention.ms', '1000', '-1', '999'],
    ['retention.bytes', '-1', '-1', '999999999'],
    ['min.insync.replicas', '2', '3', '1'],
    ['unclean.leader.election.enable', 'false', 'false', 'true'],
    ['flush.messages', '10', '1', '11'],
    ['flush.ms', '10', '10', '11'],
    ['cleanup.policy', 'compact,delete', 'delete, compact', 'delete'],
    ['message.timestamp.type', 'LogAppendTime', 'LogAppendTime', 'CreateTime'],
    ['delete.retention.ms', '10', '11', '9'],
    ['min.compaction.lag.ms', '10', '11', '9'],
    ['max.compaction.lag.ms', '10', '9', '11']
  ]) {
    const originals = { [name]: original, 'segment.bytes': '1' }
    assert.deepEqual(findWeakenedSettings(originals, [{ [name]: safe }]), {}, name)
    assert.deepEqual(findWeakenedSettings(originals, [{ [name]: safe }, { [name]: unsafe }]), { [name]: original })
    assert.deepEqual(findWeakenedSettings(originals, 'unknown'), { [name]: original })
  }
})
