// Decides whether a cursor resumes completely or gets a gap. No other code creates a gap or skips unread offsets.
//
// The caller collects the facts: when a subscription starts, when a leader rejects one of its positions, and
// periodically while it replays. A missing fact, as for a partition without a leader, never causes a gap.
import { murmur2, toPositive } from '@odradek/base'
import type { KeyFilter } from './key-index.ts'
import type { Position } from './spans.ts'

export const LOG_START: Position = { offset: 0, epoch: -1 }
/** The position in a partition that had no leader when the client started from `latest`. */
export const UNRESOLVED: Position = { offset: -1, epoch: -1 }

export interface Cursor {
  /** Undefined means the topic that currently has the name. */
  readonly topicId: string | undefined
  /** A partition without a position was added later, so all its records are new. */
  readonly positions: ReadonlyMap<number, Position>
  /** When the client started reading or was last up to date. Only for compacted topics. */
  readonly syncedAtMs?: number | undefined
  /** The backlog spans an increase of the partition count, so a key may be in several partitions. */
  readonly isMerging?: boolean | undefined
}

interface Range {
  readonly partition: number
  readonly from: number
  readonly to: number
}

export type Gap =
  | (Range & {
      readonly reason: 'deleted' | 'truncated' | 'compacted' | 'behind' | 'unavailable'
      readonly others?: readonly Range[]
    })
  | { readonly reason: 'recreated' }

export interface PartitionFacts {
  readonly start?: Position | undefined
  readonly end?: Position | undefined
  /** The first offset with a timestamp at or after the tombstone horizon, or the end if there is none. */
  readonly horizonOffset?: number | undefined
  /** Where the leader's log diverges from the one that the cursor has read. */
  readonly divergence?: Position
  /** All in-sync replicas agree that the log has not reached the cursor's offset or epoch. */
  readonly isCursorAhead?: boolean
  /** The leader cannot validate the cursor's epoch. */
  readonly isEpochUnknown?: boolean
}

export interface TopicFacts {
  readonly topicId: string
  readonly partitionCount: number
  /** Compaction may have removed tombstones written before this time. Undefined without compaction. */
  readonly tombstoneHorizonMs?: number | undefined
  readonly partitions: ReadonlyMap<number, PartitionFacts>
}

export interface ResumePolicy {
  readonly filter?: KeyFilter | undefined
  /** Restricts the subscription to one partition. */
  readonly partition?: number | undefined
  /** Producers use the default partitioner, so only some partitions can cause a gap. All are still replayed. */
  readonly isKeyPartitioned?: boolean | undefined
  /** The most offsets to replay. Such a client reloads its state after any gap, so it continues at the end. */
  readonly replayOffsetsMax?: number | undefined
}

export interface Resumption {
  readonly gap: Gap | undefined
  /** The positions that change, once the client has received the gap. */
  readonly moves: ReadonlyMap<number, Position>
  readonly isMerging: boolean
}

interface Backlog extends PartitionFacts {
  readonly partition: number
  readonly position: Position
}

interface Loss {
  readonly gap: Gap
  readonly moves: readonly (readonly [number, Position])[]
}

export function decideResume(cursor: Cursor, topic: TopicFacts, policy: ResumePolicy): Resumption {
  const isRecreated = !isSameTopic(cursor, topic)
  const known = isRecreated ? new Map<number, Position>() : cursor.positions
  const all = listPartitions(topic.partitionCount, policy).map(
    (partition): Backlog => ({
      partition,
      position: known.get(partition) ?? LOG_START,
      ...topic.partitions.get(partition)
    })
  )
  const hasGrown = cursor.isMerging === true || all.some(({ partition }) => !known.has(partition))
  const isMerging = hasGrown && !isRecreated && policy.filter !== undefined
  const keyPartitions = isMerging ? undefined : findKeyPartitions(topic.partitionCount, policy)
  const findLoss = (backlogs: readonly Backlog[]) =>
    findTruncation(backlogs) ??
    findDeletion(backlogs, policy) ??
    findUnresolved(backlogs) ??
    findCompaction(backlogs, cursor, topic)

  // An intact backlog is never skipped, because a producer may assume more partitions than this instance knows of.
  const isReplayed = (backlog: Backlog) =>
    (keyPartitions?.possible.has(backlog.partition) ?? true) || findLoss([backlog]) === undefined
  const counted = all.filter(({ partition }) => keyPartitions?.current.has(partition) ?? true)
  const loss: Loss | undefined = isRecreated
    ? { gap: { reason: 'recreated' }, moves: [] }
    : (findLoss(all.filter(isReplayed)) ?? findExcess(counted, policy))

  const moves = new Map(loss?.moves)
  const skipsBacklog = loss !== undefined && policy.replayOffsetsMax !== undefined
  for (const backlog of all) {
    const { partition, position, end, isEpochUnknown } = backlog
    if (end !== undefined && (skipsBacklog || !isReplayed(backlog))) {
      // The end may be from a former leader, or older than the position. Moving back to it would repeat records.
      const isOutdated = end.offset < position.offset && end.epoch <= position.epoch && !hasDiverged(backlog)
      if (!isOutdated) moves.set(partition, end)
    } else if (isEpochUnknown && !moves.has(partition)) {
      moves.set(partition, { offset: position.offset, epoch: -1 })
    }
  }
  return { gap: loss?.gap, moves, isMerging }
}

