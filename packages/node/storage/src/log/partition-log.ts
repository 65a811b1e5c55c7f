// The log of one partition. `append` checks the records, assigns offsets, patches the bytes in place, updates the state
// and queues the bytes. The writer writes them to the file, and `onWritten` tells the replica which records may be
// acknowledged. Reads below `writtenOffset` come from the tail cache as a plain value, or from the file as a promise.
//
// One owner: the event loop of the node. Maintenance that takes several turns (flush, truncation, deletion, cleaning,
// close) runs one after the other in `runTask`. A log in a failed directory refuses everything until the next startup.

import { assert, OdradekError, type Semaphore, SerialQueue, type Uuid } from '@odradek/base'
import type { RecordBatch, RecordError, RecordsConfig, ValidatedRecords } from '@odradek/protocol'
import { ErrorCode } from '@odradek/protocol'
import { LogDamage } from '../damage/log-damage.ts'
import type { EpochEntry } from '../directory/checkpoints.ts'
import { isCheckpointed } from '../directory/directory-files.ts'
import type { Journal, UnsyncedRecords } from '../directory/journal.ts'
import type { TopicPartition } from '../directory/layout.ts'
import { LOG_SUFFIX, offsetName, partitionName } from '../directory/layout.ts'
import type { CheckpointedOffsets, DirectoryLog, LogDirectory, LogStatus } from '../directory/log-directory.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import type { ProducerStateEntry } from '../producers/producer-snapshot.ts'
import { LogFile } from '../segment/file-pool.ts'
import { Segment } from '../segment/segment.ts'
import type { AbortedTxn } from '../segment/txn-index.ts'
import { checkProducer } from './check-producer.ts'
import type { LogConfig } from './log-config.ts'
import { toRecordsConfig } from './log-config.ts'
import {
  closeLog,
  completeActiveFiles,
  flushLog,
  hasEarlierEpochs,
  needsOnlySegmentSync,
  saveEpochs,
  saveProducerSnapshot,
  syncSegment
} from './log-flush.ts'
import {
  collectUnsynced,
  JOURNALED_BYTES_MAX,
  lacksNames,
  prepareForJournal,
  removeJournalMarker,
  usesJournal
} from './log-journal.ts'
import { abortedTransactions, findOffsetForTimestamp, findOffsetOfMaxTimestamp } from './log-lookup.ts'
import { LogReader } from './log-reader.ts'
import type { LogStateView } from './log-state.ts'
import { LogState } from './log-state.ts'
import type { LogHistory } from './log-tier.ts'
import { removeSegment, truncateFully, truncateLog } from './log-truncate.ts'
import type { AppendOptions, AppendResult, LogListener, PartitionLogState } from './log-types.ts'
import { refusedAppend, repeatedAppend } from './log-types.ts'
import type { WriterOwner } from './log-writer.ts'
import { LogWriter } from './log-writer.ts'
import type { OpenLog, SmallFiles } from './open-log.ts'
import type { ReadOptions, ReadResult, RemoteRecords, TimestampAndOffset } from './read-types.ts'
import type { RecordsLoan } from './records-loan.ts'
import type { CompactionRecord } from './removals.ts'
import { drawRollJitter, isOffsetTooFar, shouldRoll } from './roll-policy.ts'
import { LogTail } from './tail-cache.ts'
import { validateAppend } from './validate-append.ts'

/** The owner of a writer that no log uses. */
const DETACHED: WriterOwner = {
  beforeFirstWrite: () => undefined,
  onChunkWritten: () => undefined,
  onWriteFailed: () => undefined
}

const NO_ERRORS: readonly RecordError[] = []

