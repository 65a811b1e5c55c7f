// Opens the log in a partition's folder as the last process left it. After a clean stop the files are trusted, and
// only the batches after the last index entry are read. Otherwise every segment from the recovery point on is scanned,
// its indexes are rebuilt, and the log ends before the first bad batch that no replica can repair. Batches below the
// recovery point are trusted, but checked when they are used.

import { atMost, crc32c } from '@odradek/base'
import type { FileStat } from '@odradek/world'
import { findDamageAtStart } from '../damage/detect/at-start.ts'
import type { LogOrigin } from '../damage/detect/holes.ts'
import { findLostStart, type StartOffsetEvidence } from '../damage/detect/lost-start.ts'
import { readSegmentNotes } from '../damage/segment-notes.ts'
import { parseEpochCheckpoint, parsePartitionMetadata } from '../directory/checkpoints.ts'
import type { TopicPartition } from '../directory/layout.ts'
import {
  DELETED_SUFFIX,
  INDEX_SUFFIX,
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  offsetName,
  PARTITION_METADATA,
  parseSegmentFile,
  SNAPSHOT_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX
} from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { SEGMENT_NOTES, SKIPPED_SUFFIX, TIERED_LOG_FILE } from '../directory/own-files.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import { EpochCache } from '../log/epoch-cache.ts'
import { type LogConfig, localRetention } from '../log/log-config.ts'
import { NOT_SAVED, saveEpochs } from '../log/log-flush.ts'
import { PartitionLog } from '../log/partition-log.ts'
import { addSuccessors, NO_SUCCESSORS } from '../log/removals.ts'
import { removeTieredFile } from '../log/tiered-file.ts'
import { isUsableSnapshot, loadProducers, recallUncommitted } from '../producers/producer-rebuild.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { LogFile } from '../segment/file-pool.ts'
import { Segment } from '../segment/segment.ts'
import {
  IndexBuilder,
  loadIndexes,
  rebuildIndexes,
  removeFiles,
  resumeSegment,
  unlinkIfThere
} from '../segment/segment-files.ts'
import { metadataIsDamaged, type RequiredRecords, recoverSegments } from '../segment/segment-recovery.ts'
import { loadAbortedTxns, restoreTxnIndexes } from '../segment/txn-index-files.ts'
import { finishInterruptedWork } from './interrupted-work.ts'

/** Segments of one log that are examined at a time: on a network disk each waits for a round trip. */
const STATS_MAX = 16

export interface OpenLogOptions {
  directory: LogDirectory
  path: string
  /** The folder was just created and is empty. */
  isNew?: boolean
  topicPartition: TopicPartition
  config: LogConfig
  /** The id to trust when the folder holds none. */
  topicId?: string
  wasCleanlyShutDown: boolean
  /** All data of the log is known to be on disk. Default: the value of `wasCleanlyShutDown`. */
  isOnDisk?: boolean
  /** For the metadata log of a controller. */
  required?: RequiredRecords
  hasOtherReplicas?: boolean
  /** The offset in the directory's checkpoint; 0 when there is none. */
  recoveryPoint: number
  logStartOffset: number
  /** The start offset in the copy of the checkpoint, if that is damaged or missing, or after a clean stop. */
  copiedStartOffset?: number
  highWatermark: number
  /** The log was or may have been cleaned, so a gap between segments does not mean a loss. */
  mayHaveGaps?: boolean
  /** Given for the log of a known topic, whose segments are then checked for holes. */
  holes?: LogOrigin | undefined
}

export async function openLog(options: OpenLogOptions): Promise<PartitionLog> {
  return new Loader(options).open()
}

class Loader {
  readonly options: OpenLogOptions
  readonly node: StorageNode
  readonly path: string
  readonly indexIntervalBytes: number
  readonly epochs = new EpochCache()
  readonly producers = new ProducerState()
  readonly mayHaveGaps: boolean
  readonly mustRewrite: boolean
  readonly refusesDamage: boolean
  readonly required: RequiredRecords | undefined
  readonly isOnlyReplica: boolean
  readonly isRepairable: boolean
  readonly recoveryPoint: number
  readonly highWatermark: number
  readonly skipped = new Set<number>()
  segments: Segment[] = []
  snapshots: number[] = []
  logStartOffset: number
  hasSavedEpochs = false
  #topicId: string | undefined
  /** Index files without a segment. */
  readonly #orphans: string[] = []

