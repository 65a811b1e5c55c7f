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

const nodes = [0, 1, 2, 3, 4, 5, 6].map((id) => ({ id, directoryId: ZERO_UUID }) as Voter)
const five = nodes.slice(0, 5)
const lead = () => new Leadership(nodes[0], 10, DEFAULT_QUORUM_TIMEOUTS, 0)

test('a leader of five needs fetches of two other voters in every period', () => {
  const leadership = lead()
  const fetch = (id: number, now: number): number => {
    leadership.onFetch(nodes[id], 0, 0, five, now)
    return leadership.quorumUntilMs(five)
  }
  assert.deepEqual([fetch(1, 1), fetch(1, 2), fetch(5, 3), fetch(2, 4), fetch(2, 5)], [3000, 3000, 3000, 3004, 3004])
  leadership.onVotersChanged(6)
  assert.equal(fetch(3, 7), 3006)
})

test('the first append after a rest starts the wait for the disk', () => {
  const leadership = lead()
  for (const endOffset of [1, 2]) leadership.onLog({ syncedOffset: 1, endOffset }, 0)
  assert.deepEqual([leadership.isSyncOverdue(5999), leadership.isSyncOverdue(6000)], [false, true])
})

test('a replica has caught up when it reaches the end of the log, or the end at its last fetch', () => {
  const leadership = lead()
  const times = [
    [0, 10],
    [9, 20],
    [20, 30],
    [30, 30]
  ].map(([offset, end], now) => {
    leadership.onFetch(nodes[5], offset, end, five, now)
    return leadership.progress(nodes[5])?.lastCaughtUpMs
  })
  assert.deepEqual(times, [-1, -1, 1, 3])
})

test('silent observers are forgotten after five minutes, and voters never', () => {
  const leadership = lead()
  for (const id of [1, 5, 6]) leadership.onFetch(nodes[id], 7, 7, five, id === 6 ? 300_000 : 0)
  assert.deepEqual(
    [1, 5, 6].map((id) => leadership.progress(nodes[id])?.endOffset),
    [7, undefined, 7]
  )
  assert.deepEqual(
    [599_999, 600_000].map((now) => leadership.observers(five, now).length),
    [1, 0]
  )
})

test('fetches without news end at their own times, once, and learn no high watermark of an earlier epoch', () => {
  const leadership = lead()
  for (const token of [1, 2])
    leadership.wait({ token, replica: nodes[token], fetchOffset: 5, highWatermark: 5, untilMs: token * 100 })
  assert.equal(leadership.nextTimeoutMs, 100)
  const taken = [
    leadership.takeDue(5, 5, 99),
    leadership.takeDue(5, 5, 100),
    leadership.takeAll(),
    leadership.takeAll()
  ]
  assert.deepEqual(
    taken.map((fetches) => fetches.map(({ token }) => token)),
    [[], [1], [2], []]
  )
  assert.deepEqual([leadership.knownHighWatermark(10), leadership.knownHighWatermark(11)], [-1, 11])
})
