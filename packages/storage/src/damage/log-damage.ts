// The known damage of one log. Whoever meets unreadable bytes only calls `suspect`; `inspect` (inspection.ts) decides,
// and repair.ts mends. Until then reads of a damaged range fail, and the log is neither cleaned nor copied.

import { type OffsetSpan, SerialQueue } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { type DiskError, systemErrorCode, type World } from '@odradek/world'
import { METADATA_TOPIC, parseSegmentFile, type TopicPartition } from '../directory/layout.ts'
import { SEGMENT_NOTES } from '../directory/own-files.ts'
import type { LogStateView } from '../log/log-state.ts'
import type { DamagedRange, Segment } from '../segment/segment.ts'
import { formatSegmentNotes, type SegmentNotes } from './segment-notes.ts'

interface DamagedLog {
  readonly topicPartition: TopicPartition
  readonly path: string
  readonly state: LogStateView
  readonly config: { readonly isCompact: boolean }
  readonly node: { readonly world: World; readonly onSuspect: ((topicPartition: TopicPartition) => void) | undefined }
}

export class LogDamage {
  /** The cleaner and a repair write files of the same names. */
  readonly rewrites = new SerialQueue()
  /** The last repair found that no in-sync replica is better off. */
  hasNoCopy = false
  /** The replicas that the last repair has asked in vain. */
  askedReplicas: readonly number[] = []
  /** The start has found records missing that the last process knew nothing about. */
  isNewAtStart = false
  /** The base offsets of the segments in which recovery has skipped damaged batches; see replay.ts. */
  skipped: readonly number[] = []
  /** The first offset that may be missing from the producers and the indexes for that reason. */
  skippedOffset = 0
  /** Those of `skipped` for whose files the disk had no room. */
  unsavedSkips: readonly number[] = []
  /** Skipped batches beyond this offset are not known to have been synced and committed. */
  tornAbove = Infinity
  /** The recovery point that the start has found. */
  syncedAtStart = 0
  /** See inherited-gaps.ts. */
  hasUnverifiedGaps = false
  repairCount = 0
  /** A truncation voids what a running inspection or repair has read. */
  truncationCount = 0
  readonly #log: DamagedLog
  #gaps: readonly OffsetSpan[] = []
  #cleanedOffset = 0
  #copiedGapCount = 0
  /** The folder that has the notes. A move leaves them behind. */
  #notedPath: string | undefined

  constructor(log: DamagedLog) {
    this.#log = log
  }

  /** Without those below the log start offset. */
  get ranges(): DamagedRange[] {
    const { segments, logStartOffset } = this.#log.state
    return segments
      .flatMap(({ damage }) => damage)
      .filter(({ startOffset, endOffset }) => endOffset > Math.max(startOffset, logStartOffset))
  }

  /** The segments that wait for an inspection or a repair. */
  get segments(): Segment[] {
    const [first] = this.unreplayed
    return this.#log.state.segments.filter((one) => one.isSuspect || one.damage.length > 0 || one === first)
  }

  /** The producers and the aborted transactions of the log may be wrong. */
  get awaitsReplay(): boolean {
    return this.skipped.length > 0
  }

  /** The segments from the first skipped batch on. */
  get unreplayed(): Segment[] {
    const { state } = this.#log
    return this.awaitsReplay ? state.segments.slice(Math.max(state.segmentIndexFor(Math.min(...this.skipped)), 0)) : []
  }

  /**
   * The log ends here unless another replica has the next batches, because a power loss may have torn them. Until that
   * is decided the replica neither leads nor fetches, and the controller does not learn its end.
   */
  get tornOffset(): number | undefined {
    if (this.tornAbove === Infinity) return undefined
    return this.ranges.find(({ endOffset }) => endOffset > this.tornAbove)?.startOffset
  }

  /** The log lacks records that another replica may have. */
  get awaitsRepair(): boolean {
    return !this.hasNoCopy && (this.awaitsReplay || this.ranges.length > 0)
  }

  /** The offsets before the base of a segment that are known to have no records. */
  get gaps(): readonly OffsetSpan[] {
    return this.#gaps
  }