  constructor(options: OpenLogOptions) {
    this.options = options
    this.node = options.directory.node
    this.path = options.path
    this.indexIntervalBytes = options.config.indexIntervalBytes
    this.logStartOffset = options.logStartOffset
    this.recoveryPoint = options.recoveryPoint
    this.mayHaveGaps = options.config.isCompact || options.mayHaveGaps === true
    this.highWatermark = options.highWatermark
    this.required = options.required
    this.isOnlyReplica = options.hasOtherReplicas !== true
    this.isRepairable = !this.isOnlyReplica && options.holes !== undefined
    this.refusesDamage = options.required?.isOnlyCopy === true && options.isOnDisk === true
    this.mustRewrite = options.config.durability === 'sync' && !(options.isOnDisk ?? options.wasCleanlyShutDown)
  }

  async open(): Promise<PartitionLog> {
    const { node, options } = this
    const now = node.world.clock.now()

    // Read the directory's contents.
    const namesAtStop = options.isNew ? [] : await node.world.disk.readdir(this.path)
    const names = await finishInterruptedWork(this, namesAtStop)
    const epochFile = await this.#readSmallFiles(names)
    this.hasSavedEpochs = epochFile === 'intact'
    this.logStartOffset = this.#confirmedStart()
    await this.#findSegments(names)
    const present = new Set(names)
    const unfinished = await this.#dropUnfinishedIndexes(present)
    await this.#restoreIndexes(this.#trustedWithoutIndexes(present), unfinished)
    const savedSkips = new Set(this.skipped)

    // Find the end of the log.
    const recovered = await this.#loadSegments()
    const logEndOffset = await this.#settleEnd(recovered.logEndOffset, now)

    // Find its start.
    const firstFileOffset = this.segments[0].baseOffset
    const wasTiered = present.has(TIERED_LOG_FILE)
    if (this.isRepairable && !this.#wasInRetention(namesAtStop))
      await this.#standInForFirstSegments(epochFile, wasTiered)
    if (options.config.tier === undefined) {
      this.logStartOffset = Math.max(this.logStartOffset, this.segments[0].baseOffset)
    }

    const { version } = this.epochs
    this.epochs.truncateFromEnd(logEndOffset)
    this.epochs.truncateFromStart(this.logStartOffset)
    const log = await this.#build(logEndOffset, recovered.isClean, now)
    await this.#loadRemovals(log, names)

    // The next flush syncs the epochs even after a kill, because startup never rebuilds them below the recovery point.
    const hasOtherEpochs = this.epochs.version !== version || recovered.epochsChanged
    if (hasOtherEpochs || !recovered.isClean) log.files.syncedEpochsVersion = NOT_SAVED
    if (hasOtherEpochs) {
      log.files.epochsVersion = NOT_SAVED
      await saveEpochs(log, false)
    }
    if (wasTiered && options.holes !== undefined && !options.config.isRemoteStorageEnabled) await removeTieredFile(log)

    // Without leader epochs no offset counts as safe, because a repair could reject the correct batches forever.
    const safeOffset = this.hasSavedEpochs ? Math.min(this.recoveryPoint, this.highWatermark) : 0
    await findDamageAtStart(log, {
      origin: options.holes,
      isRepairable: this.isRepairable,
      savedSkips,
      skips: this.skipped,
      recoveryPoint: this.recoveryPoint,
      highWatermark: this.highWatermark,
      safeOffset: Math.max(safeOffset, firstFileOffset)
    })
    return log
  }

  /**
   * Apache Kafka and earlier releases do not record removals. A compacted log that they have left is assumed to lack
   * tombstones anywhere among its committed records, and to rely on all of those as successors.
   */
  async #loadRemovals(log: PartitionLog, names: readonly string[]): Promise<void> {
    const { config, holes, directory } = this.options
    const cleanerOffset = holes?.cleanerOffset ?? 0
    const hasNotes = names.includes(SEGMENT_NOTES)
    const notes = hasNotes ? await readSegmentNotes(this.node.world.disk, this.path, cleanerOffset) : undefined

    if (notes?.successors !== undefined) {
      log.state.setSuccessors(notes.successors)
    } else if (config.isCompact || cleanerOffset > 0) {
      const cleanedOffset = Math.min(Math.max(cleanerOffset, notes?.cleanedOffset ?? 0), log.logEndOffset)
      const endOffset = Math.max(log.highWatermark, cleanedOffset)
      log.state.setSuccessors(addSuccessors(NO_SUCCESSORS, endOffset, log.state.epochs))
    }

    if (notes !== undefined) {
      const noted = Math.min(notes.producerGapEndOffset ?? log.state.successors.endOffset, log.logEndOffset)
      this.producers.gapEndOffset = Math.max(this.producers.gapEndOffset, noted)
    }

    if (notes?.removals !== undefined) {
      log.state.setRemovals(notes.removals)
    } else if ((config.isCompact || cleanerOffset > 0) && log.logEndOffset > 0) {
      const endOffset = this.highWatermark > 0 ? Math.max(log.highWatermark, cleanerOffset) : log.logEndOffset
      // A new id at each startup would restart the copies of followers.
      const id = 1 + crc32c(Buffer.from(`${directory.directoryId} ${cleanerOffset}`))
      // A log gets its notes before its first removal, so only another program can have removed a tombstone.
      const isUncleaned = !hasNotes && cleanerOffset === 0 && holes?.isInherited === false
      log.state.setRemovals({ endOffset, id, ...(isUncleaned && { tombstones: { endOffset: 0, id } }) })
    }
  }

