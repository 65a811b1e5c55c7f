// The decision whether a copy of a compacted log may continue from a source (O4).
import assert from 'node:assert/strict'
import { test } from 'node:test'
import type { RemovalReport } from '@odradek/protocol'
import { partial } from '@odradek/testkit/partial'
import type { World } from '@odradek/world'
import {
  type CopyState,
  type CopyVerdict,
  inheritRecord,
  judgeCopy,
  type SourceFacts,
  UNKNOWN_ID
} from '../../src/log/continuation.ts'
import { addSuccessors, NO_REMOVALS, NO_SUCCESSORS } from '../../src/log/removals.ts'

const COPY: CopyState = {
  isEmpty: false,
  endOffset: 10,
  hasOpenTransactions: false,
  removals: NO_REMOVALS,
  successors: NO_SUCCESSORS
}

test('a log needs no removed tombstone if it is past them, or was copied from a log that no longer had their values', () => {
  const removals = { endOffset: 50, id: 7, cleanedOffset: 90 }
  const rows = [
    [{ endOffset: 50 }, true],
    [{ endOffset: 49 }, false],
    [{ isEmpty: true }, true],
    [{ source: { id: 7, sinceOffset: 10, cleanedOffset: 0 }, hasOpenTransactions: true }, true],
    [{ source: { id: 7, sinceOffset: 11, cleanedOffset: 0 } }, false],
    [{ source: { id: 8, sinceOffset: 0, cleanedOffset: 50 } }, true],
    [{ source: { id: 8, sinceOffset: 0, cleanedOffset: 49 } }, false],
    [{ source: { id: 8, sinceOffset: 0, cleanedOffset: 50 }, hasOpenTransactions: true }, false]
  ] as const
  for (const [row, mayContinue] of rows) {
    const copy = { ...COPY, ...row, removals: { ...NO_REMOVALS, source: 'source' in row ? row.source : undefined } }
    const expected = mayContinue ? 'continue' : 'missedRemovals'
    assert.equal(judgeCopy(copy, { removals, gapEndOffset: 60 }), expected, JSON.stringify(row))
    assert.equal(judgeCopy(copy, { removals, gapEndOffset: 0 }), 'continue', 'nothing is missed without a gap')
  }
})

test('a copy continues only from a source that has its successors, and has lost the same keys', () => {
  const successors = { endOffset: 30, epoch: 4, lossEpoch: -1 }
  const estimated = { successors: { ...successors, isEstimate: true } }
  const rows: [Partial<CopyState>, SourceFacts, CopyVerdict][] = [
    [{}, { divergingOffset: 30 }, 'continue'],
    [{}, { divergingOffset: 29 }, 'lostSuccessors'],
    [{ isEmpty: true }, { divergingOffset: 0 }, 'continue'],
    [{}, { epochEnd: { epoch: 4, endOffset: 30 } }, 'continue'],
    [{}, { epochEnd: { epoch: 4, endOffset: 29 } }, 'lostSuccessors'],
    [{}, { epochEnd: { epoch: 3, endOffset: 99 } }, 'lostSuccessors'],
    [estimated, { epochEnd: { epoch: 3, endOffset: 30 } }, 'continue'],
    [estimated, { epochEnd: { epoch: 3, endOffset: 29 } }, 'lostSuccessors'],
    [{ successors: NO_SUCCESSORS }, { epochEnd: { epoch: -1, endOffset: -1 } }, 'continue'],
    [{}, { successors: NO_SUCCESSORS }, 'continue'],
    [{}, { successors: { ...successors, lossEpoch: 5 } }, 'otherLosses'],
    [{ successors: { ...successors, lossEpoch: 5 } }, { successors }, 'otherLosses']
  ]
  for (const [copy, source, expected] of rows) {
    assert.equal(judgeCopy({ ...COPY, successors, ...copy }, source), expected, JSON.stringify([copy, source]))
  }
})

test('a new copy continues from a source that has lost keys, after it has taken its first records', () => {
  const source = { successors: { ...NO_SUCCESSORS, lossEpoch: 5 } }
  const record = inheritRecord({ ...COPY, isEmpty: true }, source, partial<World>({}))
  assert.equal(judgeCopy({ ...COPY, ...record }, source), 'continue')
})

test('a copy still needs its successors after it takes gaps from a source that has cleaned less', () => {
  const copy = { ...COPY, successors: { endOffset: 30, epoch: 4, lossEpoch: -1 } }
  const source = { successors: { ...copy.successors, endOffset: 20 }, gapEndOffset: 15 }
  const record = inheritRecord(copy, source, partial<World>({}))
  assert.equal(judgeCopy({ ...copy, ...record }, { epochEnd: { epoch: 4, endOffset: 25 } }), 'lostSuccessors')
})

test('a copy relies on a source only as far as all its records agree with that source', () => {
  const world = partial<World>({ random: { bytes: Buffer.alloc } })
  const first = { endOffset: 50, id: 7, cleanedOffset: 90 }
  const second = { ...first, id: 8 }
  const reset = { ...first, cleanedOffset: 0 }
  const uncleaned = { endOffset: 0, id: 0, cleanedOffset: 0 }
  const unknown = { ...reset, id: UNKNOWN_ID }
  // The copy takes ten offsets from each source, and then finds a gap in the next source's records.
  const rows: [sources: RemovalReport[], next: RemovalReport, CopyVerdict, change?: Partial<CopyState>][] = [
    [[first], second, 'continue'],
    [[reset], reset, 'continue'],
    [[first, uncleaned], first, 'missedRemovals'],
    [[reset, uncleaned], reset, 'missedRemovals'],
    [[unknown], unknown, 'missedRemovals'],
    [[first, unknown], first, 'missedRemovals'],
    [[reset, second], second, 'missedRemovals'],
    [[first, reset], second, 'missedRemovals'],
    [[first, second], second, 'continue', { hasOpenTransactions: true }],
    [[first, second], second, 'missedRemovals', { hasOpenTransactions: true, endOffset: 9 }]
  ]
  for (const [index, [sources, next, expected, change]] of rows.entries()) {
    let copy = { ...COPY, isEmpty: true, endOffset: 0 }
    for (const removals of sources) {
      copy = { ...COPY, ...inheritRecord(copy, { removals }, world), endOffset: copy.endOffset + 10 }
    }
    assert.equal(judgeCopy({ ...copy, ...change }, { removals: next, gapEndOffset: 60 }), expected, `row ${index}`)
  }
})

test('a copy inherits successors that differ only in their end or their epoch', () => {
  const own = { endOffset: 30, epoch: 4, lossEpoch: -1 }
  for (const [isEmpty, successors] of [
    [false, { ...own, endOffset: 40 }],
    [true, { ...own, epoch: 5 }]
  ] as const) {
    const copy = { ...COPY, isEmpty, successors: own }
    const record = inheritRecord(copy, { successors, gapEndOffset: 15 }, partial<World>({}))
    assert.equal(judgeCopy({ ...COPY, ...record }, { epochEnd: own }), 'lostSuccessors')
  }
})

test('successors never shrink, and have the epoch of their last record', () => {
  const epochs = { epochForOffset: (offset: number) => (offset < 30 ? 4 : 5) }
  const successors = addSuccessors(NO_SUCCESSORS, 30, epochs)
  assert.deepEqual(addSuccessors(successors, 20, epochs), { endOffset: 30, epoch: 4, lossEpoch: -1 })
})
