// Reads the partitions of one fetch in order, up to a total size limit, but always at least one batch.
//
// The result is a plain value if the tail caches have all the data, and a promise once a read needs a file. Without a
// session, the request's size limit is the only limit, because a smaller one would starve the later partitions.

import { BatchLayout, ErrorCode, readBatchHeader, type UnknownTaggedField } from '@odradek/protocol'
import { mayHaveDelayedRecords, type ReadResult, type RemoteLoad } from '@odradek/storage'
import type { FileRegion, Pause, World } from '@odradek/world'
import { reportCompaction, reportLosses, reportRemovals } from '../replica/compaction-report.ts'
import { reportEpochs } from '../replica/copied-epochs.ts'
import { Cursor, type FetchPartition, type RestingSource } from '../replica/cursor.ts'
import type { ReadableEnd } from '../replica/delayed-fetch.ts'
import { COPY_AGAIN } from '../replica/fetch-failures.ts'
import type { Partition } from '../replica/partition.ts'
import { closestReplica, type Reader } from '../replica/replica-selector.ts'
import type { LocalReplicas } from '../replica/topic-lookup.ts'
import { missingPartitionCode, missingTopicCode } from '../replica/topic-lookup.ts'
import type { RequestFacts } from '../request/request-context.ts'
import type { SoftLimit } from './bulk-limit.ts'
import type { FetchOutcome } from './fetch-session.ts'
import { isGapUpTo, needsRecordsOnly, readRecordsOnly } from './records-only.ts'

export interface ReadSources extends LocalReplicas {
  readonly world: World
}

/**
 * The data read from a partition: the response's entry for it, and the values that decide when to respond. One object,
 * because a fetch can have 100,000 partitions.
 */
export interface PartitionRead extends FetchOutcome {
  readonly entry: FetchPartition
  /** Undefined when the reader can neither read nor wait here. */
  readonly partition: Partition | undefined
  readonly partitionIndex: number
  /** The end of the records that the reader can see. */
  readonly readableEnd: number
  /** True when readable records did not fit into the response. */
  readonly hasMore: boolean
  highWatermark: number
  lastStableOffset: number
  logStartOffset: number
  readonly abortedTransactions: readonly AbortedTransaction[] | null
  readonly records: Buffer | readonly (Buffer | FileRegion)[]
  currentLeader: { leaderId: number; leaderEpoch: number } | undefined
  /** The replica from which the consumer should read; -1 for this one. */
  readonly preferredReadReplica: number
  /** Releases the buffers of the records after they were sent. */
  readonly release: (() => void) | undefined
  /** Set while the records are being loaded from tiered storage. */
  readonly remoteLoad: RemoteLoad | undefined
  /** For a follower, or a consumer that asks: what compaction had removed when the records were read. */
  readonly unknownTaggedFields: UnknownTaggedField[] | undefined
}

interface AbortedTransaction {
  readonly producerId: number
  readonly firstOffset: number
}

export interface Follower {
  readonly replicaId: number
  /** -1 when the request does not contain it. */
  readonly brokerEpoch: number
}

export interface ReadLimits {
  readonly maxBytes: number
  readonly end: ReadableEnd
  readonly usesTopicIds: boolean
  /** This replica may respond although it does not lead (KIP-392). */
  readonly mayReadFromFollower: boolean
  /** The follower that fetches; undefined for a consumer, and when the follower's position is already recorded. */
  readonly follower: Follower | undefined
  /** Topics that the reader may not read; undefined when it may read all. */
  readonly refuses: ((topic: string) => boolean) | undefined
  /** The id of the follower that fetches. Unlike `follower`, it is also set for the read after a wait. */
  readonly replicaId?: number
  /** A consumer that may read from a closer replica. */
  readonly reader?: Omit<Reader, 'fetchOffset'>
  /** The records go to a socket that sends files without a copy. */
  readonly takesRegions?: boolean
  /** The cursors of a session rest if they have nothing to read. */
  readonly mayRest?: boolean
  /** The consumer has asked what compaction has removed. */
  readonly wantsRemovals?: boolean
  /** The client to which reads from tiered storage are charged. */
  readonly owner?: string
  /** Decides which batches of a topic with delayed delivery the reader gets. */
  readonly sender?: Pick<RequestFacts, 'apiVersion' | 'software' | 'connectionKey'>
}

