// Delivers a partition's delayed records when they are due, while this broker is the leader
// (docs/internals/delivery-at-a-time.md). All state is in the log, where a new leader finds the pending records.
//
// Pending records are moved to the end of the log long before retention would delete them, and before DeleteRecords
// does. Each segment starts with a list of the pending records, so a new leader does not have to read older segments.
import { Heap } from '@odradek/base'
import { BatchLayout, ErrorCode, iterateBatches, openRecords, RecordBatchBuilder, recordPart } from '@odradek/protocol'
import { type AppendOptions, type AppendResult, decompressedBytesMax, localRetention } from '@odradek/storage'
import { sleep, type TimerHandle, type World } from '@odradek/world'
import type { Partition } from '../replica/partition.ts'
import {
  type ControlPosition,
  encodeDelivered,
  encodeFiller,
  encodeHeld,
  encodeOpen,
  type GroupToHold,
  type HeldGroup,
  WITHOUT_NEXT
} from './delivery-records.ts'
import { holdEarly } from './hold-early.ts'
import { endsWithEmptyBatch, type OpenGroups, readOpenGroups } from './open-groups.ts'
import { readHeld } from './read-held.ts'

const LOGGER = 'kafka.server.DeliveryAtTime'
/** The largest number of groups in a partition, about 50 MB of memory. */
const GROUPS_MAX = 250_000
/** Records that are delivered, or moved, with one append. */
const APPEND_BYTES = 512 * 1024
/** The longest time between two checks, because the clock may change and retention continues. */
const REVIEW_MS = 60_000
const RETRY_MS = 1_000
/** How often DeleteRecords checks whether the waiting records have moved. */
const VACATE_POLL_MS = 20

interface ReadGroup {
  readonly group: HeldGroup
  /** Undefined when the records were deleted from the log. */
  readonly records: Buffer | undefined
}

export class PartitionDelivery {
  readonly #world: World
  readonly #partition: Partition
  readonly #ignoreProgress: () => void
  #open: OpenGroups = new Map()
  readonly #queue = new Heap<HeldGroup>((a, b) => a.dueMs - b.dueMs || a.offset - b.offset)
  /** The base offset of the last segment for which the list of open groups was written. */
  #listedSegment = -1
  /** Until a move or a delivery is committed, the next leader may need the original records. */
  readonly #uncommittedMarks: { firstOffset: number; endOffset: number }[] = []
  /** The first offset of the original records whose copies are not yet synced, and could be lost in a power failure. */
  #unsyncedFrom = Number.POSITIVE_INFINITY
  /** DeleteRecords is waiting for the pending records below this offset to be moved. */
  #vacateBelow = 0
  /**
   * Retention triggers no moves before this time. Otherwise, pending records that alone exceed the retention limit
   * would be moved forever.
   */
  #nextMoveMs = 0
  #state: 'loading' | 'loaded' | 'closed' = 'loading'
  /** A loop that is woken while it runs starts again at once. */
  #loop: 'idle' | 'running' | 'woken' = 'idle'
  /** True if the next groups are due but not yet committed. The loop wakes when the high watermark advances. */
  #waitsForProgress = false
  #timer: TimerHandle | undefined
  #timerAtMs = Number.POSITIVE_INFINITY