  /** Returns the log end offset, and leaves at least one segment. `foundOffset` follows the last valid batch. */
  async #settleEnd(foundOffset: number, now: number): Promise<number> {
    if (this.required !== undefined && foundOffset < this.required.endOffset) {
      throw metadataIsDamaged(this.required, `${this.path} ends at offset ${foundOffset}`)
    }

    for (const name of this.#orphans) await unlinkIfThere(this.node, `${this.path}/${name}`)
    if (this.segments.length > 0 && foundOffset < this.logStartOffset) await this.#dropAll(foundOffset)
    if (this.segments.length > 0) return foundOffset

    // An empty log gets a file unless it starts at 0, because the next startup reads its offset from that name.
    const logEndOffset = Math.max(foundOffset, this.logStartOffset)
    const segment = this.#newSegment(logEndOffset, now)
    this.segments.push(segment)
    if (logEndOffset > 0) await segment.file.create()
    return logEndOffset
  }

  /**
   * Returns the start offset from the checkpoint and its backup copy. The copy may belong to an earlier log, so it is
   * trusted only as far as this log's leader epochs confirm it.
   */
  #confirmedStart(): number {
    const { logStartOffset, copiedStartOffset: copied = 0 } = this.options
    const epochsStart = this.epochs.entries[0]?.startOffset ?? 0
    const isOutvoted = copied > 0 && copied === epochsStart && copied < logStartOffset
    if (!isOutvoted) return Math.max(logStartOffset, Math.min(copied, epochsStart))

