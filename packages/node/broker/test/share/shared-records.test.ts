import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import { AcknowledgeType, type Change, RecordState, SharedRecords } from '../../src/share/shared-records.ts'

const limits = { deliveriesMax: 5, recordsMax: 2000 }
const acquisition = (memberId: string, first: number, last: number, more = {}) => ({
  memberId,
  batches: [{ firstOffset: first, lastOffset: last }],
  fromOffset: first,
  maxRecords: 500,
  batchSize: 500,
  isStrict: false,
  lockEndMs: 30_000,
  ...more
})

function acknowledge(records: SharedRecords, memberId: string, first: number, last: number, types: number[]): number {
  const change = records.beginAcknowledge(memberId, [{ firstOffset: first, lastOffset: last, types }], {
    deliveriesMax: 5,
    renewedLockEndMs: 60_000
  })
  if (typeof change === 'number') return change
  records.settle(change, true)
  return 0
}

test('a record that was released is delivered again, first and with its delivery count', () => {
  const records = new SharedRecords(0, [])
  assert.deepEqual(records.acquire(acquisition('a', 0, 9), limits), [
    { firstOffset: 0, lastOffset: 9, deliveryCount: 1 }
  ])
  assert.equal(acknowledge(records, 'a', 0, 9, [1, 1, 2, 2, 1, 3, 1, 1, 1, 1]), 0)
  assert.equal(records.nextOffset, 2)
  assert.equal(records.startOffset, 2)
  assert.equal(records.completeCount, 6)
  assert.deepEqual(records.acquire(acquisition('b', 0, 19), limits), [
    { firstOffset: 2, lastOffset: 3, deliveryCount: 2 },
    { firstOffset: 10, lastOffset: 19, deliveryCount: 1 }
  ])
})

test('a record is acknowledged once, by the member that holds it', () => {
  const records = new SharedRecords(0, [])
  records.acquire(acquisition('a', 0, 9), limits)
  assert.equal(acknowledge(records, 'b', 0, 4, [1]), ErrorCode.INVALID_RECORD_STATE)
  assert.equal(acknowledge(records, 'a', 5, 12, [1]), ErrorCode.INVALID_REQUEST)
  assert.equal(acknowledge(records, 'a', 3, 9, [1]), 0)
  assert.equal(acknowledge(records, 'a', 0, 9, [1]), ErrorCode.INVALID_RECORD_STATE)
  assert.equal(records.startOffset, 0, 'a refused request changes nothing')
  assert.equal(acknowledge(records, 'a', 0, 2, [1]), 0)
  assert.equal(records.startOffset, 10)
  assert.equal(acknowledge(records, 'a', 0, 2, [1]), 0, 'finished records are skipped')
})

test('an expired lock releases records, a renewed one keeps them, and the last allowed delivery archives them', () => {
  const records = new SharedRecords(0, [])
  records.acquire(acquisition('a', 0, 0), limits)
  assert.equal(acknowledge(records, 'a', 0, 0, [AcknowledgeType.RENEW]), 0)
  assert.equal(records.nextLockEndMs, 60_000)
  assert.deepEqual(records.expire(59_999, limits).batches, [])
  for (let delivery = 1; delivery < 5; delivery++) {
    assert.deepEqual(records.expire(60_000, limits).batches, [
      { firstOffset: 0, lastOffset: 0, deliveryState: RecordState.AVAILABLE, deliveryCount: delivery }
    ])
    assert.equal(records.acquire(acquisition('a', 0, 0), limits)[0].deliveryCount, delivery + 1)
  }
  const last = records.expire(60_000, limits)
  assert.equal(last.batches[0].deliveryState, RecordState.ARCHIVED)
  assert.equal(records.startOffset, 0, 'the dead letter is not written yet')
  records.settle(last, true)
  assert.equal(records.startOffset, 1)
})

test('offsets that compaction has removed do not count against the limit of locks', () => {
  const unread = new SharedRecords(0, [])
  const released = new SharedRecords(0, [
    { firstOffset: 0, lastOffset: 2_999, deliveryState: RecordState.AVAILABLE, deliveryCount: 1 }
  ])
  for (const records of [unread, released]) {
    const acquired = records.acquire(acquisition('a', 5_000, 5_009, { fromOffset: 0 }), limits)
    assert.deepEqual(acquired, [{ firstOffset: 5_000, lastOffset: 5_009, deliveryCount: 1 }])
  }
})

test('a delivery ends before a long gap of a compacted log, because clients acknowledge each offset of it', () => {
  const batches = [0, 1_000_000].map((offset) => ({ firstOffset: offset, lastOffset: offset }))
  const acquired = new SharedRecords(0, []).acquire(acquisition('a', 0, 0, { batches }), limits)
  assert.deepEqual(acquired, [{ firstOffset: 0, lastOffset: 0, deliveryCount: 1 }])
})

