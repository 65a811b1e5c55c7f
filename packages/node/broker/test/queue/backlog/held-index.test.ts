// Compares the index with a plain list of its entries, while the clock moves in both directions.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng } from '@odradek/base'
import { formatJobName, type QueueSettings } from '@odradek/protocol'
import { parseSeeds } from '@odradek/testkit'
import { byDueTime, HeldIndex } from '../../../src/queue/backlog/held-index.ts'
import { countBeyondLimit, reportBreakdown } from '../../../src/queue/backlog/job-breakdown.ts'
import type { HeldGroup } from '../../../src/queue/delivery/held-group.ts'

const GROUPS = ['large', 'large', 'large', 'a', 'b', 'c', 'paused', 'own']
const LIMITS: Record<string, number> = { paused: 0, own: 40 }
const UNSET = { concurrency: undefined, pause: undefined, workerPause: undefined }
const SETTINGS: QueueSettings = {
  ...UNSET,
  rate: undefined,
  concurrencyPerGroup: 3,
  groups: new Map([
    ['paused', { ...UNSET, pause: { sinceMs: 0, untilMs: Infinity } }],
    ['own', { ...UNSET, concurrency: 40 }]
  ])
}

for (const seed of parseSeeds(process.env.SEEDS) ?? [1, 2]) {
  test(`counts, pages, the breakdown and the lag agree with a scan (seed ${seed})`, () => {
    const random = createPrng(seed)
    const index = new HeldIndex()
    const entries: (HeldGroup & { group: string })[] = []
    let offset = 0

    for (let round = 0; round < 30; round++) {
      for (let left = round < 15 ? 400 : 20; left > 0; left--) {
        const [group, dueMs, priority] = [random.pick(GROUPS), random.below(100), random.below(3)]
        const id = formatJobName({ group, token: String(++offset) })
        entries.push({ group, id, offset, dueMs, priority, originOffset: offset, producerId: -1 })
        index.add(entries[entries.length - 1])
      }
      for (let left = Math.min(entries.length, round < 15 ? 100 : 330); left > 0; left--) {
        index.remove(entries.splice(random.below(entries.length), 1)[0])
      }

      const nowMs = random.below(100)
      const sorted = entries.toSorted(byDueTime)
      const select = (group: string | undefined, isDue: boolean) =>
        sorted.filter((entry) => entry.group === (group ?? entry.group) && entry.dueMs <= nowMs === isDue)
      for (const group of [undefined, 'large', 'a', 'none']) {
        const [due, delayed] = [select(group, true), select(group, false)]
        assert.deepEqual(index.count({ group }, nowMs), { due: due.length, delayed: delayed.length, retrying: 0 })

        const from = { dueMs: random.below(100), offset: random.below(offset) }
        const page = { filter: { group }, nowMs, from, countMax: 30 }
        const takePage = (list: HeldGroup[]) => list.filter((entry) => byDueTime(entry, from) >= 0).slice(0, 30)
        assert.deepEqual([index.list('due', page), index.list('delayed', page)], [takePage(due), takePage(delayed)])
      }

      const released = Array.from({ length: 6 }, (_, at) => {
        const [group, isAcquired] = [random.pick([...GROUPS, 'idle']), random.below(3) > 0]
        const name = formatJobName({ group, token: 'released' })
        return { group, name, isAcquired, firstOffset: at, lastOffset: at, deliveryCount: 1 }
      })
      const groups = [...new Set([...entries, ...released].map(({ group }) => group))].sort().map((group) => {
        const count = (isAcquired: boolean) =>
          released.filter((job) => job.group === group && job.isAcquired === isAcquired).length
        const waiting = select(group, true).length + count(false)
        return { group, waiting, acquired: count(true), delayed: select(group, false).length }
      })
      const { jobGroups = [], jobGroupCount, waitingByPriority } = reportBreakdown({ index, released, nowMs }, '')
      assert.deepEqual(
        [jobGroups.toSorted((a, b) => a.group.localeCompare(b.group)), jobGroupCount, waitingByPriority?.[2]],
        [groups, groups.length, select(undefined, true).filter(({ priority }) => priority === 2).length]
      )

      const beyond = groups.map(({ group, waiting, acquired }) =>
        Math.max(0, waiting - Math.max(0, (LIMITS[group] ?? 3) - acquired))
      )
      assert.equal(
        countBeyondLimit({ index, released, nowMs }, SETTINGS),
        beyond.reduce((sum, count) => sum + count, 0)
      )
    }
  })
}