    const message = `The start offset ${logStartOffset} of ${this.path} in the checkpoint is damaged: the log begins at ${copied}`
    this.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
    return copied
  }

  async #build(logEndOffset: number, isClean: boolean, now: number): Promise<PartitionLog> {
    const { options } = this
    this.#logLoss(logEndOffset)

    await this.#dropStraySnapshots(logEndOffset)
    const isRecovered =
      this.producers.mapEndOffset === logEndOffset && !this.producers.mayLackMarker(this.logStartOffset)
    if (isClean || !isRecovered) await loadProducers(this, this, logEndOffset)
    if (this.highWatermark > 0 && !this.isOnlyReplica) await recallUncommitted(this, this, this.highWatermark)

    const log = new PartitionLog({
      directory: options.directory,
      path: this.path,
      topicPartition: options.topicPartition,
      topicId: this.#topicId ?? this.options.topicId,
      savedTopicId: this.#topicId,
      config: options.config,
      segments: this.segments,
      epochs: this.epochs,
      producers: this.producers,
      snapshots: this.snapshots,
      logStartOffset: this.logStartOffset,
      logEndOffset,
      recoveryPoint: isClean ? logEndOffset : Math.min(options.recoveryPoint, logEndOffset),
      highWatermark: Math.max(Math.min(options.highWatermark, logEndOffset), this.logStartOffset),
      // A clean stop syncs nothing for a log without records.
      isFolderSynced: isClean && this.#topicId !== undefined && this.segments.some(({ size }) => size > 0)
    })

    this.producers.markLoaded(this.segments)
    this.producers.expire(now, this.node.producerIdExpirationMs)
    this.node.producerMemory?.onLoaded(this.producers, now - this.node.producerIdExpirationMs)
    log.updateHighWatermark(log.highWatermark)
    return log
  }

  forgetSnapshots(isForgotten: (offset: number) => boolean): void {
    this.snapshots = this.snapshots.filter((offset) => !isForgotten(offset))
  }

  /** Warns when the log is shorter than its checkpoints say, which only another program can have caused. */
  #logLoss(logEndOffset: number): void {
    const { recoveryPoint, highWatermark } = this.options
    const warn = (message: string) => this.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
    const ends = `${this.path} ends at offset ${logEndOffset}`
    const lost = 'the records in between are lost'

    if (logEndOffset < recoveryPoint) {
      warn(`${ends}, but was on disk up to ${recoveryPoint} before: ${lost}`)
    } else if (logEndOffset < highWatermark && this.isOnlyReplica) {
      warn(`${ends}, but was committed up to ${highWatermark}: ${lost}`)
    }
  }

  #newSegment(baseOffset: number, now: number): Segment {
    return new Segment(
      baseOffset,
      new LogFile(this.node.files, `${this.path}/${offsetName(baseOffset)}${LOG_SUFFIX}`, false),
      now
    )
  }

  /** Reads the topic id and the leader epochs, and returns the state of leader-epoch-checkpoint. */
  async #readSmallFiles(names: readonly string[]): Promise<StartOffsetEvidence['epochFile']> {
    const { disk, logger } = this.node.world
    if (names.includes(PARTITION_METADATA)) {
      this.#topicId = parsePartitionMetadata(await disk.readFile(`${this.path}/${PARTITION_METADATA}`))
    }

    if (!names.includes(LEADER_EPOCH_CHECKPOINT)) return 'missing'
    const path = `${this.path}/${LEADER_EPOCH_CHECKPOINT}`
    try {
      this.epochs.reset(parseEpochCheckpoint(await disk.readFile(path)))
    } catch (error) {
      if ((error as { code?: string }).code !== 'STORAGE_CHECKPOINT_MALFORMED') throw error
      // After an unclean stop, the file may not have been synced yet.
      const level = this.options.wasCleanlyShutDown ? 'WARN' : 'INFO'
      logger.log(level, 'kafka.log.UnifiedLog', `${path} is damaged; the epochs are read from the batches`, error)
    }
    return this.epochs.entries.length > 0 ? 'intact' : 'empty'
  }

  /** Lists the segments, snapshots, skips and orphaned indexes. No file is read. */
  async #findSegments(names: readonly string[]): Promise<void> {
    const { disk, logger } = this.node.world
    const files = names.map((name) => ({ name, file: parseSegmentFile(name) }))
    const bases = new Set<number>()
    for (const { file } of files) {
      if (file?.suffix === LOG_SUFFIX) bases.add(file.baseOffset)
    }

    const withTxns = new Set<number>()
    for (const { name, file } of files) {
      if (file === undefined) continue
      if (file.suffix === SNAPSHOT_SUFFIX) this.snapshots.push(file.baseOffset)
      if (file.suffix === SKIPPED_SUFFIX) this.skipped.add(file.baseOffset)
      if (file.suffix === TXN_INDEX_SUFFIX) withTxns.add(file.baseOffset)
      const isIndex =
        file.suffix === INDEX_SUFFIX || file.suffix === TIME_INDEX_SUFFIX || file.suffix === TXN_INDEX_SUFFIX
      if (isIndex && !bases.has(file.baseOffset)) this.#orphans.push(name)
    }

    const logPath = (baseOffset: number): string => `${this.path}/${offsetName(baseOffset)}${LOG_SUFFIX}`
    const stats: [baseOffset: number, stat: FileStat][] = []
    await atMost(STATS_MAX, [...bases], async (base) => stats.push([base, await disk.stat(logPath(base))]))

    for (const [baseOffset, { size, mtimeMs, isDirectory }] of stats.sort(([a], [b]) => a - b)) {
      const path = logPath(baseOffset)
      if (isDirectory) {
        logger.log('WARN', 'kafka.log.UnifiedLog', `${path} has the name of a segment but is a folder: it is ignored`)
        continue
      }
      const segment = new Segment(baseOffset, new LogFile(this.node.files, path, true), Math.floor(mtimeMs))
      segment.resumeAt(size, 0)
      segment.isSealed = true
      segment.indexState = 'unloaded'
      segment.abortedTxns = withTxns.has(baseOffset) ? undefined : []
      this.segments.push(segment)
    }

    this.snapshots.sort((a, b) => a - b)
    if (this.segments.length > 0) this.segments[this.segments.length - 1].isSealed = false
  }

  /**
   * The recovery point can reach the end of the active segment before its indexes are saved. If the log then rolls and
   * crashes, recovery skips that segment, and its index files may lack aborted transactions and the last timestamps.
   */
  async #dropUnfinishedIndexes(names: Set<string>): Promise<Segment | undefined> {
    const next = this.segments.findIndex(({ baseOffset }) => baseOffset === this.recoveryPoint)
    if (this.options.wasCleanlyShutDown || next < 1) return undefined

    const segment = this.segments[next - 1]
    const suffixes = [INDEX_SUFFIX, TIME_INDEX_SUFFIX, TXN_INDEX_SUFFIX]
    await removeFiles(this, segment, suffixes)
    for (const suffix of suffixes) names.delete(offsetName(segment.baseOffset) + suffix)
    segment.abortedTxns = []
    return segment
  }

  /** Startup replaces every index that it drops, because a later read or scrub reports missing files as damage. */
  async #restoreIndexes(withoutTxnIndex: readonly Segment[], unfinished: Segment | undefined): Promise<void> {
    if (unfinished === undefined) return restoreTxnIndexes(this, withoutTxnIndex)

    // One read of the segment serves all three indexes.
    const indexes = new IndexBuilder(this, unfinished)
    await restoreTxnIndexes(this, withoutTxnIndex, (batch, segment) => segment === unfinished && indexes.add(batch))
    await indexes.finish()
    await this.node.world.disk.syncDir(this.path)
  }

  /** The segments that have lost all their indexes, and that recovery will not read. */
  #trustedWithoutIndexes(names: ReadonlySet<string>): Segment[] {
    const count = this.options.wasCleanlyShutDown ? Infinity : Math.max(this.#segmentIndexFor(this.recoveryPoint), 0)
    const hasIndex = ({ baseOffset }: Segment): boolean =>
      [INDEX_SUFFIX, TXN_INDEX_SUFFIX].some((suffix) => names.has(offsetName(baseOffset) + suffix))
    return this.segments.slice(0, count).filter((segment) => segment.size > 0 && !hasIndex(segment))
  }

  async #loadSegments(): Promise<{ logEndOffset: number; isClean: boolean; epochsChanged: boolean }> {
    const { options, segments } = this
    if (segments.length === 0) {
      return { logEndOffset: this.logStartOffset, isClean: options.wasCleanlyShutDown, epochsChanged: false }
    }

    // Lost epochs are read from the last segment with records, also after a clean stop. A follower that does not know
    // the epoch of its last record would never notice that its log has diverged.
    const withLostEpochs = this.hasSavedEpochs ? -1 : segments.findLastIndex(({ size }) => size > 0)

    if (options.wasCleanlyShutDown && withLostEpochs < 0) {
      const logEndOffset = await this.#resumeAfterCleanStop()
      if (logEndOffset !== undefined) return { logEndOffset, isClean: true, epochsChanged: false }
    }

    const first = options.wasCleanlyShutDown
      ? segments.length - 1
      : Math.max(this.#segmentIndexFor(options.recoveryPoint), 0)
    const { version } = this.epochs
    const from = Math.min(first, withLostEpochs < 0 ? first : withLostEpochs)
    const logEndOffset = await recoverSegments(this, from)
    return { logEndOffset, isClean: false, epochsChanged: this.epochs.version !== version }
  }

  /** The end of the log, or undefined when its last segment must be recovered after all. */
  async #resumeAfterCleanStop(): Promise<number | undefined> {
    const { segments, recoveryPoint } = this
    const active = segments[segments.length - 1]
    const logEndOffset = await this.#resumeActive(active)
    for (const segment of segments) segment.isNameSynced = true

    // A clean stop leaves the recovery point at the end, so a later end comes from a damaged base offset.
    const isTooFar = recoveryPoint > active.baseOffset && (logEndOffset ?? 0) > recoveryPoint
    if (logEndOffset !== undefined && !isTooFar) return logEndOffset

    const message = `${active.file.path} has an invalid end despite a clean stop; recovering it`
    this.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
    return undefined
  }

  /** True when a crash has interrupted the retention, which can leave the leader epochs of deleted segments. */
  #wasInRetention(names: readonly string[]): boolean {
    const { ms, bytes } = localRetention(this.options.config)
    if (this.options.wasCleanlyShutDown || (ms < 0 && bytes < 0)) return false
    return names.some(
      (name) => name.endsWith(DELETED_SUFFIX) && Number.parseInt(name, 10) < this.segments[0].baseOffset
    )
  }

  /** Inserts an empty placeholder for lost leading segments, which is then detected as a hole. */
  async #standInForFirstSegments(epochFile: StartOffsetEvidence['epochFile'], wasTiered: boolean): Promise<void> {
    const [first] = this.segments
    const { wasCleanlyShutDown, holes, config, copiedStartOffset = 0 } = this.options
    const startOffset = findLostStart({
      firstSegmentOffset: first.baseOffset,
      hasRecords: this.segments.some(({ size }) => size > 0),
      hasFirstSnapshot: this.snapshots.includes(first.baseOffset),
      orphanOffset: this.#orphans.reduce((lowest, name) => Math.min(lowest, Number.parseInt(name, 10)), Infinity),
      epochFile,
      epochsOffset: this.epochs.entries[0]?.startOffset ?? Infinity,
      logStartOffset: this.logStartOffset,
      copiedStartOffset,
      recoveryPoint: this.recoveryPoint,
      wasCleanlyShutDown,
      isInherited: holes?.isInherited !== false,
      isTiered: wasTiered || config.isRemoteStorageEnabled
    })
    if (startOffset === undefined) return

    const segment = this.#newSegment(startOffset, first.lastModifiedMs)
    await segment.file.create()
    segment.seal()
    this.segments.unshift(segment)
  }

  #segmentIndexFor(offset: number): number {
    let index = this.segments.length - 1
    while (index >= 0 && this.segments[index].baseOffset > offset) index--
    return index
  }

  /** The end of the log, or undefined when the last segment must be recovered. */
  async #resumeActive(segment: Segment): Promise<number | undefined> {
    if (segment.size === 0) {
      if (!(await loadIndexes(this, segment))) await removeFiles(this, segment, [INDEX_SUFFIX, TIME_INDEX_SUFFIX])
      await removeFiles(this, segment, [TXN_INDEX_SUFFIX])
      if (!segment.isIndexLoaded) segment.indexState = 'inMemory'
      segment.abortedTxns = []
      return segment.baseOffset
    }

    if (!(await loadIndexes(this, segment))) await rebuildIndexes(this, segment)
    await loadAbortedTxns(this, this, segment)
    return resumeSegment(this, segment, segment.size)
  }

  /** Drops all segments of a log that ends before its start offset. Their records were deleted before the crash. */
  async #dropAll(logEndOffset: number): Promise<void> {
    const { logger } = this.node.world
    logger.log(
      'WARN',
      'kafka.log.UnifiedLog',
      `${this.path} ends at ${logEndOffset}, before its start ${this.logStartOffset}: dropping its segments`
    )
    for (const segment of this.segments.splice(0)) {
      await segment.file.close()
      await removeFiles(this, segment)
    }
    this.epochs.clear()
  }

  /** Keeps the snapshots of segments and the newest one; others are useful only if these are lost. */
  async #dropStraySnapshots(logEndOffset: number): Promise<void> {
    const bases = new Set(this.segments.map((segment) => segment.baseOffset))
    const inRange = this.snapshots.filter((offset) => offset <= logEndOffset && isUsableSnapshot(this, offset))
    const newest = inRange[inRange.length - 1]
    const kept = inRange.filter((offset) => offset === newest || bases.has(offset))
    for (const offset of this.snapshots) {
      if (!kept.includes(offset)) await unlinkIfThere(this.node, `${this.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`)
    }
    this.snapshots = kept
  }
}
