// Deletes a replica's local segments, during one leader epoch. A segment is deleted only right after all its batches
// were read back from the store. If the remote copies lack some batches, the replica uploads its own segment, even as a
// follower, because it may have the last copy.
import { assertDeletable, type DeletionGrounds, type OffsetSpan } from '@odradek/base'
import type { RemoteSegment, TopicIdPartition } from '@odradek/remote'
import { deleteOldSegments, findOffsetGaps, type PartitionLog, type Segment } from '@odradek/storage'
import { exactBackoffMs } from '@odradek/world'
import { compactedEndOffset, mayFollowCopies, storedCompactedEnd } from '../metadata/compacted-range.ts'
import { copiedEndOffset, spanIn, spansFrom, spansOver, subtract } from '../metadata/lineage.ts'
import type { RemoteServices } from '../remote-services.ts'
import type { CopyChecks } from '../verify/copy-checks.ts'
import type { StoreGuard } from '../verify/store-check.ts'
import { deleteSegments } from './delete-segments.ts'
import type { SegmentCopier } from './segment-copier.ts'

interface Offloaded {
  readonly log: PartitionLog
  readonly partition: TopicIdPartition
  readonly checks: CopyChecks
  readonly copier: SegmentCopier
  readonly signal: AbortSignal
}

export class SegmentOffload {
  /** The local retention wants to delete the segments below this offset. */
  wantedOffset = 0
  #securedOffset = 0
  readonly #services: RemoteServices
  readonly #storeCheck: StoreGuard
  readonly #replica: Offloaded
  /** Backoff per segment, so that a store that corrupts every upload is not sent the same segment forever. */
  readonly #backoffs = new WeakMap<Segment, { readonly count: number; readonly untilMs: number }>()

  constructor(services: RemoteServices, storeCheck: StoreGuard, replica: Offloaded) {
    this.#services = services
    this.#storeCheck = storeCheck
    this.#replica = replica
  }

