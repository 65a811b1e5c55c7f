import assert from 'node:assert/strict'
import { test } from 'node:test'
import { findSummary, KeySummary, SummaryCache } from '../../src/live/key-summaries.ts'
import {
  type Cursor,
  decideResume,
  type Gap,
  type PartitionFacts,
  type ResumePolicy,
  type TopicFacts,
  UNRESOLVED
} from '../../src/live/resume.ts'
import type { Position } from '../../src/live/spans.ts'

const at = (offset: number, epoch = 1): Position => ({ offset, epoch })
/** Apache Kafka's murmur2 of this key is even, so it belongs to partition 0 of 2. */
const filter = { keys: ['foobar'], prefixes: [] }
const ENDS = { 0: at(20), 1: at(20) }
const COMPACTED = { tombstoneHorizonMs: 1000 }
const DELETED = [{ start: at(12) }, { start: at(15) }]
const FIRST_DELETED = { reason: 'deleted', partition: 0, from: 10, to: 12 } as const

/** By default, the cursor is at offset 10 of two partitions that hold offsets 0 to 19. */
interface Row {
  readonly cursor?: Partial<Cursor>
  readonly topic?: Partial<TopicFacts>
  readonly facts?: readonly PartitionFacts[]
  readonly policy?: ResumePolicy
  readonly gap?: Gap
  readonly moves?: Record<number, Position>
  readonly isMerging?: boolean
}

const unresolved = { positions: new Map([at(10), UNRESOLVED].entries()) }
const rows: Record<string, Row> = {
  'an intact log resumes': {},
  'a cursor at the log start resumes': { facts: [{ start: at(10) }] },
  'another topic id is a gap': { cursor: { topicId: 'old' }, gap: { reason: 'recreated' } },
  'a bounded reader skips the backlog of a recreated topic': {
    cursor: { topicId: 'old' },
    policy: { replayOffsetsMax: 99 },
    gap: { reason: 'recreated' },
    moves: ENDS
  },
  'a filtered reader gets one gap for all deletions': {
    facts: DELETED,
    policy: { filter },
    gap: { ...FIRST_DELETED, others: [{ partition: 1, from: 10, to: 15 }] },
    moves: { 0: at(12), 1: at(15) }
  },
  'an unfiltered reader gets each deleted range': { facts: DELETED, gap: FIRST_DELETED, moves: { 0: at(12) } },
  'a diverged log continues at the divergence': {
    facts: [{ divergence: at(7, 2) }],
    gap: { reason: 'truncated', partition: 0, from: 10, to: 7 },
    moves: { 0: at(7, 2) }
  },
  'a rolled-back log is read from its start': {
    facts: [{ isCursorAhead: true }],
    gap: { reason: 'truncated', partition: 0, from: 10, to: 0 },
    moves: { 0: at(0) }
  },
  'a bounded reader gets one gap for two truncations': {
    facts: [{ divergence: at(7, 2) }, { end: at(8, 2) }],
    policy: { replayOffsetsMax: 99 },
    gap: { reason: 'truncated', partition: 0, from: 10, to: 7 },
    moves: { 0: at(20), 1: at(8, 2) }
  },
  'an unknown epoch is dropped without a gap': { facts: [{ isEpochUnknown: true }], moves: { 0: at(10, -1) } },
  'unread records beyond the tombstone retention are a gap': {
    cursor: { syncedAtMs: 999 },
    topic: COMPACTED,
    facts: [{ horizonOffset: 11 }],
    gap: { reason: 'compacted', partition: 0, from: 10, to: 10 }
  },
  'a cursor without a time is judged by its backlog': {
    topic: COMPACTED,
    facts: [{ horizonOffset: 11 }],
    gap: { reason: 'compacted', partition: 0, from: 10, to: 10 }
  },
  'an old cursor with a recent backlog resumes': { topic: COMPACTED, facts: [{ horizonOffset: 10 }] },
  'a new reader may page through old records': {
    cursor: { syncedAtMs: 1000 },
    topic: COMPACTED,
    facts: [{ horizonOffset: 20 }]
  },
  'a backlog at the bound resumes': { policy: { replayOffsetsMax: 20 } },
  'a backlog beyond the bound is skipped': {
    policy: { replayOffsetsMax: 19 },
    gap: { reason: 'behind', partition: 0, from: 10, to: 20, others: [{ partition: 1, from: 10, to: 20 }] },
    moves: ENDS
  },
  'a stale end never moves a cursor back': {
    facts: [{ end: at(5) }],
    policy: { replayOffsetsMax: 0 },
    gap: { reason: 'behind', partition: 1, from: 10, to: 20 },
    moves: { 1: at(20) }
  },
  "only the key's partition counts": {
    facts: [{}, DELETED[1]],
    policy: { filter, isKeyPartitioned: true, replayOffsetsMax: 10 },
    moves: { 1: at(20) }
  },
  'all partitions are merged after an increase': {
    topic: { partitionCount: 3 },
    policy: { filter, isKeyPartitioned: true },
    isMerging: true
  },
  'a merge survives a reconnect': { cursor: { isMerging: true }, policy: { filter }, isMerging: true },
  'a leaderless partition waits': { cursor: unresolved, facts: [{}, { end: undefined }] },
  'its return is a gap': {
    cursor: unresolved,
    gap: { reason: 'unavailable', partition: 1, from: -1, to: 20 },
    moves: { 1: at(20) }
  }
}

for (const [title, { cursor, topic, facts = [], policy = {}, gap, moves = {}, isMerging = false }] of Object.entries(
  rows
)) {
  test(title, () => {
    const partitions = new Map([0, 1].map((index) => [index, { start: at(0), end: at(20), ...facts[index] }]))
    const decided = decideResume(
      { topicId: 'id', positions: new Map([at(10), at(10)].entries()), ...cursor },
      { topicId: 'id', partitionCount: 2, partitions, ...topic },
      policy
    )
    assert.deepEqual({ ...decided, moves: Object.fromEntries(decided.moves) }, { gap, moves, isMerging })
  })
}

test('a key summary matches all its keys and their prefixes', () => {
  const keys = ['bob', '', 'ann/1', '\xff\0', 'x'.repeat(100)]
  const summary = new KeySummary({ from: 0, to: at(5) }, keys)
  for (const key of keys) {
    assert.ok(summary.mayMatch({ keys: [key], prefixes: [] }))
    assert.ok(summary.mayMatch({ keys: [], prefixes: [key.slice(0, -1)] }))
  }
  assert.ok(!summary.mayMatch({ keys: ['ann', 'bobby'], prefixes: ['ann/2', '\xff\xff'] }))
})

test('overlapping summaries stay searchable, and the oldest is evicted', () => {
  const cache = new SummaryCache(1000)
  const list: KeySummary[] = []
  for (const [from, to] of [
    [30, 40],
    [2, 4],
    [0, 10],
    [3, 5],
    [8, 20]
  ])
    cache.add(list, { from, to: at(to) }, [])
  assert.deepEqual(
    [0, 6, 9, 20, 30].map((offset) => findSummary(list, offset)?.to.offset),
    [10, 10, 20, undefined, undefined]
  )
})
