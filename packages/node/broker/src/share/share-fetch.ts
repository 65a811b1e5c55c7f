// One ShareFetch. It reads the partitions of the session in turn, acquires records for this member, and waits when none
// are available. The next fetch begins with another partition.
//
// A worker (docs/queues/workers.md) gets its part of a backlog, and only records that it can run.

import { assert, topicIdPartitionKey } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import {
  BatchLayout,
  ErrorCode,
  type HoldReason,
  JOB_ID_PARTITION,
  type RecordBatch,
  readBatchHeader,
  type ShareWorker
} from '@odradek/protocol'
import { mayHaveDelayedRecords } from '@odradek/storage'
import { READ, TOPIC } from '../access/access.ts'
import type { Authorizing } from '../access/gate.ts'
import { createGate } from '../access/gate.ts'
import type { ReadSources } from '../fetch/read-partitions.ts'
import { availableBytes, type PartitionRead, readPartitions } from '../fetch/read-partitions.ts'
import type { FetchPartition } from '../replica/cursor.ts'
import type { DelayedFetch, ReadableEnd } from '../replica/delayed-fetch.ts'
import type { RequestContext } from '../request/handler.ts'
import { batchOffsets, countOverlap, findAborted, splitIntoRuns } from './batch-ranges.ts'
import { type Releases, TURN_WAIT_MS_MAX } from './queue-hooks.ts'
import type { SharePartition } from './share-partition.ts'
import type { SharedTopicPartition, ShareSession } from './share-sessions.ts'
import { shareSettings } from './share-settings.ts'
import { countBytesOut, countTopics, hasFailed } from './share-traffic.ts'
import type { AcquiredRange, OffsetRange } from './shared-records.ts'
import type { Sharing } from './sharing.ts'

interface ShareFetchSources extends ReadSources, Authorizing {
  readonly config: BrokerConfig
  readonly sharing: Sharing
  fetchBytesMax(client: { readonly owner: string }): number
}

export interface ShareFetchOptions {
  readonly maxWaitMs: number
  readonly minBytes: number
  readonly maxBytes: number
  readonly maxRecords: number
  readonly batchSize: number
  readonly isStrict: boolean
  /** The partitions that this request adds to the session. The response lists them also without records. */
  readonly added: readonly SharedTopicPartition[]
  /** Undefined for a standard share consumer. */
  readonly worker?: ShareWorker | undefined
  /** True if `askEarly` has registered this fetch. */
  readonly hasAskedEarly?: boolean
}

export interface SharedRead extends SharedTopicPartition {
  readonly errorCode: number
  readonly records: readonly Buffer[]
  readonly acquiredRecords: readonly AcquiredRange[]
}

interface Wait {
  readonly missingBytes: number
  readonly atMs: number
  /** Withdraws the fetch's demand for jobs with ids. */
  readonly endDemand: (() => void) | undefined
}

const NO_RECORDS: readonly Buffer[] = []
/**
 * The minimum read size per partition, so that unusually large records rarely shorten a response. It is lower for
 * workers, which fetch a few records frequently.
 */
const READ_BYTES_MIN = { worker: 4096, other: 16_384 }
/** That size grows up to this one while reads find no records. */
const READ_BYTES_MAX = 1 << 20
/** Sending a smaller batch whole costs less than taking records out of it. */
const OPEN_BATCH_BYTES_MIN = 1024
/** An idle worker's fetch waits for seconds, but must report a leader change promptly. */
const ERROR_WAIT_MS_MAX = 500
/** However short its own wait is, a standard consumer's fetch waits this long for the write of a queue's rate. */
const RATE_WAIT_MS = 500
/** A wait that ends later than this after its time shows that the broker has stalled. */
const WAIT_DELAY_MS_MAX = 1000

export class ShareFetch {
  /** True if the fetch has found its queue paused or limited. */
  isLimited = false
  readonly #broker: ShareFetchSources
  readonly #session: ShareSession
  readonly #options: ShareFetchOptions
  readonly #context: RequestContext
  readonly #end: ReadableEnd
  #deadlineMs: number
  readonly #rateDeadlineMs: number
  /** Until then, the fetch waits for a release beyond its own deadline. */
  #releaseDeadlineMs = 0
  /** Set once the fetch has waited for the turn of the jobs with ids. */
  #turnEndMs: number | undefined
  #readBytesMin: number
  #parked: DelayedFetch | undefined
  #hasStalled = false
  /** The partitions that count this fetch in `fetchingWorkers`. */
  readonly #counted = new Set<SharePartition>()
  readonly #loading = new Map<SharedTopicPartition, SharePartition>()
  /** Set while the fetch can read the partition that has the ids of its group's queue. */
  #queue: { readonly releases: Releases; readonly progress: SharePartition } | undefined

