// The running moves of logs between directories of a node, at most one for each log.

import { OdradekError, SerialQueue } from '@odradek/base'
import { parsePartitionMetadata } from '../directory/checkpoints.ts'
import { forgetDeparted } from '../directory/directory-files.ts'
import type { TopicPartition } from '../directory/layout.ts'
import { hasRoomForFutureName, PARTITION_METADATA, partitionName } from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { MOVED_FILE } from '../directory/own-files.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import { describeCopy, describeSource, judgeCopy } from '../log/continuation.ts'
import { savePartitionMetadata } from '../log/log-flush.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { copyFolderPath, removeInPlace, renameAway, takeOverFolder } from './log-folders.ts'
import { openLog } from './log-loader.ts'
import { LogMove } from './log-move.ts'
import type { LogScheduler } from './log-scheduler.ts'
import { MoveThrottle } from './move-throttle.ts'

interface LogMovesOptions {
  readonly maxBytesPerSecond: () => number
  /** Called when a log has changed its directory, whoever started the move. */
  readonly onMoved: ((log: PartitionLog) => void) | undefined
}

export class LogMoves {
  readonly #node: StorageNode
  readonly #scheduler: LogScheduler
  readonly #throttle: MoveThrottle
  readonly #onMoved: LogMovesOptions['onMoved']
  readonly #moves = new Map<string, LogMove>()
  /** Serializes changes per log. Concurrent requests could otherwise create two copies, or remove one copy twice. */
  readonly #changes = new SerialQueue()

  constructor(node: StorageNode, scheduler: LogScheduler, { maxBytesPerSecond, onMoved }: LogMovesOptions) {
    this.#node = node
    this.#scheduler = scheduler
    this.#throttle = new MoveThrottle(node.world, maxBytesPerSecond)
    this.#onMoved = onMoved
  }

  /** The future logs of the running moves. */
  futures(): PartitionLog[] {
    return [...this.#moves.values()].map(({ future }) => future)
  }

  get(topicPartition: TopicPartition): LogMove | undefined {
    return this.#moves.get(partitionName(topicPartition.topic, topicPartition.partition))
  }

  /**
   * Starts to move `log` to `directory`, and cancels a move to another directory. A move to the current directory only
   * cancels.
   */
  start(log: PartitionLog, directory: LogDirectory): Promise<void> {
    return this.#changes.run(() => this.#start(log, directory), log.name)
  }

  async #start(log: PartitionLog, directory: LogDirectory): Promise<void> {
    const current = this.#moves.get(log.name)
    if (current?.future.directory === directory) return
    await this.#cancel(log.name)
    if (log.directory === directory) return
    if (!hasRoomForFutureName(log.topicPartition))
      throw new OdradekError(
        'STORAGE_NO_DIRECTORY',
        `no directory accepts the copy of ${log.name}: its name would be too long`
      )
    await forgetDeparted(directory, log.name)
    const path = copyFolderPath(directory, log.topicPartition, 'future')
    await this.#node.world.disk.mkdir(path)
    await this.#grow(log, directory, path)
  }

  /** True if `log` is a leftover from a crash during its removal, after the copy in `path` had replaced it. */
  async hasReplaced(log: PartitionLog, path: string): Promise<boolean> {
    const { disk } = this.#node.world
    const marker = `${path}/${MOVED_FILE}`
    if (!(await disk.exists(marker))) return false
    const [topicId, endOffset] = String(await disk.readFile(marker)).split(' ')
    if ((log.topicId ?? topicId) === topicId && log.logEndOffset < Number(endOffset)) return true
    await disk.unlink(marker)
    return false
  }

  /** Continues with the copy in `path`, unless it belongs to an earlier topic with the same name. */
  async resume(log: PartitionLog, directory: LogDirectory, path: string): Promise<void> {
    const { disk } = this.#node.world
    const metadata = `${path}/${PARTITION_METADATA}`
    const topicId = (await disk.exists(metadata)) ? parsePartitionMetadata(await disk.readFile(metadata)) : undefined
    if (topicId === undefined || topicId !== log.topicId) await disk.removeTree(path)
    else await this.#changes.run(() => this.#grow(log, directory, path), log.name)
  }

