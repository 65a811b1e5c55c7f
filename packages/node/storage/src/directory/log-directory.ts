// One directory of `log.dirs` in a running node. A failed operation takes it offline until the node restarts, and is
// not retried, because the kernel may have dropped the pages after a failed fsync. A full disk makes it read-only:
// reads continue, appends are refused, and it recovers when there is space.

import type { Uuid } from '@odradek/base'
import { Semaphore, SerialQueue } from '@odradek/base'
import { NamedFolders, systemMessage } from '@odradek/world'
import type { LogStateView } from '../log/log-state.ts'
import type { OffsetEntry } from './checkpoints.ts'
import {
  type CheckpointedLog,
  type DirectoryCheckpoints,
  isCheckpointed,
  writeCleanerOffsets,
  writeHighWatermarks,
  writeLogStartOffsets,
  writeRecoveryPoints
} from './directory-files.ts'
import { isDiskFull } from './disk-full.ts'
import { Journal } from './journal.ts'
import { CHECKPOINTS, partitionName, type TopicPartition } from './layout.ts'
import { SharedRun } from './shared-run.ts'
import type { StorageNode } from './storage-node.ts'

const FAILOVER = 'Other in-sync replicas lead its partitions, where there are any'
const BELOW_RESERVE = 'its free space is below odradek.disk.reserve.bytes, which is kept for the metadata'

/** The view of a log that its directory and the directory's monitors use. */
export interface DirectoryLog extends CheckpointedLog {
  readonly ackOffset: number
  readonly status: LogStatus
  onDirectoryFailed(error: unknown): void
  onDirectoryWritable(): void
  completeActiveFiles(): Promise<void>
  complete(): Promise<void>
  abandon(): Promise<void>
}

/** `truncating`: the end of the log is unknown until its listener's `onTruncate`. */
export type LogStatus = 'open' | 'truncating' | 'failed' | 'closed'

export type CheckpointedOffsets = Pick<LogStateView, 'recoveryPoint' | 'logStartOffset' | 'cleanedOffset'>

export type DirectoryState = 'online' | 'readOnly' | 'offline'

export class LogDirectory {
  readonly path: string
  readonly node: StorageNode
  readonly journal: Journal = new Journal(this)
  /**
   * These limit the logs that sync their own files: for a producer's records, and for a first write, roll or fence.
   * Thousands at once would make the journal wait for a thread, and one queue would delay producers behind maintenance.
   */
  readonly syncs = new Semaphore(() => 8)
  readonly maintenance = new Semaphore(() => 3)
  readonly folders: NamedFolders
  directoryId: Uuid | undefined
  state: DirectoryState = 'online'
  /** The reason why the directory is offline. */
  failure = ''
  readonly logs = new Set<DirectoryLog>()
  /**
   * Logs in the last step of a move from or to here, with the other directory. A crash may leave them in either one, so
   * both keep their checkpoints.
   */
  readonly inTransit = new Map<DirectoryLog, LogDirectory>()
  /**
   * The start offsets, by partition, of future logs whose original may be in an unavailable directory. Such a copy may
   * become the current log at a later startup.
   */
  readonly startOffsetsOfCopies = new Map<string, OffsetEntry>()
  /** The number of logs that are being created here, so that parallel creations are distributed evenly. */
  logsInMaking = 0
  /** The expected size of the second copies that are being made here. */
  secondCopyBytes = 0
  /** The number of deleted folders that startup has found here, and whose room is not free yet. */
  leftoverCount = 0
  haveHighWatermarksMoved = false
  /** Bytes that can be appended before the disk's reserve is touched; unlimited until the space was first measured. */
  #roomBytes = Number.POSITIVE_INFINITY
  #reserveBytes = 0
  /** Partitions whose logs were removed from here, with the checkpoint files that may still contain them. */
  readonly departed = new Map<string, Set<string>>()
  forgetting: Promise<void> | undefined
  /** These limit the work for deleted logs. Thousands at once would make every write wait for a thread. */
  readonly renames = new Semaphore(() => 2)
  readonly removals = new Semaphore(() => 1)
  /** A change of leader gives thousands of logs a new epoch at once. */
  readonly epochSyncs = new Semaphore(() => 2)
  readonly #queue = new SerialQueue()
  readonly #nameSyncs = new SharedRun(() => this.node.world.disk.syncDir(this.path))
  readonly #recoveryPointWrites = new SharedRun(() => writeRecoveryPoints(this))
  readonly #highWatermarkWrites = new SharedRun(() => writeHighWatermarks(this))
  readonly #startWrites = new SharedRun(() => writeLogStartOffsets(this))
  /** Set by the manager; called when the directory goes offline. */
  onOffline: (directory: LogDirectory, error: unknown) => void = () => undefined
  /** Set by the manager. Called when the directory becomes full or stalls, and when it recovers. */
  onWritableChanged: () => void = () => undefined
  #isStalled = false
  readonly #stallWaiters = new Set<() => void>()

