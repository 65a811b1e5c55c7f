// Periodic work of the log manager. Each job is scheduled again only after it has ended, so that a job never overlaps
// itself. A failed disk operation is handled by its directory and does not stop the job.

import { isFileInUse } from '@odradek/world'
import { Cleaner, type CleanerStats } from '../cleaner/cleaner.ts'
import { writeHighWatermarks, writeLogStartOffsets, writeRecoveryPoints } from '../directory/directory-files.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { PROBE_FILE } from '../directory/own-files.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { deleteOldSegments } from '../log/retention.ts'
import type { DelayedJobs } from './delayed-jobs.ts'
import type { ManagedLogs } from './managed-logs.ts'

/** A job checks its interval at least this often, because the setting may have changed. */
const INTERVAL_CHECK_MS = 60_000
/** How far index files of active segments may lag behind. */
const INDEX_FILES_MS = 10_000
/** A node with many logs lets them lag longer, so that their updates cost no more than those of 500 logs. */
const INDEX_FILES_MS_PER_LOG = 20
/** The interval between checks of the free space and of unused memory. */
const SPACE_CHECK_MS = 5000
/** The largest reserved share of a disk, whatever the value of `odradek.disk.reserve.bytes` is. */
const RESERVE_SHARE_MAX = 0.05
const PROBE_BYTES = 4096

export class LogScheduler {
  readonly #manager: ManagedLogs
  readonly #cleaner: Cleaner
  readonly #jobs: DelayedJobs
  #isWatchingSpace = false

  constructor(manager: ManagedLogs) {
    this.#manager = manager
    this.#jobs = manager.node.jobs
    this.#cleaner = new Cleaner(manager)
  }

  get cleanerStats(): Readonly<CleanerStats> {
    return this.#cleaner.stats
  }

