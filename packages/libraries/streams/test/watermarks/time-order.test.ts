import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { string } from '@odradek/client'
import type { RawRecord } from '../../src/processor/record.ts'
import { type QueueProgress, type QueueSource, RecordQueues } from '../../src/processor/record-queues.ts'
import { decodeCommit, encodeOffsetMetadata } from '../../src/thread/offset-metadata.ts'
import { HELD_MAX } from '../../src/watermarks/time-order.ts'

const extract: QueueSource['extract'] = ({ timestamp }) => timestamp
const source = { key: string(), value: string(), extract } as QueueSource
const events = { unreadable() {}, withoutTime() {} }

function toRecord(timestamp: number, offset: number, topic = 'link'): RawRecord {
  return { topic, partition: 0, offset, timestamp, sortTime: timestamp, key: null, value: null, headers: [] }
}

function createQueues(now: () => number, queuedMax = 1000): RecordQueues {
  return new RecordQueues(() => source, events, { now, queuedMax })
}

function takeAll(queues: RecordQueues): (number | undefined)[] {
  const times = []
  while (queues.hasRecords) times.push(queues.take()?.context.timestamp)
  return times
}

test('each record of a sorted link is taken once and in its writer’s order, wherever owners stop', () => {
  for (let seed = 1; seed <= 300; seed++) {
    const random = createPrng(seed)
    const sortTimes = [-1, -1, -1]
    const unsortedShare = random.pick([0, 0, 0.05])
    const writers = Array.from({ length: 80 }, () => random.below(sortTimes.length))
    const log = writers.map((writer, offset) => {
      const timestamp = 30 * writer + offset + random.below(random.pick([3, 30]))
      sortTimes[writer] = Math.max(sortTimes[writer], timestamp)
      const sortTime = random.chance(unsortedShare) ? undefined : sortTimes[writer]
      return { ...toRecord(timestamp, 2 * offset), sortTime }
    })
    const byWriter = (offsets: number[]) => offsets.toSorted((a, b) => writers[a / 2] - writers[b / 2])
    const taken: number[] = []
    let committed: QueueProgress | undefined

    for (let isLast = false, clock = 40; !isLast; isLast = random.chance(0.1)) runOwner(random.below(60), clock++)
    runOwner(Number.POSITIVE_INFINITY, 40)
    assert.deepEqual(byWriter(taken), byWriter(log.map(({ offset }) => offset)), `seed ${seed}`)

    function runOwner(steps: number, startMs: number): void {
      let clock = startMs
      const aheadMs = random.pick([0, 1000, 1000])
      const queues = createQueues(() => clock + aheadMs)
      const metadata = committed && encodeOffsetMetadata({ ...committed, processors: new Map() })
      const { held } = decodeCommit({ offset: committed?.offset ?? 0, metadata: metadata ?? '' })
      queues.open('link', 0, -1, held)
      if (random.chance(0.9)) queues.sortLinks(['link'], -1)

      const unread = log.filter(({ offset }) => offset >= (committed?.offset ?? 0))
      for (let left = steps; left > 0 && (unread.length > 0 || queues.isHolding || queues.hasRecords); left--) {
        for (const record of unread.splice(0, random.below(4))) queues.add(record)
        if (random.chance(0.3)) queues.release(clock++ - random.below(50))
        for (let count = random.below(3); count > 0 && queues.hasRecords; count--)
          taken.push(queues.take()?.raw.offset ?? -1)
        committed = [...queues.progress()][0] ?? committed
      }
    }
  }
})

test('a held range does not apply to an offset that something else has moved', () => {
  const held = { from: 5, to: 9, time: 100, offset: 6 }
  const metadata = encodeOffsetMetadata({ partitionTime: 1, processors: new Map(), held })
  assert.deepEqual(decodeCommit({ offset: 5, metadata }), { partitionTime: 1, processors: new Map(), held })
  assert.equal(decodeCommit({ offset: 7, metadata }).held, undefined)
})

test('a link that holds too many bytes hands out its oldest records', () => {
  const queues = createQueues(() => 100)
  queues.sortLinks(['link'], -1)
  const value = Buffer.alloc(HELD_MAX.bytes / 64)
  for (let at = 0; at < 65; at++) queues.add({ ...toRecord(99 - at, at), value })
  assert.deepEqual(takeAll(queues), [35])
})

