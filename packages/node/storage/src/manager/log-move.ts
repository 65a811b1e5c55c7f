// Moves a log to another directory (AlterReplicaLogDirs). A copy (the future log) grows in
// `<topic>-<partition>.<uuid>-future`. When the copy has caught up, the log takes over its files between two appends.
// After an interruption, the next startup resumes from the `-future` directory.

import { assertDeletable } from '@odradek/base'
import { ErrorCode, iterateBatches } from '@odradek/protocol'
import { Stopped } from '../cleaner/slicer.ts'
import { writeLogStartOffsets } from '../directory/directory-files.ts'
import { describeCopy, describeSource, findGapEnd, inheritRecord, judgeCopy } from '../log/continuation.ts'
import { saveEpochs } from '../log/log-flush.ts'
import { producerSnapshotAt } from '../log/log-tier.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { isOffsetTooFar } from '../log/roll-policy.ts'
import type { MoveThrottle } from './move-throttle.ts'

const READ_BYTES = 1024 * 1024

export interface LogMoveOptions {
  readonly throttle: MoveThrottle
  /**
   * Removes the old folder and gives its name to the new one. Called within a task of the log, while its writer pauses.
   */
  finish(log: PartitionLog, left: { directory: PartitionLog['directory']; path: string }): Promise<void>
  /** Removes the copy of a move that has failed. Does not reject. */
  discard(): Promise<void>
}

export class LogMove {
  readonly log: PartitionLog
  readonly future: PartitionLog
  readonly #options: LogMoveOptions
  #isCancelled = false
  /** The original log was cleaned up to this offset. */
  readonly #cleanedOffset: number
  /** Resolves when the move is complete or cancelled. Does not reject. */
  readonly done: Promise<void>

  constructor(log: PartitionLog, future: PartitionLog, options: LogMoveOptions) {
    this.log = log
    this.future = future
    this.#options = options
    this.#cleanedOffset = future.logEndOffset > 0 ? 0 : log.state.cleanedOffset
    this.done = this.#run()
  }

  cancel(): void {
    this.#isCancelled = true
  }

