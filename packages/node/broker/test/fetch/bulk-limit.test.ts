import assert from 'node:assert/strict'
import { test } from 'node:test'
import { BulkLimit } from '../../src/fetch/bulk-limit.ts'

const LIMIT = 256 * 1024
const createPartition = (bytes: number, isLagging = false) => ({ bytes, isLagging })
type Partition = ReturnType<typeof createPartition>
const backlogs = { bytes: ({ bytes }: Partition) => bytes, isLagging: ({ isLagging }: Partition) => isLagging }
const [idle, small, bulk, otherBulk] = [0, 100, 1e6, 2e6].map((bytes) => createPartition(bytes))
const lagging = createPartition(3e6, true)

/** Returns a function that plans the response to a request which arrives after the round trip. */
function openSession() {
  const limit = new BulkLimit<Partition>()
  let nowMs = 0
  return (queue: Partition[], roundTripMs = 0.2) => {
    limit.onResponse(nowMs)
    nowMs += roundTripMs
    limit.onRequest(nowMs)
    return limit.plan(queue, backlogs, nowMs)
  }
}

test('small partitions pass all bulk partitions but the one that has waited longest', () => {
  const rows: [queue: Partition[], entries: Partition[], fromIndex?: number][] = [
    [[bulk, otherBulk, small], [bulk, small, otherBulk], 2],
    [[idle, bulk, otherBulk, small], [idle, bulk, small, otherBulk], 3],
    [[small, bulk, otherBulk], [small, bulk, otherBulk], 1],
    [
      [bulk, otherBulk, idle],
      [bulk, idle, otherBulk]
    ],
    [
      [bulk, lagging, small],
      [bulk, small, lagging]
    ]
  ]
  for (const [queue, entries, fromIndex] of rows) {
    assert.deepEqual(openSession()(queue), { entries, softLimit: fromIndex && { fromIndex, bytes: LIMIT + 100 } })
  }
})

test('the limit ends half a second after the last small record', () => {
  const plan = openSession()
  plan([small, bulk])
  assert.equal(plan([bulk, otherBulk], 400).softLimit?.bytes, LIMIT)
  assert.equal(plan([bulk, otherBulk], 200).softLimit, undefined)
})

test('the remainder of a bulk backlog does not limit the other partitions', () => {
  const plan = openSession()
  const draining = createPartition(1e6)
  plan([draining, bulk])
  draining.bytes = 100
  assert.equal(plan([draining, bulk]).softLimit, undefined)
})

test('the limit follows the round trip, but not a single pause or the transfer of bulk data', () => {
  const plan = openSession()
  const roundTripAfter = (queue: Partition[], roundTripMs: number, count: number) => {
    for (let round = 0; round < count; round++) plan(queue, roundTripMs)
    return Math.round((plan([small, bulk], roundTripMs).softLimit?.bytes ?? 0) / LIMIT)
  }
  assert.equal(roundTripAfter([small], 2, 1), 2)
  assert.equal(roundTripAfter([small], 300, 1), 2)
  assert.equal(roundTripAfter([small, bulk], 40, 50), 2)
  assert.equal(roundTripAfter([small], 40, 50), 40)
  assert.equal(roundTripAfter([small, bulk], 1, 0), 1)
})
