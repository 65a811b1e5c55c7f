// All logs of a node in its log directories. It opens them (with locks and recovery), creates and deletes them, and
// runs periodic work: checkpoints, retention, flushing, producer expiry, cleaning. The metadata log is in one of the
// directories, but its owner opens it through `openMetadataLog`.

import { atMost, OdradekError, type Uuid } from '@odradek/base'
import { systemErrorCode, type World } from '@odradek/world'
import type { CleanerStats } from '../cleaner/cleaner.ts'
import { readCheckedDirectories, writeCheckedDirectories } from '../damage/segment-notes.ts'
import type { DirectoryCheckpoints } from '../directory/directory-files.ts'
import {
  forgetDeparted,
  lowerCheckpoints,
  namesIn,
  takeCleanShutdown,
  writeCleanShutdown,
  writeHighWatermarks,
  writeLogStartOffsets,
  writeRecoveryPoints
} from '../directory/directory-files.ts'
import { checkIdentities, lockDirectory, readIdentity } from '../directory/identity.ts'
import type { TopicPartition } from '../directory/layout.ts'
import { METADATA_TOPIC, partitionName, RECOVERY_POINT_CHECKPOINT } from '../directory/layout.ts'
import { LogDirectory } from '../directory/log-directory.ts'
import { type StorageLimits, StorageNode } from '../directory/storage-node.ts'
import type { LogConfig } from '../log/log-config.ts'
import { savePartitionMetadata } from '../log/log-flush.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { ProducerMemory } from '../producers/producer-memory.ts'
import type { RequiredRecords } from '../segment/segment-recovery.ts'
import { type FoundFuture, loadDirectory, restoreCleanedOffset } from './directory-loader.ts'
import { removeInPlace, renameAway, StrayBounds } from './log-folders.ts'
import { openLog } from './log-loader.ts'
import { LogMoves } from './log-moves.ts'
import { LogPlacement } from './log-placement.ts'
import { LogScheduler } from './log-scheduler.ts'
import type { LogManagerSettings } from './log-settings.ts'
import { defaultLogManagerSettings } from './log-settings.ts'
import { type FindOwner, findLostRecords, type LostRecords } from './lost-records.ts'

const LOGGER = 'kafka.log.LogManager'

export interface LogManagerOptions {
  world: World
  /** `log.dirs`: absolute paths. */
  logDirs: readonly string[]
  /** Directories that can hang without blocking each other; see `Disk.isolate`. */
  isolatedDirectories?: readonly string[]
  nodeId: number
  clusterId: string
  /** The settings of a topic's logs, read when a log is opened; `updateConfig` of the log changes them later. */
  configFor: (topic: string) => LogConfig
  /**
   * `open` only locks and identifies the directories; `load` opens the logs. A node uses this to learn the topics'
   * settings from the metadata log, which is in one of the directories.
   */
  deferLoading?: boolean
  settings?: Partial<LogManagerSettings>
  limits?: Partial<StorageLimits>
  /** The producer ids that all logs together may remember. Default: no limit. */
  producersMax?: () => number
  /** `cordoned.log.dirs`: the directory gets a new log only if no other can. */
  isCordoned?: (path: string) => boolean
  /** A directory went offline while the node runs. */
  onDirectoryOffline?: (directory: DirectoryInfo, error: unknown) => void
  /** Called when a directory becomes full or stalls, and when it recovers. */
  onWritableChanged?: (isWritable: boolean) => void
  /** A log has moved to another directory. Also called for a move that was resumed at startup. */
  onLogMoved?: (log: PartitionLog) => void
}

export interface DirectoryInfo {
  readonly path: string
  readonly directoryId: Uuid | undefined
  readonly isOffline: boolean
  /** True for a full directory: it serves reads and refuses appends. */
  readonly isReadOnly: boolean
  /** True while the disk completes no writes. */
  readonly isStalled: boolean
}

interface OpenDirectory {
  directory: LogDirectory
  lock: { release(): Promise<void> } | undefined
  wasClean: boolean
  hadCheckpoint: boolean
  brokerEpoch: number | undefined
}

