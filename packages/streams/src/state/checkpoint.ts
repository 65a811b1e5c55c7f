// Local state is a cache of its changelog. A checkpoint describes the cached state, and `decideReuse` is the only rule
// for keeping it, for active tasks, standbys and global stores. See docs/internals/streams-state.md.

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
  /** The time since the store was last known to be up to date. */
  readonly ageMs?: number
  /** The changelog's `delete.retention.ms`; Infinity if it is not compacted. */
  readonly tombstoneRetentionMs?: number
}

/** `unlogged` deletes the only copy of some entries, so it needs the user's consent. */
export type RebuildReason =
  | 'unlogged'
  | 'no-checkpoint'
  | 'unreadable'
  | 'layout-changed'
  | 'topic-changed'
  | 'out-of-range'
  | 'too-old'

export function decideReuse(evidence: ReuseEvidence): 'reuse' | RebuildReason {
  const { partitions = [], ageMs, tombstoneRetentionMs = Number.POSITIVE_INFINITY } = evidence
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
  if (evidence.mayLackEntries) return 'reuse'

  const markerCount = evidence.isTransactional ? 1 : 0
  if (partitions.some(({ offset, startOffset }) => offset + markerCount < startOffset)) return 'out-of-range'
  const isBehind = partitions.some(({ offset, endOffset }) => offset + markerCount < endOffset)
  return isBehind && ageMs !== undefined && ageMs >= tombstoneRetentionMs ? 'too-old' : 'reuse'
}

function differs(pair: ReuseEvidence['layout']): boolean {
  return pair?.stored !== undefined && pair.current !== undefined && pair.stored !== pair.current
}

/** The part of a checkpoint besides its offsets. The storage saves it with each commit. */
export class CheckpointDetails {
  topicId: string | undefined
  /** The store needs no tombstone that the changelog could have compacted before this wall-clock time. */
  upToDateMs: number | undefined
  segments: SegmentLayout | undefined
  /** The layout that replaces `segments` when the store is rebuilt. Not saved. */
  nextSegments: SegmentLayout | undefined
  /** The time by which a window or session store expires its entries. */
  storeTime: number | undefined
  /** The store last ran without a changelog. */
  isUnlogged = false
  /** This process has accepted the state and has followed the changelog since. Not saved. */
  isFollowed = false
  #observed: { readonly endOffsets: readonly number[]; readonly atMs: number } | undefined

  /** Earlier releases move `position` without updating the details, which then no longer apply. */
  static decode(text: string | undefined, position: string): CheckpointDetails {
    const details = new CheckpointDetails()
    const saved = parseObject(text)
    if (saved.position !== position) return details

    const { topicId, upToDateMs, storeTime, segmentMs, hasIndex } = saved
    details.isUnlogged = saved.isUnlogged === true
    if (typeof topicId === 'string') details.topicId = topicId
    if (typeof upToDateMs === 'number') details.upToDateMs = upToDateMs
    if (typeof storeTime === 'number') details.storeTime = storeTime
    if (typeof segmentMs === 'number' && segmentMs > 0) details.segments = { segmentMs, hasIndex: hasIndex === true }
    return details
  }

  /** Returns undefined if there is nothing to save. */
  encode(position: string): string | undefined {
    const { topicId, upToDateMs, storeTime, segments } = this
    const isUnlogged = this.isUnlogged || undefined
    if ((topicId ?? upToDateMs ?? segments ?? isUnlogged) === undefined) return undefined
    return JSON.stringify({ position, topicId, upToDateMs, isUnlogged, storeTime, ...segments })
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
    this.storeTime = undefined
    this.segments = this.nextSegments ?? this.segments
    this.nextSegments = undefined
    this.#observed = undefined
  }
}

function parseObject(text = '{}'): Record<string, unknown> {
  try {
    return { ...JSON.parse(text) }
  } catch {
    return {}
  }
}
