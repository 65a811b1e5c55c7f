// Local state is a cache of its changelog. A checkpoint describes the cached state, and `decideReuse` is the only rule
// for keeping it, for active tasks, standbys and global stores. See docs/internals/streams-state.md.

import { type Coverage, decideResume, type Freshness, NO_COVERAGE, type StaleReason } from '@odradek/client/internal'
import type { SavedLog } from './join/join-log.ts'

/** The options of a window or session store that determine its stored keys. */
export interface SegmentLayout {
  readonly segmentMs: number
  readonly hasIndex: boolean
}

export interface PartitionEvidence {
  /** The next offset that the store needs. */
  readonly offset: number
  readonly startOffset: number
  /** The offset up to which the store is to be restored. */
  readonly endOffset: number
  /** Where the leader epoch of `offset` ends in the changelog. */
  readonly epochEndOffset?: number | undefined
  readonly isEpochAbsent?: boolean
  readonly hasMissedRemovals?: boolean
}

/** An unknown fact, such as one that an earlier release did not record, causes no rebuild unless `isRenamed`. */
export interface ReuseEvidence {
  readonly hasChangelog: boolean
  readonly isUnreadable?: boolean
  readonly layout?: { readonly stored: string | undefined; readonly current: string | undefined }
  readonly topicId?: { readonly stored: string | undefined; readonly current: string | undefined }
  /**
   * The store uses the changelog of a previous name, so local state under its current name may belong to another store.
   */
  readonly isRenamed?: boolean
  /** The store has entries, and either ran without a changelog or has read nothing from it. */
  readonly localEntries?: 'unlogged' | 'at-offset-zero'
  readonly partitions?: readonly PartitionEvidence[]
  /** The changelog is written in transactions, so its last offset is a transaction marker. */
  readonly isTransactional?: boolean
  /** The brokers may have deleted entries that the store still needs, so the local state may be their only copy. */
  readonly mayLackEntries?: boolean
}

/** `unlogged` deletes the only copy of some entries, so it needs the user's consent. */
export type RebuildReason =
  'unlogged' | 'no-checkpoint' | 'unreadable' | 'layout-changed' | 'topic-changed' | StaleReason

export function decideReuse(evidence: ReuseEvidence): 'reuse' | RebuildReason {
  const { partitions = [], isTransactional } = evidence
  if (!evidence.hasChangelog) return 'reuse'
  if (evidence.localEntries === 'unlogged') return 'unlogged'
  // A custom store also has such entries after a crash during its first commit, but then the changelog has them too.
  if (evidence.localEntries === 'at-offset-zero')
    return partitions.every(({ endOffset }) => endOffset === 0) ? 'unlogged' : 'no-checkpoint'
  if (evidence.isUnreadable) return 'unreadable'
  if (differs(evidence.layout) && !evidence.mayLackEntries) return 'layout-changed'
  if (differs(evidence.topicId)) return 'topic-changed'

  // A store that has read nothing cannot have missed a deletion.
  if (partitions.every(({ offset }) => offset === 0)) return 'reuse'
  if (evidence.isRenamed && evidence.topicId?.stored !== evidence.topicId?.current) return 'topic-changed'
  if (partitions.some(({ offset, endOffset }) => offset > endOffset)) return 'out-of-range'

  const decisions = partitions.map((each) => decideResume({ ...each, isTransactional }))
  if (decisions.includes('truncated')) return 'truncated'
  if (evidence.mayLackEntries) return 'reuse'
  return decisions.find((decision) => decision !== 'resume') ?? 'reuse'
}

function differs(pair: ReuseEvidence['layout']): boolean {
  return pair?.stored !== undefined && pair.current !== undefined && pair.stored !== pair.current
}

/** The part of a checkpoint besides its offsets. The storage saves it with each commit. */
export class CheckpointDetails {
  topicId: string | undefined
  /** The store needs no tombstone that the changelog could have compacted before this wall-clock time. */
  upToDateMs: number | undefined
  /** The leader epoch of each offset of the position; -1 or missing if it is unknown. */
  leaderEpochs: readonly number[] = []
  /** False while the epoch of a running task's position is only the one that its producer knew. Not saved. */
  isEpochConfirmed = true
  segments: SegmentLayout | undefined
  /** The layout that replaces `segments` when the store is rebuilt. Not saved. */
  nextSegments: SegmentLayout | undefined
  /** The time by which a window or session store expires its entries. */
  storeTime: number | undefined
  /** The files of a join's store. */
  joinLog: SavedLog | undefined
  /** The store last ran without a changelog. */
  isUnlogged = false
  /** Release 0.11 has kept the store although it may have missed a deletion. */
  isSuspect = false
  /** This process has accepted the state and has followed the changelog since. Not saved. */
  isFollowed = false
  /** Why a reader has stopped at the position. It sees gaps and epochs that a checkpoint does not show. Not saved. */
  staleReason: StaleReason | undefined
  #freshness: Freshness[] = []
  #observed: { readonly endOffsets: readonly number[]; readonly atMs: number } | undefined