export class PartitionLog implements OpenLog, DirectoryLog {
  readonly topicPartition: TopicPartition
  /** `topic-partition` */
  readonly name: string
  topicId: Uuid | undefined
  directory: LogDirectory
  path: string
  config: LogConfig
  #recordsConfig: RecordsConfig
  readonly state: LogStateView
  /** The last written content of the small files beside the segments. */
  readonly files: SmallFiles
  readonly tail: LogTail
  readonly damage: LogDamage = new LogDamage(this)
  writer: LogWriter
  /** True while a copy receives its last records before it replaces the log's files. No task may begin then. */
  isAboutToMove = false
  /** How long the cleaner keeps tombstones and markers beyond their delete horizon, for a replica that lacks them. */
  removalHoldMs = (): number => 0
  /** Returns the offset from which retention keeps all records, because they wait for their delivery. */
  retainedFrom: (() => number) | undefined
  /** Set by the broker while the log is tiered. */
  remote: RemoteRecords | undefined
  /** The folder is being renamed; operations that cannot open a file in the meantime are repeated afterwards. */
  #moving: Promise<void> | undefined
  readonly #reader: LogReader
  #listener: LogListener | undefined
  #announced = 0
  #rollJitterMs = 0
  #isFlushQueued = false
  #completion: Promise<void> | undefined
  #unfinishedTruncation: (() => Promise<void>) | undefined
  status: LogStatus = 'open'
  readonly #tasks = new SerialQueue()
  /** The unfinished calls of `runTask`. The log does not use the journal during them. */
  #taskCount = 0