export class LogManager {
  readonly node: StorageNode
  readonly settings: LogManagerSettings
  /** The ids of the directories that had checkpoints at startup. */
  readonly usedDirectories: Uuid[] = []
  readonly #options: LogManagerOptions
  readonly #opened: OpenDirectory[] = []
  readonly #logsByName = new Map<string, PartitionLog>()
  /** Folders that are being renamed to `-delete`: a new log with the same name waits for them. */
  readonly #leaving = new Map<string, Promise<void>>()
  readonly #scheduler: LogScheduler
  /** The directory of `metadata.log.dir` when it is not one of `log.dirs`. */
  metadataDirectory: LogDirectory | undefined
  #metadataFolder: string | undefined
  readonly #moves: LogMoves
  readonly #placement: LogPlacement
  readonly #foundFutures: FoundFuture[] = []
  /**
   * The settings of topics in the metadata; undefined for other topics, and for all of them until the metadata is
   * loaded.
   */
  #knownConfigFor: (topic: string) => LogConfig | undefined = () => undefined
  #findOwner: FindOwner | undefined
  /** Unused duplicates: logs of partitions for which another log is in use. */
  readonly #duplicated = new Set<PartitionLog>()
  /** Stray logs that still have their old name, because their disk is full. The next startup finds them again. */
  readonly #unrenamed = new Set<PartitionLog>()
  readonly #strayBounds = new StrayBounds()
  #loading: 'before' | 'begun' | 'done' = 'before'
  #isLoadingStopped = false
  #metadataLock: { release(): Promise<void> } | undefined