  /** Earlier releases move `position` without updating the details, which then no longer apply. */
  static decode(text: string | undefined, position: string): CheckpointDetails {
    const details = new CheckpointDetails()
    const saved = parseObject(text)
    if (saved.position !== position) return details

    const { topicId, upToDateMs, leaderEpochs, storeTime, segmentMs, hasIndex } = saved
    details.isUnlogged = saved.isUnlogged === true
    if (typeof topicId === 'string') details.topicId = topicId
    if (typeof upToDateMs === 'number') details.upToDateMs = upToDateMs
    if (Array.isArray(leaderEpochs) && leaderEpochs.every(Number.isInteger)) details.leaderEpochs = leaderEpochs
    details.isSuspect = saved.isSuspect === true
    if (Array.isArray(saved.coverage)) {
      for (const [index, each] of saved.coverage.entries()) details.freshness(index).coverage = parseCoverage(each)
    }
    details.joinLog = parseJoinLog(saved.joinLog)
    if (typeof storeTime === 'number') details.storeTime = storeTime
    if (typeof segmentMs === 'number' && segmentMs > 0) details.segments = { segmentMs, hasIndex: hasIndex === true }
    return details
  }

  /** Returns undefined if there is nothing to save. */
  encode(position: string): string | undefined {
    const { topicId, upToDateMs, storeTime, segments, joinLog } = this
    const isUnlogged = this.isUnlogged || undefined
    if ((topicId ?? upToDateMs ?? segments ?? joinLog ?? isUnlogged) === undefined) return undefined
    const leaderEpochs = this.leaderEpochs.length > 0 ? this.leaderEpochs : undefined
    const flags = { isUnlogged, isSuspect: this.isSuspect || undefined }
    const coverage = this.#freshness.some((each) => each.coverage)
      ? this.#freshness.map((each) => each.coverage)
      : undefined
    const windows = { storeTime, ...segments, joinLog }
    return JSON.stringify({ position, topicId, upToDateMs, leaderEpochs, coverage, ...flags, ...windows })
  }

  /** The same object for each reader of the store's `index`th partition, so that a new reader keeps its age. */
  freshness(index: number): Freshness {
    const { upToDateMs = 0 } = this
    this.#freshness[index] ??= { upToDateMs, isLoading: false }
    this.#freshness[index].upToDateMs = Math.max(this.#freshness[index].upToDateMs, upToDateMs)
    return this.#freshness[index]
  }

  /** Replaces what is known about each partition, because the store is empty, or is kept although it is outdated. */
  restartReading(partitions: Freshness[]): void {
    this.#freshness = partitions
  }

  /** A running task has moved the position, which is valid in the log of this leader epoch. */
  onLeaderEpoch(leaderEpoch: number): void {
    this.leaderEpochs = leaderEpoch < 0 ? [] : [Math.max(leaderEpoch, ...this.leaderEpochs)]
  }

  /** Keeps an earlier observation until it is reached, so that a store that always lags a little still advances. */
  onEndOffsets(endOffsets: readonly number[], atMs: number): void {
    this.#observed ??= { endOffsets, atMs }
  }

  onPosition(offsets: readonly number[]): void {
    if (!this.#observed?.endOffsets.every((endOffset, at) => offsets[at] >= endOffset)) return
    this.upToDateMs = this.#observed.atMs
    this.#observed = undefined
  }

  onCleared(): void {
    this.topicId = undefined
    this.upToDateMs = undefined
    this.leaderEpochs = []
    this.#freshness = []
    this.storeTime = undefined
    this.joinLog = undefined
    this.segments = this.nextSegments ?? this.segments
    this.nextSegments = undefined
    this.#observed = undefined
  }
}

/** The infinite offset of an empty store is saved as null. By then, a task may have written to that store. */
function parseCoverage(saved: Partial<Record<keyof Coverage, unknown>> | null): Coverage | undefined {
  if (saved === null) return undefined
  const { id, cleanedOffset } = saved
  return typeof id === 'number' && typeof cleanedOffset === 'number' ? { id, cleanedOffset } : NO_COVERAGE
}

/** The join files that these details list, whatever their position is. */
export function listedJoinFiles(text: string | undefined): number[] {
  return parseJoinLog(parseObject(text).joinLog)?.files.map(({ id }) => id) ?? []
}

function parseJoinLog(saved: unknown): SavedLog | undefined {
  const log = saved as SavedLog | undefined
  return Array.isArray(log?.files) && log.files.every((file) => Number.isInteger(file?.id)) ? log : undefined
}

function parseObject(text = '{}'): Record<string, unknown> {
  try {
    return { ...JSON.parse(text) }
  } catch {
    return {}
  }
}