/** Matches the size of Node's file system thread pool. */
const READS_AT_ONCE = 4
/** Checking a cursor that has no records costs less than reading the clock. */
const CHECKS_AT_ONCE = 64
/** The share of a response's size limit that is not worth filling. */
const SLACK_SHARE = 1 / 64
const NO_RECORDS = Buffer.alloc(0)
/** The end offset of an epoch that the log does not know. */
const UNDEFINED_OFFSET = -1
const NONE_ABORTED: readonly AbortedTransaction[] = []

/** Returns one result for each of `entries`, in their order, except for cursors that begin to rest. */
export function readPartitions(
  broker: ReadSources,
  entries: readonly FetchPartition[],
  limits: ReadLimits,
  softLimit?: SoftLimit
): PartitionRead[] | Promise<PartitionRead[]> {
  return continueReads(broker, {
    entries,
    limits,
    softLimit,
    reads: [],
    next: 0,
    remaining: limits.maxBytes,
    hasData: false,
    betweenSlices: broker.world.scheduler.slices('fetches')
  })
}

/** Checks the positions of a few cursors without reading records. Returns true if all of them begin to rest. */
export function restAtEnd(broker: ReadSources, cursors: readonly Cursor[], limits: ReadLimits): boolean {
  const options = { limits, remaining: 0, minOneBatch: false }
  return (
    cursors.length <= CHECKS_AT_ONCE && cursors.every((cursor) => readPartition(broker, cursor, options) === undefined)
  )
}

interface Progress {
  readonly entries: readonly FetchPartition[]
  readonly limits: ReadLimits
  readonly reads: PartitionRead[]
  readonly softLimit: SoftLimit | undefined
  readonly betweenSlices: Pause
  /** The index of the next entry. */
  next: number
  remaining: number
  hasData: boolean
}

/** Reads the entries that have no result yet. After a read from a file or a pause, it calls itself for the rest. */
function continueReads(broker: ReadSources, progress: Progress): PartitionRead[] | Promise<PartitionRead[]> {
  const { entries, limits, reads } = progress
  while (progress.next < entries.length) {
    const { remaining, hasData } = progress
    const read = readPartition(broker, entries[progress.next], { limits, remaining, minOneBatch: !hasData })
    if (read instanceof Promise) {
      return Promise.all(startConcurrentReads(broker, progress, read)).then((values) => {
        for (const value of values) addRead(broker, progress, value)
        return continueReads(broker, progress)
      })
    }

    addRead(broker, progress, read)
    const pause = read === undefined && progress.next % CHECKS_AT_ONCE > 0 ? undefined : progress.betweenSlices()
    if (pause !== undefined) return pause.then(() => continueReads(broker, progress))
  }
  return reads
}

/**
 * Starts reading the next partitions concurrently with `first`, while the response has room for each partition's
 * maximum. The results are then the same as for sequential reads. The first batch of a response has no size limit, so
 * it is read alone.
 */
function startConcurrentReads(broker: ReadSources, progress: Progress, first: Promise<PartitionRead>): ReadOutcome[] {
  const { entries, limits, next, hasData, softLimit } = progress
  const started: ReadOutcome[] = [first]
  if (!hasData || softLimit !== undefined) return started

  let remaining = progress.remaining - Math.max(0, entries[next].maxBytes)
  for (const entry of entries.slice(next + 1, next + READS_AT_ONCE)) {
    if (remaining < Math.max(0, entry.maxBytes)) break
    started.push(readPartition(broker, entry, { limits, remaining, minOneBatch: false }))
    remaining -= Math.max(0, entry.maxBytes)
  }
  return started
}

/** Adds a finished read to the response. */
function addRead(broker: ReadSources, progress: Progress, read: PartitionRead | undefined): void {
  if (read !== undefined) {
    countFailure(broker, read)
    progress.reads.push(read)
    progress.remaining = Math.max(0, progress.remaining - read.sizeInBytes)
    if (read.sizeInBytes > 0) progress.hasData = true
    if (hasFilledResponse(read, progress)) progress.remaining = 0
  }

  progress.next++
  const { softLimit, next, limits, remaining } = progress
  if (softLimit === undefined || next < softLimit.fromIndex) return
  if (limits.maxBytes - remaining >= softLimit.bytes) progress.remaining = 0
}