  constructor(path: string, node: StorageNode, directoryId?: Uuid) {
    this.path = path
    this.node = node
    this.directoryId = directoryId
    this.folders = new NamedFolders(node.world.disk, path)
  }

  /** Syncs the log directory, so that the entries of its partition directories survive a power loss. */
  syncNames(): Promise<void> {
    return this.#nameSyncs.run()
  }

  /**
   * Checkpoints the log start offsets after DeleteRecords. Resolves to false when the directory is offline or too full
   * for that.
   */
  async keepLogStarts(): Promise<boolean> {
    const directories = new Set([this, ...this.inTransit.values()])
    const kept = await Promise.all(Array.from(directories, (directory) => directory.#keepOwnLogStarts()))
    return !kept.includes(false)
  }

  async #keepOwnLogStarts(): Promise<boolean> {
    try {
      await this.#startWrites.run()
      return true
    } catch (error) {
      this.failUnlessFull(error, 'writing the start offsets of logs')
      return false
    }
  }

  /**
   * Checkpoints the offsets that a truncation has lowered. With the old offsets, the next startup would treat new
   * records as synced, deleted or cleaned.
   */
  async keepLoweredOffsets(log: CheckpointedLog, before: CheckpointedOffsets): Promise<void> {
    if (!isCheckpointed(log)) return
    const { state } = log
    if (state.recoveryPoint < before.recoveryPoint) await this.#recoveryPointWrites.run()
    if (state.logStartOffset < before.logStartOffset) await this.#startWrites.run()
    if (state.cleanedOffset < before.cleanedOffset) await writeCleanerOffsets(this)
  }

  /** Callers that arrive together share one write. */
  keepRecoveryPoints(): Promise<void> {
    return this.#recoveryPointWrites.run()
  }

  /** Background work runs for one log at a time: more of it at once would delay appends. */
  enqueue(work: () => Promise<void>): Promise<void> {
    return this.#queue.run(work).catch(() => undefined)
  }

  keepCheckpointsOfCopy({ topic, partition }: TopicPartition, found: DirectoryCheckpoints): void {
    const name = partitionName(topic, partition)
    const offset = found.logStartOffsets.get(name)
    if (offset !== undefined) this.startOffsetsOfCopies.set(name, { topic, partition, offset })
  }

  /** A log was removed, so its checkpoints must not be applied to a later log of the same name. */
  onDeparted(name: string): void {
    this.departed.set(name, new Set(CHECKPOINTS))
  }

  /** After a crash, the end offset of a deleted log would suggest that someone else has removed its folder. */
  async forgetDeletedLogs(): Promise<void> {
    // Waits for the queued renames, so that all partitions of a topic share one write.
    await this.renames.run(async () => undefined)
    if (this.isOffline) return
    await Promise.all([this.#recoveryPointWrites.run(), this.#highWatermarkWrites.run()]).catch((error: unknown) =>
      this.failUnlessFull(error, 'writing the checkpoints')
    )
  }

  get isOffline(): boolean {
    return this.state === 'offline'
  }

  /** Called after a failed operation: takes the directory offline, and fails every log in it once. */
  fail(error: unknown, what: string): void {
    if (this.state === 'offline') return
    this.state = 'offline'
    const reason = systemMessage(error)
    this.failure = `${what} failed${reason === undefined ? '' : ` (${reason})`}`
    const remedy = isDiskFull(error) ? 'free space on the disk' : 'replace the disk'
    this.node.world.logger.log(
      'ERROR',
      'kafka.log.LogManager',
      `log directory ${this.path} goes offline: ${this.failure}; ${remedy} and start the node again`,
      reason === undefined ? error : undefined
    )
    for (const log of this.logs) log.onDirectoryFailed(error)
    this.onOffline(this, error)
  }

  /** Like {@link fail}, but a full disk only makes the directory read-only. */
  failUnlessFull(error: unknown, what: string): void {
    if (isDiskFull(error)) this.setReadOnly('the disk is full')
    else this.fail(error, what)
  }

  /** The number of appended bytes that are not written yet. */
  unwrittenBytes(): number {
    let bytes = 0
    for (const { state } of this.logs) bytes += state.activeSegment.size - state.activeSegment.writtenSize
    return bytes
  }

  /**
   * The bytes that the cleaner, a repair or a move may still write. They stop before the reserve, so that they never
   * fill the directory. If the directory is already full, they may use half of the reserve, because only they can free
   * space.
   */
  get backgroundRoomBytes(): number {
    return this.#roomBytes + (this.state === 'online' ? -this.#reserveBytes : this.#reserveBytes) / 2
  }

  /** Counts bytes that were removed since the last measurement. */
  refund(bytes: number): void {
    this.#roomBytes += bytes
  }

  setRoom(bytes: number, reserveBytes = 0): void {
    this.#reserveBytes = reserveBytes
    this.#roomBytes = bytes
    if (bytes < 0) this.setReadOnly(BELOW_RESERVE)
  }

  /** Counts appends between two measurements of the disk, so that a fast producer cannot use up the reserve. */
  spend(bytes: number): void {
    this.#roomBytes -= bytes
    if (this.#roomBytes < 0) this.setReadOnly(BELOW_RESERVE)
  }

  /** The disk is full: no data is lost, and appends are refused until there is room. */
  setReadOnly(reason: string): void {
    if (this.state !== 'online') return
    this.state = 'readOnly'
    const { logger } = this.node.world
    const message = `log directory ${this.path} accepts no more records, because ${reason}. ${FAILOVER}; free some space and it continues by itself`
    logger.log('ERROR', 'kafka.log.LogManager', message)
    this.onWritableChanged()
  }

  setWritable(): void {
    if (this.state !== 'readOnly') return
    this.state = 'online'
    this.node.world.logger.log(
      'INFO',
      'kafka.log.LogManager',
      `log directory ${this.path} has space again and accepts records`
    )
    for (const log of this.logs) log.onDirectoryWritable()
    this.onWritableChanged()
  }

  /** The disk completes no writes. Appends are still accepted, and wait. */
  get isStalled(): boolean {
    return this.#isStalled
  }

  get isWritable(): boolean {
    return this.state === 'online' && !this.#isStalled
  }

  setStalled(isStalled: boolean): void {
    if (isStalled === this.#isStalled) return
    this.#isStalled = isStalled
    const message = isStalled
      ? `has completed no write within odradek.disk.stall.ms. ${FAILOVER}; check the disk, and it continues by itself when it writes again`
      : 'writes again'
    this.node.world.logger.log(
      isStalled ? 'ERROR' : 'INFO',
      'kafka.log.LogManager',
      `log directory ${this.path} ${message}`
    )
    for (const resolve of this.#stallWaiters) resolve()
    this.onWritableChanged()
  }

  /** Resolves when `work` finishes or the directory stalls, so that a job can move on to the other directories. */
  async untilStalled(work: Promise<void>): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>()
    this.#stallWaiters.add(resolve)
    await Promise.race([work, promise]).finally(() => this.#stallWaiters.delete(resolve))
  }
}
