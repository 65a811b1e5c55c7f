// Owns the damage state of one log. Code that encounters unreadable bytes calls `suspect`, detect/inspection.ts
// confirms the damage, and repair/ fixes it. All other code checks `permits` (health.ts).
//
// The segments store the damaged ranges. This class adds three small state machines: the batches that recovery skipped
// (`#skips`), whether the log end offset is certain (`#tail`), and whether an intact copy may exist (`#search`).
// docs/internals/repair.md defines the terms.

import { assert, type OffsetSpan, SerialQueue } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { type DiskError, systemErrorCode, type World } from '@odradek/world'
import { METADATA_TOPIC, offsetName, parseSegmentFile, type TopicPartition } from '../directory/layout.ts'
import { SEGMENT_NOTES, SKIPPED_SUFFIX } from '../directory/own-files.ts'
import type { LogStateView } from '../log/log-state.ts'
import type { Removals, Successors } from '../log/removals.ts'
import type { DamagedRange, Segment } from '../segment/segment.ts'
import {
  type Action,
  decideHealth,
  HEALTH_RULES,
  type Health,
  PERMITTED_WITHOUT_SKIPS,
  type StepsAside
} from './health.ts'
import { formatSegmentNotes, type SegmentNotes } from './segment-notes.ts'

interface DamagedLog {
  readonly topicPartition: TopicPartition
  readonly path: string
  readonly state: LogStateView
  readonly config: { readonly isCompact: boolean }
  readonly node: { readonly world: World; readonly onSuspect: ((topicPartition: TopicPartition) => void) | undefined }
}

/** The batches that are missing from the producer state and the indexes until a replay. */
export interface Skips {
  /** The segments with skipped batches (at least one). Each has a `.skipped` file. */
  readonly baseOffsets: readonly number[]
  /** The subset of `baseOffsets` whose `.skipped` file is not written yet. */
  readonly unsaved: readonly number[]
  /** No earlier batch was skipped. */
  readonly firstOffset: number
}

/** What was known at startup about the end of a log in which recovery skipped batches. */
export interface TailEvidence {
  /** A damaged range that reaches beyond this offset may have been torn by the crash. */
  readonly tornAbove: number
  /** The recovery point at startup. */
  readonly syncedOffset: number
}

/** `settled`: the log ends where its files end. Otherwise the other replicas decide, and were `asked` or not yet. */
type Tail = { readonly state: 'settled' } | ({ readonly state: 'unasked' | 'asked' } & TailEvidence)

/** The search for an intact copy of the damaged ranges. It restarts when the ranges change. */
interface Search {
  readonly state: 'open' | 'noCopy'
  /** The replicas that checked their logs in the last attempt. */
  readonly askedReplicas: readonly number[]
}

const NEW_SEARCH: Search = { state: 'open', askedReplicas: [] }

/** The `cleanedOffset` of a log that is known to have compaction gaps, but must be cleaned from its start. */
export const COMPACTED_MARK = 1

export class LogDamage {
  /** Serializes cleaning and repair, which write files with the same names. */
  readonly rewrites = new SerialQueue()
  readonly #log: DamagedLog

  #skips: Skips | undefined
  /** Settled unless there are skips. */
  #tail: Tail = { state: 'settled' }
  #search = NEW_SEARCH

  #isNewAtStart = false
  #repairCount = 0
  #truncationCount = 0

  #gaps: readonly OffsetSpan[] = []
  #hasUnverifiedGaps = false
  #cleanedOffset = 0
  #notedCleanedOffset = 0
  #copiedGapCount = 0
  /** The directory that holds the segment notes. Moving the log does not move the notes. */
  #notedPath: string | undefined

  constructor(log: DamagedLog) {
    this.#log = log
  }

  // ---- health

  get health(): Health {
    return decideHealth({
      hasWaitingSegments: this.#log.state.segments.some(needsAttention),
      lacksRecords: this.ranges.length > 0,
      hasSkips: this.#skips !== undefined,
      isTailDamaged: this.tornOffset !== undefined,
      hasNoCopy: this.hasNoCopy
    })
  }