/** Searching for a batch that fits into the last few bytes would read the file of every remaining partition. */
function hasFilledResponse({ hasMore, entry }: PartitionRead, { remaining, limits }: Progress): boolean {
  return hasMore && remaining < Math.min(entry.maxBytes, limits.maxBytes * SLACK_SHARE)
}

/** As in Apache Kafka, only two errors count as failed fetches. */
function countFailure({ replicas }: ReadSources, { errorCode, entry }: PartitionRead): void {
  if (errorCode !== ErrorCode.CORRUPT_MESSAGE && errorCode !== ErrorCode.UNKNOWN_SERVER_ERROR) return
  replicas.traffic.failedFetchRequests++
  const topic = replicas.topic(entry.topic)
  if (topic !== undefined) topic.traffic.failedFetchRequests++
}

/** Undefined for a cursor that has begun to rest. */
type ReadOutcome = PartitionRead | Promise<PartitionRead> | undefined

interface OneRead {
  readonly limits: ReadLimits
  readonly remaining: number
  readonly minOneBatch: boolean
}

function readPartition(broker: ReadSources, entry: FetchPartition, options: OneRead): ReadOutcome {
  const { usesTopicIds, end, refuses } = options.limits
  if (refuses !== undefined) {
    const name = usesTopicIds ? broker.image.topicById(entry.topicId)?.name : entry.topic
    if (name !== undefined && refuses(name)) return missing(entry, ErrorCode.TOPIC_AUTHORIZATION_FAILED)
  }

  const topic = usesTopicIds ? broker.replicas.topicById(entry.topicId) : broker.replicas.topic(entry.topic)
  const partition = topic?.partitions[entry.partition]
  if (partition === undefined) return missing(entry, missingCode(broker, entry, usesTopicIds))
  entry.topic = partition.topic

  const errorCode = checkReader(partition, entry, options.limits)
  if (errorCode !== ErrorCode.NONE) return failed(entry, errorCode, partition)

  const { log } = partition
  const { fetchOffset } = entry
  const epochEnd = entry.lastFetchedEpoch < 0 ? undefined : log.endOffsetForEpoch(entry.lastFetchedEpoch)
  const isEpochUnknown = epochEnd?.endOffset === UNDEFINED_OFFSET
  const isBeforeStart = fetchOffset < log.logStartOffset && !hasMissedNothing(partition, entry, options.limits)
  if (isBeforeStart || isEpochUnknown) return failed(entry, ErrorCode.OFFSET_OUT_OF_RANGE)

  // The logs have diverged if the reader's last epoch ends earlier here (KIP-595). The reader then truncates its own.
  const endOffset = partition.endFor(end)
  const hasDiverged =
    epochEnd !== undefined && (epochEnd.epoch < entry.lastFetchedEpoch || epochEnd.endOffset < fetchOffset)
  if (hasDiverged) {
    const compaction = end === 'logEnd' ? reportLosses(log) : undefined
    return result(entry, partition, { buffers: [], sizeInBytes: 0, endOffset, diverging: epochEnd, compaction })
  }
  if (fetchOffset > log.logEndOffset) return failed(entry, ErrorCode.OFFSET_OUT_OF_RANGE)
  recordFollowerFetch(partition, entry, options.limits)

  return readAvailable(broker, partition, entry, options)
}

/** An old consumer may stay before the batches that were omitted for it. Their deletion must not reset its position. */
function hasMissedNothing(partition: Partition, { fetchOffset }: FetchPartition, { sender, end }: ReadLimits): boolean {
  if (sender === undefined || !needsRecordsOnly(sender.apiVersion, sender.software?.name)) return false
  return isGapUpTo({ partition, connectionKey: sender.connectionKey, fetchOffset, end }, partition.log.logStartOffset)
}

