import assert from 'node:assert/strict'
import { test } from 'node:test'
import {
  type Coverage,
  decideRemovals,
  type FetchedSpan,
  FULL_COVERAGE,
  NO_COVERAGE,
  type RemovalEvidence
} from '../../../src/consumer/resume/decide-removals.ts'

const report = (endOffset: number, id = 7, cleanedOffset = 50) => ({ endOffset, id, cleanedOffset })
const gap = (removals?: FetchedSpan['removals']): FetchedSpan => ({ offset: 10, gapOffset: 12, removals })
const noGap = (removals?: FetchedSpan['removals']): FetchedSpan => ({ offset: 10, gapOffset: undefined, removals })

test('a report decides whether a tombstone was missed, and the age decides only without one', () => {
  const empty = { coverage: FULL_COVERAGE }
  const table: [FetchedSpan[], string, Partial<RemovalEvidence>?][] = [
    [[gap(report(12))], 'complete'],
    [[gap(report(13))], 'missed', { ageMs: 0 }],
    [[noGap(report(13))], 'complete'],
    [[noGap(report(13)), gap(report(13))], 'missed'],
    [[gap(report(90)), gap(report(90))], 'complete', empty],
    [[gap(report(20)), gap(report(50, 8))], 'complete', empty],
    [[gap(report(20)), gap(report(51, 8, 90))], 'missed', empty],
    [[gap(report(20)), gap(report(20, 8, 30)), gap(report(31, 9))], 'missed', empty],
    [[gap()], 'too-old'],
    [[gap()], 'complete', { ageMs: 99 }],
    [[gap()], 'complete', { ageMs: undefined }],
    [[gap()], 'complete', empty],
    [[noGap()], 'complete'],
    [[noGap()], 'too-old', { isLoading: true }],
    [[gap(), gap(report(20))], 'complete', { ageMs: 99 }],
    [[gap(report(12))], 'complete', { coverage: undefined }],
    [[gap(report(13))], 'too-old', { coverage: undefined }],
    [[noGap(report(10)), gap(report(13, 8))], 'missed', { coverage: undefined, ageMs: 0 }]
  ]
  for (const [index, [spans, expected, change]] of table.entries()) {
    const { verdict } = decideRemovals({
      coverage: NO_COVERAGE,
      spans,
      ageMs: 100,
      tombstoneRetentionMs: 100,
      ...change
    })
    assert.equal(verdict, expected, `row ${index}`)
  }
})

type Entry = { readonly offset: number; readonly key: number; readonly isTombstone: boolean }

function apply(state: Map<number, number>, entries: readonly Entry[]): Map<number, number> {
  for (const { key, offset, isTombstone } of entries) {
    if (isTombstone) state.delete(key)
    else state.set(key, offset)
  }
  return state
}

test('a reader of replicas that are cleaned independently keeps no deleted key, and rebuilds only after a removal', () => {
  let rebuildCount = 0
  for (let seed = 1; seed <= 300; seed++) {
    let random = seed
    const pick = (count: number): number => {
      random = (random * 48_271) % 0x7fff_ffff
      return random % count
    }
    const written: Entry[] = []
    const replicas = [0, 1].map(() => ({ log: [] as Entry[], endOffset: 0, id: 0, cleanedOffset: 0 }))
    const begin = () => ({
      offset: 0,
      state: new Map<number, number>(),
      coverage: FULL_COVERAGE as Coverage | undefined
    })
    let reader = begin()

    for (let step = 1; step <= 300; step++) {
      const replica = replicas[pick(2)]
      const action = pick(10)
      if (action < 5) {
        const entry = { offset: written.length, key: pick(8), isTombstone: pick(4) === 0 }
        for (const log of [written, ...replicas.map(({ log }) => log)]) log.push(entry)
      } else if (action === 5) {
        // A tombstone survives the first pass that reaches it.
        const isExpired = ({ isTombstone, offset }: Entry) => isTombstone && offset < replica.cleanedOffset
        const latest = replica.log.filter((entry) => replica.log.findLast(({ key }) => key === entry.key) === entry)
        const last = latest.findLast((entry) => isExpired(entry) && entry !== written.at(-1))
        if (last) Object.assign(replica, { endOffset: Math.max(replica.endOffset, last.offset + 1), id: step })
        replica.log = latest.filter((entry) => !isExpired(entry) || entry === written.at(-1))
        replica.cleanedOffset = written.length
      } else {
        const { offset } = reader
        const entries = replica.log.filter((entry) => entry.offset >= offset).slice(0, 1 + pick(3))
        if (entries.length === 0) continue
        const gapAt = entries.findIndex((entry, at) => entry.offset !== offset + at)
        const spans = [{ offset, gapOffset: gapAt < 0 ? undefined : offset + gapAt, removals: replica }]
        const { verdict, coverage } = decideRemovals({ ...reader, spans, ageMs: step, tombstoneRetentionMs: 0 })
        if (verdict !== 'complete') {
          assert.ok(offset > 0 && replica.endOffset > offset, `seed ${seed}: a needless rebuild`)
          rebuildCount++
          reader = begin()
          continue
        }
        reader = { offset: entries[entries.length - 1].offset + 1, state: apply(reader.state, entries), coverage }
        if (reader.offset === written.length) assert.deepEqual(reader.state, apply(new Map(), written), `seed ${seed}`)
      }
    }
  }
  assert.ok(rebuildCount > 50, `${rebuildCount} rebuilds`)
})