const createEntry = (offset: number, fields: Partial<HeldGroup> = {}) =>
  ({ id: undefined, offset, dueMs: 10, originOffset: offset, producerId: -1, ...fields }) as HeldGroup

test('unnamed and transactional records count once they are read, unless they were aborted or removed', () => {
  const index = new HeldIndex()
  const [unnamed, other, removed] = [1, 2, 3].map((offset) => createEntry(offset))
  const [committed, aborted] = [4, 5].map((offset) => createEntry(offset, { id: `job ${offset}`, producerId: 0 }))
  for (const entry of [unnamed, other, removed, committed, aborted]) index.add(entry)
  assert.deepEqual(index.count({}, 10), { due: 0, delayed: 0, retrying: 0 })

  index.remove(removed)
  for (const entry of [unnamed, unnamed, removed]) index.onRead(entry, { count: 5, retries: 2 })
  for (const entry of [other, committed]) index.onRead(entry, { count: 1, retries: 1 })
  index.onRead(aborted, { count: 0, retries: 0 })
  assert.deepEqual(index.count({}, 10), { due: 1, delayed: 6, retrying: 3 })

  for (const entry of [unnamed, aborted]) index.remove(entry)
  assert.deepEqual(index.count({}, 9), { due: 0, delayed: 2, retrying: 1 })
  assert.equal(index.breakDownDue(10).byPriority[0], 1)
})

test('an id is listed only in its group or batch, whether the id or the scope has fewer jobs', () => {
  const index = new HeldIndex()
  const names = [{ group: 'a' }, { group: 'a', batch: 'x' }, { group: 'b' }, { batch: 'x' }, {}]
  for (const [offset, name] of names.entries())
    index.add(createEntry(offset, { id: formatJobName({ ...name, id: 'common' }) }))
  index.add(createEntry(5, { id: formatJobName({ group: 'a', id: 'rare' }) }))

  for (const [filter, offsets] of [
    [{ id: 'common' }, [0, 1, 2, 3, 4]],
    [{ id: 'common', group: 'a' }, [0, 1]],
    [{ id: 'common', group: 'a', batch: 'x' }, [1]],
    [{ id: 'common', batch: 'x' }, [3]],
    [{ id: 'rare', group: 'a' }, [5]],
    [{ id: 'rare', batch: 'x' }, []]
  ] as const) {
    const listed = index.list('due', { filter, nowMs: 10, from: { dueMs: 0, offset: 0 }, countMax: 10 })
    assert.deepEqual(
      listed.map(({ offset }) => offset),
      offsets,
      JSON.stringify(filter)
    )
  }
})

test('the cost of a cleanup covers only the records before its end, even after a later end was weighed', () => {
  const index = new HeldIndex()
  const entries = [1, 2, 3].map((offset) => createEntry(offset))
  for (const entry of entries) index.add(entry)
  assert.equal(index.weigh(new Map(entries.map(({ offset }) => [offset, 10 ** offset])), 4), 1110)
  const weigh = () => [2, 3, 4].map((endOffset) => index.weigh(new Map(), endOffset))
  assert.deepEqual(weigh(), [10, 110, 1110])

  index.remove(entries[0])
  index.remove(entries[1], createEntry(2))
  assert.deepEqual(weigh(), [0, 100, 1100])
})