  start(): void {
    const { settings } = this.#manager
    const { initialTaskDelayMs } = settings
    this.#every(
      () => settings.retentionCheckMs,
      initialTaskDelayMs,
      () => this.#retain()
    )
    this.#every(
      () => settings.recoveryPointCheckpointMs,
      initialTaskDelayMs,
      () => this.#perDirectory((directory) => directory.journal.drain().then(() => writeRecoveryPoints(directory)))
    )
    this.#every(
      () => settings.startOffsetCheckpointMs,
      initialTaskDelayMs,
      () => this.#perDirectory(writeLogStartOffsets)
    )
    this.#every(
      () => settings.highWatermarkCheckpointMs,
      settings.highWatermarkCheckpointMs,
      () => this.#checkpointHighWatermarks()
    )
    this.#every(
      () => settings.flushSchedulerMs,
      initialTaskDelayMs,
      () => this.#flushDirty()
    )
    this.#every(
      () => settings.producerIdExpirationCheckMs,
      settings.producerIdExpirationCheckMs,
      () => this.#expireProducers()
    )
    this.#every(
      () => settings.cleaner.backoffMs,
      settings.cleaner.backoffMs,
      () => this.#cleaner.runOnce()
    )
    this.#every(
      () => Math.max(INDEX_FILES_MS, INDEX_FILES_MS_PER_LOG * this.#countLogs()),
      0,
      () => this.#completeActiveFiles()
    )
    this.watchSpace()
  }

  /** Also called separately, for a node without logs or with only the metadata log. */
  watchSpace(): void {
    if (this.#isWatchingSpace) return
    this.#isWatchingSpace = true
    this.#every(
      () => SPACE_CHECK_MS,
      0,
      () => {
        this.#manager.node.trimMemory()
        return this.#checkSpace()
      }
    )
  }

  async stop(): Promise<void> {
    this.#cleaner.stop()
    await this.#jobs.stop()
  }

  #every(intervalMs: () => number, firstMs: number, job: () => Promise<void>): void {
    const { clock } = this.#manager.node.world
    let since = clock.monotonicMs()
    let delayMs = () => Math.min(firstMs, intervalMs())
    const restMs = (): number => delayMs() - (clock.monotonicMs() - since)
    const run = async (): Promise<void> => {
      if (restMs() <= 0) {
        await job()
        since = clock.monotonicMs()
        delayMs = intervalMs
      }
      wait()
    }
    const wait = (): void => this.#jobs.after(Math.max(0, Math.min(restMs(), INTERVAL_CHECK_MS)), run)
    wait()
  }

  /** Removes a renamed folder after `delayMs`. */
  removeLater(directory: LogDirectory, path: string, delayMs: number): void {
    this.#jobs.after(delayMs, () => this.#remove(directory, path))
  }

  /** Like `removeLater`, for a folder that startup has found. Second copies may wait for its room. */
  removeLeftover(directory: LogDirectory, path: string, delayMs: number): void {
    directory.leftoverCount++
    this.#jobs.after(delayMs, async () => {
      await this.#remove(directory, path)
      if (directory.leftoverCount === 1) await this.#onDirectory(directory, () => this.#checkDirectorySpace(directory))
      directory.leftoverCount--
    })
  }

  async #remove(directory: LogDirectory, path: string): Promise<void> {
    await this.#onDirectory(directory, async () => {
      // After a power loss, a partly deleted directory must not reappear under its old name.
      await directory.syncNames()
      await directory.removals.run(() => this.#manager.node.world.disk.removeTree(path))
    })
  }

  async #perDirectory(job: (directory: LogDirectory) => Promise<void>): Promise<void> {
    for (const directory of this.#manager.liveDirectories) await this.#unlessStalled(directory, () => job(directory))
  }

  /** A hanging disk must not hold up the retention and the checkpoints of the other directories. */
  async #unlessStalled(directory: LogDirectory, job: () => Promise<void>): Promise<void> {
    if (!directory.isStalled) await directory.untilStalled(this.#onDirectory(directory, job))
  }

  async #onDirectory(directory: LogDirectory, job: () => Promise<void>): Promise<void> {
    try {
      await job()
    } catch (error) {
      // The next run or startup repeats the job, so a file that another program holds open is not a failure.
      directory.haveHighWatermarksMoved = true
      if (!isFileInUse(error)) directory.failUnlessFull(error, 'a scheduled job')
    }
  }

  async #perLog(job: (log: PartitionLog) => Promise<unknown>): Promise<void> {
    for (const log of [...this.#manager.logs()]) {
      if (this.#jobs.isStopped) return
      if (log.isClosed || log.directory.isOffline) continue
      const { generation } = log.state
      await this.#unlessStalled(log.directory, async () => {
        try {
          await job(log)
        } catch (error) {
          // Ignore errors from files that were removed during the job. The log has already reported real disk failures.
          if (!log.isClosed && generation === log.state.generation && !log.damage.suspectSegmentOf(error)) throw error
        }
      })
    }
  }

  #retain(): Promise<void> {
    return this.#perLog(async (log) => {
      // The cleaner deletes old segments of compacted logs between its passes.
      if (!log.config.isCompact || !this.#manager.settings.cleaner.isEnabled) await deleteOldSegments(log)
    })
  }

  async #checkpointHighWatermarks(): Promise<void> {
    await this.#perDirectory(async (directory) => {
      if (!directory.haveHighWatermarksMoved) return
      directory.haveHighWatermarksMoved = false
      await writeHighWatermarks(directory, { sync: false })
    })
  }

  /** Includes the metadata log. */
  #countLogs(): number {
    return this.#manager.liveDirectories.reduce((count, { logs }) => count + logs.size, 0)
  }

  async #completeActiveFiles(): Promise<void> {
    for (const { logs } of this.#manager.liveDirectories) {
      for (const log of logs) void log.completeActiveFiles()
    }
  }

  #flushDirty(): Promise<void> {
    const now = this.#manager.node.world.clock.monotonicMs()
    return this.#perLog(async (log) => {
      if (log.state.syncedOffset < log.logEndOffset && now - log.files.flushedMs >= log.config.flushMs)
        await log.flush()
    })
  }

  async #expireProducers(): Promise<void> {
    const now = this.#manager.node.world.clock.now()
    for (const log of this.#manager.logs())
      log.state.producers.expire(now, this.#manager.settings.producerIdExpirationMs)
  }

  /** Keeps free space on every file system, so that a full disk never tears an append. */
  async #checkSpace(): Promise<void> {
    const { metadataDirectory } = this.#manager
    if (metadataDirectory !== undefined)
      await this.#onDirectory(metadataDirectory, () => this.#checkDirectorySpace(metadataDirectory))
    await this.#perDirectory((directory) => this.#checkDirectorySpace(directory))
  }

  async #checkDirectorySpace(directory: LogDirectory): Promise<void> {
    const { freeBytes, totalBytes } = await this.#manager.space(directory.path)
    const reserve = Math.min(this.#manager.settings.diskReserveBytes, totalBytes * RESERVE_SHARE_MAX)
    const room = freeBytes - directory.unwrittenBytes() - reserve
    // Between measurements a broker counts only its own appends, so each broker may use only its share of the space.
    const { diskUserCount } = this.#manager.settings
    directory.setRoom(room / diskUserCount, reserve / diskUserCount)
    if (directory.state !== 'readOnly' || room <= reserve * 0.1) return
    // A file system reports free space also when a quota or its inodes are used up. A failed write leaves the directory
    // read-only.
    const { disk } = this.#manager.node.world
    const probe = `${directory.path}/${PROBE_FILE}`
    await disk.writeFileAtomic(probe, Buffer.alloc(PROBE_BYTES))
    await disk.unlink(probe)
    directory.setWritable()
  }
}