export const isSameTopic = (cursor: Cursor, topic: { readonly topicId: string }): boolean =>
  cursor.topicId === undefined || cursor.topicId === topic.topicId

/** Instances that exchange cursors may disagree about the time by this much. */
const CLOCK_SKEW_MS = 3_600_000

/** A time in the future comes from a wrong clock, and proves nothing about the age of tombstones. */
export const unlessFuture = (timeMs: number | undefined, nowMs: number): number | undefined =>
  timeMs !== undefined && timeMs <= nowMs + CLOCK_SKEW_MS ? timeMs : undefined

/** False if every tombstone that the client needs was written after the horizon. */
export const predatesHorizon = ({ syncedAtMs }: Cursor, horizonMs: number | undefined): boolean =>
  horizonMs !== undefined && (syncedAtMs === undefined || syncedAtMs < horizonMs)

export function listPartitions(count: number, { partition }: ResumePolicy): number[] {
  return Array.from({ length: count }, (_, index) => index).filter((each) => each === (partition ?? each))
}

interface KeyPartitions {
  readonly current: ReadonlySet<number>
  /** Includes the partitions under every lower partition count, which a producer may use for any length of time. */
  readonly possible: ReadonlySet<number>
}

/** Undefined if the keys may be in any partition. */
export function findKeyPartitions(
  count: number,
  { filter, isKeyPartitioned }: ResumePolicy
): KeyPartitions | undefined {
  if (!isKeyPartitioned || filter === undefined) return undefined
  const hashes = filter.keys.map((key) => toPositive(murmur2(Buffer.from(key, 'latin1'))))
  return {
    current: new Set(hashes.map((hash) => hash % count)),
    possible: new Set(hashes.flatMap((hash) => Array.from({ length: count }, (_, index) => hash % (index + 1))))
  }
}

const hasDiverged = ({ divergence, isCursorAhead = false }: Backlog): boolean =>
  divergence !== undefined || isCursorAhead

function findTruncation(backlogs: readonly Backlog[]): Loss | undefined {
  for (const { partition, position, divergence, start } of backlogs.filter(hasDiverged)) {
    // Without a known point of divergence, the whole log may differ.
    const to = divergence ?? start
    if (to === undefined) continue
    return { gap: { reason: 'truncated', partition, from: position.offset, to: to.offset }, moves: [[partition, to]] }
  }
  return undefined
}

function findDeletion(backlogs: readonly Backlog[], { filter, replayOffsetsMax }: ResumePolicy): Loss | undefined {
  const deleted = backlogs.flatMap(({ partition, position: { offset }, start }) =>
    start !== undefined && offset >= 0 && offset < start.offset ? { partition, from: offset, start } : []
  )
  if (deleted.length === 0) return undefined

  // A client that reads every record may account for every offset, so it gets each range as a gap of its own.
  const reported = filter === undefined && replayOffsetsMax === undefined ? deleted.slice(0, 1) : deleted
  const ranges = reported.map(({ partition, from, start }) => ({ partition, from, to: start.offset }))
  return {
    gap: { reason: 'deleted', ...joinRanges(ranges) },
    moves: reported.map(({ partition, start }) => [partition, start])
  }
}

function findUnresolved(backlogs: readonly Backlog[]): Loss | undefined {
  const resolved = backlogs.filter(({ position, end }) => position.offset < 0 && end !== undefined)
  if (resolved.length === 0) return undefined
  return {
    gap: { reason: 'unavailable', ...joinRanges(resolved.map(rangeToEnd)) },
    moves: resolved.map(({ partition, position, end = position }) => [partition, end])
  }
}

/** Compaction leaves records to read, so the ranges are empty: each partition can resume at its position. */
function findCompaction(backlogs: readonly Backlog[], cursor: Cursor, topic: TopicFacts): Loss | undefined {
  const old = backlogs.filter(({ position, horizonOffset = -1 }) => position.offset < horizonOffset)
  if (old.length === 0 || !predatesHorizon(cursor, topic.tombstoneHorizonMs)) return undefined
  const ranges = old.map(({ partition, position: { offset } }) => ({ partition, from: offset, to: offset }))
  return { gap: { reason: 'compacted', ...joinRanges(ranges) }, moves: [] }
}

function findExcess(backlogs: readonly Backlog[], { replayOffsetsMax = Infinity }: ResumePolicy): Loss | undefined {
  const unread = backlogs.map(rangeToEnd).filter(({ from, to }) => from < to)
  const lag = unread.reduce((sum, { from, to }) => sum + to - from, 0)
  return lag > replayOffsetsMax ? { gap: { reason: 'behind', ...joinRanges(unread) }, moves: [] } : undefined
}

const rangeToEnd = ({ partition, position, end = position }: Backlog): Range => ({
  partition,
  from: position.offset,
  to: end.offset
})

const joinRanges = ([first, ...others]: readonly Range[]) => ({ ...first, ...(others.length > 0 && { others }) })