  get isCompacted(): boolean {
    const { config, state } = this.#log
    return config.isCompact || Math.max(state.cleanedOffset, this.#cleanedOffset) > 0
  }

  get hasNotes(): boolean {
    return this.#notedPath === this.#log.path
  }

  /** Only gaps tell a follower that its topic was once compacted. A single one may be a hole of its leader. */
  beforeCopy(batches: readonly RecordBatch[]): void {
    let offset = this.#log.state.logEndOffset
    for (const { magic, count, nextOffset } of batches) {
      // Old messages have no count, and an empty batch may stand for records that were given up.
      if (magic >= 2 && count > 0 && nextOffset - offset > count) this.#copiedGapCount++
      offset = nextOffset
    }
    if (this.#copiedGapCount > 1) this.#cleanedOffset ||= 1
  }

  suspect(segment: Segment): void {
    if (segment.isSuspect || segment.isRemoved) return
    segment.isSuspect = true
    this.#log.node.onSuspect?.(this.#log.topicPartition)
  }

  record(segment: Segment, ranges: readonly DamagedRange[]): void {
    const { state } = this.#log
    segment.damage = ranges
    // The age of missing records is unknown, and retention must not give them up for all replicas too early.
    segment.damagedUntilMs = (state.segments[state.segmentIndexFor(segment.baseOffset) + 1] ?? segment).lastModifiedMs
    this.hasNoCopy = false
    this.askedReplicas = []
    state.filesMoved()
  }

  /** The producers were built without the batch at `offset`. `saveSkips` makes that last. */
  requireReplay(offset: number): void {
    const { state } = this.#log
    const segment = state.segments[Math.max(state.segmentIndexFor(offset), 0)]
    if (!this.#isAttended || this.skipped.includes(segment.baseOffset)) return
    this.skippedOffset = Math.min(this.awaitsReplay ? this.skippedOffset : Infinity, offset)
    this.skipped = [...this.skipped, segment.baseOffset]
    this.unsavedSkips = [...this.unsavedSkips, segment.baseOffset]
    this.suspect(segment)
  }

  get #isAttended(): boolean {
    return this.#log.node.onSuspect !== undefined && this.#log.topicPartition.topic !== METADATA_TOPIC
  }

  /**
   * True when a failed read concerns one segment, which is then inspected. A disk that has failed as a whole goes
   * offline when the inspection writes its notes.
   */
  explains(error: unknown): boolean {
    const { state, path: folder } = this.#log
    const code = systemErrorCode(error)
    if (!this.#isAttended) return false
    if (code !== 'ENOENT' && code !== 'EIO') return false
    const { path = '' } = error as DiskError
    const file = parseSegmentFile(path.slice(folder.length + 1))
    const segment = state.segments.find(({ baseOffset }) => baseOffset === file?.baseOffset)
    if (segment === undefined || (code === 'EIO' && path !== segment.file.path)) return false
    this.suspect(segment)
    return true
  }

  /** Ends the doubts: `holes` are those of `gaps` that should have records. */
  settleGaps(holes: readonly OffsetSpan[]): void {
    const { state } = this.#log
    this.hasUnverifiedGaps = false
    // The cleaner may have noted a gap again since the comparison began.
    const ends = new Set(holes.map(({ endOffset }) => endOffset))
    this.#gaps = this.#gaps.filter(({ endOffset }) => !ends.has(endOffset))
    for (const { startOffset } of holes) this.suspect(state.segments[Math.max(state.segmentIndexFor(startOffset), 0)])
  }

  restore({ gaps, cleanedOffset, hasDoubts = false }: SegmentNotes): void {
    this.hasUnverifiedGaps = hasDoubts
    this.#gaps = gaps
    this.#cleanedOffset = cleanedOffset
    this.#notedPath = this.#log.path
  }

  /** Runs in a task of the log, before the gaps exist. */
  async note(
    { gaps = [], cleanedOffset = 0, hasDoubts = this.hasUnverifiedGaps }: Partial<SegmentNotes> = {},
    sync = true
  ): Promise<void> {
    const { state, node, path } = this.#log
    const endsSegment = ({ startOffset, endOffset }: OffsetSpan): boolean =>
      endOffset === state.logEndOffset || state.segmentIndexFor(startOffset) < state.segmentIndexFor(endOffset)
    const isReplaced = (old: OffsetSpan): boolean =>
      gaps.some(({ startOffset, endOffset }) => startOffset <= old.startOffset && old.endOffset <= endOffset)
    this.#gaps = [...this.#gaps.filter((gap) => endsSegment(gap) && !isReplaced(gap)), ...gaps]
    this.#cleanedOffset = Math.max(this.#cleanedOffset, state.cleanedOffset, cleanedOffset)
    this.hasUnverifiedGaps = hasDoubts
    const damaged = state.segments.filter(({ damage }) => damage.length > 0).map(({ baseOffset }) => baseOffset)
    const notes = formatSegmentNotes({ cleanedOffset: this.#cleanedOffset, gaps: this.#gaps, hasDoubts, damaged })
    await node.world.disk.writeFileAtomic(`${path}/${SEGMENT_NOTES}`, notes, { sync })
    this.#notedPath = path
  }
}
