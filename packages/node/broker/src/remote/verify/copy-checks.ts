// One replica's knowledge of its partition's remote segments: evidence that offsets are in the store, and the copies
// that are missing or corrupt. A failed read or a scrub marks a copy as suspect, and rereading the copy confirms or
// clears that. Nothing is persisted, because the same reads find the same faults after a restart.
import {
  type DeletionGrounds,
  deletableEnd,
  EVIDENCE_AGE_MS_MAX,
  type OffsetSpan,
  type SeenCopy,
  type Uuid
} from '@odradek/base'
import { isRemoteLoss, type RemoteSegment, type TopicIdPartition } from '@odradek/remote'
import type { PartitionLog } from '@odradek/storage'
import { chooseCopies, currentSpansOver, latestFirst, trustedGapsEnd } from '../metadata/compacted-range.ts'
import { type RemoteSpan, spanAt, subtract } from '../metadata/lineage.ts'
import type { RemoteSegments } from '../metadata/remote-segments.ts'
import type { SegmentChunks } from '../read/segment-chunks.ts'
import type { RemoteServices } from '../remote-services.ts'
import { probe, type ReadBack, readBack } from './read-back.ts'

/** The maximum number of known faults that one review rechecks, because their objects may have been restored. */
const RECHECKS_MAX = 16

type Fault = Omit<ReadBack, 'runs'> & { readonly segment: RemoteSegment; rechecks: number }

interface Checked {
  readonly log: PartitionLog
  readonly partition: TopicIdPartition
  readonly onSuspicion: () => void
}

interface Search {
  readonly accepts?: (copy: RemoteSegment) => boolean
  /** Returns the offsets that need no copy. Called only if some offsets have no copy. */
  readonly findGaps?: () => Promise<OffsetSpan[]>
}

const single = (offset: number): OffsetSpan => ({ startOffset: offset, endOffset: offset + 1 })
const whole = ({ startOffset, endOffset }: RemoteSegment): OffsetSpan => ({ startOffset, endOffset: endOffset + 1 })

export class CopyChecks {
  readonly #services: RemoteServices
  readonly #chunks: SegmentChunks
  readonly #checked: Checked
  /** Ordered from least to most recently checked. */
  readonly #faults = new Map<Uuid, Fault>()
  readonly #suspectedOffsets = new Map<Uuid, number>()
  /** The other copies that did not replace a segment, so that they are not read in each round. */
  readonly #insufficient = new WeakMap<RemoteSegment, string>()

  constructor(services: RemoteServices, chunks: SegmentChunks, checked: Checked) {
    this.#services = services
    this.#chunks = chunks
    this.#checked = checked
  }

