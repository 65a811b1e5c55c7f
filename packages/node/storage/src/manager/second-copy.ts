// A second copy of a log, which a follower fills from its leader and which then replaces the log. The log is unchanged
// until then. The copy grows in a `-delete` folder, so every release and Apache Kafka remove an unfinished one at
// startup. A finished copy is renamed to `-future`, and replaces the log as at the end of a move. A crash leaves either
// the old log or the new one.

import { COMPACTED_MARK } from '../damage/log-damage.ts'
import { writeCleanerOffsets } from '../directory/directory-files.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import type { LogConfig } from '../log/log-config.ts'
import { saveEpochs, savePartitionMetadata } from '../log/log-flush.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { Segment } from '../segment/segment.ts'
import { copyFolderPath, takeOverFolder } from './log-folders.ts'
import { openLog } from './log-loader.ts'

export class SecondCopy {
  readonly log: PartitionLog
  readonly #original: PartitionLog
  readonly #directory: LogDirectory
  #reservedBytes: number

  /**
   * Whether the directory has room for a copy of the log's size: `later` when its other copies have finished, or when
   * those that a restart has interrupted are removed.
   */
  static findRoom(original: PartitionLog): 'now' | 'later' | 'never' {
    const { secondCopyBytes, leftoverCount, backgroundRoomBytes, state } = original.directory
    if (state === 'online' && secondCopyBytes + original.sizeInBytes <= backgroundRoomBytes) return 'now'
    if (leftoverCount > 0) return 'later'
    return state === 'online' && secondCopyBytes > 0 ? 'later' : 'never'
  }

  /** Creates an empty copy that begins at `logStartOffset`. */
  static async open(original: PartitionLog, logStartOffset: number): Promise<SecondCopy> {
    const { directory, topicPartition, topicId, sizeInBytes, node } = original
    const path = copyFolderPath(directory, topicPartition, 'delete')
    directory.secondCopyBytes += sizeInBytes
    try {
      await node.world.disk.mkdir(path)
      const empty = { isNew: true, wasCleanlyShutDown: false, recoveryPoint: 0, highWatermark: 0, logStartOffset }
      const log = await openLog({
        directory,
        path,
        topicPartition,
        topicId,
        config: unsynced(original.config),
        ...empty
      })
      return new SecondCopy(original, log, sizeInBytes)
    } catch (error) {
      directory.secondCopyBytes -= sizeInBytes
      await node.world.disk.removeTree(path).catch(() => undefined)
      directory.failUnlessFull(error, `creating ${path}`)
      throw error
    }
  }

  private constructor(original: PartitionLog, log: PartitionLog, reservedBytes: number) {
    this.#original = original
    this.log = log
    this.#directory = log.directory
    this.#reservedBytes = reservedBytes
  }

  /** False after the log has moved to another directory. */
  get isBesideOriginal(): boolean {
    return this.#directory === this.#original.directory
  }

  /** True if appending that many bytes leaves the directory's reserve alone. */
  hasRoomFor(bytes: number): boolean {
    return this.#directory.state === 'online' && bytes <= this.#directory.backgroundRoomBytes
  }

  /**
   * Makes the copy durable, and calls `decide` while neither the cleaner nor a repair runs. `decide` may call `swap`,
   * which replaces the log. Otherwise the copy is discarded.
   */
  async complete(decide: (swap: () => Promise<void>) => Promise<void>): Promise<void> {
    const { log } = this
    const original = this.#original
    try {
      await log.runTask(async () => {
        await savePartitionMetadata(log)
        await log.damage.saveNotes({ cleanedOffset: COMPACTED_MARK })
      })
      await log.complete()

      await original.damage.rewrites.run(async () => {
        // The copy may be less compacted than the log, so the log's cleaner checkpoint must never apply to it.
        original.state.cleaned(Math.min(original.state.cleanedOffset, COMPACTED_MARK))
        await original.runTask(() => writeCleanerOffsets(original.directory))
        await log.runTask(async () => {
          await log.moveFolder(copyFolderPath(this.#directory, log.topicPartition, 'future'))
          await this.#directory.syncNames()
        })
        const { path } = original
        await decide(() => original.replaceWith(log, (old) => this.#retire(old, path)))
      })
    } finally {
      await this.discard()
    }
  }

  async #retire(old: readonly Segment[], path: string): Promise<void> {
    const log = this.#original
    const directory = this.#directory
    for (const segment of old) {
      log.node.indexes.remove(segment.offsets)
      log.node.indexes.remove(segment.times)
      await segment.file.close()
    }

    // The checkpoint of start offsets keeps the log's entry while its folder has another name.
    directory.inTransit.set(log, directory)
    const retired = await takeOverFolder(log, { directory, path }).finally(() => directory.inTransit.delete(log))
    await saveEpochs(log, true)
    if (retired !== undefined) await this.#remove(retired, old)
  }

  /** Deletes the copy unless it has replaced the log, which closes it. Does not reject. */
  async discard(): Promise<void> {
    if (!this.log.isClosed) {
      await this.log.abandon()
      await this.#remove(this.log.path, this.log.state.segments)
    }
    this.#directory.secondCopyBytes -= this.#reservedBytes
    this.#reservedBytes = 0
  }

  /** Frees the space at once, because other copies may wait for it. The next startup removes what remains. */
  async #remove(path: string, segments: readonly Segment[]): Promise<void> {
    const directory = this.#directory
    await directory.node.world.disk.removeTree(path).then(
      () => directory.refund(segments.reduce((sum, { writtenSize }) => sum + writtenSize, 0)),
      () => undefined
    )
  }
}

/** Nothing is acknowledged from the copy, so it is synced only when it rolls a segment, and at the end. */
function unsynced(config: LogConfig): LogConfig {
  return { ...config, durability: 'page-cache', flushMessages: Infinity }
}
