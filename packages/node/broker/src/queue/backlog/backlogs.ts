// Reports the backlog of a partition that this broker leads: delayed records, and records that a share group has not
// finished. Both come from the same snapshot, so a record that becomes due during the report is counted once.

import type { ShareStateStore } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC } from '@odradek/metadata'
import {
  type BacklogQuery,
  type BacklogReport,
  ErrorCode,
  FAILED_JOBS_SUFFIX,
  readQueueSettings
} from '@odradek/protocol'
import type { ClusterView } from '../../cluster/cluster-view.ts'
import { SHARE_STATE_TOPIC } from '../../cluster/internal-topics.ts'
import type { Partition } from '../../replica/partition.ts'
import type { SharePartitions } from '../../share/share-partitions.ts'
import { shareSettings } from '../../share/share-settings.ts'
import { SharedRecords, type UnfinishedRange } from '../../share/shared-records.ts'
import { findStartOffset } from '../../share/start-offset.ts'
import { findDelivery } from '../delivery/deliveries.ts'
import type { HeldGroup } from '../delivery/held-group.ts'
import type { QueueLimiters } from '../limits/queue-limiters.ts'
import { DelayedRecords, isDecided, listInOrder, listSoonest } from './delayed-records.ts'
import { FailedJobTables } from './failed-jobs.ts'
import { EMPTY_REPORT, isRunning, selectSchedules, sortHeld } from './held-jobs.ts'
import { breakDownJobs, countBeyondLimit, reportBreakdown } from './job-breakdown.ts'
import { type ListLimits, type LogView, limitMet, measureBytesBefore, viewLog } from './log-view.ts'
import { findCommandEffects, TicketLookups } from './ticket-lookups.ts'
import { type BlockCounts, countUnfinished, hasFinishedLater, listUnfinished } from './unfinished-records.ts'

interface BacklogSources {
  readonly cluster: ClusterView
  readonly partitions: SharePartitions
  readonly limiters: QueueLimiters
  readonly store: ShareStateStore
}

export interface BacklogOptions
  extends ListLimits,
    Pick<LogView, 'pause'>,
    Pick<BacklogQuery, 'findsTickets' | 'tickets' | 'fromOffset' | 'commands' | 'failedQueries'> {
  /** Empty for none. */
  readonly groupId: string
  /** See `BacklogQuery`. */
  readonly isQueue: boolean
  readonly isLagOnly?: boolean | undefined
  readonly jobId?: string | undefined
  readonly listsSchedules?: boolean | undefined
  readonly scheduleId?: string | undefined
  readonly sortsById?: boolean | undefined
  readonly afterId?: string | undefined
  readonly breaksDown?: boolean | undefined
  readonly jobGroup?: string | undefined
}

interface CountedBlocks {
  /**
   * The counts are valid while the leader epoch and config are unchanged. A follower may truncate its log, and a new
   * config may enable compaction.
   */
  readonly leaderEpoch: number
  readonly config: Partition['log']['config']
  readonly committed: BlockCounts
  readonly all: BlockCounts
}

interface Progress {
  /**
   * False until the group has a start offset. Until then, no record counts as finished, even one that the group would
   * skip.
   */
  readonly hasBegun: boolean
  readonly listUnfinished: () => UnfinishedRange[] | undefined
}

const NO_GROUP: Progress = { hasBegun: false, listUnfinished: () => [] }

const NOT_REPORTED = -1

export class Backlogs {
  readonly failedJobs = new FailedJobTables()
  readonly #sources: BacklogSources
  #tickets: TicketLookups | undefined
  readonly #delayed = new DelayedRecords()
  readonly #blocks = new WeakMap<Partition, CountedBlocks>()

  constructor(sources: BacklogSources) {
    this.#sources = sources
  }

  /**
   * Returns undefined if the client should retry: some state is still loading, or records were deleted during the
   * count.
   */
  async describe(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { leaderEpoch, logStartOffset } = partition
    const isUnchanged = () =>
      partition.checkLeader(leaderEpoch) === ErrorCode.NONE && partition.logStartOffset === logStartOffset

    try {
      const report = await this.#respond(partition, options)
      return isUnchanged() ? report : undefined
    } catch (error) {
      if (isUnchanged()) throw error
      return undefined
    }
  }

