import assert from 'node:assert/strict'
import { test } from 'node:test'
import { isThrottled, ReplicationQuota } from '../../src/replica/replication-quota.ts'

function quotaOf(bytesPerSecond: number) {
  const state = { nowMs: 5_000, bytesPerSecond }
  return {
    state,
    quota: new ReplicationQuota({
      nowMs: () => state.nowMs,
      bytesPerSecond: () => state.bytesPerSecond,
      windowSeconds: () => 1,
      windows: () => 11
    })
  }
}

test('over thirty seconds no more is copied than the rate, plus one window and one response', () => {
  const { state, quota } = quotaOf(1_000_000)
  let copied = 0
  for (; state.nowMs < 35_000; state.nowMs += 20) {
    if (quota.isExceeded) continue
    quota.record(300_000, { isInSync: false })
    copied += 300_000
  }
  assert.ok(copied <= 31_300_000, `${copied} bytes`)
  assert.ok(copied >= 29_000_000, `${copied} bytes`)
})

test('a long time of in-sync traffic above the rate stops copies only for the length of all windows', () => {
  const { state, quota } = quotaOf(1000)
  for (; state.nowMs < 600_000; state.nowMs += 100) quota.record(500, { isInSync: true })
  state.nowMs += 9_000
  assert.equal(quota.isExceeded, true)
  state.nowMs += 2_000
  assert.equal(quota.isExceeded, false)
})

test('a changed rate applies at once, and without a rate nothing is throttled', () => {
  const { state, quota } = quotaOf(1000)
  quota.record(100_000, { isInSync: false })
  assert.equal(quota.isExceeded, true)
  state.bytesPerSecond = Number.MAX_VALUE
  assert.equal(quota.isExceeded, false)
})

test('the replicas that a topic lists, or all of them, are throttled', () => {
  assert.equal(isThrottled(['0:1', '1:2'], 1, 2), true)
  assert.equal(isThrottled(['0:1', '1:2'], 0, 2), false)
  assert.equal(isThrottled(['*'], 7, 9), true)
  assert.equal(isThrottled([], 0, 1), false)
})