test('a record from the future neither blocks its partition nor overtakes older records', () => {
  const merge = (first: number[], queuedMax?: number) => {
    const queues = createQueues(() => 100, queuedMax)
    for (const [at, time] of [10, 30, 50].entries()) queues.add(toRecord(time, at, 'other'))
    for (const [at, time] of first.entries()) queues.add(toRecord(time, at, 'fast'))
    return { awaited: Array.from(queues.empty(), ({ topic }) => topic), times: takeAll(queues) }
  }
  assert.deepEqual(merge([900, 901, 20, 40]), { awaited: [], times: [10, 900, 901, 20, 30, 40, 50] })
  assert.deepEqual(merge([900, 901]), { awaited: ['fast'], times: [10, 30, 50, 900, 901] })
  assert.deepEqual(merge([900, 901, 902], 2), { awaited: [], times: [900, 901, 10, 30, 50, 902] })
})

test('time follows producers that are all ahead, but not one clock among records that lag', () => {
  const lastTime = (timestamps: (nowMs: number) => number[]): number => {
    let [nowMs, offset] = [10_000, 0]
    const queues = createQueues(() => nowMs)
    for (; nowMs <= 20_000; nowMs += 10) {
      for (const time of timestamps(nowMs)) queues.add(toRecord(time, offset++))
      takeAll(queues)
    }
    return queues.streamTime
  }
  assert.ok(Math.abs(lastTime((nowMs) => [nowMs + 2000]) - 19_950) <= 50)
  assert.equal(
    lastTime((nowMs) => [nowMs + 2000, nowMs - 5000]),
    15_000
  )
})

test('in offset order, a sorted link hands out what it holds, and then commits no held range', () => {
  const queues = createQueues(() => 100)
  queues.sortLinks(['link'], 10)
  for (const [offset, time] of [30, 5, 20].entries()) queues.add(toRecord(time, offset))
  assert.deepEqual(takeAll(queues), [5])
  assert.equal([...queues.progress()][0].held?.from, 0)

  queues.setOffsetOrder(true)
  for (const [at, time] of [50, 40].entries()) queues.add(toRecord(time, 3 + at))
  assert.deepEqual([queues.take()?.raw.offset, queues.take()?.raw.offset, queues.take()?.raw.offset], [2, 0, 3])
  assert.deepEqual([...queues.progress()], [{ topic: 'link', partition: 0, offset: 4, partitionTime: 50 }])
  assert.deepEqual(takeAll(queues), [40])
  assert.equal(queues.sortedTime, 10)

  queues.setOffsetOrder(false)
  for (const [at, time] of [70, 60].entries()) queues.add(toRecord(time, 5 + at))
  assert.deepEqual(takeAll(queues), [])
  queues.release(70)
  assert.deepEqual(takeAll(queues), [60, 70])
})

test('the next owner holds a record that is older than the held range, unless a later one is done', () => {
  const log = [50, 10, 30, 20, 5].map((time, offset) => toRecord(time, offset))
  const previous = createQueues(() => 100)
  previous.sortLinks(['link'], 10)
  for (const record of log.slice(0, 2)) previous.add(record)
  assert.deepEqual(takeAll(previous), [10])

  const next = createQueues(() => 100)
  next.open('link', 0, -1, [...previous.progress()][0].held)
  next.sortLinks(['link'], -1)
  for (const record of log) next.add(record)
  assert.deepEqual(takeAll(next), [5])
  next.release(50)
  assert.deepEqual(takeAll(next), [20, 30, 50])
})

test('a link does not overtake the held range of another that is still being read', () => {
  const queues = createQueues(() => 100)
  // A transaction marker follows the range's record.
  queues.open('link', 0, -1, { from: 0, to: 2, time: 10, offset: 0 })
  queues.sortLinks(['link', 'other'], -1)
  queues.add(toRecord(10, 0))
  queues.add(toRecord(20, 0, 'other'))
  queues.release(50)
  assert.deepEqual(takeAll(queues), [])

  queues.followPosition({ topic: 'link', partition: 0 }, 2)
  queues.release(50)
  assert.deepEqual(takeAll(queues), [10, 20])
})