test('records that fail repeatedly are delivered in smaller parts, at last alone', () => {
  const records = new SharedRecords(0, [])
  records.acquire(acquisition('a', 0, 63), limits)
  const sizes = []
  for (let round = 0; round < 40; round++) {
    records.expire(30_000, limits)
    const [range] = records.acquire(acquisition('a', 0, 63), limits)
    if (range === undefined) break
    sizes.push(range.lastOffset - range.firstOffset + 1)
  }
  assert.deepEqual(sizes.slice(0, 4), [64, 64, 32, 1])
})

test('records stay with their member when a state change could not be written', () => {
  const records = new SharedRecords(0, [])
  records.acquire(acquisition('a', 0, 4), limits)
  const change = records.beginAcknowledge('a', [{ firstOffset: 0, lastOffset: 4, types: [1] }], {
    deliveriesMax: 5,
    renewedLockEndMs: 0
  }) as Change
  assert.equal(acknowledge(records, 'a', 0, 4, [1]), ErrorCode.INVALID_RECORD_STATE, 'it is being written')
  assert.deepEqual(records.expire(90_000, limits).batches, [])
  records.settle(change, false)
  assert.equal(acknowledge(records, 'a', 0, 4, [1]), 0)
  assert.equal(records.startOffset, 5)
})

test('new records stop at the limit of a partition, in whole batches unless the limit is strict', () => {
  const records = new SharedRecords(0, [])
  const batches = Array.from({ length: 10 }, (_, index) => ({ firstOffset: index * 10, lastOffset: index * 10 + 9 }))
  const some = { deliveriesMax: 5, recordsMax: 45 }
  const first = records.acquire({ ...acquisition('a', 0, 99), batches, batchSize: 15 }, some)
  assert.deepEqual(
    first.map(({ firstOffset, lastOffset }) => [firstOffset, lastOffset]),
    [
      [0, 19],
      [20, 39],
      [40, 49]
    ]
  )
  assert.ok(!records.canAcquire(some))
  assert.deepEqual(records.acquire({ ...acquisition('b', 50, 99), batches }, some), [])
  const strict = new SharedRecords(0, [])
  assert.deepEqual(strict.acquire({ ...acquisition('a', 0, 99), batches, maxRecords: 13, isStrict: true }, some), [
    { firstOffset: 0, lastOffset: 12, deliveryCount: 1 }
  ])
  assert.equal(strict.nextOffset, 13)
})

// Every record has at most one member, is finished only after it was acknowledged, rejected or archived, and is never
// skipped.
test('no order of deliveries, acknowledgements, failures and restarts loses a record', () => {
  for (let seed = 0; seed < 300; seed++) {
    const prng = createPrng(seed)
    const end = 60
    let records = new SharedRecords(0, [])
    const done = new Set<number>()
    const holders = new Map<number, string>()
    const saved = new Map<number, { state: number; count: number }>()
    const save = (batches: Change['batches']) => {
      for (const { firstOffset, lastOffset, deliveryState, deliveryCount } of batches)
        for (let offset = firstOffset; offset <= lastOffset; offset++) {
          saved.set(offset, { state: deliveryState, count: deliveryCount })
          if (deliveryState === RecordState.AVAILABLE) holders.delete(offset)
          else done.add(offset)
        }
    }
    let now = 0
    for (let step = 0; step < 200; step++) {
      const memberId = prng.pick(['a', 'b', 'c'])
      const from = records.nextOffset
      if (prng.chance(0.5) && from < end) {
        const to = Math.min(end - 1, from + prng.below(12))
        const maxRecords = 1 + prng.below(9)
        for (const { firstOffset, lastOffset } of records.acquire(
          acquisition(memberId, from, to, { maxRecords, isStrict: prng.chance(0.5), lockEndMs: now + 10 }),
          limits
        ))
          for (let offset = firstOffset; offset <= lastOffset; offset++) {
            assert.ok(!holders.has(offset) && !done.has(offset), `seed ${seed}: ${offset} is delivered to two`)
            holders.set(offset, memberId)
          }
      } else if (prng.chance(0.6)) {
        const mine = [...holders]
          .filter(([offset, holder]) => holder === memberId && !done.has(offset))
          .map(([offset]) => offset)
        if (mine.length === 0) continue
        const first = prng.pick(mine)
        const change = records.beginAcknowledge(
          memberId,
          [{ firstOffset: first, lastOffset: first, types: [1 + prng.below(3)] }],
          {
            deliveriesMax: 5,
            renewedLockEndMs: 0
          }
        )
        assert.ok(typeof change === 'object', `seed ${seed}: ${first} belongs to ${memberId}`)
        const isWritten = prng.chance(0.8)
        if (isWritten) save(change.batches)
        records.settle(change, isWritten)
      } else if (prng.chance(0.5)) {
        now += prng.below(15)
        const change = records.expire(now, limits)
        save(change.batches)
        records.settle(change, true)
      } else if (prng.chance(0.3)) {
        const change = records.beginRelease(memberId, limits)
        save(change.batches)
        records.settle(change, true)
      } else if (prng.chance(0.1)) {
        // Another leader begins with the written state; records held by members are available again.
        const start = records.startOffset
        const batches = [...saved].filter(([offset]) => offset >= start).sort(([a], [b]) => a - b)
        records = new SharedRecords(
          start,
          batches.map(([offset, { state, count }]) => ({
            firstOffset: offset,
            lastOffset: offset,
            deliveryState: state,
            deliveryCount: count
          }))
        )
        for (const offset of [...holders.keys()]) if (!done.has(offset)) holders.delete(offset)
      }
      for (let offset = 0; offset < records.startOffset; offset++)
        assert.ok(done.has(offset), `seed ${seed}: ${offset} was passed over`)
    }
  }
})

