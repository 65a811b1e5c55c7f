// The decision whether a follower's log may continue with a leader's compacted records (O4).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { createPrng, type Prng } from '@odradek/base'
import { NO_SUCCESSORS, type PartitionLog, type Removals } from '@odradek/storage'
import { testSeeds } from '@odradek/testkit'
import { partial } from '@odradek/testkit/partial'
import { CompactionGuard } from '../../src/replica/compaction-guard.ts'
import { reportCompaction } from '../../src/replica/compaction-report.ts'
import { batchAt } from '../support/virtual-node.ts'

const HALF_DAY_MS = 43_200_000

interface Entry {
  readonly offset: number
  /** Undefined for a commit marker. */
  readonly key?: number
  readonly isTombstone?: boolean
  readonly isTransactional?: boolean
}

/** A replica as a list of entries, with a cleaner that removes whatever Kafka's rules allow, at any time. */
class Replica {
  entries: Entry[] = []
  readonly log: PartitionLog
  readonly guard: CompactionGuard
  readonly state = {
    removals: { endOffset: 0, id: 0 } as Removals,
    successors: NO_SUCCESSORS,
    setSuccessors(successors: typeof NO_SUCCESSORS) {
      this.successors = successors
    },
    localLogStartOffset: 0,
    logEndOffset: 0,
    cleanedOffset: 0,
    producers: { ongoingTxns: [] as object[] },
    segments: [{ size: 1, maxTimestamp: 0, lastModifiedMs: 0 }]
  }
  readonly #random: Prng

  constructor(random: Prng, isCompact = true) {
    this.#random = random
    const { state } = this
    const saveCompaction = async (change: () => object) => void Object.assign(state, change())
    const config = { isCompact, deleteRetentionMs: 2 * HALF_DAY_MS }
    const node = { world: { clock: { monotonicMs: () => 0 }, random: { bytes: (size: number) => random.bytes(size) } } }
    this.log = partial<PartitionLog>({ state, config, node, saveCompaction })
    this.guard = new CompactionGuard(this.log)
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      this.entries.push(entry)
      this.state.logEndOffset = entry.offset + 1
      if (entry.isTransactional) this.state.producers.ongoingTxns = [entry]
      else if (entry.key === undefined) this.state.producers.ongoingTxns = []
    }
  }

  clean(): void {
    const { state } = this
    const open = this.entries.findLastIndex(({ key }) => key === undefined)
    const firstOpen = this.entries.slice(open + 1).find(({ isTransactional }) => isTransactional)
    const endOffset = firstOpen?.offset ?? state.logEndOffset - 1
    const latest = new Map(this.entries.filter(({ offset }) => offset < endOffset).map((each) => [each.key, each]))
    const isDue = (offset: number): boolean => offset < endOffset && this.#random.below(3) === 0

    let hasRecords = false
    this.entries = this.entries.filter((entry) => {
      const { offset, key, isTombstone, isTransactional } = entry
      const isRemovable = key === undefined ? !hasRecords : isTombstone && latest.get(key) === entry
      if (key === undefined) hasRecords = false
      else if (isTransactional) hasRecords = true
      if (offset >= endOffset) return true
      if (!isRemovable || !isDue(offset)) return key === undefined || latest.get(key) === entry
      const id = 1 + this.#random.below(2 ** 30)
      state.removals = { ...state.removals, endOffset: Math.max(state.removals.endOffset, offset + 1), id }
      return false
    })
    state.cleanedOffset = Math.max(state.cleanedOffset, endOffset)
  }

  /** Returns false if the log must be copied again. */
  async fetch(leader: Replica, count: number): Promise<boolean> {
    const entries = leader.entries.filter(({ offset }) => offset >= this.state.logEndOffset).slice(0, count)
    const records = Buffer.concat(entries.map(({ offset }) => batchAt(offset)))
    const unknownTaggedFields = reportCompaction(leader.log)
    const fetched = { records, highWatermark: leader.state.logEndOffset, logStartOffset: 0, unknownTaggedFields }
    for (let steps = 0; ; steps++) {
      const next = this.guard.admit(fetched, 3, { requestedMs: 0, nowMs: 0 })
      if (next.action === 'copyAgain') return false
      if (next.action === 'append') break
      assert.equal(steps, 0, 'one write of the record is enough')
      await next.step()
    }
    this.append(entries)
    return true
  }
}

/** The live keys with their offsets, and the offsets of records whose marker follows another producer's record. */
function read(entries: readonly Entry[]): { keys: Map<number, number>; unfinished: number[] } {
  const keys = new Map<number, number>()
  const unfinished: number[] = []
  for (const [index, { offset, key, isTombstone, isTransactional }] of entries.entries()) {
    if (key === undefined) continue
    if (isTombstone) keys.delete(key)
    else keys.set(key, offset)
    if (isTransactional && entries[index + 1]?.offset !== offset + 1) unfinished.push(offset)
  }
  return { keys, unfinished }
}