/** Reads from a position that `readPartition` has accepted. */
function readAvailable(
  broker: ReadSources,
  partition: Partition,
  entry: FetchPartition,
  options: OneRead
): ReadOutcome {
  const { replicaId, end, mayRest } = options.limits
  const { fetchOffset } = entry
  const endOffset = partition.endFor(end)
  const preferredReadReplica = closerReplica(broker, partition, entry, options.limits)
  const isHeldBack = replicaId !== undefined && partition.isHeldBack(replicaId)
  if (preferredReadReplica !== undefined || isHeldBack) {
    return result(entry, partition, { buffers: [], sizeInBytes: 0, endOffset, preferredReadReplica })
  }

  if (mayRest && entry instanceof Cursor && fetchOffset === endOffset && !needsFetches(partition, replicaId)) {
    entry.rest(partition, end === 'logEnd')
    return undefined
  }

  const maxBytes = Math.min(entry.maxBytes, options.remaining)
  const isResponseFull = maxBytes <= 0 && !options.minOneBatch
  if (fetchOffset >= endOffset || isResponseFull) {
    const hasMore = fetchOffset < endOffset
    const compaction = end === 'logEnd' ? reportLosses(partition.log) : undefined
    return result(entry, partition, { buffers: [], sizeInBytes: 0, endOffset, hasMore, compaction })
  }

  const { leaderEpoch } = partition
  const readRecords = end !== 'logEnd' && mayHaveDelayedRecords(partition.log.config) ? readDelayedTopic : readLog
  const read = readRecords(partition, entry, {
    endOffset,
    maxBytes,
    minOneBatch: options.minOneBatch,
    end,
    takesRegion: options.limits.takesRegions,
    wantsRemovals: options.limits.wantsRemovals,
    owner: options.limits.owner,
    sender: options.limits.sender
  })
  if (replicaId === undefined || !(read instanceof Promise)) return read
  return read.then((found) => failIfLeadershipLost(found, partition, leaderEpoch))
}

/** Returns the error code for a reader that may not read from this replica in this epoch. */
function checkReader(
  partition: Partition,
  { currentLeaderEpoch }: FetchPartition,
  { mayReadFromFollower, follower }: ReadLimits
): number {
  if (mayReadFromFollower) return partition.checkLeaderEpoch(currentLeaderEpoch)
  const errorCode = partition.checkLeader(currentLeaderEpoch)
  if (errorCode !== ErrorCode.NONE || follower === undefined) return errorCode
  return partition.checkFollower(follower.replicaId, follower.brokerEpoch)
}

/** True if the leader must see the further fetches of this follower, although the follower has all records. */
function needsFetches(partition: Partition, replicaId: number | undefined): boolean {
  if (replicaId === undefined) return false
  const { log, isr, replicas } = partition
  const endOffset = partition.endFor('logEnd')
  // Only a fetch advances the high watermark after a replica outside the ISR has held it back.
  if (log.highWatermark < endOffset && isr.length < replicas.length) return true
  return !isr.includes(replicaId) || partition.replicaProgress(replicaId)?.endOffset !== endOffset
}

function closerReplica(
  { image }: ReadSources,
  partition: Partition,
  { fetchOffset }: FetchPartition,
  { reader }: ReadLimits
): number | undefined {
  return reader === undefined || !partition.isLeader
    ? undefined
    : closestReplica(partition, image, { ...reader, fetchOffset })
}

/**
 * Records the follower's position. Call this only if the logs have not diverged, or divergent records would count as
 * replicated.
 */
function recordFollowerFetch(
  partition: Partition,
  { fetchOffset, logStartOffset }: FetchPartition,
  { follower }: ReadLimits
): void {
  if (follower === undefined) return
  const { replicaId, brokerEpoch } = follower
  partition.onFollowerFetch({ replicaId, brokerEpoch, fetchOffset, logStartOffset })
}

/**
 * Fails a read if this replica lost the leadership during the read, because it may have read the new leader's records.
 */
function failIfLeadershipLost(read: PartitionRead, partition: Partition, leaderEpoch: number): PartitionRead {
  const errorCode = partition.checkLeader(leaderEpoch)
  if (errorCode === ErrorCode.NONE) return read
  read.release?.()
  return failed(read.entry, errorCode, partition)
}

interface LogRead {
  readonly endOffset: number
  readonly maxBytes: number
  readonly minOneBatch: boolean
  readonly end: ReadableEnd
  readonly takesRegion: boolean | undefined
  readonly wantsRemovals: boolean | undefined
  readonly owner: string | undefined
  readonly sender: ReadLimits['sender']
}