  async deleteWanted(): Promise<void> {
    const { log, signal } = this.#replica
    const { state } = log
    while (state.segments.length > 1 && state.segmentEnd(0) <= Math.min(this.wantedOffset, state.copiedEndOffset)) {
      // The local log must not begin among the offsets from which it has removed tombstones or markers.
      const removedOffset = state.localLogStartOffset === state.logStartOffset ? state.removals.endOffset : 0
      const group = state.segments.slice(0, Math.max(state.segmentIndexFor(removedOffset - 1), 0) + 1)
      const endOffset = state.segmentEnd(group.length - 1)
      if (endOffset > Math.min(this.wantedOffset, state.copiedEndOffset)) break
      // Keep such a segment, because the producer snapshot after it may be incorrect.
      if (group.some((local) => log.damage.unreplayed.includes(local))) break
      if (!(await mayFollowCopies(this.#services, this.#replica, Math.max(endOffset, state.removals.endOffset)))) break

      const grounds = await this.#secureGroup(group)
      signal.throwIfAborted()
      if ((await deleteOldSegments(log, grounds)) === 0) break
    }
    this.wantedOffset = 0
  }

  /** Evidence for consecutive segments that is fresh for all of them at once. */
  async #secureGroup(group: readonly Segment[]): Promise<DeletionGrounds> {
    const { log, checks, signal } = this.#replica
    const spans = group.map((local) => this.#span(local))
    if (group.length === 1) return this.#secure(group[0], spans[0])

    const span = { startOffset: spans[0].startOffset, endOffset: spans[spans.length - 1].endOffset }
    const findGaps = async (): Promise<OffsetSpan[]> => {
      const gaps: OffsetSpan[][] = []
      for (const local of group) gaps.push(await findOffsetGaps(log, local))
      return gaps.flat()
    }
    const grounds = await checks.findEvidence(span, signal, { findGaps })
    if (grounds !== undefined) return grounds

    // Upload what the store lacks. The next round then finds the evidence.
    for (const local of group) await this.#secure(local, this.#span(local))
    return {}
  }

  /**
   * Ensures that the store has the local records, before a follower discards its entire log to continue after the
   * remote records.
   */
  async secureAll(logStartOffset: number): Promise<void> {
    const { log, partition, signal } = this.#replica
    const { metadata, world } = this.#services
    for (const local of [...log.state.segments]) {
      signal.throwIfAborted()
      const expired = {
        startOffset: 0,
        endOffset: Math.max(logStartOffset, metadata.segments(partition).deletedEndOffset)
      }
      for (const span of subtract(this.#span(local), [expired]))
        assertDeletable(span, { ...(await this.#secure(local, span)), nowMs: world.clock.monotonicMs() })
    }
  }

  /**
   * Ensures that the store has the copied records, before a removed replica's log is deleted. Records that no remote
   * copy claims are still on the other replicas' disks.
   */
  async secureCopied(): Promise<void> {
    const { log, partition } = this.#replica
    const { metadata, world } = this.#services
    for (const local of [...log.state.segments]) {
      const segments = await metadata.catchUp(partition)
      const own = this.#span(local)
      const startOffset = Math.max(own.startOffset, segments.deletedEndOffset, this.#securedOffset)
      const claimedEnd = Math.max(0, ...spansOver(segments, log.state, own).map(({ endOffset }) => endOffset))
      const span = { startOffset, endOffset: Math.min(own.endOffset, claimedEnd) }
      if (span.endOffset <= startOffset) continue
      assertDeletable(span, { ...(await this.#secure(local, span)), nowMs: world.clock.monotonicMs() })
      this.#securedOffset = span.endOffset
    }
  }

  /**
   * Copies segments that the leader skipped. A leader whose disk has lost its first segments assumes that they were
   * copied, and continues after them.
   */
  async copySkipped(): Promise<void> {
    const { log, partition } = this.#replica
    const { state } = log
    const segments = () => this.#services.metadata.segments(partition)
    for (
      let offset = copiedEndOffset(segments(), state), before = -1;
      offset > before;
      offset = copiedEndOffset(segments(), state)
    ) {
      const [next] = spansFrom(segments(), state, offset)
      if (next === undefined || next.startOffset === offset || offset < segments().deletedEndOffset) return
      await this.#copyAgain(state.segments[state.segmentIndexFor(offset)], next.startOffset)
      before = offset
    }
  }

  /**
   * A lost copy's metadata is deleted only after the copy is replaced, so that no replica mistakes its records for
   * expired.
   */
  async replaceLost(): Promise<void> {
    const { log, partition, checks, signal } = this.#replica
    const { state } = log
    for (const { segment } of checks.faults) {
      const claimed = spanIn(segment, state, state.localLogStartOffset)
      for (let offset = claimed?.startOffset ?? 0; claimed !== undefined;) {
        const [bare] = subtract({ ...claimed, startOffset: offset }, checks.soundSpans(claimed))
        const local = bare && state.segments[state.segmentIndexFor(bare.startOffset)]
        if (local === undefined || this.#span(local).endOffset <= offset) break
        await this.#copyAgain(local, claimed.endOffset)
        offset = Math.max(this.#span(local).endOffset, state.localLogStartOffset)
      }
      // Only later copies count, so that two replicas never delete two copies in favour of each other.
      const isLater = (other: RemoteSegment): boolean => other.eventTimestampMs > segment.eventTimestampMs
      const isOwn = spanIn(segment, state, state.logStartOffset)?.endOffset === segment.endOffset + 1
      if (
        !isOwn ||
        !checks.soundSpans({ ...segment, endOffset: segment.endOffset + 1 }).some((other) => isLater(other.segment))
      )
        continue
      if ((await this.#storeCheck.mayDelete(partition)) && (await checks.isReplaced(segment, signal, isLater)))
        await deleteSegments(this.#services, [segment], () => !signal.aborted)
    }
  }

  async #secure(local: Segment, span: OffsetSpan): Promise<DeletionGrounds> {
    const { log, checks, signal } = this.#replica
    const find = () => checks.findEvidence(span, signal, { findGaps: () => findOffsetGaps(log, local) })
    const grounds = (await find()) ?? (await this.#copyAgain(local, span.endOffset).then(find))
    if (grounds === undefined) throw new Error(this.#describeLack(local))
    return grounds
  }

  /**
   * Uploads a segment again. A leader has already copied the records below `committedOffset`, but a returning follower
   * may not know that they are committed.
   */
  async #copyAgain(local: Segment, committedOffset: number): Promise<void> {
    const { world, config, log: logger } = this.#services
    const { log, checks, copier } = this.#replica
    const { state } = log

    const { count = 0, untilMs = -Infinity } = this.#backoffs.get(local) ?? {}
    const lack = this.#describeLack(local)
    if (log.config.tier?.isCopying !== true) throw new Error(`${lack}, and remote.log.copy.disable forbids a new copy`)
    if (world.clock.monotonicMs() < untilMs) throw new Error(`${lack}, even after a new copy`)

    // A missing copy is replaced only if this store has lost it, and not if it is in another store.
    const { startOffset, endOffset } = this.#span(local)
    for (const { segment, isMissing } of checks.faults) {
      if (isMissing && segment.startOffset < endOffset && segment.endOffset >= startOffset) {
        await this.#storeCheck.checkLost(segment)
      }
    }

    await log.runTask(async () => {
      if (log.isWritable && local === state.activeSegment) log.roll(world.clock.now())
    })
    const isCommitted = this.#span(local).endOffset <= Math.max(log.highWatermark, committedOffset)
    if (local === state.activeSegment || !isCommitted) throw new Error(`${lack}, whose segment is not complete yet`)

    await this.#completeCompacted(local)
    logger.log('WARN', 'copyAgain', `${lack}, so this broker copies them`)
    await copier.copy(local)

    // The task waits for one interval anyway, so that the copies are 1, 2, 4 and more intervals apart.
    const intervalMs = config.get('remote.log.manager.task.interval.ms')
    const backoffMs = exactBackoffMs({ initialMs: intervalMs, maxMs: Infinity }, count) - intervalMs
    this.#backoffs.set(local, { count: count + 1, untilMs: world.clock.monotonicMs() + backoffMs })
  }

  /**
   * The records of a new copy need this replica's tombstones and markers, which the other copies may lack. Those are
   * uploaded first, because nothing is retried once the lost copy is replaced.
   */
  async #completeCompacted(local: Segment): Promise<void> {
    const { log, partition, copier } = this.#replica
    const { state } = log
    const segments = this.#services.metadata.segments(partition)
    const storedOffset = storedCompactedEnd(segments, state)
    const compactedOffset = Math.max(storedOffset, compactedEndOffset(state))
    if (local.baseOffset >= compactedOffset) return
    if (state.logEndOffset < storedOffset) {
      const reason = `this replica ends before the compacted range does, at offset ${storedOffset}`
      throw new Error(`${this.#describeLack(local)}, but ${reason}, so it may have deleted keys or aborted records`)
    }

    const findLast = (): Segment => state.segments[state.segmentIndexFor(compactedOffset - 1)]
    await log.runTask(async () => {
      if (log.isWritable && findLast() === state.activeSegment) log.roll(this.#services.world.clock.now())
    })
    const { endOffset } = this.#span(findLast())
    const decidedOffset = Math.max(log.lastStableOffset, copiedEndOffset(segments, state))
    if (findLast() !== state.activeSegment && endOffset <= decidedOffset) await copier.supersede(endOffset, local)
    else if (local.baseOffset < storedOffset)
      throw new Error(`${this.#describeLack(local)}, and the last compacted segment is not complete yet`)
  }

  /** Empty for a segment that has left the log. */
  #span(local: Segment): OffsetSpan {
    const { state } = this.#replica.log
    const index = state.segments.indexOf(local)
    const startOffset = Math.max(local.baseOffset, state.logStartOffset)
    return { startOffset, endOffset: Math.max(startOffset, index < 0 ? 0 : state.segmentEnd(index)) }
  }

  #describeLack(local: Segment): string {
    const { startOffset, endOffset } = this.#span(local)
    return `${this.#services.storage.location} lacks some of the offsets ${startOffset} to ${endOffset - 1} of ${this.#replica.log.name}`
  }
}