  constructor(broker: ShareFetchSources, session: ShareSession, options: ShareFetchOptions, context: RequestContext) {
    this.#broker = broker
    this.#session = session
    this.#options = options
    this.#context = context
    const settings = shareSettings(broker, session.groupId)
    this.#end = (this.#isWorker ? settings.ofWorkers : settings).isCommitted ? 'lastStableOffset' : 'highWatermark'
    this.#deadlineMs = broker.world.clock.monotonicMs() + Math.max(0, options.maxWaitMs)
    this.#rateDeadlineMs = broker.world.clock.monotonicMs() + RATE_WAIT_MS
    if (this.#isWorker && options.maxWaitMs > 0) {
      this.#releaseDeadlineMs = broker.world.clock.monotonicMs() + TURN_WAIT_MS_MAX
    }
    this.#readBytesMin = this.#isWorker ? READ_BYTES_MIN.worker : READ_BYTES_MIN.other
  }

  get #isWorker(): boolean {
    return this.#options.worker !== undefined
  }

  async run(): Promise<SharedRead[]> {
    if (this.#options.maxRecords <= 0 || this.#options.maxBytes <= 0) return []
    const { replicas } = this.#broker
    countTopics(replicas, this.#session.partitions.values(), 'shareFetchRequests')
    const reads = await (this.#isWorker ? this.#acquireAsWorker() : this.#acquire())
    for (const { topicId, records } of reads) countBytesOut(replicas, topicId, records)
    countTopics(replicas, reads.filter(hasFailed), 'failedShareFetchRequests')
    this.#reportDemand(reads)
    return reads
  }

  /** Jobs with ids are released only on demand. A fetch that waits has already reported its demand. */
  #reportDemand(reads: readonly SharedRead[]): void {
    if (this.#queue === undefined) return

    const { releases, progress } = this.#queue
    const { maxWaitMs, minBytes, maxRecords } = this.#options
    let count = 0
    for (const { acquiredRecords } of reads) {
      for (const { firstOffset, lastOffset } of acquiredRecords) count += lastOffset - firstOffset + 1
    }
    if (count > 0) releases.onAcquired(progress, count)
    else if (maxWaitMs <= 0 || minBytes <= 0) releases.askOnce(progress, Math.min(maxRecords, progress.allowance))
  }

  /** What has kept the queue's jobs from this fetch, if it has got none. */
  get heldBy(): HoldReason | undefined {
    return this.#counted.values().find(({ heldBy }) => heldBy !== undefined)?.heldBy
  }

  async #acquireAsWorker(): Promise<SharedRead[]> {
    const endWait = (): void => {
      this.#deadlineMs = 0
      this.#releaseDeadlineMs = 0
      this.#parked?.finish()
    }
    this.#session.endWait = endWait

    try {
      return await this.#acquire()
    } finally {
      if (this.#session.endWait === endWait) this.#session.endWait = undefined
      for (const partition of this.#counted) partition.fetchingWorkers--
    }
  }

  async #acquire(): Promise<SharedRead[]> {
    while (this.#isWanted) {
      const { readable, waiting, errors } = this.#open()
      // The client may have timed out before its disconnection is noticed here, and a rate would count the lost jobs.
      if (this.#hasStalled && this.isLimited) return this.#withAdded(errors, readable)

      const turn = this.#waitForTurn(readable)
      if (turn !== undefined) {
        await turn
        continue
      }

      const nowMs = this.#broker.world.clock.monotonicMs()
      if (this.#isWorker && errors.length > 0) this.#deadlineMs = Math.min(this.#deadlineMs, nowMs + ERROR_WAIT_MS_MAX)
      const isOver = this.#findEndMs(nowMs) <= nowMs || readable.size + waiting.length === 0
      const maxRecords = this.#isWorker ? this.#fairShare(readable) : this.#options.maxRecords

      const fromMemory = this.#isWorker ? this.#takeFromOpenBatch(readable, maxRecords) : undefined
      if (fromMemory !== undefined) return this.#withAdded([...errors, fromMemory], readable)

      const some = this.#limitToNeeded(readable)
      let { reads, missingBytes } = await this.#read(some, maxRecords, isOver)
      if (reads.length === 0 && some.size < readable.size)
        ({ reads, missingBytes } = await this.#read(readable, maxRecords, isOver))
      const storing = reads.length === 0 ? this.#waitForRate([...readable.keys(), ...waiting]) : undefined
      if (storing !== undefined) {
        await storing
        continue
      }

      // Partitions that cannot be read do not end the wait for the others: the client would ask again at once.
      if (reads.length > 0 || isOver || !this.#isWanted) return this.#withAdded([...errors, ...reads], readable)

      const hasMoved =
        Array.from(readable).some(([partition, offset]) => this.#nextOffset(partition) !== offset) ||
        waiting.some((partition) => this.#nextOffset(partition) !== undefined)
      const needsNoRecords = this.#options.minBytes <= 0 && readable.size > 0
      if (needsNoRecords && !hasMoved) return this.#withAdded(errors, readable)

      // The next read is larger, because many batches without records may follow.
      if (hasMoved) this.#readBytesMin = Math.min(2 * this.#readBytesMin, READ_BYTES_MAX)
      else {
        const endDemand = this.#queue?.releases.ask(this.#queue.progress, this.#options.maxRecords)
        await this.#wait([...readable.keys(), ...waiting], { missingBytes, atMs: this.#findEndMs(nowMs), endDemand })
      }
    }
    return []
  }

  /**
   * A release can take longer than a busy worker's fetch waits. An empty response would make the worker stop
   * prefetching, and leave the jobs released, where they can no longer be cancelled or overtaken.
   */
  #findEndMs(nowMs: number): number {
    const isExtended = this.#deadlineMs <= nowMs && this.#queue?.releases.isReleasing === true
    return isExtended ? this.#releaseDeadlineMs : this.#deadlineMs
  }

  /**
   * Waits for a release if the jobs with ids are ahead of the backlog. Like a read of the log, that does not count as
   * the fetch's own wait, which is too short during a backlog.
   */
  #waitForTurn(readable: ReadonlyMap<SharePartition, number>): Promise<void> | undefined {
    if (this.#queue === undefined) return undefined

    const { releases, progress } = this.#queue
    const { clock } = this.#broker.world
    const startMs = clock.monotonicMs()
    const atMs = this.#turnEndMs ?? startMs + TURN_WAIT_MS_MAX
    const hasRecords = ([{ partition }, offset]: [SharePartition, number]) => offset < partition.endFor(this.#end)
    const isNext = readable.size === 1 || this.#limitToNeeded(readable).has(progress)
    if (atMs <= startMs || !isNext || !readable.entries().some(hasRecords)) return undefined

    const hasWaited = this.#turnEndMs !== undefined || this.#options.hasAskedEarly === true
    const count = this.#options.maxRecords
    const endDemand = releases.askInTurn(progress, { count, isWorker: this.#isWorker, hasWaited })
    if (endDemand === undefined) return undefined

    this.#turnEndMs = atMs
    return this.#wait([progress], { missingBytes: 1, atMs, endDemand }).then(() => {
      this.#deadlineMs += clock.monotonicMs() - startMs
    })
  }

  /** Unlike a worker, a standard consumer may not fetch again before the jobs' reservation has ended. */
  #waitForRate(partitions: readonly SharePartition[]): Promise<void> | undefined {
    const atMs = this.#rateDeadlineMs
    if (this.#isWorker || !this.#isWanted || !partitions.some(({ isStoringRate }) => isStoringRate)) return undefined
    if (atMs <= this.#broker.world.clock.monotonicMs()) return undefined
    return this.#wait(partitions, { missingBytes: 1, atMs, endDemand: undefined })
  }

  /** Appends an empty read for each new partition that is readable: its start offset is fixed from here on. */
  #withAdded(reads: SharedRead[], readable: ReadonlyMap<SharePartition, number>): SharedRead[] {
    const { added } = this.#options
    if (added.length === 0) return reads

    const unlisted = new Set(readable.keys().map(({ partition }) => topicIdPartitionKey(partition)))
    for (const read of reads) unlisted.delete(topicIdPartitionKey(read))
    const empty = added
      .filter((wanted) => unlisted.has(topicIdPartitionKey(wanted)))
      .map((wanted) => ({ ...wanted, errorCode: ErrorCode.NONE, records: NO_RECORDS, acquiredRecords: [] }))
    return [...reads, ...empty]
  }

  #nextOffset(partition: SharePartition): number | undefined {
    if (!this.#isWorker) return partition.nextOffset
    return partition.findNextWorkerOffset(
      this.#session.memberId,
      this.#broker.sharing.partitions.findReleases(partition)
    )
  }

  /** The maximum number of records for this worker, so that the other fetching workers get an equal share. */
  #fairShare(readable: ReadonlyMap<SharePartition, number>): number {
    let share = 0
    for (const shared of readable.keys()) {
      const available = shared.countAvailable(shared.partition.endFor(this.#end))
      share += Math.min(available, shared.allowance) / shared.fetchingWorkers
    }
    return Math.min(this.#options.maxRecords, Math.max(1, Math.ceil(share)))
  }

  /** Serves the fetch without the log, if the next records in turn are in a batch that an earlier fetch has opened. */
  #takeFromOpenBatch(readable: ReadonlyMap<SharePartition, number>, maxRecords: number): SharedRead | undefined {
    const next = readable.entries().find(([{ partition }, offset]) => offset < partition.endFor(this.#end))
    if (next === undefined) return undefined

    const [shared, fromOffset] = next
    const batch = this.#broker.sharing.partitions.openBatches.find(shared, fromOffset)
    if (batch === undefined || (batch.hasGaps && shared.allowance < Infinity)) return undefined

    const runs = [{ batches: [batch], isDeliverable: true }]
    const acquiredRecords = shared.acquireRuns(runs, this.#acquisition({ fromOffset, maxRecords }), { isWorker: true })
    if (acquiredRecords.length === 0) return undefined

    const wanted = { topicId: shared.partition.topicId, partition: shared.partition.partition }
    this.#rotate(wanted)
    return { ...wanted, errorCode: ErrorCode.NONE, records: [batch.select(acquiredRecords)], acquiredRecords }
  }

  #acquisition({ fromOffset, maxRecords }: { readonly fromOffset: number; readonly maxRecords: number }) {
    const { batchSize, isStrict } = this.#options
    return { memberId: this.#session.memberId, fromOffset, maxRecords, batchSize: Math.max(1, batchSize), isStrict }
  }

  /** False when no member would get the records, which would stay locked. */
  get #isWanted(): boolean {
    return this.#context.isAbandoned !== true && this.#broker.sharing.partitions.sessions.isCurrent(this.#session)
  }

  /** The first partitions whose backlogs together fill the response. */
  #limitToNeeded(readable: ReadonlyMap<SharePartition, number>): ReadonlyMap<SharePartition, number> {
    const some = new Map<SharePartition, number>()
    let backlog = 0
    for (const [shared, offset] of readable) {
      if (backlog >= this.#options.maxRecords) break
      some.set(shared, offset)
      backlog += Math.max(0, shared.partition.endFor(this.#end) - offset)
    }
    return some
  }

  /** Partitions with their next offsets; those that are loading or have no room have to wait. */
  #open(): { readable: Map<SharePartition, number>; waiting: SharePartition[]; errors: SharedRead[] } {
    const readable = new Map<SharePartition, number>()
    const waiting: SharePartition[] = []
    const errors: SharedRead[] = []
    const gate = createGate(this.#broker, this.#context)
    this.#queue = undefined
    for (const wanted of this.#session.partitions.values()) {
      const refusal = gate?.codeFor(READ, TOPIC, this.#broker.image.topicById(wanted.topicId)?.name) ?? ErrorCode.NONE
      if (refusal !== ErrorCode.NONE) {
        errors.push({ ...wanted, errorCode: refusal, records: NO_RECORDS, acquiredRecords: [] })
        continue
      }
      // A state that cannot be loaded is tried again by the next fetch, not in a loop.
      const before = this.#loading.get(wanted)
      const opened = before?.hasFailedToLoad
        ? before
        : this.#broker.sharing.partitions.open(this.#session.groupId, wanted, this.#options.worker?.startMs)
      if (typeof opened === 'number' || opened.hasFailedToLoad) {
        // Java's client stops after other errors of the share coordinator.
        const errorCode = typeof opened === 'number' ? opened : ErrorCode.UNKNOWN_SERVER_ERROR
        errors.push({ ...wanted, errorCode, records: NO_RECORDS, acquiredRecords: [] })
        if (typeof opened === 'number') continue
      }
      if (!opened.isIdle) this.#loading.set(wanted, opened)
      if (this.#isWorker && !this.#counted.has(opened)) {
        this.#counted.add(opened)
        opened.fetchingWorkers++
        opened.workers.onFetch(this.#session.memberId, this.#broker.world.clock.monotonicMs())
      }

      this.isLimited ||= opened.allowance < Infinity
      const nextOffset = this.#nextOffset(opened)
      if (nextOffset === undefined) waiting.push(opened)
      else readable.set(opened, nextOffset)

      const releases = nextOffset === undefined ? undefined : this.#broker.sharing.partitions.findReleases(opened)
      if (releases !== undefined) this.#queue = { releases, progress: opened }
    }
    return { readable, waiting, errors }
  }

  async #read(
    readable: ReadonlyMap<SharePartition, number>,
    maxRecords: number,
    isLast: boolean
  ): Promise<{ reads: SharedRead[]; missingBytes: number }> {
    const { minBytes, maxBytes: wantedBytes } = this.#options
    const maxBytes = Math.min(wantedBytes, this.#broker.fetchBytesMax(this.#context.identity))
    const partitions = [...readable.keys()]
    // Clients allow 50 MB and take 500 records by default, so the size of the earlier records limits the read.
    const readBytes = ({ recordBytes = maxBytes }: SharePartition) =>
      Math.max(this.#readBytesMin, minBytes, 2 * maxRecords * recordBytes)
    const entries = Array.from(readable, ([partition, offset]) =>
      fetchEntry(partition, offset, Math.min(maxBytes, readBytes(partition)))
    )
    const found = await readPartitions(this.#broker, entries, {
      maxBytes,
      end: this.#end,
      usesTopicIds: true,
      mayReadFromFollower: false,
      follower: undefined,
      refuses: undefined,
      owner: this.#context.identity.owner
    })
    const missingBytes = Math.min(minBytes, maxBytes) - availableBytes(found)
    const release = () => {
      for (const read of found) read.release?.()
    }
    if ((missingBytes > 0 && !isLast) || !this.#isWanted) {
      release()
      return { reads: [], missingBytes }
    }
    const reads: SharedRead[] = []
    let left = maxRecords
    for (const [index, read] of found.entries()) {
      const taken = this.#take(partitions[index], read, left)
      if (taken === undefined) continue
      reads.push(taken)
      for (const { firstOffset, lastOffset } of taken.acquiredRecords) left -= lastOffset - firstOffset + 1
    }
    if (reads.length > 0) this.#context.whenSent(release)
    else release()
    return { reads, missingBytes: 1 }
  }

  /** Undefined when the member gets nothing from the partition. */
  #take(partition: SharePartition, read: PartitionRead, maxRecords: number): SharedRead | undefined {
    const { topicId, partition: index } = partition.partition
    const wanted = { topicId, partition: index }
    if (read.errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return undefined
    if (read.errorCode !== ErrorCode.NONE)
      return { ...wanted, errorCode: read.errorCode, records: NO_RECORDS, acquiredRecords: [] }
    if (read.sizeInBytes === 0 || maxRecords <= 0) return undefined

    const batches = splitBatches(read.records)
    const offsetCount = batches[batches.length - 1].lastOffset - batches[0].baseOffset + 1
    partition.recordBytes = Math.ceil(read.sizeInBytes / offsetCount)

    const acquisition = this.#acquisition({ fromOffset: read.entry.fetchOffset, maxRecords })
    const aborted = findAborted(batches, read.abortedTransactions ?? [])
    let acquiredRecords: AcquiredRange[]
    const isWorker = this.#isWorker
    // Never give a member the offsets of delayed records. After a response with only gaps, the Java client stops
    // fetching for that poll. A queue's limits count only real jobs, so they need the runs too.
    const isLimited = partition.allowance < Infinity
    if (isWorker || isLimited || mayHaveDelayedRecords(partition.partition.log.config)) {
      const runs = splitIntoRuns(batches, aborted, { findsGaps: !isWorker || isLimited })
      acquiredRecords = partition.acquireRuns(runs, acquisition, { isWorker })
    } else {
      const acquired = partition.acquire({ ...acquisition, batches: batches.map(batchOffsets) })
      const abortedRanges = Array.from(aborted, batchOffsets)
      partition.archiveAcquired(acquisition.memberId, abortedRanges)
      acquiredRecords = abortedRanges.reduce(without, acquired)
    }
    if (acquiredRecords.length === 0) return undefined

    this.#rotate(wanted)
    const { firstOffset } = acquiredRecords[0]
    const { lastOffset } = acquiredRecords[acquiredRecords.length - 1]
    const needed = batches.filter((batch) => batch.lastOffset >= firstOffset && batch.baseOffset <= lastOffset)
    const records = this.#isWorker ? this.#selectRecords(partition, needed, acquiredRecords) : needed.map(batchBytes)
    return { ...wanted, errorCode: ErrorCode.NONE, records, acquiredRecords }
  }

  /** Returns the batches that contain acquired records. Large batches are reduced to those records. */
  #selectRecords(
    partition: SharePartition,
    batches: readonly RecordBatch[],
    acquired: readonly OffsetRange[]
  ): Buffer[] {
    const { openBatches } = this.#broker.sharing.partitions
    return batches.flatMap((batch) => {
      const count = countOverlap(batch, acquired)
      if (count === 0) return []

      const isWorthOpening = count <= batch.count / 2 && batch.sizeInBytes >= OPEN_BATCH_BYTES_MIN
      const opened = isWorthOpening ? openBatches.open(partition, batch) : undefined
      return [opened?.select(acquired) ?? batchBytes(batch)]
    })
  }

  #rotate(wanted: SharedTopicPartition): void {
    const { partitions } = this.#session
    const name = topicIdPartitionKey(wanted)
    if (partitions.delete(name)) partitions.set(name, wanted)
  }

  /** Waits for new or released records, or for the timeout. */
  #wait(partitions: readonly SharePartition[], { missingBytes, atMs, endDemand }: Wait): Promise<void> {
    return new Promise((resolve) => {
      const parked = this.#broker.replicas.parkFetch({
        partitions: partitions.map(({ partition }) => partition),
        missingBytes,
        end: this.#end,
        atMs,
        isShared: true,
        onDone: () => {
          this.#hasStalled = this.#broker.world.clock.monotonicMs() > atMs + WAIT_DELAY_MS_MAX
          endDemand?.()
          resolve()
        }
      })
      this.#parked = parked
      for (const partition of partitions) parked.watch(partition)
      this.#context.whenAbandoned(() => parked.finish())
    })
  }
}

/** Begins the turn of the jobs with ids for a worker that reads only their partition. Returns the end of its demand. */
export function askEarly(
  { replicas, sharing }: ShareFetchSources,
  session: ShareSession,
  count: number
): (() => void) | undefined {
  const partition = replicas.get(session.groupId, JOB_ID_PARTITION)
  const releases = partition && sharing.partitions.queues?.findReleases(partition)
  if (partition === undefined || releases === undefined || session.partitions.size > 1) return undefined
  return session.partitions.has(topicIdPartitionKey(partition)) ? releases.askEarly(count) : undefined
}

function fetchEntry({ partition }: SharePartition, fetchOffset: number, maxBytes: number): FetchPartition {
  return {
    topic: '',
    topicId: partition.topicId,
    partition: partition.partition,
    maxBytes,
    currentLeaderEpoch: -1,
    fetchOffset,
    lastFetchedEpoch: -1,
    logStartOffset: -1,
    sentHighWatermark: -1,
    sentLogStartOffset: -1
  }
}

function splitBatches(records: PartitionRead['records']): RecordBatch[] {
  const batches: RecordBatch[] = []
  for (const buffer of Buffer.isBuffer(records) ? [records] : records) {
    assert(Buffer.isBuffer(buffer), 'a share fetch takes no regions')
    for (let position = 0; position + BatchLayout.records <= buffer.length;) {
      const batch = readBatchHeader(buffer, position)
      batches.push(batch)
      position += batch.sizeInBytes
    }
  }
  return batches
}

function batchBytes({ buffer, position, end }: RecordBatch): Buffer {
  return buffer.subarray(position, end)
}

function without(acquired: readonly AcquiredRange[], { firstOffset, lastOffset }: OffsetRange): AcquiredRange[] {
  return acquired.flatMap((range) => {
    if (range.lastOffset < firstOffset || range.firstOffset > lastOffset) return [range]
    const parts = [
      { ...range, lastOffset: firstOffset - 1 },
      { ...range, firstOffset: lastOffset + 1 }
    ]
    return parts.filter((part) => part.firstOffset <= part.lastOffset)
  })
}
