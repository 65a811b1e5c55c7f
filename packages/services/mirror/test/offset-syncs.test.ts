import assert from 'node:assert/strict'
import { test } from 'node:test'
import { OffsetSyncs, SyncPlan } from '../src/offset-syncs.ts'

const orders = { topic: 'orders', partition: 0 }
const LAG_MAX = 4

test('an offset between two offset syncs gets the one after the earlier, whatever its distance', () => {
  const syncs = new OffsetSyncs()
  syncs.add({ ...orders, upstreamOffset: 10, downstreamOffset: 0 })
  syncs.add({ ...orders, upstreamOffset: 29, downstreamOffset: 19 })
  assert.deepEqual(
    [9, 10, 11, 12, 28, 29, 30, 99].map((offset) => syncs.translate(orders, offset)),
    [undefined, 0, 1, 1, 1, 19, 20, 20]
  )
})

test('offset syncs of a deleted topic translate nothing of its successor', () => {
  const syncs = new OffsetSyncs()
  syncs.add({ ...orders, topicId: 'old', upstreamOffset: 0, downstreamOffset: 0 })
  assert.equal(syncs.translate({ ...orders, topicId: 'new' }, 5), undefined)
  syncs.add({ ...orders, topicId: 'new', upstreamOffset: 7, downstreamOffset: 9 })
  assert.equal(syncs.translate({ ...orders, topicId: 'new' }, 5), undefined)
})

test('a translated group misses no record, and repeats few near the end, through gaps, crashes and new copies', () => {
  for (let seed = 1; seed <= 100; seed++) {
    let state = seed * 7919
    const below = (limit: number): number => {
      state = (state * 48271) % 2147483647
      return state % limit
    }
    // Compaction and transactions leave gaps in both logs.
    const source: number[] = []
    for (let offset = below(5); source.length < 400; offset += below(8) === 0 ? 2 + below(9) : 1) source.push(offset)
    /** The source offset of the record at each offset of the copy. */
    let copy: (number | undefined)[] = []
    const syncs = new OffsetSyncs()
    let plan = new SyncPlan(LAG_MAX, undefined)
    const add = (upstreamOffset: number, downstreamOffset: number) =>
      syncs.add({ ...orders, upstreamOffset, downstreamOffset })
    for (let next = 0; next < source.length;) {
      if (below(120) === 0) copy = []
      else if (below(60) === 0) {
        next = Math.max(0, next - below(20))
        plan = new SyncPlan(LAG_MAX, undefined)
      } else if (below(10) === 0) copy.push(undefined)
      const last = source[next++]
      if (plan.delivered(last, copy.push(last) - 1)) add(last, copy.length - 1)
      const pending = below(20) === 0 || next === source.length ? plan.takePending() : undefined
      if (pending !== undefined) add(pending.upstream, pending.downstream)

      const position = below(last + 2)
      const translated = syncs.translate(orders, position)
      if (translated !== undefined) {
        const ahead = new Set(copy.slice(translated))
        const missed = copy.filter(
          (offset) => offset !== undefined && offset >= position && offset <= last && !ahead.has(offset)
        )
        assert.deepEqual(missed, [], `seed ${seed}: ${position} is translated to ${translated}`)
      }
      const repeated = copy.length - (syncs.translate(orders, last + 1) ?? Number.NaN)
      assert.ok(repeated >= 0 && repeated < LAG_MAX, `seed ${seed}: ${repeated} records are repeated at the end`)
    }
    assert.equal(syncs.translate(orders, source[source.length - 1] + 1), copy.length, `seed ${seed}`)
  }
})

test('a partition keeps 64 pairs, with its first and last', () => {
  const syncs = new OffsetSyncs()
  const partition = { topic: 'a', partition: 0 }
  const offsets = Array.from({ length: 100 }, (_, at) => at * 10)
  for (const offset of offsets) syncs.add({ ...partition, upstreamOffset: offset, downstreamOffset: offset })
  const exact = offsets.filter((offset) => syncs.translate(partition, offset) === offset)
  assert.equal(exact.length, 64)
  assert.equal(exact[0], 0)
  assert.equal(exact.at(-1), 990)
})

test('records that are copied again get a pair at once, and their former pairs leave room for later ones', () => {
  const plan = new SyncPlan(100, undefined)
  assert.deepEqual(
    [5, 6, 6, 2, 3].map((upstream, at) => plan.delivered(upstream, at)),
    [true, false, true, true, false]
  )
  const syncs = new OffsetSyncs()
  const partition = { topic: 'a', partition: 0 }
  for (const [downstreamOffset, upstreamOffset] of [0, 10, 11, 12, ...Array(70).fill(1000)].entries())
    syncs.add({ ...partition, upstreamOffset, downstreamOffset })
  assert.deepEqual(
    [10, 11, 12, 1000].map((offset) => syncs.translate(partition, offset)),
    [1, 2, 3, 73]
  )
})