  constructor(world: World, partition: Partition) {
    this.#world = world
    this.#partition = partition
    this.#ignoreProgress = partition.listen({
      onHighWatermark: () => {
        if (this.#waitsForProgress) this.#wakeIn(0)
      },
      onLost: () => this.#reset()
    })
    partition.log.retainedFrom = () => this.#firstWaitingOffset()
    this.#wakeIn(0)
  }

  close(): void {
    this.#state = 'closed'
    this.#ignoreProgress()
    this.#partition.log.retainedFrom = undefined
    this.#timer?.cancel()
  }

  /** Appends a client's batch, without its early records. */
  append(records: Buffer, options: Omit<AppendOptions, 'leaderEpoch'>): AppendResult {
    const { leaderEpoch, log } = this.#partition
    if (log.config.finishesDeliveries) return this.#partition.append(records, options)

    let groups: readonly HeldGroup[] = []
    const result = this.#partition.append(records, {
      ...options,
      rewrite: (checked) => {
        const held = holdEarly(checked, {
          now: options.now,
          leaderEpoch,
          decompressedBytesMax: decompressedBytesMax(log.config),
          groupsMax: GROUPS_MAX - this.#open.size
        })
        groups = held.groups
        return held.records
      }
    })
    if (result.errorCode === ErrorCode.NONE && !result.duplicate) {
      for (const group of groups) this.#add(group)
    }
    return result
  }

  /** Undefined while the state is being loaded. */
  listWaiting(): HeldGroup[] | undefined {
    if (this.#state !== 'loaded') return undefined
    return [...this.#open.values()].filter((group) => !this.#isDeleted(group))
  }

  /**
   * Moves the waiting records before `offset` to the end of the log. Resolves to NONE when their copies are committed
   * and on the disk, so that the log may start at `offset`. Records behind an open transaction move after its end.
   */
  async vacate(offset: number, { timeoutMs }: { readonly timeoutMs: number }): Promise<number> {
    const { clock } = this.#world
    const deadlineMs = clock.monotonicMs() + timeoutMs

    while (this.#firstWaitingOffset() < offset) {
      if (this.#state === 'closed') return ErrorCode.NOT_LEADER_OR_FOLLOWER
      this.#vacateBelow = Math.max(this.#vacateBelow, offset)
      this.#wakeIn(VACATE_POLL_MS / 2)

      if (clock.monotonicMs() >= deadlineMs) return ErrorCode.REQUEST_TIMED_OUT
      await sleep(this.#world, VACATE_POLL_MS)
    }

    // Syncs recent deliveries too: after a power loss they could not be repeated without their originals.
    const isSynced = await this.#partition.log.flush().then(
      () => true,
      () => false
    )
    if (this.#state !== 'loaded') return ErrorCode.NOT_LEADER_OR_FOLLOWER
    return isSynced ? ErrorCode.NONE : ErrorCode.KAFKA_STORAGE_ERROR
  }

  #isDeleted({ offset }: HeldGroup): boolean {
    return offset < this.#partition.log.logStartOffset
  }

  #add(group: HeldGroup): void {
    this.#open.set(group.offset, group)
    this.#queue.add(group)
    if (this.#state === 'loaded') this.#wakeIn(Math.min(this.#reviewMs(), group.dueMs - this.#world.clock.now()))
  }

  /** Discards the state after the log has lost records, and schedules a reload. */
  #reset(): void {
    if (this.#state === 'closed') return
    this.#state = 'loading'
    this.#open = new Map()
    while (this.#queue.first !== undefined) this.#queue.take()
    this.#wakeIn(RETRY_MS)
  }

  // ---- the loop

  #wakeIn(delayMs: number): void {
    const { clock, timers } = this.#world
    const delay = Math.min(Math.max(0, delayMs), REVIEW_MS)
    const atMs = clock.monotonicMs() + delay
    if (this.#state === 'closed' || atMs >= this.#timerAtMs) return
    this.#timer?.cancel()
    this.#timerAtMs = atMs
    this.#timer = timers.schedule(delay, () => {
      this.#timerAtMs = Number.POSITIVE_INFINITY
      void this.#run()
    })
  }

  async #run(): Promise<void> {
    this.#loop = this.#loop === 'idle' ? 'running' : 'woken'
    if (this.#isWoken) return
    let nextMs = REVIEW_MS
    try {
      if (this.#state === 'loading') await this.#load()
      if (this.#isServing) {
        this.#listOpenGroups()
        await this.#deliverDue()
        await this.#moveOldGroups()
      }
      nextMs = this.#nextDelay()
    } catch (error) {
      nextMs = RETRY_MS
      const { name } = this.#partition.log
      if (this.#state !== 'closed')
        this.#world.logger.log(
          'WARN',
          LOGGER,
          `Records of ${name} that are due could not be delivered; trying again`,
          error
        )
    } finally {
      if (this.#isWoken) nextMs = 0
      this.#loop = 'idle'
    }
    this.#wakeIn(nextMs)
  }

  get #isWoken(): boolean {
    return this.#loop === 'woken'
  }

  /** True when records can be delivered: the state is loaded, and this broker leads with enough in-sync replicas. */
  get #isServing(): boolean {
    return this.#state === 'loaded' && this.#partition.isLeader && !this.#partition.isUnderMinIsr
  }

  #nextDelay(): number {
    const next = this.#queue.first
    if (!this.#isServing) return RETRY_MS
    const reviewMs = this.#reviewMs()
    if (next === undefined || this.#waitsForProgress) return reviewMs
    return Math.min(reviewMs, next.dueMs - this.#world.clock.now())
  }

  /** The retention may be short: records are checked several times before it deletes them. */
  #reviewMs(): number {
    const retentionMs = localRetention(this.#partition.log.config).ms
    return retentionMs < 0 || this.#open.size === 0 ? REVIEW_MS : Math.max(100, Math.min(REVIEW_MS, retentionMs / 8))
  }

  async #load(): Promise<void> {
    const { log } = this.#partition
    const open = this.#open
    const endOffset = log.logEndOffset
    await log.writer.whenWritten(endOffset)
    const pause = this.#world.scheduler.slices('delivery')
    const found = await readOpenGroups(log, endOffset, pause)
    const lacksFiller = found.size > 0 && (await endsWithEmptyBatch(log, endOffset, pause))
    // records were lost meanwhile, and `#reset` has reset the state
    if (open !== this.#open || this.#state === 'closed') return
    for (const group of found.values()) {
      open.set(group.offset, group)
      this.#queue.add(group)
    }
    this.#state = 'loaded'

    // Retain the entire log until its end is committed, because the previous leader's last moves may be uncommitted.
    this.#uncommittedMarks.length = 0
    this.#uncommittedMarks.push({ firstOffset: 0, endOffset })

    // A crash or an earlier release can leave the log without the filler record.
    if (lacksFiller) this.#append(encodeFiller(this.#controlPosition()))
  }

  // ---- delivery

  async #deliverDue(): Promise<void> {
    this.#waitsForProgress = false
    while (this.#isServing) {
      const due = this.#takeDue()
      if (due.length === 0) return
      try {
        await this.#deliver(due)
      } finally {
        // Groups that did not fit, or whose delivery failed, are scheduled again.
        for (const group of due) {
          if (this.#open.get(group.offset) === group) this.#queue.add(group)
        }
      }
    }
  }

  /** Groups of a transaction wait until it is decided, and all groups until their producer's batch is committed. */
  #takeDue(): HeldGroup[] {
    const now = this.#world.clock.now()
    const { lastStableOffset } = this.#partition.log
    const due: HeldGroup[] = []
    const unstable: HeldGroup[] = []
    for (
      let next = this.#queue.first;
      next !== undefined && next.dueMs <= now && due.length < 1_000;
      next = this.#queue.first
    ) {
      this.#queue.take()
      if (this.#open.get(next.offset) !== next) continue
      if (next.originOffset < lastStableOffset) due.push(next)
      else unstable.push(next)
    }
    for (const group of unstable) this.#queue.add(group)
    this.#waitsForProgress = due.length === 0 && unstable.length > 0
    return due
  }

  async #deliver(due: readonly HeldGroup[]): Promise<void> {
    const { log } = this.#partition
    const found = await this.#read(due)
    const offsets: number[] = []
    let builder: RecordBatchBuilder | undefined
    const now = this.#world.clock.now()
    for (const { group, records } of found) {
      if (builder !== undefined && builder.sizeInBytes + (records?.length ?? 0) > APPEND_BYTES) break
      offsets.push(group.offset)
      if (records === undefined) continue
      const [batch] = iterateBatches(records)
      const { compressionType, messageTimestampType } = log.config
      builder ??= new RecordBatchBuilder({
        compression:
          compressionType === 'producer'
            ? batch.compression
            : compressionType === 'uncompressed'
              ? 'none'
              : compressionType,
        ...(messageTimestampType === 'LogAppendTime' ? { logAppendTimeMs: now } : {})
      })
      const reader = openRecords(batch, decompressedBytesMax(log.config))
      for (let i = 0; i < batch.count; i++) {
        reader.next()
        const { tailStart, tailEnd } = recordPart(batch, reader)
        builder.appendTail(group.dueMs, builder.count, reader.buffer, tailStart, tailEnd)
      }
    }
    this.#appendAfterMark(offsets, builder?.close())
  }

  /**
   * Reads the groups in their order in the log, and returns them in the order given. Groups of aborted transactions
   * have no records.
   */
  async #read(groups: readonly HeldGroup[]): Promise<ReadGroup[]> {
    const records = await readHeld(this.#partition.log, groups, (batch) => Buffer.from(batch))
    // DeleteRecords may have cancelled a group during the read.
    return groups.map((group) => ({ group, records: this.#isDeleted(group) ? undefined : records.get(group.offset) }))
  }

  /** Appends a batch after the control record that marks the groups as delivered. */
  #appendAfterMark(offsets: readonly number[], next: Buffer | undefined): void {
    if (!this.#isServing) return
    const position = this.#controlPosition()
    if (next === undefined) this.#append(encodeDelivered(position, WITHOUT_NEXT, offsets))
    else {
      next.writeBigInt64BE(BigInt(position.baseOffset + 1), BatchLayout.baseOffset)
      next.writeInt32BE(position.leaderEpoch, BatchLayout.partitionLeaderEpoch)
      this.#append(Buffer.concat([encodeDelivered(position, next.readUInt32BE(BatchLayout.crc), offsets), next]))
    }
    for (const offset of offsets) this.#open.delete(offset)
    const firstOffset = offsets.reduce((first, offset) => Math.min(first, offset), Number.POSITIVE_INFINITY)
    this.#dropCommittedMarks()
    this.#uncommittedMarks.push({ firstOffset, endOffset: this.#partition.log.logEndOffset })
  }

  #dropCommittedMarks(): void {
    const { highWatermark } = this.#partition.log
    while (this.#uncommittedMarks[0]?.endOffset <= highWatermark) this.#uncommittedMarks.shift()
  }

  #controlPosition(): ControlPosition {
    const { leaderEpoch, log } = this.#partition
    return { baseOffset: log.logEndOffset, leaderEpoch, now: this.#world.clock.now() }
  }

  /** The records already have their offsets, like those of a follower. */
  #append(records: Buffer): void {
    const { errorCode, message } = this.#partition.append(records, {
      origin: 'replication',
      now: this.#world.clock.now()
    })
    if (errorCode !== ErrorCode.NONE) throw new Error(message ?? `the log refused them with error ${errorCode}`)
  }

  // ---- state for retention and the next leader

  /** After a jump of the clock or a burst of records, retention can run before the waiting records have moved. */
  #firstWaitingOffset(): number {
    if (this.#state !== 'loaded') return 0
    let first = this.#unsyncedFrom
    for (const offset of this.#open.keys()) first = Math.min(first, offset)
    this.#dropCommittedMarks()
    for (const { firstOffset } of this.#uncommittedMarks) first = Math.min(first, firstOffset)
    return first
  }

  #listOpenGroups(): void {
    const { segments } = this.#partition.log.state
    const { baseOffset } = segments[segments.length - 1]
    if (baseOffset === this.#listedSegment) return
    this.#listedSegment = baseOffset
    if (segments.length > 1) this.#append(encodeOpen(this.#controlPosition(), [...this.#open.values()]))
  }

  async #moveOldGroups(): Promise<void> {
    const { log } = this.#partition
    const nowMs = this.#world.clock.monotonicMs()
    const limit = Math.max(this.#vacateBelow, nowMs >= this.#nextMoveMs ? this.#findMoveThreshold() : 0)
    this.#vacateBelow = 0

    while (this.#isServing && limit > 0) {
      const old = this.#open
        .values()
        .filter(({ offset, originOffset }) => offset < limit && originOffset < log.lastStableOffset)
        .take(1_000)
        .toArray()
      if (old.length === 0) break
      await this.#move(old)
    }
    if (this.#unsyncedFrom === Number.POSITIVE_INFINITY) return

    await log.flush()
    this.#unsyncedFrom = Number.POSITIVE_INFINITY
    this.#nextMoveMs = nowMs + this.#reviewMs()
  }

  /** The offset below which records have used up half of the retention time or size. */
  #findMoveThreshold(): number {
    const { config, state } = this.#partition.log
    const { bytes: retentionBytes, ms: retentionMs } = localRetention(config)
    const now = this.#world.clock.now()
    let bytesAfter = 0
    for (let i = state.segments.length - 1; i >= 0; i--) {
      const { largestTimestamp, size } = state.segments[i]
      const isOld = retentionMs >= 0 && now - largestTimestamp > retentionMs / 2
      if (isOld || (retentionBytes >= 0 && bytesAfter > retentionBytes / 2)) return state.segmentEnd(i)
      bytesAfter += size
    }
    // Pending records in tiered storage would keep remote segments from expiring.
    return state.localLogStartOffset
  }

  async #move(old: readonly HeldGroup[]): Promise<void> {
    const offsets: number[] = []
    const toHold: GroupToHold[] = []
    let bytes = 0
    for (const { group, records } of await this.#read(old)) {
      if (bytes > APPEND_BYTES) break
      offsets.push(group.offset)
      if (records === undefined) continue
      toHold.push({ dueMs: group.dueMs, producerId: -1, records })
      bytes += records.length
    }
    if (!this.#isServing) return
    const position = this.#controlPosition()
    const first = position.baseOffset + 1
    this.#appendAfterMark(
      offsets,
      toHold.length === 0 ? undefined : encodeHeld({ ...position, baseOffset: first }, WITHOUT_NEXT, toHold)
    )
    this.#unsyncedFrom = Math.min(this.#unsyncedFrom, ...offsets)
    toHold.forEach(({ dueMs }, index) => {
      this.#add({ offset: first + index, dueMs, originOffset: first + index, producerId: -1 })
    })
  }
}
