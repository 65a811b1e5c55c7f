// Log compaction over all compacted logs of a node: one log at a time, the dirtiest first, in slices of a few ms.

import { isFileInUse } from '@odradek/world'
import { writeCleanerOffsets } from '../directory/directory-files.ts'
import { isDiskFull } from '../directory/disk-full.ts'
import { hasCompactionDeadline } from '../log/log-config.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import { deleteOldSegments } from '../log/retention.ts'
import type { ManagedLogs } from '../manager/managed-logs.ts'
import { cleanLog } from './clean-log.ts'
import type { CleanableRange } from './cleanable.ts'
import { cleanableRange, countDirtyBytes, isDue, isOverdue } from './cleanable.ts'
import { closeOverdueSegment } from './deadlines.ts'
import { NoRoom } from './segment-output.ts'
import { Slicer, Stopped } from './slicer.ts'

const LOGGER = 'org.apache.kafka.storage.internals.log.LogCleaner'

const POSTPONE_MS = 300_000
const ROOM_GROWTH = 1.25

export interface CleanerStats {
  /** The last pass over a log; `recopied` is the share of the cleaned segments that it kept. */
  lastPass: {
    readonly durationMs: number
    readonly recopied: number
    readonly keyMapUtilization: number
    readonly overdueMs: number
  }
  /** The largest share of dirty bytes in a log at the last search. */
  dirtyRatioMax: number
  cleanedLogs: number
  /** The bytes of all passes that count for log.cleaner.io.max.bytes.per.second. */
  ioBytes: number
  /** The open logs that cannot be cleaned. */
  uncleanable(): { readonly directory: string; readonly dirtyBytes: number }[]
  /** ms since 1970 of the last search for logs to clean; 0 before the first one. */
  lastRunMs: number
}

export class Cleaner {
  readonly stats: CleanerStats = {
    lastPass: { durationMs: 0, recopied: 0, keyMapUtilization: 0, overdueMs: 0 },
    dirtyRatioMax: 0,
    cleanedLogs: 0,
    ioBytes: 0,
    lastRunMs: 0,
    uncleanable: () =>
      [...this.#manager.logs()]
        .filter((log) => this.#isUncleanable(log) || this.#postponed.has(log))
        .map((log) => ({ directory: log.directory.path, dirtyBytes: countDirtyBytes(log) }))
  }
  readonly #manager: ManagedLogs
  #isStopped = false
  /** Logs with unreadable records, and their number of repairs at that time. */
  readonly #uncleanable = new WeakMap<PartitionLog, number>()
  /** Logs whose last pass ran out of disk space. They are retried when more space is free, or after a delay. */
  readonly #postponed = new WeakMap<PartitionLog, { untilMs: number; roomBytes: number }>()

  constructor(manager: ManagedLogs) {
    this.#manager = manager
  }

  stop(): void {
    this.#isStopped = true
  }

  /** Cleans the logs that need it, then deletes old segments of compacted logs. */
  async runOnce(): Promise<void> {
    if (!this.#manager.settings.cleaner.isEnabled) return

    // A busy cleaner may never leave this loop, and the dirtiest log is not the most urgent one.
    const { clock } = this.#manager.node.world
    let deadlinesMetMs = Number.NEGATIVE_INFINITY
    while (!this.#isStopped) {
      if (clock.monotonicMs() - deadlinesMetMs > this.#manager.settings.cleaner.backoffMs) {
        await this.#cleanOverdue()
        deadlinesMetMs = clock.monotonicMs()
      }
      const hasCleaned = await this.#cleanDirtiest()
      if (!hasCleaned) break
    }

    for (const log of this.#compactedLogs()) {
      if (this.#isStopped) return
      await this.#guarded(log, async () => {
        await deleteOldSegments(log)
      })
    }
  }

  #compactedLogs(): PartitionLog[] {
    // Skip logs that are being moved. The copy could receive a value before one pass, and miss its tombstone after
    // another.
    return [...this.#manager.logs()].filter(
      (log) => log.config.isCompact && log.status === 'open' && !this.#manager.isMoving(log)
    )
  }

  #isUncleanable(log: PartitionLog): boolean {
    return this.#uncleanable.get(log) === log.damage.repairCount || !log.damage.permits('clean')
  }