/** Reads for a consumer of a topic with delayed delivery. */
function readDelayedTopic(
  partition: Partition,
  entry: FetchPartition,
  options: LogRead
): PartitionRead | Promise<PartitionRead> {
  const { sender, endOffset } = options
  if (sender === undefined || !needsRecordsOnly(sender.apiVersion, sender.software?.name)) {
    return readPastEmptyBatch(partition, entry, options)
  }

  const read = (fetchOffset: number, maxBytes: number) =>
    readLog(partition, { ...entry, fetchOffset }, { ...options, maxBytes, takesRegion: false })
  const search = { ...options, partition, connectionKey: sender.connectionKey, fetchOffset: entry.fetchOffset, read }
  return readRecordsOnly<PartitionRead>(search).then((found) => {
    if ('errorCode' in found) return { ...found, entry }

    const { buffer, hasMore, isIdle } = found
    const aborted = options.end === 'lastStableOffset' ? NONE_ABORTED : undefined
    const all = result(entry, partition, { buffers: [buffer], sizeInBytes: buffer.length, endOffset, hasMore, aborted })
    if (!isIdle) return all

    // Without a size, the placeholder does not end the wait. A session must still include it in the response.
    entry.sentHighWatermark = -1
    return { ...all, sizeInBytes: 0 }
  })
}

/**
 * Like `readLog`, but also reads the following batches if a batch is empty because all its records were delayed. At the
 * end of a segment, such a batch would be the entire response, and kafkajs would never advance past it.
 */
function readPastEmptyBatch(
  partition: Partition,
  entry: FetchPartition,
  options: LogRead
): PartitionRead | Promise<PartitionRead> {
  const extend = (first: PartitionRead): PartitionRead | Promise<PartitionRead> => {
    if (first.sizeInBytes !== BatchLayout.records || !first.hasMore) return first
    const [lent] = [first.records].flat()
    if (!Buffer.isBuffer(lent)) return first

    const empty = Buffer.from(lent)
    first.release?.()
    const next = readLog(partition, { ...entry, fetchOffset: readBatchHeader(empty, 0).nextOffset }, options)
    return Promise.resolve(next).then((read) => {
      if (read.errorCode !== ErrorCode.NONE || read.remoteLoad !== undefined) return { ...read, entry }
      return { ...read, entry, records: [empty, read.records].flat(), sizeInBytes: empty.length + read.sizeInBytes }
    })
  }

  const read = readLog(partition, entry, options)
  return read instanceof Promise ? read.then(extend) : extend(read)
}

/** Reads from the log. The promise never rejects, so that the other partitions of the fetch get their records. */
function readLog(
  partition: Partition,
  entry: FetchPartition,
  options: LogRead,
  offset = entry.fetchOffset
): PartitionRead | Promise<PartitionRead> {
  const { log } = partition
  const { generation } = log.state
  const read = log.read(offset, options)
  const found =
    read instanceof Promise
      ? read.then((value) => withAborted(partition, entry, value, options))
      : withAborted(partition, entry, read, options)
  if (!(found instanceof Promise)) return found

  return found.then(
    (value) => {
      const hasLogChanged = generation !== log.state.generation || log.isClosed
      if (value.abortedTransactions === null || !hasLogChanged) return value

      // Read again, because the list of aborted transactions may no longer fit the records: retention or compaction
      // may have removed entries, and a truncation may have removed a marker, so that its transaction is open again.
      value.release?.()
      return readLog(partition, entry, { ...options, endOffset: Math.min(options.endOffset, log.lastStableOffset) })
    },
    (error: unknown) => {
      // Log a failure that does not trigger a corruption check, unless it repeats the previous failure.
      const isUnexplained = !log.isClosed && !log.damage.suspectSegmentOf(error)
      if (isUnexplained && partition.readFailure !== String(error)) {
        partition.readFailure = String(error)
        const message = `${log.path} cannot be read at offset ${entry.fetchOffset}. Check the disk; if another replica is in sync, ${COPY_AGAIN}`
        log.node.world.logger.log('ERROR', 'kafka.server.ReplicaManager', message, error)
      }
      return failedInLog(partition, entry, ErrorCode.KAFKA_STORAGE_ERROR)
    }
  )
}

