import assert from 'node:assert/strict'
import { test } from 'node:test'
import { ZERO_UUID } from '@odradek/base'
import { Leadership } from '../src/leadership.ts'
import { DEFAULT_QUORUM_TIMEOUTS } from '../src/raft-events.ts'
import type { Voter } from '../src/voter-set.ts'

test('a leader gives up when its log has made no progress for three fetch timeouts, unless it is alone', () => {
  const voters = [1, 2, 3].map((id) => ({ id, directoryId: ZERO_UUID }) as Voter)
  const leadership = new Leadership(voters[0], 0, { ...DEFAULT_QUORUM_TIMEOUTS, fetchTimeoutMs: 1000 }, 0)
  const mustResign = (now: number, syncedOffset: number, endOffset: number): boolean => {
    leadership.onFetch(voters[1], syncedOffset, endOffset, voters, now)
    leadership.onLog({ syncedOffset, endOffset }, now)
    return leadership.quorumUntilMs(voters) <= now
  }
  assert.deepEqual([mustResign(0, 1, 1), mustResign(9000, 1, 1), mustResign(20_000, 1, 2)], [false, false, false])
  assert.deepEqual([mustResign(22_000, 2, 3), mustResign(24_999, 2, 4), mustResign(25_000, 2, 5)], [false, false, true])
  assert.equal(leadership.quorumUntilMs(voters.slice(0, 1)), Infinity)
})