test('replicas that copy from each other and clean at any time end with the same keys and markers', async () => {
  for (const seed of testSeeds(150)) {
    const random = createPrng(seed)
    const history: Entry[] = []
    const replicas = [0, 1, 2, 3].map(() => new Replica(random))
    const complete = (): Replica[] => replicas.filter(({ state }) => state.logEndOffset === history.length)

    for (let step = 0; step < 120; step++) {
      const index = random.below(replicas.length)
      const action = random.below(10)
      if (action < 3) {
        const [offset, key] = [history.length, random.below(8)]
        const kinds = [
          [{ offset, key }],
          [{ offset, key, isTombstone: true }],
          [{ offset, key, isTransactional: true }, { offset: offset + 1 }]
        ]
        const entries = random.pick<Entry[]>(kinds)
        const inSync = complete().filter((_, at) => at === 0 || random.below(12) > 0)
        history.push(...entries)
        for (const replica of inSync) replica.append(entries)
      } else if (action < 5) {
        replicas[index].clean()
      } else if (!complete().includes(replicas[index])) {
        const fits = await replicas[index].fetch(random.pick(complete()), 1 + random.below(4))
        if (!fits) replicas[index] = new Replica(random)
      }

      for (const { entries } of complete()) assert.deepEqual(read(entries), read(history), `seed ${seed}, step ${step}`)
    }
  }
})

test('a copy from one leader continues while that leader removes nothing more, however long it takes', async () => {
  const random = createPrng(1)
  const [leader, follower] = [new Replica(random), new Replica(random)]
  leader.append([0, 2, 4, 6, 8].map((offset) => ({ offset, key: offset })))
  leader.state.removals = { endOffset: 8, id: 5 }
  assert.equal(await follower.fetch(leader, 1), true)
  assert.equal(await follower.fetch(leader, 1), true)
  assert.equal(follower.state.removals.endOffset, 8)

  leader.state.removals = { endOffset: 8, id: 6 }
  assert.equal(await follower.fetch(leader, 1), false)
})

test('without a report, a gap below the high watermark counts unless the log is recent, or is a recent copy', async () => {
  type Step = 'caught up' | 'truncated' | 'emptied' | 'elected' | 'written' | 'dated ahead'
  const rows: [Step[], laterMs: number, mustCopy: boolean][] = [
    [[], 0, true],
    [['caught up'], HALF_DAY_MS - 1, false],
    [['caught up'], HALF_DAY_MS, true],
    [['caught up', 'truncated'], 0, true],
    [['written'], HALF_DAY_MS - 1, false],
    [['written'], HALF_DAY_MS, true],
    [['dated ahead'], 0, true],
    [['emptied'], HALF_DAY_MS - 1, false],
    [['emptied'], HALF_DAY_MS, true],
    [['emptied', 'elected'], 0, true],
    [['emptied', 'caught up', 'truncated'], 0, true]
  ]
  const startMs = 10 * HALF_DAY_MS
  const fetched = { records: batchAt(9), highWatermark: 10, logStartOffset: 0 }
  for (const [steps, laterMs, mustCopy] of rows) {
    const replica = new Replica(createPrng(1))
    const { guard, state } = replica
    if (steps.includes('emptied')) guard.admit(fetched, 3, { requestedMs: startMs, nowMs: startMs })
    replica.append([{ offset: 0, key: 0 }])
    if (steps.includes('caught up')) guard.estimate.onCaughtUp(startMs)
    if (steps.includes('truncated')) guard.estimate.onTruncated()
    if (steps.includes('written')) state.segments = [{ size: 1, maxTimestamp: startMs, lastModifiedMs: startMs }]
    if (steps.includes('dated ahead')) state.segments = [{ size: 1, maxTimestamp: 2 * startMs, lastModifiedMs: 0 }]

    const times = { requestedMs: startMs, nowMs: startMs + laterMs }
    const next = guard.admit(fetched, steps.includes('elected') ? 4 : 3, times)
    assert.equal(next.action === 'copyAgain', mustCopy, `${steps} ${laterMs}`)
    if (next.action === 'prepare') await next.step()
    assert.equal(state.removals.endOffset, mustCopy ? 0 : 10)
  }
})

test('without a report, gaps do not count in a topic that is not compacted, or in a log that has all committed records', () => {
  for (const [isCompact, highWatermark] of [
    [false, 10],
    [true, 1]
  ] as const) {
    const replica = new Replica(createPrng(1), isCompact)
    replica.append([{ offset: 0, key: 0 }])
    const times = { requestedMs: 10 * HALF_DAY_MS, nowMs: 10 * HALF_DAY_MS }
    assert.equal(
      replica.guard.admit({ records: batchAt(9), highWatermark, logStartOffset: 0 }, 3, times).action,
      'append'
    )
  }
})

test('a copy continues after a further removal among cleaned offsets, unless it has an open transaction', async () => {
  for (const isTransactional of [false, true]) {
    const random = createPrng(1)
    const [leader, follower] = [new Replica(random), new Replica(random)]
    leader.append([
      { offset: 0, key: 0, isTransactional },
      { offset: 8, key: 0 }
    ])
    Object.assign(leader.state, { removals: { endOffset: 8, id: 5 }, cleanedOffset: 9 })
    await follower.fetch(leader, 1)
    leader.state.removals = { endOffset: 8, id: 6 }
    assert.equal(await follower.fetch(leader, 1), !isTransactional)
  }
})

test('removals still count in a topic that is no longer compacted', async () => {
  const random = createPrng(1)
  const [leader, uncleaned, outdated, mixed] = [0, 1, 2, 3].map(() => new Replica(random, false))
  leader.append([0, 8].map((offset) => ({ offset, key: offset })))
  leader.state.removals = { endOffset: 8, id: 5 }
  uncleaned.append([0, 1].map((offset) => ({ offset, key: offset })))

  await outdated.fetch(uncleaned, 2)
  assert.equal(await outdated.fetch(leader, 1), false)

  for (const source of [leader, uncleaned]) assert.equal(await mixed.fetch(source, 1), true)
  assert.equal(await mixed.fetch(leader, 1), false)
})