  async #respond(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    if (options.breaksDown) return this.#breakDown(partition, options)
    // This comes first, because its caller may lack the permission for the others.
    if (options.commands?.length) return findCommandEffects(partition, options.commands)
    const [failedQuery] = options.failedQueries ?? []
    if (failedQuery) return { ...EMPTY_REPORT, ...(await this.failedJobs.list(partition, failedQuery, options)) }
    if (options.jobId || options.listsSchedules) return this.#lookUp(partition, options)
    if (!options.findsTickets) return this.#report(partition, options)

    const progress = options.groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)
    this.#tickets ??= new TicketLookups(this.#sources.cluster.world)
    return progress && this.#tickets.find(partition, { ...options, listUnfinished: progress.listUnfinished })
  }

  async #report(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { groupId, pause, isQueue, isLagOnly } = options
    const { log } = partition
    const progress = groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)

    // Take the snapshot that the report describes.
    const ranges = progress?.listUnfinished()
    const delivery = findDelivery(partition)
    const isOwnGroup = groupId === partition.topic
    const mayHaveDueJobs = isOwnGroup && delivery?.releases !== undefined && delivery.jobs?.isEmpty !== true
    const groups = delivery === undefined || (isLagOnly && !mayHaveDueJobs) ? [] : delivery.listWaiting()
    if (ranges === undefined || groups === undefined) return undefined
    const held = sortHeld(groups, { nowMs: this.#sources.cluster.world.clock.now(), isOwnGroup })
    const beyondLimit = isLagOnly ? this.#countBeyondGroupLimit(partition, held.due, ranges) : 0
    const { logStartOffset, highWatermark, logEndOffset } = log
    const isCommitted = isQueue || shareSettings(this.#sources.cluster, groupId).isCommitted
    const view = { ...viewLog(log, pause), isCommitted }

    await log.writer.whenWritten(logEndOffset)
    const blocks = this.#countedBlocks(partition)[isCommitted ? 'committed' : 'all']
    const delayed = await this.#delayed.describe(view, isLagOnly ? [] : held.delayed, options)
    const describeJobs = async (jobs: readonly HeldGroup[]) =>
      isLagOnly
        ? { count: jobs.filter((group) => isDecided(view, group)).length, records: [] }
        : await this.#delayed.describe(view, jobs, options)
    const due = await describeJobs(held.due)
    const kept = await describeJobs(held.kept)
    if (isQueue) await this.#delayed.describe(view, held.schedules, { limit: 0, bytesMax: 0 })
    const firstUnfinished = Math.min(ranges.at(0)?.firstOffset ?? highWatermark, highWatermark)
    const count = (isAcquired: boolean) => {
      const ofKind = ranges.filter((range) => range.isAcquired === isAcquired)
      return countUnfinished(view, ofKind, blocks)
    }
    const waiting = Math.max(0, (await count(false)) + due.count - beyondLimit)
    const acquired = (await count(true)) + kept.count
    const keptRecords = kept.records.map((record) => ({ ...record, isAcquired: true, deliveryCount: 1 }))
    const unfinishedRecords = await listUnfinished(view, ranges, options, [...keptRecords, ...due.records])

    const startOffset = progress?.hasBegun ? firstUnfinished : logStartOffset
    const bytesToMove = isQueue ? this.#delayed.measureMove(groups, startOffset) : NOT_REPORTED
    const hasFailedJobs = isQueue && partition.topic.endsWith(FAILED_JOBS_SUFFIX)
    const failed = hasFailedJobs ? await this.failedJobs.count(partition, pause) : undefined
    const reportsOrder = progress?.hasBegun && !isLagOnly && !isQueue

    return {
      logStartOffset,
      startOffset,
      finishedLater: reportsOrder ? Number(await hasFinishedLater(view, ranges, logEndOffset)) : NOT_REPORTED,
      bytesToMove,
      bytesBeforeStart: bytesToMove > 0 ? await measureBytesBefore(log, startOffset) : NOT_REPORTED,
      failedJobs: failed?.isExact ? failed.count : NOT_REPORTED,
      runningJobs: NOT_REPORTED,
      schedules: held.schedules.length > 0 ? held.schedules.length : NOT_REPORTED,
      delayed: delayed.count,
      waiting,
      acquired,
      delayedRecords: delayed.records,
      unfinishedRecords,
      delayedLimit: limitMet(delayed.records, delayed.count, options),
      unfinishedLimit: limitMet(unfinishedRecords, waiting + acquired, options)
    }
  }

  /** The lag is a signal for scaling, so it leaves out the jobs that more workers would not start. */
  #countBeyondGroupLimit(partition: Partition, due: readonly HeldGroup[], unfinished: UnfinishedRange[]): number {
    const { image, world } = this.#sources.cluster
    const running = findDelivery(partition)?.jobs?.running
    if (due.length === 0 || running === undefined) return 0

    const limit = readQueueSettings(image.configs(CONFIG_RESOURCE_TOPIC, partition.topic)).concurrencyPerGroup
    const snapshot = { held: due, running, unfinished, nowMs: world.clock.now() }
    return limit === undefined ? 0 : countBeyondLimit(snapshot, limit)
  }

  async #breakDown(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const progress = options.groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)
    const unfinished = progress?.listUnfinished()
    const delivery = findDelivery(partition)
    const groups = delivery === undefined ? [] : delivery.listWaiting()
    if (unfinished === undefined || groups === undefined) return undefined

    const view = viewLog(partition.log, options.pause)
    const breakdown = breakDownJobs({
      held: groups.filter((group) => isDecided(view, group)),
      running: delivery?.jobs?.running ?? new Map(),
      unfinished,
      nowMs: this.#sources.cluster.world.clock.now()
    })
    return { ...EMPTY_REPORT, ...reportBreakdown(breakdown, options.jobGroup) }
  }

  /** Lists the schedules, or the pending job of one id, as delayed records. */
  async #lookUp(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { jobId, groupId, pause } = options
    const { log } = partition
    const progress = jobId && groupId !== '' ? await this.#openProgress(partition, options) : NO_GROUP

    const ranges = progress?.listUnfinished()
    const delivery = findDelivery(partition)
    const jobs = delivery?.jobs
    if (ranges === undefined || (delivery !== undefined && jobs === undefined)) return undefined
    const view = viewLog(log, pause)
    const found = jobId ? [jobs?.find(jobId).job] : selectSchedules(delivery, options)
    const groups = found.filter((group) => group !== undefined).filter((group) => isDecided(view, group))
    const hasKeptRetry = jobs?.hasKeptRetry(jobId ?? '') === true
    const runningJobs = Number(hasKeptRetry || isRunning(jobs?.running.get(jobId ?? ''), ranges))

    await log.writer.whenWritten(log.logEndOffset)
    const delayedRecords = await (options.sortsById ? listInOrder : listSoonest)(view, groups, options)
    const delayedLimit = limitMet(delayedRecords, groups.length, options)
    const schedules = options.sortsById ? groups.length : NOT_REPORTED
    return { ...EMPTY_REPORT, delayed: groups.length, delayedRecords, delayedLimit, runningJobs, schedules }
  }

  /**
   * Returns the group's progress, from memory if the group has members on this broker. Undefined while its coordinator
   * is unavailable.
   */
  async #openProgress(partition: Partition, { groupId, isQueue }: BacklogOptions): Promise<Progress | undefined> {
    const { cluster, partitions, limiters, store } = this.#sources
    const { log, topicId, leaderEpoch } = partition
    const inMemory = () => partitions.find(groupId, partition)?.listUnfinished()
    if (inMemory() !== undefined) return { hasBegun: true, listUnfinished: inMemory }

    if (!(await limiters.loadRate(groupId, partition))) return undefined
    const key = { groupId, topicId, partition: partition.partition }
    const read = cluster.image.topic(SHARE_STATE_TOPIC) === undefined ? undefined : await store.read(key, leaderEpoch)
    const hasNoState = read === undefined || read.errorCode === ErrorCode.INVALID_REQUEST
    if (!hasNoState && read.errorCode !== ErrorCode.NONE) return undefined

    // If the group has not started consuming, its backlog is what its first member would receive now.
    const { startOffset = -1, batches = [] } = read?.state ?? {}
    const hasBegun = startOffset >= 0
    const start = { reset: shareSettings(cluster, groupId).autoOffsetReset, now: cluster.world.clock.now() }
    const findFirst = () => (isQueue ? log.logStartOffset : findStartOffset(log, start))
    const stored = new SharedRecords(hasBegun ? startOffset : await findFirst(), batches)
    stored.skipTo(log.logStartOffset)
    return { hasBegun, listUnfinished: () => inMemory() ?? stored.listUnfinished(log.logEndOffset) }
  }

  #countedBlocks(partition: Partition): CountedBlocks {
    const { leaderEpoch } = partition
    const { config } = partition.log
    const known = this.#blocks.get(partition)
    if (known?.leaderEpoch === leaderEpoch && known.config === config && !config.isCompact) return known

    const blocks = { leaderEpoch, config, committed: new Map(), all: new Map() }
    this.#blocks.set(partition, blocks)
    return blocks
  }
}
