import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { QueueSettings } from '@odradek/protocol'
import { advancePace, decideAllowance, RecentStarts } from '../../../src/queue/limits/allowance.ts'
import type { Allowance } from '../../../src/share/queue-hooks.ts'

interface Situation extends Partial<QueueSettings> {
  readonly running?: number
  readonly starts?: readonly number[]
  readonly unknownUntilMs?: number
  readonly waiting?: number
  readonly paceMs?: number
}

const NOW_MS = 10_000
const NONE = { concurrency: undefined, rate: undefined, pause: undefined, workerPause: undefined }
const rate = { jobs: 4, perMs: 1000 }
const long = { jobs: 4, perMs: 4000 }
const until = (untilMs: number) => ({ sinceMs: 0, untilMs })
const byRate = (retryInMs: number): Allowance => ({ count: 0, heldBy: 'rate', retryInMs })

const table: readonly [string, Situation, Allowance][] = [
  ['nothing limits a queue without settings', {}, { count: Infinity }],
  ['a pause without an end needs no timer', { pause: until(Infinity) }, { count: 0, heldBy: 'pause' }],
  ['a pause is over at its end', { pause: until(NOW_MS), workerPause: until(5) }, { count: Infinity }],
  [
    'the later of two pauses counts',
    { pause: until(10_100), workerPause: until(10_700) },
    { count: 0, heldBy: 'pause', retryInMs: 700 }
  ],
  ['free places may be used', { concurrency: 3, running: 1 }, { count: 2 }],
  ['a lowered concurrency starts nothing', { concurrency: 3, running: 5 }, { count: 0, heldBy: 'concurrency' }],
  ['unknown locks take all places', { concurrency: 3, running: Infinity }, { count: 0, heldBy: 'concurrency' }],
  ['unknown locks do not affect a rate', { rate, running: Infinity }, { count: 4 }],
  ['a start leaves the window after perMs', { rate, starts: [9000, 9001, 9500] }, { count: 2 }],
  ['a full window waits for its oldest start', { rate, starts: [9100, 9200, 9300, 9400] }, byRate(100)],
  ['a lowered rate waits for enough starts', { rate, starts: [9100, 9200, 9300, 9400, 9500, 9600] }, byRate(300)],
  ['the lower limit counts: places', { rate, concurrency: 2 }, { count: 2 }],
  ['the lower limit counts: rate', { rate, concurrency: 9, starts: [9900] }, { count: 3 }],
  ['a new leader waits for the end of a short window', { rate, unknownUntilMs: 9400 }, byRate(400)],
  ['after an unknown time, nothing starts at once', { rate: long, unknownUntilMs: NOW_MS }, byRate(1000)],
  ['the next window is earned', { rate: long, unknownUntilMs: 7600, starts: [7000, 9700] }, { count: 1 }],
  ['known starts limit the earned ones', { rate: long, unknownUntilMs: 6900, starts: [6500, 6600] }, { count: 2 }],
  ['a spent share waits for the next', { rate: long, unknownUntilMs: 7600, starts: [9700, 9900] }, byRate(600)],
  ['after one window, a leader allows a burst', { rate, unknownUntilMs: 9000 }, { count: 4 }],
  ['jobs that fit start at once', { rate: long, starts: [9900], waiting: 3, paceMs: 10_900 }, { count: 3 }],
  ['jobs that do not fit wait for the pace', { rate: long, starts: [9900], waiting: 4, paceMs: 10_900 }, byRate(900)],
  ['they may fit when a start leaves', { rate: long, starts: [6200], waiting: 4, paceMs: 10_900 }, byRate(200)],
  ['an idle time earns no burst', { rate: long, waiting: 5 }, { count: 1 }],
  ['a short delay is made up', { rate: { jobs: 400, perMs: 4000 }, waiting: 401, paceMs: 9930 }, { count: 8 }],
  ['a high rate waits for several jobs', { rate: { jobs: 400, perMs: 4000 }, waiting: 401, paceMs: 9990 }, byRate(30)]
]

for (const [title, { waiting = 0, paceMs = -Infinity, ...situation }, expected] of table) {
  test(title, () => {
    const { running = 0, starts: times = [], unknownUntilMs = -Infinity, ...settings } = situation
    const hasMoreWaiting = (count: number) => waiting > count
    const starts = new RecentStarts()
    for (const timeMs of times) starts.add(timeMs, 1, long)
    const usage = { wallClockMs: NOW_MS, monotonicMs: NOW_MS, running, starts, unknownUntilMs, paceMs, hasMoreWaiting }
    assert.deepEqual(decideAllowance({ ...NONE, ...settings }, usage), expected)
  })
}

test('the pace keeps its rhythm after a late start, and spreads what a burst has left of the window', () => {
  const advance = (paceMs: number, count: number) => {
    const starts = new RecentStarts()
    starts.add(NOW_MS, count, long)
    return advancePace(long, { monotonicMs: NOW_MS, starts, paceMs }, count) - NOW_MS
  }
  assert.deepEqual([advance(NOW_MS, 1), advance(NOW_MS - 30, 1), advance(-Infinity, 3)], [1000, 970, 1750])
})

test('the recent starts keep the window, and forget what is much older', () => {
  const starts = new RecentStarts()
  for (let timeMs = 0; timeMs <= 100_000; timeMs += 100) starts.add(timeMs, 2, rate)
  assert.deepEqual([starts.countAfter(99_000), starts.findLatest(20)], [20, 99_100])
  assert.ok(starts.countAfter(-Infinity) <= 42)
})

test('a summary has each part of the window once, at its latest start, and lacks the refunded starts', () => {
  const starts = new RecentStarts()
  for (const timeMs of [10, 503, 506, 508, 512, 900]) starts.add(timeMs, 2, rate)
  starts.remove({ timeMs: 900, count: 1 })
  starts.remove({ timeMs: 507, count: 1 })
  assert.deepEqual(starts.summarize({ nowMs: 1100, originMs: 3 }, rate), [
    { timeMs: 506, count: 4 },
    { timeMs: 512, count: 4 },
    { timeMs: 900, count: 1 }
  ])
})