  get faults(): Fault[] {
    return [...this.#faults.values()]
  }

  isDoubted({ segmentId }: RemoteSegment): boolean {
    return this.#faults.has(segmentId) || this.#suspectedOffsets.has(segmentId)
  }

  /** The offset to look up in the index of a copy: a later one for an intact batch that directly follows damage. */
  lookupOffset({ segmentId }: RemoteSegment, offset: number): number {
    const spoiled = this.#faults
      .get(segmentId)
      ?.spoiled.find((each) => each.startOffset <= offset && offset < each.endOffset)
    return spoiled === undefined || this.#isLost(segmentId, offset) ? offset : spoiled.endOffset
  }

  suspect({ segmentId }: RemoteSegment, offset: number): void {
    if (this.#isLost(segmentId, offset)) return
    this.#suspectedOffsets.set(segmentId, offset)
    this.#checked.onSuspicion()
  }

  /** The span at `offset` that is most likely to be readable. Among compacted records, that of the chosen copy. */
  bestSpan(segments: RemoteSegments, offset: number): RemoteSpan | undefined {
    const { state } = this.#checked.log
    const span = spanAt(segments, state, offset)
    const isCompacted = offset < segments.compactedEndOffset
    if (span === undefined || !(isCompacted || this.isDoubted(span.segment))) return span
    const doubt = ({ segment }: RemoteSpan): number =>
      Number(this.isDoubted(segment)) + Number(this.#isLost(segment.segmentId, offset))
    const spans = currentSpansOver(segments, state, single(offset))
    if (isCompacted && spans.length > 1) {
      const [chosen] = chooseCopies(segments, state, offset)
      const rank = ({ segment }: RemoteSpan): number => Number(segment !== chosen.segment)
      spans.sort((a, b) => rank(a) - rank(b) || latestFirst(a.segment, b.segment))
    }
    return spans.sort((a, b) => doubt(a) - doubt(b))[0]
  }

  /** The spans without a known fault that overlap `span`. */
  soundSpans(span: OffsetSpan): RemoteSpan[] {
    const all = currentSpansOver(this.#segments, this.#checked.log.state, span)
    return all.filter(({ segment }) => !this.#faults.has(segment.segmentId))
  }

  /** The offsets that are neither local nor in a readable part of a copy. */
  lostSpans(): OffsetSpan[] {
    const { state } = this.#checked.log
    const remote = { startOffset: state.logStartOffset, endOffset: state.localLogStartOffset }
    const readable = currentSpansOver(this.#segments, state, remote).flatMap((span) =>
      subtract(span, this.#faults.get(span.segment.segmentId)?.lost ?? [])
    )
    return subtract(remote, readable)
  }

  /**
   * Checks that each copy that overlaps `span` exists. With `pace`, also reads the copies whose records are still
   * local.
   */
  async scrub(span: OffsetSpan, signal: AbortSignal, pace?: (bytes: number) => Promise<void>): Promise<void> {
    for (const { segment } of this.soundSpans(span)) {
      signal.throwIfAborted()
      if (pace === undefined || segment.endOffset < this.#checked.log.localLogStartOffset) await this.#exists(segment)
      else {
        await pace(segment.sizeInBytes)
        if ((await this.#read(segment, whole(segment), signal)) === undefined) this.#checked.onSuspicion()
      }
    }
  }

  /** Confirms or clears the suspect copies, and rechecks known faults. */
  async review(signal: AbortSignal): Promise<void> {
    for (const id of this.#faults.keys()) {
      if (this.#live(id) === undefined) this.#faults.delete(id)
    }
    const known = this.faults
    for (const [id, offset] of this.#suspectedOffsets) {
      const segment = this.#live(id)
      if (segment !== undefined) await this.#read(segment, single(offset), signal)
      this.#suspectedOffsets.delete(id)
    }
    let left = RECHECKS_MAX
    for (const fault of known) {
      const { segment, lost } = fault
      const { endOffset } = lost.at(fault.rechecks++ % lost.length) ?? whole(segment)
      if ((await this.#read(segment, single(endOffset - 1), signal)) === undefined && --left === 0) return
    }
  }

  /** Reads copies until they cover all of `span`. Undefined if some offsets are missing. */
  async findEvidence(span: OffsetSpan, signal: AbortSignal, search: Search = {}): Promise<DeletionGrounds | undefined> {
    const { clock } = this.#services.world
    const beganMs = clock.monotonicMs()
    const seen = new Map<RemoteSegment, OffsetSpan[]>()
    let gaps: OffsetSpan[] | undefined

    for (;;) {
      const [rest] = subtract(span, [gaps ?? [], ...seen.values()].flat())
      if (rest === undefined) break
      const next = this.soundSpans(single(rest.startOffset)).findLast(
        ({ segment }) => !seen.has(segment) && search.accepts?.(segment) !== false
      )
      if (next !== undefined) {
        const runs = await this.#read(next.segment, { ...span, startOffset: rest.startOffset }, signal)
        // After the end of its span a copy has records that an unclean election has replaced.
        const own = runs?.map((run) => ({ ...run, endOffset: Math.min(run.endOffset, next.endOffset) }))
        // The offsets that compaction has removed from an intact copy need no other one.
        const compactedEnd = Math.min(next.endOffset, trustedGapsEnd(next.segment, this.#checked.log.state))
        if (rest.startOffset < compactedEnd) own?.push({ startOffset: rest.startOffset, endOffset: compactedEnd })
        seen.set(next.segment, own ?? [])
      } else if (gaps === undefined && search.findGaps !== undefined) gaps = await search.findGaps()
      else return undefined
    }

    const copies: SeenCopy[][] = []
    // Reading large segments can take longer than evidence stays valid.
    const isOld = clock.monotonicMs() - beganMs > EVIDENCE_AGE_MS_MAX / 2
    for (const [segment, runs] of seen) {
      if (isOld && runs.length > 0 && !(await this.#exists(segment))) return undefined
      copies.push(runs.map((run) => ({ ...run, seenMs: isOld ? clock.monotonicMs() : beganMs })))
    }
    return { unwanted: gaps, copies: copies.flat() }
  }

  /** True if a fresh read of the accepted copies finds all of the retained offsets of `segment`. */
  async isReplaced(
    segment: RemoteSegment,
    signal: AbortSignal,
    accepts: (copy: RemoteSegment) => boolean
  ): Promise<boolean> {
    const [span] = subtract(whole(segment), [{ startOffset: 0, endOffset: this.#checked.log.logStartOffset }])
    if (span === undefined) return true
    const others = () => this.soundSpans(span).filter((other) => accepts(other.segment))
    const names = () => String(others().map((other) => other.segment.segmentId))
    if (subtract(span, others()).length > 0 || this.#insufficient.get(segment) === names()) return false
    const grounds = await this.findEvidence(span, signal, { accepts })
    if (grounds === undefined) this.#insufficient.set(segment, names())
    return deletableEnd(span, { ...grounds, nowMs: this.#services.world.clock.monotonicMs() }) === span.endOffset
  }

  /**
   * Returns the offsets that were read, or undefined if the copy has a fault. If the result differs from what was known
   * about the copy, the entire copy is read.
   */
  async #read(segment: RemoteSegment, span: OffsetSpan, signal: AbortSignal): Promise<OffsetSpan[] | undefined> {
    const { metadata, storage, log } = this.#services
    const { segmentId, startOffset, endOffset } = segment
    const read = (part: OffsetSpan) => readBack(this.#services, this.#chunks, { segment, ...part }, signal)
    const some = await read(span)
    const known = this.#faults.get(segmentId)
    if (some.reason === undefined && known === undefined) return some.runs

    const isAsKnown =
      known !== undefined &&
      some.reason !== undefined &&
      some.lost.length > 0 === known.lost.length > 0 &&
      some.spoiled.every((each) => subtract(single(each.endOffset - 1), known.spoiled).length === 0)
    const { runs, ...fault } = isAsKnown ? { ...known, runs: [] } : await read(whole(segment))

    // A leader may have deleted the segment meanwhile.
    if (known === undefined) await metadata.catchUp(segment.topicIdPartition)
    this.#faults.delete(segmentId)
    if (this.#live(segmentId) === undefined) return undefined
    if (fault.reason === undefined) return runs

    this.#faults.set(segmentId, { rechecks: 0, ...fault, segment })
    if (known !== undefined) return undefined
    const what = `offsets ${startOffset} to ${endOffset} of ${this.#checked.log.name}`
    log.log('WARN', 'lost', `${storage.location} has lost its copy of ${what}: ${fault.reason}`)
    // Objects are rarely lost alone, so check the next copy too, to report the entire range.
    for (const next of this.soundSpans(single(endOffset + 1))) this.suspect(next.segment, next.startOffset)
    return undefined
  }

  async #exists(segment: RemoteSegment): Promise<boolean> {
    try {
      await probe(this.#services, segment)
      return true
    } catch (error) {
      if (!isRemoteLoss(error)) throw error
      this.suspect(segment, segment.endOffset)
      return false
    }
  }

  #isLost(segmentId: Uuid, offset: number): boolean {
    return subtract(single(offset), this.#faults.get(segmentId)?.lost ?? []).length === 0
  }

  #live(segmentId: Uuid): RemoteSegment | undefined {
    const segment = this.#segments.segment(segmentId)
    const isLive = segment?.state === 'COPY_SEGMENT_FINISHED' && segment.endOffset >= this.#checked.log.logStartOffset
    return isLive ? segment : undefined
  }

  get #segments(): RemoteSegments {
    return this.#services.metadata.segments(this.#checked.partition)
  }
}