/** The result of a failed read. If the partition was deleted or moved meanwhile, that is the error. */
function failedInLog(partition: Partition, entry: FetchPartition, errorCode: number): PartitionRead {
  // Clients retry KAFKA_STORAGE_ERROR with new metadata, and pass CORRUPT_MESSAGE on to the application.
  const mayBeRepaired =
    errorCode === ErrorCode.CORRUPT_MESSAGE && partition.replicas.length > 1 && !partition.log.damage.hasNoCopy
  const codeOfRead = mayBeRepaired ? ErrorCode.KAFKA_STORAGE_ERROR : errorCode

  const codeOfPartition = partition.checkLeaderEpoch(-1)
  return failed(entry, codeOfPartition === ErrorCode.NONE ? codeOfRead : codeOfPartition, partition)
}

/** Adds the aborted transactions, which a read_committed reader must skip. */
function withAborted(
  partition: Partition,
  entry: FetchPartition,
  read: ReadResult,
  options: LogRead
): PartitionRead | Promise<PartitionRead> {
  const { end, endOffset } = options
  if (read.errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) return readRemote(partition, entry, options)
  if (read.errorCode !== ErrorCode.NONE) return failedInLog(partition, entry, read.errorCode)

  const { region, sizeInBytes, release, nextOffset } = read
  const buffers = region === undefined ? read.buffers : [region]
  let compaction = end === 'logEnd' ? reportCompaction(partition.log) : undefined
  // Tagged fields must ascend, and the epochs' tag lies between the other two.
  compaction?.splice(1, 0, ...reportEpochs(partition.log, { startOffset: entry.fetchOffset, endOffset: nextOffset }))
  if (options.wantsRemovals) compaction ??= reportRemovals(partition.log)
  const found = { buffers, sizeInBytes, release, endOffset, hasMore: nextOffset < endOffset, compaction }
  if (end !== 'lastStableOffset' || sizeInBytes === 0) return result(entry, partition, found)

  const aborted = partition.log.abortedTransactions(entry.fetchOffset, nextOffset)
  if (aborted instanceof Promise) return aborted.then((list) => result(entry, partition, { ...found, aborted: list }))
  return result(entry, partition, { ...found, aborted })
}

/** Returns records of tiered storage, or starts to load them. It never waits, which would delay other partitions. */
function readRemote(
  partition: Partition,
  entry: FetchPartition,
  options: LogRead
): PartitionRead | Promise<PartitionRead> {
  const { log } = partition
  const { end, endOffset } = options
  const nothing = { buffers: [], sizeInBytes: 0, endOffset }

  // A follower needs the log start offset to continue after the remote records.
  if (end === 'logEnd') {
    return { ...result(entry, partition, nothing), errorCode: ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE }
  }
  if (log.remote === undefined) return failedInLog(partition, entry, ErrorCode.KAFKA_STORAGE_ERROR)

  const needsAborted = end === 'lastStableOffset'
  const read = log.remote.poll(entry.fetchOffset, { ...options, needsAborted })
  if ('isDone' in read) return result(entry, partition, { ...nothing, remoteLoad: read })
  if (read.errorCode !== ErrorCode.NONE) return failedInLog(partition, entry, read.errorCode)

  const { buffers, sizeInBytes, nextOffset, aborted, release } = read
  // Compaction has left a gap up to the local records.
  if (sizeInBytes === 0 && nextOffset >= log.localLogStartOffset) return readLog(partition, entry, options, nextOffset)
  return result(entry, partition, {
    buffers,
    sizeInBytes,
    release,
    endOffset,
    hasMore: nextOffset < endOffset,
    aborted
  })
}

/**
 * The bytes that count for the minimum of a fetch. As in Apache Kafka, records that did not fit count up to the maximum
 * of their partition, and a reader of an earlier segment does not wait at all: a consumer that is behind would
 * otherwise wait in each fetch. Counting stops at `enoughBytes`.
 */
export function availableBytes(reads: readonly PartitionRead[], enoughBytes = Number.POSITIVE_INFINITY): number {
  if (!reads.some(({ sizeInBytes }) => sizeInBytes > 0)) return 0

  let bytes = 0
  for (const { entry, partition, sizeInBytes, readableEnd, hasMore } of reads) {
    if (partition === undefined || (sizeInBytes === 0 && !hasMore)) continue
    const { state } = partition.log
    if (state.segmentIndexFor(entry.fetchOffset) < state.segmentIndexFor(readableEnd)) return Number.POSITIVE_INFINITY
    bytes += hasMore ? Math.max(sizeInBytes, entry.maxBytes) : sizeInBytes
    if (bytes >= enoughBytes) break
  }
  return bytes
}