  private constructor(options: LogManagerOptions) {
    this.#options = options
    const { world, isolatedDirectories, producersMax } = options
    const disk = (isolatedDirectories && world.disk.isolate?.(isolatedDirectories)) ?? world.disk
    this.node = new StorageNode({ ...world, disk }, options.limits)
    if (producersMax) this.node.producerMemory = new ProducerMemory({ world, producersMax, logs: () => this.logs() })
    this.settings = { ...defaultLogManagerSettings }
    this.updateSettings(options.settings ?? {})
    this.#placement = new LogPlacement(() => this.liveDirectories, options.isCordoned)
    this.#scheduler = new LogScheduler(this)
    this.#moves = new LogMoves(this.node, this.#scheduler, {
      maxBytesPerSecond: () => this.settings.moveMaxBytesPerSecond,
      onMoved: options.onLogMoved
    })
  }

  get cleanerStats(): Readonly<CleanerStats> {
    return this.#scheduler.cleanerStats
  }

  /** Locks and identifies the directories, and opens every log in them. */
  static async open(options: LogManagerOptions): Promise<LogManager> {
    const manager = new LogManager(options)
    try {
      await manager.#openDirectories()
      if (!options.deferLoading) await manager.#loadAll()
    } catch (error) {
      for (const { lock } of manager.#opened) await lock?.release()
      throw error
    }
    return manager
  }

  /**
   * Opens all logs after `open` with `deferLoading`. `configFor` must now know every topic of the cluster and return
   * undefined for others, which recovery relies on. `ownerOf` chooses between two logs of one partition; without it,
   * such a duplicate fails the startup. `onLost` completes before any checkpoint is written.
   */
  async load(
    configFor: (topic: string) => LogConfig | undefined,
    ownerOf?: FindOwner,
    onLost?: (lost: readonly LostRecords[]) => Promise<void>
  ): Promise<void> {
    this.#knownConfigFor = configFor
    this.#findOwner = ownerOf
    await this.#loadAll(onLost)
  }

  #configFor(topic: string): LogConfig {
    return this.#knownConfigFor(topic) ?? this.#options.configFor(topic)
  }

  /** Applies new settings immediately, except for `recoveryConcurrency`, which applies to the next startup. */
  updateSettings(settings: Partial<LogManagerSettings>): void {
    Object.assign(this.settings, settings)
    this.node.producerIdExpirationMs = this.settings.producerIdExpirationMs
  }

  async #loadAll(onLost?: (lost: readonly LostRecords[]) => Promise<void>): Promise<void> {
    this.#loading = 'begun'
    const [{ disk }, folder] = [this.node.world, this.#metadataFolder]
    const checked = folder === undefined ? undefined : await readCheckedDirectories(disk, folder)
    const name = ({ directory }: OpenDirectory): string => directory.directoryId ?? directory.path
    const isInherited = (opened: OpenDirectory): boolean => checked?.includes(name(opened)) === false

    const checkpoints = await Promise.all(this.#opened.map((one) => this.#loadDirectory(one, isInherited(one))))
    this.#requireDirectory()
    if (this.#isLoadingStopped) return
    await this.#loadFutures()

    // The owner learns of lost records before the checkpoints, their only evidence, are written again.
    const loaded = this.#opened.flatMap((opened, index) => {
      const found = checkpoints[index]
      return found === undefined ? [] : [{ ...opened, checkpoints: found }]
    })
    const lost = loaded.flatMap((one) =>
      findLostRecords({ ...one, logs: this.#logsByName, findOwner: this.#findOwner })
    )
    if (lost.length > 0) await onLost?.(lost)

    for (const { directory, checkpoints } of loaded) await lowerCheckpoints(directory, checkpoints)
    if (folder !== undefined && loaded.some(isInherited)) await writeCheckedDirectories(disk, folder, loaded.map(name))
    this.#requireDirectory()
    this.#loading = 'done'
  }

  /** Called when the node has to stop: `load` resolves after the current logs, and the next startup loads all again. */
  stopLoading(): void {
    this.#isLoadingStopped = true
  }

  // ---- directories

  get liveDirectories(): LogDirectory[] {
    return this.#opened.map(({ directory }) => directory).filter((directory) => !directory.isOffline)
  }

  directories(): DirectoryInfo[] {
    return this.#opened.map(({ directory }) => directoryInfo(directory))
  }

  /** Free and total bytes of the file system of a directory. */
  space(path: string): Promise<{ freeBytes: number; totalBytes: number }> {
    return this.node.world.disk.space(path)
  }

  /** The epoch that the last clean stop left, when all directories agree on it; -1 otherwise (KIP-966). */
  get previousBrokerEpoch(): number {
    // A clean stop writes the checkpoints. Whoever deleted them may have deleted logs too.
    if (this.#opened.some(({ hadCheckpoint }) => !hadCheckpoint)) return -1
    const epochs = new Set(this.#opened.map(({ brokerEpoch, wasClean }) => (wasClean ? brokerEpoch : undefined) ?? -1))
    return epochs.size === 1 ? [...epochs][0] : -1
  }

  async #openDirectories(): Promise<void> {
    const { world, logDirs } = this.#options
    for (const path of logDirs) {
      const directory = new LogDirectory(path, this.node)
      directory.onOffline = (failed, error) => this.#onOffline(failed, error)
      directory.onWritableChanged = () => this.#options.onWritableChanged?.(directory.isWritable)
      this.#opened.push({ directory, lock: undefined, wasClean: false, hadCheckpoint: false, brokerEpoch: undefined })
    }
    for (const opened of this.#opened) opened.lock = await lockDirectory(opened.directory)
    await this.#forEachLive('reading meta.properties', ({ directory }) => readIdentity(directory, this.#options))
    checkIdentities(this.liveDirectories)
    await this.#forEachLive('reading the clean shutdown file', async (opened) => {
      const { wasClean, brokerEpoch } = await takeCleanShutdown(world.disk, opened.directory.path)
      opened.wasClean = wasClean
      opened.brokerEpoch = brokerEpoch
      const { path, directoryId } = opened.directory
      opened.hadCheckpoint = await world.disk.exists(`${path}/${RECOVERY_POINT_CHECKPOINT}`)
      if (directoryId !== undefined && opened.hadCheckpoint) this.usedDirectories.push(directoryId)
    })
    this.#requireDirectory()
  }

  /** A starting node reports the problem and stops. */
  #requireDirectory(): void {
    if (this.liveDirectories.length > 0) return
    const failures = this.#opened.map(({ directory }) => `${directory.path}: ${directory.failure}`).join('; ')
    throw new OdradekError(
      'STORAGE_NO_DIRECTORY',
      `No directory of log.dirs can be used. Repair or replace them. ${failures}`
    )
  }

  /** Skips directories with a failed disk; throws when the node must not start at all. */
  async #forEachLive(what: string, work: (opened: OpenDirectory) => Promise<void>): Promise<void> {
    for (const opened of this.#opened) {
      if (opened.directory.isOffline) continue
      try {
        await work(opened)
      } catch (error) {
        if (error instanceof OdradekError) throw error
        opened.directory.fail(error, what)
      }
    }
  }

  #onOffline(directory: LogDirectory, error: unknown): void {
    for (const [name, log] of this.#logsByName) {
      if (log.directory === directory) this.#logsByName.delete(name)
    }
    this.#options.onDirectoryOffline?.(directoryInfo(directory), error)
    if (this.liveDirectories.length === 0 && this.#loading === 'done')
      this.node.world.halt('all log directories are offline', error)
  }

  // ---- loading

  /** Returns the checkpoints that the directory had; undefined when its logs were not loaded. */
  async #loadDirectory(
    { directory, wasClean }: OpenDirectory,
    isInherited: boolean
  ): Promise<DirectoryCheckpoints | undefined> {
    if (directory.isOffline) return undefined
    const { logger, clock } = this.node.world
    const started = clock.monotonicMs()

    try {
      const checkpoints = await loadDirectory(directory, {
        wasClean,
        isInherited,
        concurrency: this.settings.recoveryConcurrency * 4,
        isStopped: () => this.#isLoadingStopped,
        configFor: (topic) => this.#configFor(topic),
        isKnown: (topic) => this.#knownConfigFor(topic) !== undefined,
        hasOtherReplicas: (topicPartition) => (this.#findOwner?.(topicPartition)?.replicaCount ?? 0) > 1,
        onLog: (log, found) => {
          this.#strayBounds.onLoaded(log, found)
          this.#add(log)
        },
        onFuture: (future) => this.#foundFutures.push(future),
        onDeletedFolder: (path, topic) =>
          this.#scheduler.removeLeftover(directory, path, this.#configFor(topic).fileDeleteDelayMs)
      })
      if (this.#isLoadingStopped) return undefined

      for (const name of namesIn(checkpoints)) {
        if (this.#logsByName.get(name)?.directory !== directory) directory.onDeparted(name)
      }
      logger.log(
        'INFO',
        LOGGER,
        `Loaded ${directory.logs.size} logs in ${Math.round(clock.monotonicMs() - started)}ms from ${directory.path}`
      )
      return checkpoints
    } catch (error) {
      if (error instanceof OdradekError) throw error
      directory.fail(error, 'loading the logs')
      return undefined
    }
  }

  /**
   * Resumes moves that a shutdown interrupted. A future log without an original had already replaced it and only needs
   * to be renamed, unless the original may be in an offline or missing directory.
   */
  async #loadFutures(): Promise<void> {
    for (const found of this.#foundFutures.splice(0)) {
      const { directory, path, topicPartition } = found
      const log = this.get(topicPartition)

      if (log === undefined) {
        if (this.#mayHaveOriginal(topicPartition)) directory.keepCheckpointsOfCopy(topicPartition, found.checkpoints)
        else await this.#promoteFuture(found)
      } else if (await this.#moves.hasReplaced(log, path)) {
        this.#logsByName.delete(log.name)
        await this.#renameAway(log, 'delete')
        await this.#promoteFuture(found)
      } else if (log.directory !== directory) {
        await this.#moves.resume(log, directory, path)
      } else {
        await this.node.world.disk.removeTree(path)
      }
    }
  }

  #mayHaveOriginal(topicPartition: TopicPartition): boolean {
    if (this.#opened.some(({ directory }) => directory.isOffline)) return true
    const assigned = this.#findOwner?.(topicPartition)?.directoryId
    return assigned !== undefined && !this.liveDirectories.some(({ directoryId }) => directoryId === assigned)
  }

  async #promoteFuture({ directory, path: future, topicPartition, checkpoints }: FoundFuture): Promise<void> {
    const name = partitionName(topicPartition.topic, topicPartition.partition)
    const path = await directory.folders.moveIn(name, (to) => this.node.files.rename(future, to))
    const config = this.#configFor(topicPartition.topic)
    const unknown = { wasCleanlyShutDown: false, recoveryPoint: 0, highWatermark: 0, mayHaveGaps: true }
    const logStartOffset = checkpoints.logStartOffsets.get(name) ?? 0
    const log = await openLog({ directory, path, topicPartition, config, logStartOffset, ...unknown })
    restoreCleanedOffset(log, checkpoints)
    this.#add(log)
  }

  #add(log: PartitionLog): void {
    const other = this.#logsByName.get(log.name)
    const used = other === undefined ? log : this.#chooseLog(log, other)
    this.#logsByName.set(log.name, used)
    if (other !== undefined) this.#duplicated.add(used === log ? other : log)
  }

  /**
   * Decides between two logs of one partition: one directory was offline while the topic or the replica was created
   * again. A log without records does not replace one with records.
   */
  #chooseLog(log: PartitionLog, other: PartitionLog): PartitionLog {
    const owner = this.#findOwner?.(log.topicPartition)
    const ours = [other, log].filter(({ topicId }) => topicId === owner?.topicId)
    const filled = ours.filter(({ logEndOffset }) => logEndOffset > 0)
    if (this.#findOwner !== undefined && filled.length < 2) return filled[0] ?? ours[0] ?? other
    const named = filled.find(({ directory }) => directory.directoryId === owner?.directoryId)
    if (named !== undefined) return named
    throw new OdradekError(
      'STORAGE_DUPLICATE_LOG',
      `${other.path} and ${log.path} are both the log of ${log.name}; move one of them away`
    )
  }

  // ---- logs

  get(topicPartition: TopicPartition): PartitionLog | undefined {
    return this.#logsByName.get(partitionName(topicPartition.topic, topicPartition.partition))
  }

  logs(): IterableIterator<PartitionLog> {
    return this.#logsByName.values()
  }

  /**
   * Creates an empty log in `directory` (a path of `log.dirs`) or in the directory with the fewest logs. Returns the
   * existing log if there is one.
   */
  async create(
    topicPartition: TopicPartition,
    options: { topicId: Uuid; config: LogConfig; directory?: string }
  ): Promise<PartitionLog> {
    const { topic, partition } = topicPartition
    const name = partitionName(topic, partition)
    await this.#leaving.get(name)
    const existing = this.#logsByName.get(name)
    if (existing !== undefined) return existing

    const directory =
      options.directory === undefined ? this.#placement.choose(name) : this.#placement.find(options.directory)
    let log: PartitionLog | undefined
    directory.logsInMaking++
    try {
      const stray = this.#unrenamed.values().find((one) => one.name === name && one.directory === directory)
      if (stray !== undefined && (await this.#renameAway(stray, 'stray')) === stray.path) {
        directory.setReadOnly(`${stray.path} cannot be renamed`)
        throw new OdradekError('STORAGE_NO_DIRECTORY', `the stray log ${stray.path} is in the way`)
      }

      await forgetDeparted(directory, name)
      const { path, isNew } = await directory.folders.create(name)
      log = await openLog({
        directory,
        path,
        isNew,
        topicPartition: { topic, partition },
        config: options.config,
        topicId: options.topicId,
        wasCleanlyShutDown: false,
        recoveryPoint: 0,
        logStartOffset: 0,
        highWatermark: 0
      })
      log.topicId = options.topicId
      await savePartitionMetadata(log)

      // A directory that has failed meanwhile has removed only the logs that were there before.
      if (directory.isOffline) throw new OdradekError('STORAGE_NO_DIRECTORY', `${directory.path} has gone offline`)
      this.#add(log)
      void log.completeActiveFiles()
      return log
    } catch (error) {
      await log?.abandon()
      if (systemErrorCode(error) === 'ENAMETOOLONG')
        throw new OdradekError('STORAGE_NO_DIRECTORY', `${(error as Error).message}; give the topic a shorter name`)
      if (!(error instanceof OdradekError)) directory.failUnlessFull(error, `creating ${directory.path}/${name}`)
      throw error
    } finally {
      directory.logsInMaking--
    }
  }

  /** The log will be created in this directory, if that is usable then. */
  preferDirectory(topicPartition: TopicPartition, path: string): void {
    this.#placement.prefer(topicPartition, path)
  }

  /** Logs of partitions that have another log in use; the owner of the metadata removes them. */
  duplicates(): PartitionLog[] {
    return [...this.#duplicated].filter(({ directory }) => !directory.isOffline)
  }

  /** Removes the log immediately, and its files after file.delete.delay.ms. */
  async delete(topicPartition: TopicPartition): Promise<void> {
    const log = this.get(topicPartition)
    if (log !== undefined) await this.retire(log, 'delete')
  }

  /**
   * Removes the log immediately. Returns the path of its renamed folder, which is deleted after file.delete.delay.ms,
   * or kept for a stray log.
   */
  async retire(log: PartitionLog, kind: 'delete' | 'stray'): Promise<string> {
    const { name } = log
    if (this.#duplicated.delete(log)) return this.#renameAway(log, kind)
    this.#logsByName.delete(name)
    const renamed = this.#moves.cancel(name).then(() => this.#renameAway(log, kind))
    const forgotten = renamed.then(() => (kind === 'delete' ? log.directory.forgetDeletedLogs() : undefined))
    const gone = forgotten.finally(() => this.#leaving.delete(name))
    this.#leaving.set(name, gone)
    await gone
    return renamed
  }

  async #renameAway(log: PartitionLog, kind: 'delete' | 'stray'): Promise<string> {
    const { directory } = log
    await log.abandon()
    directory.onDeparted(log.name)
    try {
      if (kind === 'stray') await this.#strayBounds.write(log)
      const target = await directory.renames.run(() => renameAway(log, kind))

      if (kind === 'stray' && target === undefined) this.#unrenamed.add(log)
      else if (kind === 'stray') this.#unrenamed.delete(log)
      else if (target === undefined) await removeInPlace(log)
      else this.#scheduler.removeLater(directory, target, log.config.fileDeleteDelayMs)
      return target ?? log.path
    } catch (error) {
      directory.fail(error, `renaming ${log.path}`)
      throw error
    }
  }

  /**
   * AlterReplicaLogDirs: moves the log to `path`, another directory of `log.dirs`. Resolves when the copy has started;
   * `futures` contains it until the log has moved.
   */
  async move(topicPartition: TopicPartition, path: string): Promise<void> {
    const log = this.get(topicPartition)
    if (log === undefined)
      throw new OdradekError(
        'STORAGE_NO_LOG',
        `there is no log of ${partitionName(topicPartition.topic, topicPartition.partition)} here`
      )
    await this.#moves.start(log, this.#placement.find(path))
  }

  /** Resolves when the log is not being moved. */
  async whenMoved(topicPartition: TopicPartition): Promise<void> {
    await this.#moves.get(topicPartition)?.done
  }

  isMoving(log: PartitionLog): boolean {
    return this.#moves.get(log.topicPartition) !== undefined
  }

  /** Copies of logs that are being moved. */
  futures(): PartitionLog[] {
    return this.#moves.futures()
  }

  /**
   * Opens (or makes) the log of the metadata quorum in `directoryPath`, which is one of `log.dirs` or
   * `metadata.log.dir`.
   */
  async openMetadataLog(
    directoryPath: string,
    config: LogConfig,
    topicId: Uuid,
    required?: RequiredRecords
  ): Promise<PartitionLog> {
    const { world } = this.node
    const opened = this.#opened.find(({ directory }) => directory.path === directoryPath)
    await this.#checkForOtherMetadata(directoryPath)
    const directory = opened?.directory ?? (await this.#openMetadataDirectory(directoryPath))
    const path = `${directoryPath}/${partitionName(METADATA_TOPIC, 0)}`
    this.#metadataFolder = path

    // A node cannot run without its metadata log.
    const haltOnly = directory.onOffline
    directory.onOffline = (failed, error) => {
      haltOnly(failed, error)
      world.halt(`the log directory of the metadata log is offline: ${directoryPath}`, error)
    }

    await world.disk.mkdir(path)
    const log = await openLog({
      directory,
      path,
      topicPartition: { topic: METADATA_TOPIC, partition: 0 },
      config,
      topicId,
      wasCleanlyShutDown: false,
      isOnDisk: opened?.wasClean,
      required,
      hasOtherReplicas: required?.isOnlyCopy !== true,
      recoveryPoint: 0,
      logStartOffset: 0,
      highWatermark: 0
    })
    log.topicId = topicId
    await savePartitionMetadata(log)
    this.#scheduler.watchSpace()
    return log
  }

  /**
   * Fails if another directory has a metadata log. That log belongs to the cluster, and a new empty metadata log would
   * own none of the partition logs.
   */
  async #checkForOtherMetadata(directoryPath: string): Promise<void> {
    const name = partitionName(METADATA_TOPIC, 0)
    await this.#forEachLive('looking for a metadata log', async ({ directory: { path, folders } }) => {
      if (path === directoryPath || (await folders.find(name)) === undefined) return
      throw new OdradekError(
        'STORAGE_METADATA_ELSEWHERE',
        `${path}/${name} holds metadata of a cluster, while log.dirs and metadata.log.dir say that it is in ${directoryPath}: ` +
          `name ${path} first in log.dirs, or set metadata.log.dir=${path}; ` +
          `if both have a ${name}, move away the one that was created by mistake`
      )
    })
  }

  /** A `metadata.log.dir` outside of `log.dirs` is locked too, because no other process may write there. */
  async #openMetadataDirectory(path: string): Promise<LogDirectory> {
    const directory = new LogDirectory(path, this.node)
    this.#metadataLock = await lockDirectory(directory)
    if (directory.isOffline)
      throw new OdradekError('STORAGE_NO_DIRECTORY', `${path}, the directory of the metadata log, cannot be used`)
    await readIdentity(directory, this.#options)
    this.metadataDirectory = directory
    return directory
  }

  // ---- periodic work

  /** Starts checkpoints, retention, flushing, expiry and cleaning. */
  start(): void {
    this.#scheduler.start()
  }

  /**
   * With `clean`, completes every log and writes the marker that makes recovery unnecessary at the next startup. Logs
   * that were never loaded stay as the last process left them, so neither a marker nor a checkpoint is written for
   * them.
   */
  async shutdown(options: { clean: boolean; brokerEpoch?: number }): Promise<void> {
    await this.#scheduler.stop()
    await this.#moves.stop()
    await Promise.all([...this.#leaving.values()].map((gone) => gone.catch(() => undefined)))
    for (const { directory, lock, wasClean, brokerEpoch } of this.#opened) {
      const isUntouched = this.#loading === 'before' && wasClean
      const canBeClean = options.clean && !directory.isOffline && (this.#loading === 'done' || isUntouched)
      const epoch = isUntouched ? brokerEpoch : options.brokerEpoch
      if (canBeClean) await this.#closeDirectory(directory, epoch ?? -1)
      await abandonLogs(directory)
      await lock?.release()
    }
    if (this.metadataDirectory) await abandonLogs(this.metadataDirectory)
    await this.#metadataLock?.release()
    this.#logsByName.clear()
  }

  async #closeDirectory(directory: LogDirectory, brokerEpoch: number): Promise<void> {
    const logs = [...directory.logs]
    try {
      await atMost(16, logs, (log) => log.complete())
      if (this.#loading === 'done') {
        await writeRecoveryPoints(directory)
        await writeLogStartOffsets(directory)
        await writeHighWatermarks(directory)
      }
      await atMost(16, logs, (log) => log.abandon())
      await directory.journal.drain()
      if (directory.isOffline) throw new Error(directory.failure)
      await writeCleanShutdown(this.node.world.disk, directory.path, brokerEpoch)
    } catch (error) {
      this.node.world.logger.log('ERROR', LOGGER, `${directory.path} is not cleanly shut down`, error)
    }
  }
}

async function abandonLogs(directory: LogDirectory): Promise<void> {
  await Promise.all([...directory.logs].map((log) => log.abandon()))
  await directory.journal.drain()
  // Also close the files of a log that failed to load, which is not in the directory's list.
  directory.node.files.closeIdle()
}

function directoryInfo(directory: LogDirectory): DirectoryInfo {
  return {
    path: directory.path,
    directoryId: directory.directoryId,
    isOffline: directory.isOffline,
    isReadOnly: directory.state === 'readOnly',
    isStalled: directory.isStalled
  }
}