  #waitsForRoom(log: PartitionLog): boolean {
    const postponed = this.#postponed.get(log)
    if (postponed === undefined || log.node.world.clock.monotonicMs() >= postponed.untilMs) return false
    return log.directory.backgroundRoomBytes <= ROOM_GROWTH * postponed.roomBytes
  }

  #postpone(log: PartitionLog, roomBytes: number): void {
    const { clock, logger } = log.node.world
    const remedy =
      'Free some space, move logs away, or lower segment.bytes for the future; the cleaner tries again by itself'
    const cause = `${log.directory.path} has no room for a cleaned segment beside the old one`
    if (!this.#postponed.has(log))
      logger.log('WARN', LOGGER, `${log.name} cannot be compacted, because ${cause}. ${remedy}`)

    this.#postponed.set(log, { untilMs: clock.monotonicMs() + POSTPONE_MS, roomBytes: Math.max(roomBytes, 0) })
  }

  async #cleanOverdue(): Promise<void> {
    for (const log of this.#compactedLogs().filter(({ config }) => hasCompactionDeadline(config))) {
      if (this.#isStopped) return
      const isBusy = log.status !== 'open' || this.#manager.isMoving(log)
      if (isBusy || this.#isUncleanable(log) || this.#waitsForRoom(log)) continue

      const now = log.node.world.clock.now()
      let range: CleanableRange | undefined
      await this.#guarded(log, async () => {
        await closeOverdueSegment(log, now)
        range = await cleanableRange(log, now)
      })
      if (range !== undefined && isOverdue(range)) await this.#clean(range)
    }
  }

  async #cleanDirtiest(): Promise<boolean> {
    const now = this.#manager.node.world.clock.now()
    this.stats.lastRunMs = now

    let dirtiest: CleanableRange | undefined
    let dirtyRatioMax = 0
    for (const log of this.#compactedLogs()) {
      if (this.#isUncleanable(log) || this.#waitsForRoom(log)) continue
      await this.#guarded(log, async () => {
        const range = await cleanableRange(log, now)
        if (range === undefined) return
        dirtyRatioMax = Math.max(dirtyRatioMax, range.dirtyRatio)
        const isDirtier = dirtiest === undefined || range.dirtyRatio > dirtiest.dirtyRatio
        if (isDue(range) && isDirtier) dirtiest = range
      })
    }
    this.stats.dirtyRatioMax = dirtyRatioMax

    return dirtiest !== undefined && (await this.#clean(dirtiest))
  }

  /** True when the pass has cleaned something. */
  async #clean(range: CleanableRange): Promise<boolean> {
    const { log } = range
    const { settings, node } = this.#manager
    const { cleaner } = settings
    const slicer = new Slicer(node.world, {
      maxBytesPerSecond: () => settings.cleaner.maxBytesPerSecond,
      isStopped: () => this.#isStopped || log.isClosed || log.directory.isOffline || !log.damage.permits('clean')
    })

    const before = log.sizeInBytes
    const startMs = node.world.clock.monotonicMs()
    const sizes = log.state.segments.map(({ baseOffset, size }) => ({ baseOffset, size }))
    let keyMapUtilization = 0
    const onKeysRead = (utilization: number): void => {
      keyMapUtilization = utilization
    }

    let cleanedOffset: number | undefined
    await this.#guarded(log, async (onSwapped) => {
      cleanedOffset = await cleanLog(range, {
        slicer,
        keyMapBytes: cleaner.dedupeBufferBytes * cleaner.loadFactor,
        onKeysRead,
        onSwapped
      })
      if (cleanedOffset === undefined) return
      log.state.cleaned(cleanedOffset)
      this.#postponed.delete(log)
      await writeCleanerOffsets(log.directory)
    })

    const { stats } = this
    stats.ioBytes += slicer.totalBytes
    if (cleanedOffset === undefined) return false

    const recopied = bytesBelow(log.state.segments, cleanedOffset) / Math.max(1, bytesBelow(sizes, cleanedOffset))
    stats.lastPass = {
      durationMs: node.world.clock.monotonicMs() - startMs,
      recopied,
      keyMapUtilization,
      overdueMs: range.overdueMs
    }
    stats.cleanedLogs++
    node.world.logger.log(
      'INFO',
      LOGGER,
      `Cleaned ${log.name} up to offset ${cleanedOffset}: ${before} bytes before, ${log.sizeInBytes} after`
    )
    return cleanedOffset > range.firstDirtyOffset
  }

  /** Runs `work` and handles its failure. `work` reports its swaps, so they are not mistaken for concurrent changes. */
  async #guarded(log: PartitionLog, work: (onSwapped: () => void) => Promise<void>): Promise<void> {
    let { generation } = log.state
    const roomBytes = log.directory.backgroundRoomBytes
    try {
      await work(() => generation++)
    } catch (error) {
      if (error instanceof NoRoom || isDiskFull(error)) this.#postpone(log, Number.isFinite(roomBytes) ? roomBytes : 0)
      if (error instanceof NoRoom || isFileInUse(error) || log.damage.suspectSegmentOf(error)) return

      const hasLogChanged = log.isClosed || log.directory.isOffline || generation !== log.state.generation
      if (error instanceof Stopped || hasLogChanged) return

      if (isSystemError(error)) {
        log.directory.failUnlessFull(error, `cleaning ${log.path}`)
        return
      }

      // The records themselves cannot be cleaned. Known damage stops the cleaner anyway.
      if (log.damage.permits('clean')) this.#uncleanable.set(log, log.damage.repairCount)
      this.#manager.node.world.logger.log(
        'ERROR',
        LOGGER,
        `${log.path} cannot be cleaned and is left as it is until it is repaired or the node starts again`,
        error
      )
    }
  }
}

function isSystemError(error: unknown): boolean {
  const { code } = error as { code?: unknown }
  return typeof code === 'string' && /^E[A-Z]+$/.test(code)
}

function bytesBelow(
  segments: readonly { readonly baseOffset: number; readonly size: number }[],
  offset: number
): number {
  return segments.reduce((sum, { baseOffset, size }) => (baseOffset < offset ? sum + size : sum), 0)
}