test('records that Apache Kafka left in ARCHIVING get their dead letters, and the start moves past them', () => {
  const archiving = (offset: number, deliveryCount: number) => ({
    firstOffset: offset,
    lastOffset: offset,
    deliveryState: RecordState.ARCHIVING,
    deliveryCount
  })
  const records = new SharedRecords(0, [archiving(0, 1), archiving(1, 5)])
  const change = records.beginArchive(limits)
  assert.deepEqual(
    change.deadLetters.map(({ firstOffset, isRejected }) => [firstOffset, isRejected]),
    [
      [0, true],
      [1, false]
    ]
  )
  assert.equal(records.startOffset, 0)
  records.settle(change, true)
  assert.equal(records.startOffset, 2)
})

test('a stored state counts from its start, and its free records come again with their own counts, even in a full window', () => {
  const stored = [
    [0, 0, 2, 1],
    [1, 2, 0, 1],
    [3, 3, 2, 1],
    [4, 4, 0, 1],
    [5, 5, 0, 2],
    [6, 6, 2, 2],
    [7, 7, 4, 2]
  ]
  const records = new SharedRecords(
    2,
    stored.map(([firstOffset, lastOffset, deliveryState, deliveryCount]) => ({
      firstOffset,
      lastOffset,
      deliveryState,
      deliveryCount
    }))
  )
  const limits = { deliveriesMax: 10, recordsMax: 6, renewedLockEndMs: 0 }
  assert.equal(records.startOffset, 2)
  assert.equal(records.completeCount, 3)
  assert.equal(records.spanCount, 5)
  assert.equal(records.canAcquire(limits), true)
  const acquired = records.acquire(
    {
      memberId: 'a',
      batches: [{ firstOffset: 0, lastOffset: 9 }],
      fromOffset: 2,
      maxRecords: 9,
      batchSize: 9,
      isStrict: false,
      lockEndMs: 1
    },
    limits
  )
  assert.deepEqual(acquired.map(Object.values), [
    [2, 2, 2],
    [4, 4, 2],
    [5, 5, 3]
  ])
  assert.equal(records.canAcquire(limits), false)
  const accept = (memberId: string, firstOffset: number, lastOffset: number) =>
    records.beginAcknowledge(memberId, [{ firstOffset, lastOffset, types: [AcknowledgeType.ACCEPT] }], limits)
  assert.deepEqual(
    [accept('a', 2, 3), accept('b', 4, 4), accept('b', 0, 1)],
    [ErrorCode.INVALID_RECORD_STATE, ErrorCode.INVALID_RECORD_STATE, { batches: [], deadLetters: [] }]
  )
  records.archiveAcquired('b', { firstOffset: 2, lastOffset: 5 })
  records.skipTo(4)
  assert.deepEqual(
    records.beginRelease(undefined, limits).batches.map(({ firstOffset }) => firstOffset),
    [4, 5]
  )
  records.skipTo(20)
  assert.equal(records.startOffset, 20)
  assert.equal(records.nextOffset, 20)
})

test('finished records are merged, and unfinished ones keep their own delivery counts', () => {
  const { AVAILABLE, ACKNOWLEDGED } = RecordState
  const stored = [
    [AVAILABLE, 1],
    [AVAILABLE, 2],
    [ACKNOWLEDGED, 1],
    [ACKNOWLEDGED, 1],
    [ACKNOWLEDGED, 2],
    [AVAILABLE, 1]
  ]
  const records = new SharedRecords(
    0,
    stored.map(([deliveryState, deliveryCount], offset) => ({
      firstOffset: offset,
      lastOffset: offset,
      deliveryState,
      deliveryCount
    }))
  )
  assert.equal(records.spanCount, 4)
  assert.deepEqual(records.acquire(acquisition('a', 0, 9, { maxRecords: 2 }), limits), [
    { firstOffset: 0, lastOffset: 0, deliveryCount: 2 },
    { firstOffset: 1, lastOffset: 1, deliveryCount: 3 }
  ])
})