  constructor(loaded: PartitionLogState) {
    const { directory } = loaded
    const { world } = directory.node

    this.topicPartition = loaded.topicPartition
    this.name = partitionName(loaded.topicPartition.topic, loaded.topicPartition.partition)
    this.topicId = loaded.topicId
    this.directory = directory
    this.path = loaded.path
    this.config = loaded.config
    this.#recordsConfig = toRecordsConfig(loaded.config)

    this.state = new LogState(loaded, () => this.#onFilesMoved())
    this.state.setTiered(loaded.config.tier !== undefined)
    this.files = {
      topicId: loaded.savedTopicId,
      epochsVersion: loaded.epochs.version,
      syncedEpochsVersion: loaded.epochs.version,
      hasStartMoved: false,
      isFolderSynced: loaded.isFolderSynced,
      hasJournalMarker: false,
      flushedMs: world.clock.monotonicMs()
    }

    this.tail = new LogTail(directory.node.tail, (offset) => offset <= this.state.writtenOffset)
    this.writer = new LogWriter(world.timers, this, loaded.logEndOffset)
    this.#reader = new LogReader(this)
    this.#announced = this.ackOffset
    this.#rollJitterMs = drawRollJitter(this.config, this.node.world.random)

    directory.logs.add(this)
    // Records that a crash left in the page cache may be acknowledged only after a sync.
    if (this.ackOffset < this.logEndOffset) this.#flushSoon()
  }

  get node(): StorageNode {
    return this.directory.node
  }

  get indexIntervalBytes(): number {
    return this.config.indexIntervalBytes
  }

  get logStartOffset(): number {
    return this.state.logStartOffset
  }

  get localLogStartOffset(): number {
    return this.state.localLogStartOffset
  }

  get logEndOffset(): number {
    return this.state.logEndOffset
  }

  get highWatermark(): number {
    return this.state.highWatermark
  }

  get lastStableOffset(): number {
    return this.state.lastStableOffset
  }

  /** The offset up to which appends may be acknowledged. */
  get ackOffset(): number {
    return this.acksAfterSync ? this.state.syncedOffset : this.state.writtenOffset
  }

  /** Kafka syncs within the append when flush.messages is 1: the acknowledgement follows the sync. */
  get acksAfterSync(): boolean {
    return this.config.durability === 'sync' || this.config.flushMessages <= 1
  }

  get latestEpoch(): number {
    return this.state.epochs.latestEpoch
  }

  get leaderEpochs(): readonly EpochEntry[] {
    return this.state.epochs.entries
  }

  get sizeInBytes(): number {
    return this.state.sizeInBytes
  }

  get recordsConfig(): RecordsConfig {
    return this.#recordsConfig
  }

  get isWritable(): boolean {
    return this.status === 'open' && this.directory.state === 'online'
  }

  get isClosed(): boolean {
    return this.status === 'closed'
  }

  setListener(listener: LogListener | undefined): void {
    this.#listener = listener
  }

  // ---- appending

  /** Appends the records, or refuses them. All checks come first, so a refusal changes nothing. */
  append(records: Buffer, options: AppendOptions): AppendResult {
    const { origin, now } = options
    const isReplication = origin === 'replication'

    const obstacle = this.#findObstacle(origin)
    if (obstacle !== undefined) return this.#refusal(ErrorCode.KAFKA_STORAGE_ERROR, obstacle)

    // Check the batches, and give them their offsets.
    const checked = validateAppend(this, records, options)
    const validated =
      checked.errorCode === ErrorCode.NONE && options.rewrite !== undefined ? options.rewrite(checked) : checked
    if (validated.errorCode !== ErrorCode.NONE) {
      return this.#refusal(validated.errorCode, validated.message, validated.recordErrors)
    }
    const { batches } = validated
    if (batches.length === 0) return this.#refusal(ErrorCode.NONE, null)

    // Check that they fit into one segment. The batches of a leader are spread over several.
    const bytes = validated.records.length
    const lastOffset = batches[batches.length - 1].lastOffset
    const coming = { bytes, lastOffset, maxTimestamp: validated.maxTimestampMs, now }
    const mayRoll = !this.isAboutToMove
    const mustRoll = mayRoll && shouldRoll(this.state.activeSegment, this.config, this.#rollJitterMs, coming)
    const exceedsSegment = bytes > this.config.segmentBytes
    if (isReplication && batches.length > 1 && mayRoll && (mustRoll || exceedsSegment)) {
      return this.#appendEach(batches, options)
    }
    if (exceedsSegment && !isReplication) {
      const message = `Message batch size is ${bytes} bytes in append, which exceeds the segment size of ${this.config.segmentBytes}`
      return this.#refusal(ErrorCode.RECORD_LIST_TOO_LARGE, message)
    }

    // Check the producer of the client's batch, around which a rewrite has put control batches.
    const firstOfResult = (options.rewrite && batches.find(({ isControl }) => !isControl)) ?? batches[0]
    if (!isReplication && firstOfResult.producerId >= 0) {
      const duplicate = origin === 'client' ? this.state.producers.findDuplicate(firstOfResult) : undefined
      if (duplicate !== undefined) return repeatedAppend(duplicate, this.logStartOffset)

      const rejection = checkProducer(this, checked.batches, options)
      if (rejection !== undefined) return this.#refusal(rejection.errorCode, rejection.message)
    }

    // Nothing fails from here on.
    if (isReplication) this.damage.countCopiedGaps(batches)
    if (options.isBacklog) this.state.producers.undatedEndOffset = lastOffset + 1
    if (mustRoll) {
      const isTooFar = isOffsetTooFar(this.state.activeSegment, lastOffset)
      this.roll(now, isTooFar ? batches[0].baseOffset : this.logEndOffset)
    }

    const { activeSegment } = this.state
    if (activeSegment.size === 0) activeSegment.firstWriteMs = options.isBacklog ? undefined : now

    const result: AppendResult = {
      errorCode: ErrorCode.NONE,
      message: null,
      recordErrors: NO_ERRORS,
      baseOffset: firstOfResult.baseOffset,
      lastOffset,
      logAppendTimeMs: validated.logAppendTimeMs,
      logStartOffset: this.logStartOffset,
      duplicate: false
    }
    const isInCallersMemory = validated.records === records || validated.records.buffer === records.buffer
    const isRewritten = validated.records !== checked.records
    this.#take(validated, now, isInCallersMemory || isRewritten ? options.loan : undefined)
    if (origin !== 'raft') this.directory.spend(bytes)
    return result
  }

  /** Returns the reason why the log currently rejects records from `origin`, or undefined if it accepts them. */
  #findObstacle(origin: AppendOptions['origin']): string | undefined {
    const { directory } = this

    // The metadata may use the reserve of a full directory, because the node could not continue without it.
    const usesReserve = origin === 'raft' && this.status === 'open' && directory.state === 'readOnly'
    if (!this.isWritable && !usesReserve)
      return `log directory ${directory.path} accepts no records (${directory.state})`

    const isPermitted = this.damage.permits(origin === 'replication' ? 'replicate' : 'append')
    return isPermitted ? undefined : `${this.name} accepts no records until it is repaired`
  }

  /**
   * Appends a leader's batches one by one, so that segments can roll between them. An error in the middle is returned
   * with the offsets of the batches before it, which were appended.
   */
  #appendEach(batches: readonly RecordBatch[], options: AppendOptions): AppendResult {
    const first = this.append(batches[0].bytes(), options)
    if (first.errorCode !== ErrorCode.NONE) return first

    let { lastOffset } = first
    for (const batch of batches.slice(1)) {
      const result = this.append(batch.bytes(), options)
      if (result.errorCode !== ErrorCode.NONE) return { ...result, baseOffset: first.baseOffset, lastOffset }
      lastOffset = result.lastOffset
    }
    return { ...first, lastOffset }
  }

