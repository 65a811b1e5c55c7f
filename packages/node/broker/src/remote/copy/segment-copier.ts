// Copies a partition's sealed segments to the remote store, during one leader epoch. The leader copies every segment,
// oldest first, once all its transactions are decided. A copy counts only after COPY_SEGMENT_FINISHED has been read
// back from the metadata topic.
import { assert, type OffsetSpan, randomUuid, type Uuid } from '@odradek/base'
import type { LogSegmentData, RemoteSegment, RemoteSegmentUpdate, TopicIdPartition } from '@odradek/remote'
import { ensureMaxTimestamp, type PartitionLog, prepareCopy, type Segment, type TierConfig } from '@odradek/storage'
import { describeCompaction, isCopyOf, latestFirst, mayFollowCopies } from '../metadata/compacted-range.ts'
import { copiedEndOffset, spansOver } from '../metadata/lineage.ts'
import type { RemoteServices } from '../remote-services.ts'
import type { StoreGuard } from '../verify/store-check.ts'
import { segmentUpdate } from './delete-segments.ts'
import type { StandIn } from './stand-ins.ts'

interface CopiedLog {
  readonly log: PartitionLog
  readonly partition: TopicIdPartition
  readonly signal: AbortSignal
}

export class SegmentCopier {
  /** The running copies, by their ids. */
  readonly running = new Set<Uuid>()
  readonly #services: RemoteServices
  readonly #storeCheck: StoreGuard
  readonly #log: PartitionLog
  readonly #partition: TopicIdPartition
  /** Aborts when the leader epoch ends, after which the log may be truncated. */
  readonly #signal: AbortSignal

  constructor(services: RemoteServices, storeCheck: StoreGuard, { log, partition, signal }: CopiedLog) {
    this.#services = services
    this.#storeCheck = storeCheck
    this.#log = log
    this.#partition = partition
    this.#signal = signal
  }