  permits(action: Action): boolean {
    if (this.#skips === undefined && PERMITTED_WITHOUT_SKIPS.has(action)) return true
    return HEALTH_RULES[this.health].permits.includes(action)
  }

  get stepsAside(): StepsAside {
    return HEALTH_RULES[this.health].stepsAside
  }

  /** The segment is intact, and so are the producers and aborted transactions that its remote copy would get. */
  mayCopy(segment: Segment): boolean {
    return segment.damage.length === 0 && (this.permits('copy') || !this.unreplayed.includes(segment))
  }

  // ---- damaged ranges

  /** The ranges that lack records, without those below the log start offset. */
  get ranges(): DamagedRange[] {
    const { segments, logStartOffset } = this.#log.state
    return segments
      .flatMap(({ damage }) => damage)
      .filter(({ startOffset, endOffset }) => endOffset > Math.max(startOffset, logStartOffset))
  }

  /** The segments that wait for an inspection, a repair or a replay. */
  get segments(): Segment[] {
    const [firstUnreplayed] = this.unreplayed
    return this.#log.state.segments.filter((segment) => needsAttention(segment) || segment === firstUnreplayed)
  }

  /** True if startup found missing records that the previous process did not know about. */
  get isNewAtStart(): boolean {
    return this.#isNewAtStart
  }

  /** Incremented whenever a repair changes a file. */
  get repairCount(): number {
    return this.#repairCount
  }

  /** Incremented on each truncation, which invalidates what a running inspection or repair has read. */
  get truncationCount(): number {
    return this.#truncationCount
  }

  /** Marks the segment as suspect, which schedules an inspection. */
  suspect(segment: Segment): void {
    if (segment.isSuspect || segment.isRemoved) return
    segment.isSuspect = true
    this.#log.node.onSuspect?.(this.#log.topicPartition)
  }

  /**
   * Marks the segment that a failed read concerns as suspect, so that it is inspected. False when the failure has
   * another cause. A disk that has failed as a whole goes offline when the inspection writes its notes.
   */
  suspectSegmentOf(error: unknown): boolean {
    const { state, path: folder } = this.#log
    const code = systemErrorCode(error)
    if (!this.#canBeRepaired || (code !== 'ENOENT' && code !== 'EIO')) return false

    const { path = '' } = error as DiskError
    const file = parseSegmentFile(path.slice(folder.length + 1))
    const segment = state.segments.find(({ baseOffset }) => baseOffset === file?.baseOffset)
    if (segment === undefined) return false

    // Any file of a segment may be missing, but EIO counts as its damage only in the .log file.
    if (code === 'EIO' && path !== segment.file.path) return false

    this.suspect(segment)
    return true
  }

  /** Replaces the damaged ranges of a segment. */
  record(segment: Segment, ranges: readonly DamagedRange[]): void {
    const { state } = this.#log
    segment.damage = ranges

    // Treat missing records as being as recent as the next segment, so that retention does not delete them too early.
    const next = state.segments[state.segmentIndexFor(segment.baseOffset) + 1] ?? segment
    segment.damagedUntilMs = next.lastModifiedMs

    this.#search = NEW_SEARCH
    state.filesMoved()
  }

  onLossAtStart(): void {
    this.#isNewAtStart = true
  }

  onRepaired(): void {
    this.#repairCount++
  }

  onTruncation(): void {
    this.#truncationCount++
  }

  /** The log has taken over the files of an intact copy, with its notes. */
  onReplaced(): void {
    this.#skips = undefined
    this.#tail = { state: 'settled' }
    this.#search = NEW_SEARCH
    this.#gaps = []
    this.#hasUnverifiedGaps = false
    this.#cleanedOffset = COMPACTED_MARK
  }

  /** A broker runs repairs for this log. */
  get #canBeRepaired(): boolean {
    return this.#log.node.onSuspect !== undefined && this.#log.topicPartition.topic !== METADATA_TOPIC
  }

  // ---- the search for a copy

  /** No in-sync replica has the missing records. */
  get hasNoCopy(): boolean {
    return this.#search.state === 'noCopy'
  }

  wasAsked(replicaId: number): boolean {
    return this.#search.askedReplicas.includes(replicaId)
  }

  /** Called when a repair leaves records missing. The `noCopy` state persists if a replica later stops responding. */
  onSearchFailed({ askedReplicas, includesIsr }: { askedReplicas: readonly number[]; includesIsr: boolean }): void {
    assert(this.ranges.length > 0, 'a search fails only for missing records')
    assert(this.tornOffset === undefined, 'a torn log is truncated, and does not go on without a copy')
    this.#search = { state: includesIsr ? 'noCopy' : this.#search.state, askedReplicas }
  }

  /** Resets the `noCopy` state after the missing records have been deleted. */
  endSearch(): void {
    assert(this.ranges.length === 0, 'a search ends when no record is missing')
    this.#search = { ...this.#search, state: 'open' }
  }

  // ---- a tail that may be torn

  /** The log ends here unless another replica has the next batches. Undefined unless the log is `torn`. */
  get tornOffset(): number | undefined {
    const tail = this.#tail
    if (tail.state === 'settled') return undefined
    return this.ranges.find(({ endOffset }) => endOffset > tail.tornAbove)?.startOffset
  }

  /** settled → unasked, at startup. */
  doubtTail(evidence: TailEvidence): void {
    assert(this.#tail.state === 'settled', 'only the start doubts the tail of a log')
    assert(this.#skips !== undefined, 'a tail is torn where recovery has skipped batches')
    this.#tail = { state: 'unasked', ...evidence }
  }

  /** unasked or asked → asked. */
  askForTail(): void {
    assert(this.#tail.state !== 'settled', 'the replicas are asked for a tail that is in doubt')
    this.#tail = { ...this.#tail, state: 'asked' }
  }

  /** Asserts the preconditions for truncating a torn log, and returns the relevant offsets. */
  assertTailMayBeDropped(): { tornOffset: number; syncedOffset: number } {
    const { tornOffset } = this
    assert(tornOffset !== undefined, 'only a torn log loses its tail')
    assert(this.#tail.state === 'asked', 'the other replicas are asked before a torn tail is dropped')
    return { tornOffset, syncedOffset: this.#tail.syncedOffset }
  }

  /** any → settled. Damage that is found from now on does not come from the crash, and never truncates the log. */
  settleTail(): void {
    assert(this.tornOffset === undefined, 'a tail is settled when its torn ranges are filled or dropped')
    this.#tail = { state: 'settled' }
  }

  // ---- skipped batches

  get skips(): Skips | undefined {
    return this.#skips
  }

  /** The segments from the first skipped batch on. */
  get unreplayed(): Segment[] {
    if (this.#skips === undefined) return []
    const { state } = this.#log
    const first = state.segmentIndexFor(Math.min(...this.#skips.baseOffsets))
    return state.segments.slice(Math.max(first, 0))
  }

  /** Sets the skipped batches that startup has found so far. */
  loadSkips(skips: Skips): void {
    assert(skips.baseOffsets.length > 0, 'skipped batches are in a segment')
    assert(this.#tail.state === 'settled', 'the skips are known before the tail is doubted')
    this.#skips = skips
  }

  /** Records that the producer state was built without the batch at `offset`. `saveSkips` persists this. */
  requireReplay(offset: number): void {
    const { state } = this.#log
    const segment = state.segments[Math.max(state.segmentIndexFor(offset), 0)]
    const { baseOffsets = [], unsaved = [], firstOffset = Infinity } = this.#skips ?? {}
    if (!this.#canBeRepaired || baseOffsets.includes(segment.baseOffset)) return

    this.#skips = {
      baseOffsets: [...baseOffsets, segment.baseOffset],
      unsaved: [...unsaved, segment.baseOffset],
      firstOffset: Math.min(firstOffset, offset)
    }
    this.suspect(segment)
  }

  /** Writes the missing `.skipped` files. Neither a flush nor a clean stop succeeds without them. */
  async saveSkips(): Promise<void> {
    const { node, path } = this.#log
    const unsaved = this.#skips?.unsaved ?? []
    for (const offset of unsaved) {
      await node.world.disk.writeFileAtomic(`${path}/${offsetName(offset)}${SKIPPED_SUFFIX}`, Buffer.alloc(0))
    }

    if (this.#skips === undefined) return
    this.#skips = { ...this.#skips, unsaved: this.#skips.unsaved.filter((offset) => !unsaved.includes(offset)) }
  }

  /** True once the skipped batches and all later batches have been restored or declared lost. */
  get canReplay(): boolean {
    return this.#skips !== undefined && !this.unreplayed.some(needsAttention)
  }

  /** skipped or skippedNoCopy → skipped, which stops the appends of a follower too. */
  beginReplay(): Skips {
    assert(this.#skips !== undefined && this.canReplay, 'a replay reads intact segments')
    assert(this.#tail.state === 'settled', 'a replay needs the end of the log')
    this.#search = { ...this.#search, state: 'open' }
    return this.#skips
  }

  /** Leaves the `skipped` state: the producer state and the indexes now include all batches. */
  finishReplay(): void {
    assert(this.#skips !== undefined, 'a replay ends once')
    assert(this.#tail.state === 'settled', 'a log without skips has a settled tail')
    this.#skips = undefined
  }

  // ---- gaps, and their notes

  /** The offsets before the base of a segment that are known to have no records. */
  get gaps(): readonly OffsetSpan[] {
    return this.#gaps
  }

  /** Some gaps are inherited, and were not compared with the other replicas yet. */
  get hasUnverifiedGaps(): boolean {
    return this.#hasUnverifiedGaps
  }

  /** The log is or was compacted, here or on another replica. */
  get isCompacted(): boolean {
    const { config, state } = this.#log
    return config.isCompact || Math.max(state.cleanedOffset, this.#cleanedOffset) > 0
  }

  /** Also counts a record of compaction. That is not evidence of gaps, because startup may estimate it from the policy. */
  get mayBeCompacted(): boolean {
    const { removals, successors } = this.#log.state
    return this.isCompacted || removals.id !== 0 || successors.endOffset > 0
  }

  /** A follower may have stored its notes before it counted the gaps that show compaction. */
  get needsNotes(): boolean {
    return this.isCompacted && (!this.hasNotes || this.#notedCleanedOffset < this.#cleanedOffset)
  }

  get hasNotes(): boolean {
    return this.#notedPath === this.#log.path
  }

  /**
   * Counts the gaps in the batches that a follower is about to append. Gaps are its only evidence that the topic was
   * ever compacted. It takes two, because a single gap may be a hole in the leader's log.
   */
  countCopiedGaps(batches: readonly RecordBatch[]): void {
    let offset = this.#log.state.logEndOffset
    for (const { magic, count, nextOffset } of batches) {
      // Legacy messages have no count, and an empty batch may be a placeholder for records that were declared lost.
      if (magic >= 2 && count > 0 && nextOffset - offset > count) this.#copiedGapCount++
      offset = nextOffset
    }
    if (this.#copiedGapCount > 1) this.#cleanedOffset ||= COMPACTED_MARK
  }

  /** Ends the comparison of inherited gaps: `holes` are those that should have records. */
  settleGaps(holes: readonly OffsetSpan[]): void {
    const { state } = this.#log
    this.#hasUnverifiedGaps = false

    // Match gaps by end offset, because the cleaner may have recorded a gap again since the comparison began.
    const ends = new Set(holes.map(({ endOffset }) => endOffset))
    this.#gaps = this.#gaps.filter(({ endOffset }) => !ends.has(endOffset))

    for (const { startOffset } of holes) this.suspect(state.segments[Math.max(state.segmentIndexFor(startOffset), 0)])
  }

  loadNotes({ gaps, cleanedOffset, hasUnverifiedGaps }: SegmentNotes): void {
    this.#hasUnverifiedGaps = hasUnverifiedGaps
    this.#gaps = gaps
    this.#cleanedOffset = cleanedOffset
    this.#notedCleanedOffset = cleanedOffset
    this.#notedPath = this.#log.path
  }

  /** Writes the notes with these additions. Runs in a task of the log, before the gaps exist. */
  async saveNotes({
    gaps = [],
    cleanedOffset = 0,
    hasUnverifiedGaps = this.#hasUnverifiedGaps,
    removals = this.#log.state.removals,
    successors = this.#log.state.successors,
    sync = true
  }: NewNotes = {}): Promise<void> {
    const { state, node, path } = this.#log
    const endsSegment = ({ startOffset, endOffset }: OffsetSpan): boolean =>
      endOffset === state.logEndOffset || state.segmentIndexFor(startOffset) < state.segmentIndexFor(endOffset)
    const isReplaced = (old: OffsetSpan): boolean =>
      gaps.some(({ startOffset, endOffset }) => startOffset <= old.startOffset && old.endOffset <= endOffset)

    this.#gaps = [...this.#gaps.filter((gap) => endsSegment(gap) && !isReplaced(gap)), ...gaps]
    this.#cleanedOffset = Math.max(this.#cleanedOffset, state.cleanedOffset, cleanedOffset)
    this.#hasUnverifiedGaps = hasUnverifiedGaps

    const notedCleanedOffset = this.#cleanedOffset
    const notes = formatSegmentNotes({
      cleanedOffset: notedCleanedOffset,
      gaps: this.#gaps,
      hasUnverifiedGaps,
      damaged: state.segments.filter(({ damage }) => damage.length > 0).map(({ baseOffset }) => baseOffset),
      removals,
      successors,
      // A copy stores its leader's successors before it appends the gaps that they explain.
      producerGapEndOffset:
        successors.endOffset > state.logEndOffset ? successors.endOffset : state.producers.gapEndOffset
    })
    await node.world.disk.writeFileAtomic(`${path}/${SEGMENT_NOTES}`, notes, { sync })
    this.#notedCleanedOffset = notedCleanedOffset
    this.#notedPath = path
  }
}

interface NewNotes {
  readonly gaps?: readonly OffsetSpan[]
  readonly cleanedOffset?: number
  readonly hasUnverifiedGaps?: boolean
  readonly removals?: Removals
  readonly successors?: Successors
  /** Default true. */
  readonly sync?: boolean
}

/** The segment waits for an inspection or a repair. */
function needsAttention({ isSuspect, damage }: Segment): boolean {
  return isSuspect || damage.length > 0
}