  /** Updates the state for the batches and queues their bytes. It must not fail. */
  #take(validated: ValidatedRecords, now: number, loan: RecordsLoan | undefined): void {
    const { state } = this
    const { batches } = validated
    const segment = state.activeSegment
    const position = segment.size

    const epochsVersion = state.epochs.version
    const producerCount = state.producers.size
    state.append(batches, this.config.indexIntervalBytes, now)
    const newProducers = state.producers.size - producerCount
    if (newProducers > 0) this.node.producerMemory?.onAdded(newProducers, now)
    if (state.epochs.version !== epochsVersion) this.#saveEpochsSoon()

    // Lent bytes bypass the tail cache, unless the journal or the last step of a move takes them from there.
    const isJournaled = usesJournal(this)
    const isNeeded = this.writer.isPaused || (isJournaled && validated.records.length <= JOURNALED_BYTES_MAX)
    const isLent = loan !== undefined && !isNeeded && this.tail.skips(this.node.world.clock)
    const bytes = isLent
      ? validated.records
      : this.tail.push(validated.records, batches[0].baseOffset, state.logEndOffset)
    if (isJournaled) this.directory.journal.request(this)
    this.writer.enqueue(segment, position, bytes, state.logEndOffset, isLent ? loan : undefined)
    if (segment.wantsSpill) void this.completeActiveFiles()
  }

  #refusal(errorCode: number, message: string | null, recordErrors: readonly RecordError[] = NO_ERRORS): AppendResult {
    return refusedAppend(errorCode, message, recordErrors, this.logStartOffset)
  }

  // ---- segments

  /**
   * Starts a new segment at the log end offset, or at `baseOffset` if the leader's next batch would overflow the
   * index's relative offsets. The old segment's files are completed and synced in the background.
   */
  roll(now: number, baseOffset = this.logEndOffset): void {
    const { state } = this
    const sealed = state.activeSegment
    if (baseOffset === sealed.baseOffset) return

    const offset = state.logEndOffset
    const next = this.newSegment(baseOffset, now)
    this.#rollJitterMs = drawRollJitter(this.config, this.node.world.random)
    if (sealed.size === 0) {
      state.replaceFiles(state.segments.length - 1, 1, next)
      this.#inBackground(() => removeSegment(this, sealed))
      return
    }

    sealed.seal()
    const snapshot = this.#snapshotForRoll()
    state.addSegment(next)
    this.#runBesideJournal(async () => {
      // A log whose writes are slow must not hold up the maintenance of the others.
      await this.writer.whenWritten(Math.min(offset, this.logEndOffset))
      await this.#within(this.directory.maintenance, async () => {
        if (snapshot) await saveProducerSnapshot(this, baseOffset, snapshot)
        await flushLog(this, offset)
        if (this.damage.needsNotes) await this.damage.saveNotes({ sync: false })
      })
    }).catch(() => undefined)
  }

  newSegment(baseOffset: number, now: number): Segment {
    return new Segment(
      baseOffset,
      new LogFile(this.directory.node.files, `${this.path}/${offsetName(baseOffset)}${LOG_SUFFIX}`, false),
      now
    )
  }

  #snapshotForRoll(): Buffer | undefined {
    const { producers } = this.state
    if (producers.mapEndOffset <= producers.snapshotOffset) return undefined
    producers.snapshotOffset = producers.mapEndOffset
    return producers.snapshot()
  }

  /** Tells whether files of the log were moved since `generation`, so that a failed open can be retried. */
  async hasMovedSince(generation: number): Promise<boolean> {
    await this.#moving?.catch(() => undefined)
    return generation !== this.state.generation
  }

  /**
   * Takes over the files of `future`, a copy of this log in another directory that has all its data (at least in
   * memory), and releases the current files. The switch is synchronous, so appends and reads are unaffected.
   */
  adopt(future: PartitionLog, cleanedOffset: number): void {
    const { writer } = this
    writer.owner = DETACHED
    void writer.stop(new Error('the log moved'))
    this.directory.journal.erase(this)
    this.directory.logs.delete(this)
    future.directory.logs.delete(future)
    this.directory = future.directory
    this.directory.logs.add(this)
    this.path = future.path
    this.writer = future.writer
    this.writer.owner = this
    this.files.isFolderSynced = future.files.isFolderSynced
    this.files.hasJournalMarker = false
    this.files.epochsVersion = -1
    this.files.syncedEpochsVersion = -1
    future.status = 'closed'
    this.state.adopt(future.state, cleanedOffset)
  }

  /** Renames the log's folder while the writer pauses. */
  async moveFolder(path: string): Promise<void> {
    this.#moving = this.node.files.rename(this.path, path).then(() => {
      this.path = path
      for (const segment of this.state.segments) segment.file.path = segment.path(path, LOG_SUFFIX)
      this.state.filesMoved()
    })
    await this.#moving
    this.#moving = undefined
  }

  // ---- reading

  read(offset: number, options: ReadOptions): ReadResult | Promise<ReadResult> {
    return this.#reader.read(offset, options)
  }

  /** Aborted transactions that a read_committed reader of [from, to) must know. */
  abortedTransactions(from: number, to: number): AbortedTxn[] | Promise<AbortedTxn[]> {
    return abortedTransactions(this, from, to)
  }

  /** The first record at or after `timestamp`; undefined when there is none. */
  offsetForTimestamp(timestamp: number): Promise<TimestampAndOffset | undefined> {
    return findOffsetForTimestamp(this, timestamp)
  }

  /** The first record with the largest timestamp; undefined in an empty log. */
  offsetOfMaxTimestamp(): Promise<TimestampAndOffset | undefined> {
    return findOffsetOfMaxTimestamp(this)
  }

  // ---- offsets and epochs

  /** Sets the high watermark, limited to the log. Returns the new value. */
  updateHighWatermark(offset: number): number {
    if (this.state.moveHighWatermark(offset)) this.directory.haveHighWatermarksMoved = true
    return this.state.highWatermark
  }

  endOffsetForEpoch(epoch: number): { epoch: number; endOffset: number } {
    return this.state.epochs.endOffsetFor(epoch, this.logEndOffset)
  }

  /** Starts a leader epoch at `startOffset` (a new leader uses the log's end). */
  assignEpoch(epoch: number, startOffset: number): void {
    this.#changeEpochs(() => this.state.epochs.assign(epoch, startOffset))
  }

  /** Changes the epoch cache; leader-epoch-checkpoint is written in the background. */
  #changeEpochs(change: () => void): void {
    const { epochs } = this.state
    const { version } = epochs
    change()
    if (epochs.version !== version) this.#saveEpochsSoon()
  }

  /** A log waits for its turn to sync outside its tasks, so that its flushes and truncations do not wait too. */
  #saveEpochsSoon(): void {
    const save = async (): Promise<void> => {
      if (!this.isAboutToMove) await this.#runBesideJournal(() => saveEpochs(this, false)).catch(() => undefined)
    }
    void (hasEarlierEpochs(this) && this.config.tier === undefined
      ? this.#within(this.directory.epochSyncs, save)
      : save())
  }

  /** Restores the epochs of remote records after leader-epoch-checkpoint was lost. */
  prependEpochs(earlier: readonly EpochEntry[]): void {
    const knownFrom = this.leaderEpochs.at(0)?.startOffset ?? this.logEndOffset
    this.replaceEpochs([...earlier.filter(({ startOffset }) => startOffset < knownFrom), ...this.leaderEpochs])
  }

  replaceEpochs(entries: readonly EpochEntry[]): void {
    this.#changeEpochs(() => {
      this.state.epochs.reset(entries)
      this.state.epochs.truncateFromStart(this.logStartOffset)
    })
  }

  /** DeleteRecords: makes everything below `offset` unreadable. False when it is beyond the high watermark. */
  advanceLogStartOffset(offset: number): boolean {
    if (offset > this.highWatermark) return false
    if (offset <= this.logStartOffset) return true
    this.files.hasStartMoved = true
    this.moveLogStart(offset)
    return true
  }

  /** Retention has deleted, or is about to delete, the records below `offset`. */
  moveLogStart(offset: number): void {
    const { highWatermark } = this
    if (this.config.tier !== undefined) this.files.hasStartMoved = true
    this.#changeEpochs(() => this.state.moveStart(offset))
    if (highWatermark !== this.highWatermark) this.directory.haveHighWatermarksMoved = true
  }

  activeProducers(): readonly ProducerStateEntry[] {
    return [...this.state.producers.entries]
  }

  // ---- maintenance

  updateConfig(config: LogConfig): void {
    this.config = config
    this.#recordsConfig = toRecordsConfig(config)
    // Tiered storage can be switched off only together with the deletion of the remote records.
    if (config.tier === undefined && this.logStartOffset < this.localLogStartOffset)
      this.moveLogStart(this.localLogStartOffset)
    this.state.setTiered(config.tier !== undefined)

    // The durability may have changed.
    this.#announced = Math.min(this.#announced, this.ackOffset)
    this.#announce(this.ackOffset)
    this.#requestSync()
  }

  /** Resolves when everything appended so far is on disk, with the recovery point after it. */
  flush(): Promise<void> {
    const offset = this.logEndOffset
    return this.#runBesideJournal(() => flushLog(this, offset))
  }

  /** Drops everything at or after `offset`. Appends are refused until it resolves. */
  truncateTo(offset: number): Promise<void> {
    if (offset >= this.logEndOffset) {
      this.#forgetEmptyEpochs()
      return Promise.resolve()
    }
    return this.#truncate(() => truncateLog(this, offset))
  }

  /** Drops the epoch of a leader that has appended nothing, which it must not claim as a follower. */
  #forgetEmptyEpochs(): void {
    this.#changeEpochs(() => this.state.epochs.truncateFromEnd(this.logEndOffset))
  }

  /**
   * Drops everything; the log continues at `offset` (for a follower that is far behind, or a snapshot that replaces a
   * metadata log). With `history` the records before it are in the remote store.
   */
  truncateFullyAndStartAt(offset: number, history?: LogHistory): Promise<void> {
    return this.#truncate(() => truncateFully(this, offset, this.config.tier && history))
  }

  /**
   * Drops everything, and continues with the records and files of `copy`, which is idle and in the same directory.
   * `finish` gets the old segments and renames the folders. A failure takes the directory offline.
   */
  replaceWith(copy: PartitionLog, finish: (old: readonly Segment[]) => Promise<void>): Promise<void> {
    return this.#truncate(async () => {
      // The log has moved meanwhile.
      if (copy.directory !== this.directory) return
      await this.writer.stop(new Error('the log is replaced'))

      const old = this.state.segments
      this.tail.clear()
      copy.tail.clear()
      this.state.takeContent(copy.state)
      this.adopt(copy, 0)
      this.damage.onReplaced()
      await finish(old).catch((error: unknown) => this.directory.fail(error, `replacing the log of ${this.name}`))
    })
  }

  /** Stores the record, and then applies it. `change` gets the current record. */
  saveCompaction(change: (current: CompactionRecord) => Partial<CompactionRecord>): Promise<void> {
    return this.runTask(async () => {
      const { removals = this.state.removals, successors = this.state.successors } = change(this.state)
      await this.damage.saveNotes({ removals, successors })
      this.state.setRemovals(removals)
      this.state.setSuccessors(successors)
    })
  }

  /** Truncation can run twice: one that a full disk interrupts is repeated when there is space. */
  #truncate(truncate: () => Promise<void>): Promise<void> {
    if (this.status !== 'open') return Promise.reject(this.#unusable())
    this.status = 'truncating'
    this.damage.onTruncation()
    let before: CheckpointedOffsets | undefined
    const task = async (): Promise<void> => {
      const { recoveryPoint, logStartOffset, cleanedOffset } = this.state
      before ??= { recoveryPoint, logStartOffset, cleanedOffset }
      await truncate()
      await this.directory.keepLoweredOffsets(this, before)
    }
    this.#unfinishedTruncation = task
    return this.runTask(() => this.#finishTruncation(task))
  }

  async #finishTruncation(task: () => Promise<void>): Promise<void> {
    if (this.#unfinishedTruncation !== task) return
    await task()
    this.#unfinishedTruncation = undefined
    if (this.status !== 'truncating') return
    this.status = 'open'
    this.#listener?.onTruncate?.()
  }

  /** For LogDirectory: the directory has room again. */
  onDirectoryWritable(): void {
    const task = this.#unfinishedTruncation
    if (this.status === 'truncating' && task !== undefined) this.#inBackground(() => this.#finishTruncation(task))
    if (this.files.hasStartMoved) void this.directory.keepLogStarts()
    // records that were written but not synced because of the full disk still have to be acknowledged
    this.#requestSync()
  }

  /** Creates and updates all files that Apache Kafka has for the active segment, as a task of the log. */
  async completeActiveFiles(): Promise<void> {
    const { areIndexFilesBehind, wantsSpill } = this.state.activeSegment
    if (!(areIndexFilesBehind || wantsSpill) || !this.isWritable) return
    this.#completion ??= this.directory.enqueue(() => {
      this.#completion = undefined
      return this.isAboutToMove || !this.isWritable
        ? Promise.resolve()
        : this.#runBesideJournal(() => completeActiveFiles(this))
    })
    await this.#completion
  }

  /** Completes the files, so that the next startup needs no recovery. */
  async complete(): Promise<void> {
    if (this.status === 'truncating') await this.whenIdle()
    if (this.status !== 'open') throw this.#unusable()
    await this.runTask(() => closeLog(this).then(() => removeJournalMarker(this)))
  }

  /** Completes the files and closes them. */
  async close(): Promise<void> {
    if (this.status === 'open') await this.complete()
    await this.abandon()
  }

  /** Closes the files in their current state, like a crash. */
  async abandon(): Promise<void> {
    this.status = 'closed'
    this.directory.logs.delete(this)
    await this.writer.stop(new Error('the log is closed'))
    await this.#tasks.whenIdle()
    await this.directory.journal.release(this)
    this.directory.journal.erase(this)
    this.tail.clear()
    this.#reader.close()
    for (const segment of this.state.segments) {
      this.directory.node.indexes.remove(segment.offsets)
      this.directory.node.indexes.remove(segment.times)
      await segment.file.close().catch(() => undefined)
    }
  }

  /**
   * Runs `task` after the previous ones, when a replay would write no entry of this log, so it may change any file. A
   * failed disk operation takes the directory offline.
   */
  runTask(task: () => Promise<void>): Promise<void> {
    this.#taskCount++
    const checked = (): Promise<void> => {
      this.#assertUnjournaled()
      return task()
    }
    return this.#runBesideJournal(checked, this.directory.journal.release(this)).finally(() => {
      this.#taskCount--
      this.#assertUnjournaled()
      // A move has replaced the writer that a sync was waiting for.
      this.#requestSync()
    })
  }

  /** A replay of an entry could restore bytes that a task has removed. */
  #assertUnjournaled(): void {
    assert(!this.directory.journal.hasEntries(this), 'the journal has an entry of a log during its task')
  }

  /** Like `runTask`, but without a fence, for tasks that leave the bytes and names of segments unchanged. */
  #runBesideJournal(task: () => Promise<void>, ready?: Promise<void>): Promise<void> {
    return this.#tasks.run(async () => {
      if (ready !== undefined) await ready
      if (this.status === 'failed' || this.status === 'closed') throw this.#unusable()
      try {
        await task()
      } catch (error) {
        this.#onTaskFailed(error)
        throw error
      }
    })
  }

  /** Resolves when no task is running. */
  whenIdle(): Promise<void> {
    return this.#tasks.whenIdle()
  }

  #unusable(): OdradekError {
    return new OdradekError(
      'STORAGE_LOG_UNUSABLE',
      `the log of ${this.name} in ${this.directory.path} is ${this.status}`
    )
  }

  /** Runs a task without waiting for it; the directory handles its failure. */
  #inBackground(task: () => Promise<void>): void {
    this.runTask(task).catch(() => undefined)
  }

  #onTaskFailed(error: unknown): void {
    if (this.isClosed || this.status === 'failed') return
    this.directory.failUnlessFull(error, `maintenance of ${this.path}`)
  }

  // ---- events of the writer and the directory

  /**
   * Delays the first write to a compacted log's new segment until the previous segment is synced. Otherwise recovery
   * could not distinguish a lost end of the previous segment from a compaction gap.
   */
  beforeFirstWrite(segment: Segment): Promise<void> | undefined {
    const { segments } = this.state
    const previous = segments[segments.indexOf(segment) - 1]
    if (!this.config.isCompact || previous === undefined || !previous.file.isCreated) return undefined
    return this.#within(this.directory.syncs, () => syncSegment(this, previous))
  }

  onChunkWritten(endOffset: number): void {
    this.state.written(endOffset)
    if (!this.state.activeSegment.hasIndexFiles) void this.completeActiveFiles()
    this.#announce(this.ackOffset)
    if (!usesJournal(this)) this.#requestSync()
    if (this.acksAfterSync) this.#listener?.onUnsynced?.(endOffset)
    if (endOffset - this.state.recoveryPoint >= this.config.flushMessages) this.#flushSoon()
  }

  #requestSync(): void {
    if (this.ackOffset === this.logEndOffset) return
    if (usesJournal(this)) this.directory.journal.request(this)
    else if (this.ackOffset < this.state.writtenOffset) this.#flushSoon()
  }

  /** Syncs the log's own files in the background. No round of the journal waits for that. */
  #flushSoon(): void {
    if (this.#isFlushQueued) return
    this.#isFlushQueued = true
    this.#runBesideJournal(() =>
      this.#within(needsOnlySegmentSync(this) ? this.directory.syncs : this.directory.maintenance, () => {
        this.#isFlushQueued = false
        return flushLog(this, this.state.writtenOffset)
      })
    ).catch(() => undefined)
  }

  /** The metadata log and the copy of a moving log do not queue behind the partitions. */
  #within(limit: Semaphore, work: () => Promise<void>): Promise<void> {
    return isCheckpointed(this) ? limit.run(work) : work()
  }

  get #mayUseJournal(): boolean {
    return this.isWritable && this.#taskCount === 0 && usesJournal(this)
  }

  /** For Journal. The log may have moved to another directory since its request. */
  joinRound(journal: Journal, bytesMax: number): UnsyncedRecords | undefined {
    if (this.state.syncedOffset === this.logEndOffset) return undefined
    const mayJoin = this.#mayUseJournal && journal === this.directory.journal
    const unsynced = mayJoin ? collectUnsynced(this, bytesMax) : undefined
    if (unsynced === undefined) this.writer.whenWritten(this.logEndOffset).then(this.#syncBeside, this.#syncBeside)
    return unsynced
  }

  readonly #syncBeside = (): void => {
    if (!this.#mayUseJournal || !lacksNames(this)) this.#flushSoon()
    else
      void this.#runBesideJournal(() => prepareForJournal(this)).then(
        () => this.#requestSync(),
        () => this.#flushSoon()
      )
  }

  onSynced(offset: number): void {
    this.state.synced(offset)
    if (this.acksAfterSync) this.#announce(this.state.syncedOffset)
  }

  onFlushed(offset: number): void {
    this.state.flushed(offset)
    this.onSynced(offset)
  }

  #announce(offset: number): void {
    if (offset <= this.#announced || this.status === 'failed') return
    this.#announced = offset
    this.#listener?.onWritten(offset)
  }

  onWriteFailed(error: unknown): void {
    if (this.status === 'failed' || this.status === 'closed') return
    this.directory.failUnlessFull(error, `write to ${this.path}`)
    if (this.directory.isOffline) return
    void this.writer.stop(error)

    // The file and all state return to the last complete write. A running truncation already does that.
    if (this.status !== 'truncating') {
      this.#truncate(() => truncateLog(this, this.state.writtenOffset)).catch(() => undefined)
    }
    this.#listener?.onFailed(error)
  }

  onDirectoryFailed(error: unknown): void {
    if (this.status === 'failed' || this.status === 'closed') return
    this.status = 'failed'
    void this.writer.stop(error)
    this.tail.clear()
    this.#listener?.onFailed(error)
  }

  #onFilesMoved(): void {
    this.#announced = Math.min(this.#announced, this.logEndOffset)
    this.#reader.forget()
    // Records that have left the segments must leave the journal too.
    this.directory.journal.erase(this)
  }
}