  async #grow(log: PartitionLog, directory: LogDirectory, path: string): Promise<void> {
    const future = await openLog({
      directory,
      path,
      topicPartition: log.topicPartition,
      config: log.config,
      topicId: log.topicId,
      wasCleanlyShutDown: false,
      recoveryPoint: 0,
      logStartOffset: 0,
      highWatermark: 0
    })
    future.topicId = log.topicId

    // A copy from an earlier attempt continues where it agrees with the log.
    log.state.takeTruncatedOffset()
    try {
      await future.truncateTo(findUsableEnd(log, future))
      await savePartitionMetadata(future)
      if (log.isClosed) throw new OdradekError('STORAGE_NO_LOG', `${log.name} was deleted`)
    } catch (error) {
      await this.#discard(future)
      throw error
    }

    const move = new LogMove(log, future, {
      throttle: this.#throttle,
      finish: (moved, left) => this.#finish(moved, left),
      discard: () => this.#discard(future)
    })
    this.#moves.set(log.name, move)
    void move.done.finally(() => {
      if (this.#moves.get(log.name) === move) this.#moves.delete(log.name)
      if (log.directory === directory) this.#onMoved?.(log)
    })
  }

  /** Completes a move: deletes the old folder and gives its name to the new one. */
  async #finish(log: PartitionLog, left: { directory: LogDirectory; path: string }): Promise<void> {
    const retired = await takeOverFolder(log, left)
    if (retired !== undefined) this.#scheduler.removeLater(left.directory, retired, log.config.fileDeleteDelayMs)
    this.#node.world.logger.log(
      'INFO',
      'kafka.server.ReplicaAlterLogDirsThread',
      `${log.name} moved from ${left.directory.path} to ${log.directory.path}`
    )
  }

  /** Cancels a move and deletes its copy. */
  cancel(name: string): Promise<void> {
    return this.#changes.run(() => this.#cancel(name), name)
  }

  async #cancel(name: string): Promise<void> {
    const move = this.#moves.get(name)
    if (move === undefined) return
    move.cancel()
    await move.done
    const { future } = move
    if (future.isClosed || future.directory.isOffline) return
    await this.#discard(future)
  }

  /** The copy is renamed first, so that a copy partly deleted by a crash is not continued. */
  async #discard(future: PartitionLog): Promise<void> {
    const { disk } = this.#node.world
    const { directory } = future
    await future.abandon()
    try {
      const target = await renameAway(future, 'delete')
      if (target === undefined) return await removeInPlace(future)
      await directory.syncNames()
      await disk.removeTree(target)
    } catch (error) {
      // The log's deletion must continue, or a new topic with the same name would find its records.
      directory.failUnlessFull(error, `removing ${future.path}`)
    }
  }

  /** Stops all moves; their directories close the copies, and the next startup continues them. */
  async stop(): Promise<void> {
    await this.#changes.whenIdle()
    for (const move of this.#moves.values()) move.cancel()
    await Promise.all([...this.#moves.values()].map(({ done }) => done))
  }
}

/** The log may have been replaced while the copy's directory was away. `LogMove` finds missed removals by their gaps. */
function findUsableEnd(log: PartitionLog, future: PartitionLog): number {
  // A crash can undo a deletion of records that the copy has skipped.
  if (future.state.segments[0].baseOffset > log.localLogStartOffset) return 0

  const endOffset = commonEnd(log, future)
  const copy = describeCopy(future.state, endOffset)
  const facts = { ...describeSource(log.state), epochEnd: log.endOffsetForEpoch(copy.successors.epoch) }
  return judgeCopy(copy, facts) === 'continue' ? endOffset : 0
}

/**
 * The offset up to which a copy from before a crash has the records of its log. The copy may have records that the log
 * held only in memory, or has replaced by those of another leader epoch.
 */
function commonEnd(log: PartitionLog, copy: PartitionLog): number {
  const start = Math.max(log.logStartOffset, copy.logStartOffset)
  return [...log.leaderEpochs, ...copy.leaderEpochs]
    .map(({ startOffset }) => Math.max(startOffset, start))
    .filter((offset) => log.state.epochs.epochForOffset(offset) !== copy.state.epochs.epochForOffset(offset))
    .reduce((end, offset) => Math.min(end, offset), log.logEndOffset)
}