  get #isOver(): boolean {
    const { log, future } = this
    return this.#isCancelled || log.isClosed || future.isClosed || log.directory.isOffline || future.directory.isOffline
  }

  async #run(): Promise<void> {
    const { log, future } = this
    const { world } = log.node
    const pause = world.scheduler.slices('log rewrites')
    try {
      while (!(await this.#step())) {
        await (pause() ?? new Promise<void>((resolve) => world.timers.defer(resolve)))
      }
    } catch (error) {
      if (this.#isOver || error instanceof Stopped) return
      world.logger.log(
        'ERROR',
        'kafka.server.ReplicaAlterLogDirsThread',
        `the move of ${log.name} to ${future.directory.path} failed`,
        error
      )
      // The copy would keep a full disk full, and the next startup would continue it beside the copy of a repeated
      // request.
      await this.#options.discard()
    }
  }

  /** Waits for the throttle, or copies some records, or the last ones. Returns true when the log has moved. */
  async #step(): Promise<boolean> {
    const { throttle } = this.#options
    if (this.#isOver) throw new Stopped()

    const lastBytes = this.#bytesOfLastStep()
    const expectedBytes = lastBytes ?? Math.min(READ_BYTES, this.log.sizeInBytes)
    const wait = throttle.admit(expectedBytes)
    if (wait !== undefined) return await wait.then(() => false)

    if (lastBytes !== undefined && (await this.#trySwap())) return true
    throttle.charge((await this.#copySome()) - expectedBytes)
    return false
  }

  /** The bytes that the copy lacks, if they are in memory and the throttle allows them in one step. */
  #bytesOfLastStep(): number | undefined {
    const { log, future } = this
    if (!this.#canCatchUp()) return undefined
    if (future.logEndOffset === log.logEndOffset) return 0

    const bytesMax = Math.max(READ_BYTES, this.#options.throttle.bytesPerSecond())
    const { sizeInBytes, nextOffset, release } = log.tail.collect(future.logEndOffset, bytesMax, log.logEndOffset, true)
    release()
    return nextOffset >= log.logEndOffset ? sizeInBytes : undefined
  }

  /** Copies up to a MiB; resolves when it is in the file of the copy. */
  async #copySome(): Promise<number> {
    const { log, future } = this
    if (this.#isOver) throw new Stopped()

    // Follow a truncation of the log, and start again when the copy lies outside it.
    const truncatedOffset = log.state.takeTruncatedOffset()
    if (truncatedOffset < future.logEndOffset) await future.truncateTo(truncatedOffset)
    if (future.logEndOffset < log.localLogStartOffset || future.logEndOffset > log.logEndOffset) await this.#restart()

    const { errorCode, buffers, sizeInBytes, release } = await log.read(
      Math.max(future.logEndOffset, log.logStartOffset),
      {
        maxBytes: READ_BYTES,
        minOneBatch: true,
        checksCrcs: true
      }
    )
    if (errorCode === ErrorCode.OFFSET_MOVED_TO_TIERED_STORAGE) return 0
    if (errorCode !== ErrorCode.NONE)
      throw new Error(`read of ${log.name} at ${future.logEndOffset} failed with error ${errorCode}`)
    if (sizeInBytes > Math.max(future.directory.backgroundRoomBytes, 0))
      throw new Error(`${future.directory.path} has no room for the copy`)

    if (!(await this.#prepareFor(buffers))) {
      release?.()
      return sizeInBytes
    }

    for (const buffer of buffers) this.#append(buffer)
    // The append has copied the buffers.
    release?.()
    await future.writer.whenWritten(future.logEndOffset)
    return sizeInBytes
  }

  /** Stores what the copy inherits with these records. Returns false if it had to start again instead. */
  async #prepareFor(buffers: readonly Buffer[]): Promise<boolean> {
    const { log, future } = this
    if (!log.damage.mayBeCompacted) return true

    const copy = describeCopy(future.state)
    const facts = { ...describeSource(log.state), gapEndOffset: findGapEnd(Buffer.concat(buffers), copy.endOffset) }
    if (judgeCopy(copy, facts) !== 'continue') {
      await this.#restart()
      return false
    }

    const next = inheritRecord(copy, facts, log.node.world)
    if (next.removals !== copy.removals || next.successors !== copy.successors) await future.saveCompaction(() => next)
    return true
  }

  #append(buffer: Buffer): void {
    const { future } = this
    const { errorCode, message } = future.append(buffer, {
      origin: 'replication',
      isBacklog: true,
      leaderEpoch: -1,
      now: future.node.world.clock.now()
    })
    if (errorCode !== ErrorCode.NONE) throw new Error(`the copy accepts no records: ${message} (error ${errorCode})`)
  }

  /** Starts again at the batch that holds the log's start offset: the copied records are no longer part of the log. */
  async #restart(): Promise<void> {
    const { log, future } = this
    const { logStartOffset, localLogStartOffset } = log
    if (logStartOffset < localLogStartOffset) {
      const epochs = [...log.leaderEpochs]
      const producerSnapshot = await producerSnapshotAt(log, localLogStartOffset)
      future.updateConfig(log.config)
      return future.truncateFullyAndStartAt(localLogStartOffset, { logStartOffset, epochs, producerSnapshot })
    }
    const { buffers, sizeInBytes } = await log.read(log.logStartOffset, { maxBytes: 1, minOneBatch: true })
    const start = sizeInBytes === 0 ? log.logStartOffset : iterateBatches(Buffer.concat(buffers))[0].baseOffset
    await future.truncateFullyAndStartAt(start)
  }

  /**
   * Returns true when the log uses the copy's files. Acknowledged records are in the copy before the old folder is
   * removed, and the copy acknowledges nothing before that: after a crash one of the two folders is always complete.
   */
  async #trySwap(): Promise<boolean> {
    const { log, future } = this
    if (this.#isOver) throw new Stopped()
    if (!this.#canCatchUp()) return false
    // Data that was synced in the old directory must be synced in the new one. Sync most of it before blocking appends.
    await future.flush()
    if (!this.#canCatchUp()) return false
    const from = log.directory
    const to = future.directory
    from.inTransit.set(log, to)
    to.inTransit.set(log, from)
    try {
      // A directory that cannot store the start offset must not get the log, because the swap cannot be undone.
      if (log.logStartOffset > 0) await future.runTask(() => writeLogStartOffsets(to))
      return await this.#swapBetweenWrites()
    } finally {
      for (const directory of [from, to]) {
        directory.inTransit.delete(log)
        if (directory !== log.directory) directory.onDeparted(log.name)
      }
    }
  }

  async #swapBetweenWrites(): Promise<boolean> {
    const { log, future } = this
    const outcome: { isSwapped: boolean; failure?: unknown } = { isSwapped: false }
    await log.runTask(() =>
      log.writer.between(async () => {
        try {
          await this.#bringUp()
        } catch (error) {
          outcome.failure = error
          return
        }
        await future.writer.between(() => this.#swap(outcome))
      })
    )
    if (outcome.failure !== undefined) throw outcome.failure
    return outcome.isSwapped
  }

  /** Writes the log's newest records to the copy. */
  async #bringUp(): Promise<void> {
    const { future } = this
    await future.whenIdle()
    if (this.#isOver || !this.#canCatchUp()) return
    this.#catchUp()
    await future.writer.whenWritten(future.logEndOffset)
    await future.flush()
    if (this.log.damage.mayBeCompacted) await future.saveCompaction(() => this.log.state)
    await future.whenIdle()
  }

  async #swap(outcome: { isSwapped: boolean; failure?: unknown }): Promise<void> {
    const { log, future } = this
    if (this.#isOver || future.state.writtenOffset < log.state.writtenOffset || !this.#canCatchUp()) return
    const left = { directory: log.directory, path: log.path }
    const oldSegments = log.state.segments

    future.isAboutToMove = true
    try {
      this.#catchUp()
    } catch (error) {
      outcome.failure = error
      return
    } finally {
      future.isAboutToMove = false
    }

    // Delete the old files only if the copy has every offset that is still needed.
    const nowMs = log.node.world.clock.monotonicMs()
    const copy = {
      startOffset: future.state.segments[0].baseOffset,
      endOffset: future.state.writtenOffset,
      seenMs: nowMs
    }
    // The copy of a compacted log may begin after a gap.
    const unwanted = [
      { startOffset: 0, endOffset: log.damage.mayBeCompacted ? copy.startOffset : 0 },
      { startOffset: 0, endOffset: log.localLogStartOffset }
    ]
    assertDeletable({ startOffset: 0, endOffset: log.state.writtenOffset }, { unwanted, copies: [copy], nowMs })

    log.adopt(future, this.#cleanedOffset)
    outcome.isSwapped = true

    for (const segment of oldSegments) {
      log.node.indexes.remove(segment.offsets)
      log.node.indexes.remove(segment.times)
      await segment.file.close()
    }
    await this.#options.finish(log, left)
    await saveEpochs(log, true)
  }

  #catchUp(): void {
    const { log, future } = this
    if (future.logEndOffset === log.logEndOffset) return
    const { buffers, release } = log.tail.collect(future.logEndOffset, Number.POSITIVE_INFINITY, log.logEndOffset, true)
    for (const buffer of buffers) this.#append(buffer)
    release()
  }

  /** All records that the copy lacks are in memory. */
  #canCatchUp(): boolean {
    const { log, future } = this
    const { logEndOffset: end } = future
    return (
      end >= log.localLogStartOffset &&
      log.state.isUntruncatedBelow(end) &&
      (end === log.logEndOffset || (end >= log.tail.firstOffset && end < log.logEndOffset)) &&
      !isOffsetTooFar(future.state.activeSegment, log.logEndOffset - 1)
    )
  }
}
