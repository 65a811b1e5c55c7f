// A gap between two segments that Apache Kafka or an earlier release left behind comes from either compaction or a lost
// file. The log alone cannot distinguish the two, so it keeps serving reads while it checks the other replicas.

import type { OffsetSpan } from '@odradek/base'
import { forEachRecord, type RecordBatch } from '@odradek/protocol'
import type { PartitionLog } from '../../log/partition-log.ts'
import { copiedBatches, type ReadCopy, tryCopy } from '../repair/copies.ts'
import { KEY_BYTES_MAX, KEYS_MAX, type Outcome, trackOutcome } from '../repair/dropped-keys.ts'

/** Marks the gaps that `copies` prove to be holes as damaged. Rejects if reading a copy fails. */
export async function compareGaps(log: PartitionLog, copies: readonly ReadCopy[]): Promise<void> {
  const { damage } = log
  const gaps = damage.gaps.filter(({ endOffset }) => endOffset > log.localLogStartOffset)
  const holes = damage.isCompacted
    ? await findCompactedHoles(log, gaps, copies)
    : await findMissingRanges(log, gaps, copies)

  const unreplayed: OffsetSpan[] = []
  for (const hole of holes) {
    if (await hasTransactions(log, hole, copies)) unreplayed.push(hole)
  }

  for (const { startOffset } of unreplayed) damage.requireReplay(startOffset)
  damage.settleGaps(holes)
  await log.runTask(async () => {
    await damage.saveSkips()
    await damage.saveNotes()
  })
}

/** Returns the gaps for which the copies have every offset. */
async function findMissingRanges(
  log: PartitionLog,
  gaps: OffsetSpan[],
  copies: readonly ReadCopy[]
): Promise<OffsetSpan[]> {
  const holes: OffsetSpan[] = []
  for (const gap of gaps) {
    const result = await tryCopy(async () => {
      for await (const _ of copiedBatches(log, gap, { copies, acceptsGaps: false }));
    })
    if (result === 'copied') holes.push(gap)
  }
  return holes
}

/**
 * Returns the gaps in which every copy has a live key, on two separate reads. A single replica may have missed a
 * tombstone, and the cleaner may remove a value and its successor during one read.
 */
async function findCompactedHoles(
  log: PartitionLog,
  gaps: OffsetSpan[],
  copies: readonly ReadCopy[]
): Promise<OffsetSpan[]> {
  if (copies.length === 0) return []

  let holes = gaps.toSorted((a, b) => a.startOffset - b.startOffset)
  for (const copy of [...copies, ...copies]) holes = await withLiveKeys(log, holes, copy)
  return holes
}

/** Producer state that was built across a hole with transactions may treat committed records as aborted. */
async function hasTransactions(log: PartitionLog, hole: OffsetSpan, copies: readonly ReadCopy[]): Promise<boolean> {
  for await (const batch of copiedBatches(log, hole, { copies, acceptsGaps: true })) {
    if (batch.isTransactional) return true
  }
  return false
}

/** The gaps in which the copy has the last committed value of a key, which no compaction removes. */
async function withLiveKeys(log: PartitionLog, gaps: readonly OffsetSpan[], copy: ReadCopy): Promise<OffsetSpan[]> {
  const keys = new Map<string, { gap: OffsetSpan; outcome: Outcome }>()
  const transactions = new Map<number, Outcome>()
  const pass = (batch: RecordBatch, gap?: OffsetSpan): void => {
    const outcome = trackOutcome(transactions, batch)
    if (batch.isControl) return
    forEachRecord(batch, ({ key, value }) => {
      if (key === null) return
      const name = key.toString('latin1', 0, KEY_BYTES_MAX)
      keys.delete(name)
      if (gap !== undefined && value !== null && keys.size < KEYS_MAX) keys.set(name, { gap, outcome })
    })
  }

  const from = { copies: [copy], acceptsGaps: true }
  for (const [index, gap] of gaps.entries()) {
    for await (const batch of copiedBatches(log, gap, from)) pass(batch, gap)
    const after = { startOffset: gap.endOffset, endOffset: gaps.at(index + 1)?.startOffset ?? log.highWatermark }
    for await (const batch of copiedBatches(log, after, from)) {
      if (keys.size === 0) break
      pass(batch)
    }
  }

  const holes = new Set(keys.values().flatMap(({ gap, outcome }) => (outcome.isCommitted ? [gap] : [])))
  return gaps.filter((gap) => holes.has(gap))
}
