// Opens the log in a partition's folder as the last process left it. After a clean stop the files are trusted, and only the data after the
// last index entry is read. Otherwise every segment at or above the recovery point is scanned, its indexes are rebuilt, and the log ends
// before the first bad batch that no replica can repair. Data below the recovery point is trusted, but checked when it is used.

import { atMost } from '@odradek/base'
import type { FileStat } from '@odradek/world'
import { findDamageAtStart } from '../damage/detect/at-start.ts'
import type { LogOrigin } from '../damage/detect/holes.ts'
import { findLostStart, type StartOffsetEvidence } from '../damage/detect/lost-start.ts'
import { parseEpochCheckpoint, parsePartitionMetadata } from '../directory/checkpoints.ts'
import type { TopicPartition } from '../directory/layout.ts'
import {
  CLEANED_SUFFIX,
  DELETED_SUFFIX,
  INDEX_SUFFIX,
  LEADER_EPOCH_CHECKPOINT,
  LOG_SUFFIX,
  offsetName,
  PARTITION_METADATA,
  parseSegmentFile,
  SEGMENT_SUFFIXES,
  SNAPSHOT_SUFFIX,
  SWAP_SUFFIX,
  TEMPORARY_SUFFIX,
  TIME_INDEX_SUFFIX,
  TXN_INDEX_SUFFIX
} from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { CHECKED_DIRECTORIES, SKIPPED_SUFFIX } from '../directory/own-files.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import { EpochCache } from '../log/epoch-cache.ts'
import { type LogConfig, localRetention } from '../log/log-config.ts'
import { NOT_SAVED, saveEpochs } from '../log/log-flush.ts'
import { PartitionLog } from '../log/partition-log.ts'
import { loadProducers, recallUncommitted } from '../producers/producer-rebuild.ts'
import { ProducerState } from '../producers/producer-state.ts'
import { LogFile } from '../segment/file-pool.ts'
import { Segment } from '../segment/segment.ts'
import { loadIndexes, rebuildIndexes, removeFiles, resumeSegment, unlinkIfThere } from '../segment/segment-files.ts'
import { metadataIsDamaged, type RequiredRecords, recoverSegments } from '../segment/segment-recovery.ts'
import { loadAbortedTxns, restoreTxnIndexes } from '../segment/txn-index-files.ts'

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
    const { node } = this
    const now = node.world.clock.now()
    let names = this.options.isNew ? [] : await node.world.disk.readdir(this.path)
    const deleted = names.filter((name) => name.endsWith(DELETED_SUFFIX))
    if (names.some((name) => isGarbage(name) || name.endsWith(SWAP_SUFFIX))) {
      names = await this.#finishInterrupted(names)
    }
    await this.#readSmallFiles(names)
    this.logStartOffset = this.#confirmedStart()
    await this.#findSegments(names)
    await restoreTxnIndexes(this, this.#trustedWithoutIndexes(new Set(names)))
    const knownSkips = new Set(this.skipped)
    const lacksEpochs = this.epochs.entries.length === 0
    this.hasSavedEpochs = !lacksEpochs
    // Without the leader epochs a repair may refuse the right batches, and must not wait for them for ever.
    const safeOffset = lacksEpochs ? 0 : Math.min(this.recoveryPoint, this.highWatermark)
    const recovered = await this.#loadSegments()
    let { logEndOffset } = recovered
    if (this.required !== undefined && logEndOffset < this.required.endOffset)
      throw metadataIsDamaged(this.required, `${this.path} ends at offset ${logEndOffset}`)
    for (const name of this.#orphans) await unlinkIfThere(node, `${this.path}/${name}`)
    if (this.segments.length > 0 && logEndOffset < this.logStartOffset) await this.#dropAll(logEndOffset)
    if (this.segments.length === 0) {
      logEndOffset = Math.max(logEndOffset, this.logStartOffset)
      const segment = this.#newSegment(logEndOffset, now)
      this.segments.push(segment)
      // the next start reads the offset from the name of this file
      if (logEndOffset > 0) await segment.file.create()
    }
    const { holes } = this.options
    const foundStart = this.segments[0].baseOffset
    const epochFile = !lacksEpochs ? 'intact' : names.includes(LEADER_EPOCH_CHECKPOINT) ? 'empty' : 'missing'
    if (this.isRepairable && !this.#wasInRetention(deleted)) await this.#standInForFirstSegments(epochFile)
    if (this.options.config.tier === undefined)
      this.logStartOffset = Math.max(this.logStartOffset, this.segments[0].baseOffset)
    const { version } = this.epochs
    this.epochs.truncateFromEnd(logEndOffset)
    this.epochs.truncateFromStart(this.logStartOffset)
    const log = await this.#build(logEndOffset, recovered.isClean, now)
    const hasOtherEpochs = this.epochs.version !== version || recovered.epochsChanged
    // A killed process may have left the file without a sync, and no start reads the epochs below the recovery point from the batches.
    if (hasOtherEpochs || !recovered.isClean) log.files.syncedEpochsVersion = NOT_SAVED
    if (hasOtherEpochs) {
      log.files.epochsVersion = NOT_SAVED
      await saveEpochs(log, false)
    }
    await findDamageAtStart(log, {
      origin: holes,
      isRepairable: this.isRepairable,
      savedSkips: knownSkips,
      skips: this.skipped,
      recoveryPoint: this.recoveryPoint,
      highWatermark: this.highWatermark,
      safeOffset: Math.max(safeOffset, foundStart)
    })
    return log
  }

  /** The copy may be that of an earlier log, so it counts only as far as the leader epochs of this one confirm it. */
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
    if (isClean || this.producers.mapEndOffset !== logEndOffset) await loadProducers(this, this, logEndOffset)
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
      isFolderSynced: isClean && this.#topicId !== undefined
    })
    this.producers.expire(now, this.node.producerIdExpirationMs)
    this.producers.markLoaded()
    log.updateHighWatermark(log.highWatermark)
    return log
  }

  forgetSnapshots(isForgotten: (offset: number) => boolean): void {
    this.snapshots = this.snapshots.filter((offset) => !isForgotten(offset))
  }

  /** Reports that another program has removed files of the log. Nothing can be restored, but an operator has to know. */
  #logLoss(logEndOffset: number): void {
    const { recoveryPoint, highWatermark } = this.options
    const warn = (message: string) => this.node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
    if (logEndOffset < recoveryPoint)
      warn(
        `${this.path} ends at offset ${logEndOffset}, but was on disk up to ${recoveryPoint} before: the records in between are lost`
      )
    else if (logEndOffset < highWatermark && this.isOnlyReplica)
      warn(
        `${this.path} ends at offset ${logEndOffset}, but was committed up to ${highWatermark}: the records in between are lost`
      )
  }

  #newSegment(baseOffset: number, now: number): Segment {
    return new Segment(
      baseOffset,
      new LogFile(this.node.files, `${this.path}/${offsetName(baseOffset)}${LOG_SUFFIX}`, false),
      now
    )
  }

  /**
   * Completes interrupted deletions, cleanings and writes. `.deleted`, `.cleaned` and `.tmp` files are removed; a `.swap` file is complete
   * and replaces the segments between its first and last offset, unless a `.cleaned` of the same or an earlier segment shows that the swap
   * had not begun.
   */
  async #finishInterrupted(names: string[]): Promise<string[]> {
    const { disk } = this.node.world
    const cleaned = names
      .filter((name) => name.endsWith(CLEANED_SUFFIX))
      .map((name) => parseSegmentFile(name)?.baseOffset ?? 0)
    const firstCleaned = cleaned.length === 0 ? Number.POSITIVE_INFINITY : Math.min(...cleaned)
    const swaps: string[] = []
    for (const name of names) {
      const file = parseSegmentFile(name)
      if (name.endsWith(SWAP_SUFFIX) && file !== undefined && file.baseOffset < firstCleaned) swaps.push(name)
      else if (name.endsWith(SWAP_SUFFIX)) await disk.unlink(`${this.path}/${name}`)
    }
    // The `.cleaned` files go last, because without them the next start would take the remaining `.swap` files for valid.
    for (const name of names.filter(isGarbage)) await disk.unlink(`${this.path}/${name}`)
    if (swaps.length > 0) await this.#finishSwap(names, swaps)
    return disk.readdir(this.path)
  }

  async #finishSwap(names: string[], swaps: string[]): Promise<void> {
    const { disk } = this.node.world
    let first = Number.POSITIVE_INFINITY
    let end = 0
    for (const name of swaps.filter((swap) => swap.endsWith(LOG_SUFFIX + SWAP_SUFFIX))) {
      const { baseOffset } = parseSegmentFile(name)!
      const path = `${this.path}/${name}`
      const { size } = await disk.stat(path)
      const segment = new Segment(baseOffset, new LogFile(this.node.files, path, true), 0)
      const next = await resumeSegment(this, segment, size)
      await segment.file.close()
      first = Math.min(first, baseOffset)
      end = Math.max(end, next ?? baseOffset)
    }
    for (const name of names) {
      const file = parseSegmentFile(name)
      if (file === undefined || !(SEGMENT_SUFFIXES as readonly string[]).includes(file.suffix)) continue
      if (file.baseOffset >= first && file.baseOffset < end) await unlinkIfThere(this.node, `${this.path}/${name}`)
    }
    for (const name of swaps)
      await disk.rename(`${this.path}/${name}`, `${this.path}/${name.slice(0, -SWAP_SUFFIX.length)}`)
  }

  async #readSmallFiles(names: readonly string[]): Promise<void> {
    const { disk, logger } = this.node.world
    if (names.includes(PARTITION_METADATA))
      this.#topicId = parsePartitionMetadata(await disk.readFile(`${this.path}/${PARTITION_METADATA}`))
    if (!names.includes(LEADER_EPOCH_CHECKPOINT)) return
    try {
      this.epochs.reset(parseEpochCheckpoint(await disk.readFile(`${this.path}/${LEADER_EPOCH_CHECKPOINT}`)))
    } catch (error) {
      if ((error as { code?: string }).code !== 'STORAGE_CHECKPOINT_MALFORMED') throw error
      logger.log(
        'WARN',
        'kafka.log.UnifiedLog',
        `${this.path}/${LEADER_EPOCH_CHECKPOINT} is damaged; the epochs are read from the batches`,
        error
      )
    }
  }

  async #findSegments(names: readonly string[]): Promise<void> {
    const { disk, logger } = this.node.world
    const files = names.map((name) => ({ name, file: parseSegmentFile(name) }))
    const bases = new Set<number>()
    for (const { file } of files) if (file?.suffix === LOG_SUFFIX) bases.add(file.baseOffset)
    for (const { name, file } of files) {
      if (file === undefined) continue
      if (file.suffix === SNAPSHOT_SUFFIX) this.snapshots.push(file.baseOffset)
      if (file.suffix === SKIPPED_SUFFIX) this.skipped.add(file.baseOffset)
      const isIndex =
        file.suffix === INDEX_SUFFIX || file.suffix === TIME_INDEX_SUFFIX || file.suffix === TXN_INDEX_SUFFIX
      if (isIndex && !bases.has(file.baseOffset)) this.#orphans.push(name)
    }
    const withTxns = new Set(
      files.filter(({ file }) => file?.suffix === TXN_INDEX_SUFFIX).map(({ file }) => file!.baseOffset)
    )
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

  /** Recovery builds the indexes of the other segments. */
  #trustedWithoutIndexes(names: ReadonlySet<string>): Segment[] {
    const count = this.options.wasCleanlyShutDown ? Infinity : Math.max(this.#segmentIndexFor(this.recoveryPoint), 0)
    const hasIndex = ({ baseOffset }: Segment): boolean =>
      [INDEX_SUFFIX, TXN_INDEX_SUFFIX].some((suffix) => names.has(offsetName(baseOffset) + suffix))
    return this.segments.slice(0, count).filter((segment) => segment.size > 0 && !hasIndex(segment))
  }

  async #loadSegments(): Promise<{ logEndOffset: number; isClean: boolean; epochsChanged: boolean }> {
    const { options, segments } = this
    if (segments.length === 0)
      return { logEndOffset: this.logStartOffset, isClean: this.options.wasCleanlyShutDown, epochsChanged: false }
    // A follower that does not know the epoch of its last record would never notice that its log has diverged.
    const withLostEpochs = this.epochs.entries.length === 0 ? segments.findLastIndex(({ size }) => size > 0) : -1
    const first = options.wasCleanlyShutDown
      ? segments.length - 1
      : Math.max(this.#segmentIndexFor(options.recoveryPoint), 0)
    if (options.wasCleanlyShutDown && withLostEpochs < 0) {
      const active = segments[segments.length - 1]
      const logEndOffset = await this.#resumeActive(active)
      for (const segment of segments) segment.isNameSynced = true
      // A clean stop leaves the recovery point at the end, so a later end comes from a damaged base offset.
      const isTooFar = options.recoveryPoint > active.baseOffset && (logEndOffset ?? 0) > options.recoveryPoint
      if (logEndOffset !== undefined && !isTooFar) return { logEndOffset, isClean: true, epochsChanged: false }
      this.node.world.logger.log(
        'WARN',
        'kafka.log.UnifiedLog',
        `${active.file.path} has an invalid end despite a clean stop; recovering it`
      )
    }
    const { version } = this.epochs
    const from = Math.min(first, withLostEpochs < 0 ? first : withLostEpochs)
    const logEndOffset = await recoverSegments(this, from)
    return { logEndOffset, isClean: false, epochsChanged: this.epochs.version !== version }
  }

  /** A crash during retention can leave the leader epochs of deleted segments. */
  #wasInRetention(deletedNames: readonly string[]): boolean {
    const { ms, bytes } = localRetention(this.options.config)
    if (this.options.wasCleanlyShutDown || (ms < 0 && bytes < 0)) return false
    return deletedNames.some((name) => Number.parseInt(name, 10) < this.segments[0].baseOffset)
  }

  /** Puts an empty segment in the place of first segments that are lost, which is then found as a hole. */
  async #standInForFirstSegments(epochFile: StartOffsetEvidence['epochFile']): Promise<void> {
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
      isTiered: config.isRemoteStorageEnabled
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

  /** Drops all segments of a log that ends before its start offset: their records were already deleted before the crash. */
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
    const inRange = this.snapshots.filter((offset) => offset <= logEndOffset && offset > this.logStartOffset)
    const newest = inRange[inRange.length - 1]
    const kept = inRange.filter((offset) => offset === newest || bases.has(offset))
    for (const offset of this.snapshots) {
      if (!kept.includes(offset)) await unlinkIfThere(this.node, `${this.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`)
    }
    this.snapshots = kept
  }
}

/** A temporary file of a segment. Other `.tmp` files always have the same name and are overwritten. */
function isGarbage(name: string): boolean {
  if (name === CHECKED_DIRECTORIES) return false
  const isTemporary = name.endsWith(TEMPORARY_SUFFIX) && parseSegmentFile(name) !== undefined
  return isTemporary || name.endsWith(DELETED_SUFFIX) || name.endsWith(CLEANED_SUFFIX)
}