  /** The caller has caught up with the metadata. */
  async copyAll(onCopied?: () => void): Promise<void> {
    for (let next = await this.#nextSegment(); next !== undefined; next = await this.#nextSegment()) {
      const { logStartOffset, localLogStartOffset } = this.#log
      const replica = { log: this.#log, partition: this.#partition }
      if (localLogStartOffset === logStartOffset && !(await mayFollowCopies(this.#services, replica, next.baseOffset)))
        await this.supersede(next.baseOffset)
      await this.copy(next)
      onCopied?.()
    }
  }

  /** Makes this replica's copies the latest ones, for its segments that end at or below `endOffset`. */
  async supersede(endOffset: number, except?: Segment): Promise<void> {
    const { metadata, config } = this.#services
    const { state } = this.#log
    const { segments } = state
    for (const [index, local] of segments.slice(0, -1).entries()) {
      const startOffset = Math.max(local.baseOffset, state.logStartOffset)
      const span = { startOffset, endOffset: segments[index + 1].baseOffset }
      if (local === except || span.endOffset > endOffset || span.endOffset <= startOffset) continue
      const copies = spansOver(metadata.segments(this.#partition), state, span).map(({ segment }) => segment)
      const latest = copies.sort(latestFirst).at(0)
      if (latest === undefined || !isCopyOf(latest, local, config.nodeId)) await this.copy(local)
    }
  }

  async copy(local: Segment): Promise<void> {
    const { limits, world } = this.#services
    const segmentId = randomUuid((size) => world.random.bytes(size))
    await limits.copyQuota.take(local.size, this.#signal)
    this.running.add(segmentId)
    try {
      await limits.copies.run(() => this.#copy(local, segmentId))
    } catch (error) {
      // DeleteRecords or a move to another directory has removed the segment.
      if (!local.isRemoved) throw error
    } finally {
      this.running.delete(segmentId)
    }
  }

  async copyStandIn({ batches, indexes, ...content }: StandIn): Promise<void> {
    const segmentId = randomUuid((size) => this.#services.world.random.bytes(size))
    const segment = { ...this.#describe({ ...content, size: batches.length }, indexes), segmentId }
    const readLog = async (position: number, target: Buffer): Promise<void> => void batches.copy(target, 0, position)
    this.running.add(segmentId)
    await this.#upload(segment, { indexes, readLog }, () => this.#signal.throwIfAborted()).finally(() =>
      this.running.delete(segmentId)
    )
  }

  async #nextSegment(): Promise<Segment | undefined> {
    this.#signal.throwIfAborted()
    const { world, metadata } = this.#services
    const log = this.#log
    const { state, config } = log
    const offset = copiedEndOffset(metadata.segments(this.#partition), state)
    state.copied(offset)
    const index = state.segmentIndexFor(offset)
    const isDecided = index + 1 < state.segments.length && state.segmentEnd(index) <= state.lastStableOffset
    if (!isDecided || config.tier?.isCopying !== true) return undefined
    const [segment, ...later] = state.segments.slice(index)
    await ensureMaxTimestamp(log, segment)
    const bytesAfter = later.reduce((sum, { size }) => sum + size, 0)
    return isDue(config.tier, world.clock.now() - segment.largestTimestamp, bytesAfter) ? segment : undefined
  }

  async #copy(local: Segment, segmentId: Uuid): Promise<void> {
    this.#checkSource(local)
    await this.#countFailure(this.#storeCheck.checkBeforeCopy(this.#partition))
    this.#checkSource(local)
    // Flush first. After a power failure, a sole replica could otherwise reuse the copied offsets for new records.
    const { state } = this.#log
    if (state.syncedOffset < state.segmentEnd(state.segments.indexOf(local))) await this.#log.flush()
    this.#checkSource(local)
    const { indexes, maxTimestamp } = await prepareCopy(this.#log, local)
    this.#checkSource(local)
    const { baseOffset: startOffset, size } = local
    if (state.epochs.epochForOffset(Math.max(startOffset, state.logStartOffset)) < 0)
      throw new Error(`${local.file.path} has records without a leader epoch, as before Kafka 0.11; delete them first`)
    const endOffset = state.segmentEnd(state.segments.indexOf(local))
    const compaction = describeCompaction(state, startOffset)
    const described = this.#describe({ startOffset, endOffset, size, maxTimestamp }, indexes)
    const segment = { ...described, segmentId, ...(compaction && { compaction }) }
    const readLog = (position: number, target: Buffer) => this.#read(local, position, target)
    await this.#upload(segment, { indexes, readLog }, () => this.#checkSource(local))
  }

  async #upload(started: RemoteSegment, data: LogSegmentData, checkSource: () => void): Promise<void> {
    const services = this.#services
    const { metadata, storage, traffic, config, world } = services
    let segment = started

    // Do not retry the write, because a duplicate record could arrive after the segment's deletion. The next attempt
    // uses a new id.
    await metadata.publish([segment], () => false)
    const currentState = () => metadata.segments(this.#partition).segment(segment.segmentId)?.state

    try {
      const copy = () => storage.copySegment(segment, data, this.#signal)
      const customMetadata = await traffic.count(this.#partition.topic, 'copy', copy)
      segment = { ...segment, customMetadata }
      if ((customMetadata?.length ?? 0) > config.get('remote.log.metadata.custom.metadata.max.bytes'))
        throw new Error('the custom metadata of the store exceeds remote.log.metadata.custom.metadata.max.bytes')
      checkSource()
    } catch (error) {
      await services.abandoned.delete(services, segment)
      throw error
    }

    if (currentState() === 'COPY_SEGMENT_STARTED') await metadata.publish([this.#describeFinish(segment)], () => true)
    if (currentState() !== 'COPY_SEGMENT_FINISHED') {
      await services.abandoned.delete(services, segment)
      throw new Error('another broker has deleted the copy')
    }

    traffic.add(this.#partition.topic, 'copyBytes', segment.sizeInBytes)
    const what = `offsets ${segment.startOffset} to ${segment.endOffset} of ${this.#log.name}`
    world.logger.log('INFO', 'kafka.log.remote.RemoteLogManager', `Copied ${what} to ${storage.location}`)
  }

  /** Readers take compacted records from the latest copy, so the brokers' clocks must not reorder such copies. */
  #describeFinish(segment: RemoteSegment): RemoteSegmentUpdate {
    const update = segmentUpdate(this.#services, segment, 'COPY_SEGMENT_FINISHED')
    const segments = this.#services.metadata.segments(this.#partition)
    if (segment.startOffset >= segments.compactedEndOffset) return update
    const earlier = segments.segmentsOver({ startOffset: segment.startOffset, endOffset: segment.endOffset + 1 })
    const eventTimestampMs = Math.max(update.eventTimestampMs, ...earlier.map((each) => each.eventTimestampMs + 1))
    return { ...update, eventTimestampMs }
  }

  /**
   * Counts a failed check as a failed copy. An unavailable store already fails the checks before a copy, and alerts
   * watch the copy error metric.
   */
  async #countFailure<T>(check: Promise<T>): Promise<T> {
    try {
      return await check
    } catch (error) {
      this.#signal.throwIfAborted()
      this.#services.traffic.add(this.#partition.topic, 'copyRequests')
      this.#services.traffic.add(this.#partition.topic, 'copyErrors')
      throw error
    }
  }

  #describe(
    content: OffsetSpan & { readonly size: number; readonly maxTimestamp: number },
    indexes: LogSegmentData['indexes']
  ): Omit<RemoteSegment, 'segmentId'> {
    const { world, config } = this.#services
    const { state } = this.#log
    const { startOffset: baseOffset, endOffset, size, maxTimestamp: maxTimestampMs } = content
    const leaderEpochs = state.epochs.entries
      .filter(({ startOffset }) => startOffset < endOffset && state.epochs.nextStartAfter(startOffset) > baseOffset)
      .map(({ epoch, startOffset }) => ({ leaderEpoch: epoch, startOffset: Math.max(startOffset, baseOffset) }))
    assert(endOffset > baseOffset && leaderEpochs.length > 0, 'a copy has offsets, and their leader epochs')
    return {
      type: 'segment',
      topicIdPartition: this.#partition,
      brokerId: config.nodeId,
      eventTimestampMs: world.clock.now(),
      startOffset: baseOffset,
      endOffset: endOffset - 1,
      maxTimestampMs,
      leaderEpochs,
      sizeInBytes: size,
      customMetadata: null,
      state: 'COPY_SEGMENT_STARTED',
      isTxnIndexEmpty: indexes.transaction.length === 0
    }
  }

  async #read(local: Segment, position: number, target: Buffer): Promise<void> {
    this.#checkSource(local)
    if ((await local.file.read(position, target, 0, target.length)) < target.length)
      throw new Error(`${local.file.path} is too short`)
  }

  #checkSource(local: Segment): void {
    this.#signal.throwIfAborted()
    const { state, isClosed } = this.#log
    if (
      isClosed ||
      local.isRemoved ||
      local === state.activeSegment ||
      state.segmentEnd(state.segments.indexOf(local)) <= state.logStartOffset
    )
      throw new Error(`${local.file.path} was deleted during its copy`)
  }
}

/** A configured copy lag delays the copy until that lag is reached, but not beyond the local retention limit. */
function isDue(tier: TierConfig, ageMs: number, bytesAfter: number): boolean {
  const earliest = (...limits: number[]): number => Math.min(...limits.filter((limit) => limit >= 0))
  const lagMs = earliest(tier.copyLagMs, tier.localRetentionMs)
  const lagBytes = earliest(tier.copyLagBytes, tier.localRetentionBytes)
  return ageMs < 0 || ageMs >= lagMs || bytesAfter >= lagBytes || (lagMs === Infinity && lagBytes === Infinity)
}