interface Found {
  readonly buffers: readonly (Buffer | FileRegion)[]
  readonly sizeInBytes: number
  readonly endOffset: number
  readonly hasMore?: boolean
  readonly release?: () => void
  readonly aborted?: readonly AbortedTransaction[]
  readonly diverging?: { epoch: number; endOffset: number }
  readonly preferredReadReplica?: number
  readonly remoteLoad?: RemoteLoad
  readonly compaction?: UnknownTaggedField[] | undefined
}

function result(entry: FetchPartition, partition: Partition, found: Found): PartitionRead {
  const { highWatermark, lastStableOffset, logStartOffset } = partition.log
  return {
    entry,
    partition,
    partitionIndex: entry.partition,
    readableEnd: found.endOffset,
    hasMore: found.hasMore === true,
    errorCode: ErrorCode.NONE,
    highWatermark,
    lastStableOffset,
    logStartOffset,
    abortedTransactions:
      found.aborted === undefined
        ? null
        : found.aborted.map(({ producerId, firstOffset }) => ({ producerId, firstOffset })),
    records: found.sizeInBytes === 0 ? NO_RECORDS : found.buffers,
    sizeInBytes: found.sizeInBytes,
    divergingEpoch: found.diverging,
    currentLeader: undefined,
    preferredReadReplica: found.preferredReadReplica ?? -1,
    release: found.release,
    remoteLoad: found.remoteLoad,
    unknownTaggedFields: found.compaction
  }
}

/** The response's entry for a resting cursor whose high watermark or log start offset has changed. */
export function offsetsOnly(entry: FetchPartition, { log }: RestingSource): PartitionRead {
  const read = unreadable(entry, ErrorCode.NONE, undefined, null)
  read.highWatermark = log.highWatermark
  read.lastStableOffset = log.lastStableOffset
  read.logStartOffset = log.logStartOffset
  return read
}

function failed(entry: FetchPartition, errorCode: number, partition?: Partition): PartitionRead {
  return unreadable(entry, errorCode, partition, null)
}

/**
 * Apache Kafka returns an empty list of aborted transactions for partitions that it does not have, and null for others.
 */
function missing(entry: FetchPartition, errorCode: number): PartitionRead {
  return unreadable(entry, errorCode, undefined, NONE_ABORTED)
}

function unreadable(
  entry: FetchPartition,
  errorCode: number,
  partition: Partition | undefined,
  abortedTransactions: readonly AbortedTransaction[] | null
): PartitionRead {
  return {
    entry,
    partition,
    partitionIndex: entry.partition,
    readableEnd: -1,
    hasMore: false,
    errorCode,
    highWatermark: -1,
    lastStableOffset: -1,
    logStartOffset: -1,
    abortedTransactions,
    records: NO_RECORDS,
    sizeInBytes: 0,
    divergingEpoch: undefined,
    currentLeader: undefined,
    preferredReadReplica: -1,
    release: undefined,
    remoteLoad: undefined,
    unknownTaggedFields: undefined
  }
}

function missingCode(broker: ReadSources, entry: FetchPartition, usesTopicIds: boolean): number {
  if (!usesTopicIds) return missingTopicCode(broker, entry.topic, entry.partition)
  const topic = broker.image.topicById(entry.topicId)
  if (topic !== undefined) {
    entry.topic = topic.name
    return missingPartitionCode(broker, topic, entry.partition)
  }
  if (entry.topic === '') return ErrorCode.UNKNOWN_TOPIC_ID
  return broker.image.topic(entry.topic) === undefined
    ? ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    : ErrorCode.INCONSISTENT_TOPIC_ID
}

/**
 * True when the topic does not exist, or the reader may not read it. That can last while the client keeps asking, so a
 * fetch with other partitions waits as usual.
 */
export function isUnavailableTopic({ errorCode }: PartitionRead): boolean {
  return (
    errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION ||
    errorCode === ErrorCode.UNKNOWN_TOPIC_ID ||
    errorCode === ErrorCode.TOPIC_AUTHORIZATION_FAILED
  )
}
