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
import type { HeldView } from '../delivery/held-records.ts'
import { JobTable } from '../delivery/job-table.ts'
import type { QueueLimiters } from '../limits/queue-limiters.ts'
import { isDecided, listInOrder, measureMove } from './delayed-records.ts'
import { FailedJobTables } from './failed-jobs.ts'
import { HeldIndex, isEmptyFilter, matchesFilter } from './held-index.ts'
import { describeHeld, EMPTY_REPORT, listReleased, selectSchedules } from './held-jobs.ts'
import { countBeyondLimit, reportBreakdown } from './job-breakdown.ts'
import { type ListLimits, type LogView, limitMet, measureBytesBefore, viewLog } from './log-view.ts'
import { findCommandEffects, TicketLookups } from './ticket-lookups.ts'
import {
  type BlockCounts,
  countUnfinished,
  hasFinishedLater,
  listUnfinished,
  omitWaiting
} from './unfinished-records.ts'

interface BacklogSources {
  readonly cluster: ClusterView
  readonly partitions: SharePartitions
  readonly limiters: QueueLimiters
  readonly store: ShareStateStore
}

export interface BacklogOptions extends Omit<BacklogQuery, 'limit'>, ListLimits, Pick<LogView, 'pause'> {}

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
const NO_RECORDS = { count: 0, records: [] }
const NO_LIST: ListLimits = { limit: 0, bytesMax: 0 }

/** Undefined while the leader is loading its held records. */
function findHeld(partition: Partition): HeldView | undefined {
  const delivery = findDelivery(partition)
  return delivery === undefined ? { open: new Map(), index: new HeldIndex(), jobs: new JobTable() } : delivery.held
}

function listFrom(ranges: readonly UnfinishedRange[], offset: number): UnfinishedRange[] {
  const rest = ranges.filter(({ lastOffset }) => lastOffset >= offset)
  return rest.map((range) => ({ ...range, firstOffset: Math.max(range.firstOffset, offset) }))
}

export class Backlogs {
  readonly failedJobs = new FailedJobTables()
  readonly #sources: BacklogSources
  #tickets: TicketLookups | undefined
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
    if (options.jobId) return this.#lookUp(partition, options)
    if (options.listsSchedules) return this.#listSchedules(partition, options)
    if (!options.findsTickets) return this.#report(partition, options)

    const progress = options.groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)
    this.#tickets ??= new TicketLookups(this.#sources.cluster.world)
    return progress && this.#tickets.find(partition, { ...options, listUnfinished: progress.listUnfinished })
  }

  async #report(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { groupId, pause, isQueue, isLagOnly, view: wanted } = options
    const { log } = partition
    const progress = groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)

    // Take the snapshot that the report describes.
    const ranges = progress?.listUnfinished()
    const isOwnGroup = groupId === partition.topic
    const held = findHeld(partition)
    const needsHeld = !isLagOnly || (isOwnGroup && held?.jobs.isEmpty === false)
    if (ranges === undefined || (held === undefined && (!isLagOnly || isOwnGroup))) return undefined
    const { logStartOffset, highWatermark, logEndOffset } = log
    const isCommitted = isQueue || shareSettings(this.#sources.cluster, groupId).isCommitted
    const view = { ...viewLog(log, pause), isCommitted }
    const nowMs = isOwnGroup ? this.#sources.cluster.world.clock.now() : -Infinity
    const beyondLimit = isLagOnly && held && needsHeld ? this.#countBeyondGroupLimit(partition, held, ranges) : 0
    const schedules = held?.index.schedules.size || NOT_REPORTED

    // A record that matches a filter has a name, so the leader has released it.
    const filter = {
      group: options.jobGroup || undefined,
      batch: options.jobBatch || undefined,
      id: options.customId || undefined
    }
    const records = isEmptyFilter(filter)
      ? ranges
      : listReleased(held?.jobs.running ?? new Map(), ranges).filter(({ name }) => matchesFilter(name, filter))
    const after = options.after?.find((position) => position.partition === partition.partition)
    const limitList = (name: BacklogQuery['view']) => (!wanted || wanted === name ? options : NO_LIST)
    const limits = { due: limitList('waiting'), delayed: limitList('delayed') }
    const ofHeld = held && needsHeld ? await describeHeld(view, held, { filter, nowMs, after, limits }) : undefined
    const { due = NO_RECORDS, delayed = NO_RECORDS, retrying = 0 } = ofHeld ?? {}

    await log.writer.whenWritten(logEndOffset)
    const blocks = records === ranges ? this.#countedBlocks(partition)[isCommitted ? 'committed' : 'all'] : new Map()
    const { acquired, occupied, ...inLog } = await countUnfinished(view, records, blocks)
    const waiting = Math.max(0, inLog.waiting + due.count - beyondLimit)
    const unlisted = listFrom(occupied, (after?.offset ?? -1) + 1)
    const unfinishedRecords = await listUnfinished(view, unlisted, limits.due, due.records)

    const firstUnfinished = Math.min(ranges.at(0)?.firstOffset ?? highWatermark, highWatermark)
    const startOffset = progress?.hasBegun ? firstUnfinished : logStartOffset
    const bytesToMove = isQueue && !wanted && held ? await measureMove(view, held, startOffset) : NOT_REPORTED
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
      schedules,
      delayed: delayed.count,
      retrying,
      waiting,
      acquired,
      delayedRecords: delayed.records,
      unfinishedRecords,
      delayedLimit: limitMet(delayed.records, delayed.count, options),
      unfinishedLimit: limitMet(unfinishedRecords, waiting + acquired, options)
    }
  }

  /** The lag is a signal for scaling, so it leaves out the jobs that more workers would not start. */
  #countBeyondGroupLimit(partition: Partition, { index, jobs }: HeldView, unfinished: UnfinishedRange[]): number {
    const { image, world } = this.#sources.cluster
    const settings = readQueueSettings(image.configs(CONFIG_RESOURCE_TOPIC, partition.topic))
    const released = listReleased(jobs.running, unfinished)
    return countBeyondLimit({ index, released, nowMs: world.clock.now() }, settings)
  }

  async #breakDown(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const progress = options.groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)
    const unfinished = progress?.listUnfinished()
    const held = findHeld(partition)
    if (unfinished === undefined || held === undefined) return undefined

    const released = listReleased(held.jobs.running, unfinished)
    const snapshot = { index: held.index, released, nowMs: this.#sources.cluster.world.clock.now() }
    return { ...EMPTY_REPORT, ...reportBreakdown(snapshot, options.jobGroup) }
  }

  async #listSchedules(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { log } = partition
    const held = findHeld(partition)
    if (held === undefined) return undefined
    const { count, groups } = selectSchedules(held, options)

    await log.writer.whenWritten(log.logEndOffset)
    const delayedRecords = await listInOrder(viewLog(log, options.pause), groups, options)
    const delayedLimit = limitMet(delayedRecords, count, options)
    const schedules = options.sortsById ? count : NOT_REPORTED
    return { ...EMPTY_REPORT, delayed: count, delayedRecords, delayedLimit, runningJobs: 0, schedules }
  }

  /** See `BacklogQuery.jobId`. */
  async #lookUp(partition: Partition, options: BacklogOptions): Promise<BacklogReport | undefined> {
    const { jobId = '', groupId, pause } = options
    const { log } = partition
    const progress = groupId === '' ? NO_GROUP : await this.#openProgress(partition, options)

    const ranges = progress?.listUnfinished()
    const jobs = findHeld(partition)?.jobs
    if (ranges === undefined || jobs === undefined) return undefined
    const view = { ...viewLog(log, pause), isCommitted: true }
    const { job } = jobs.find(jobId)
    const pending = job !== undefined && isDecided(view, job) ? [job] : []
    const retries = jobs.listKeptRetries(jobId).slice(0, 1)
    const released = listReleased(new Map([[jobId, jobs.running.get(jobId) ?? -1]]), ranges)

    await log.writer.whenWritten(log.logEndOffset)
    const delayedRecords = await listInOrder(view, pending, options)
    const decided = retries.filter((retry) => isDecided(view, retry))
    const unfinishedRecords = await listUnfinished(view, released, options, await listInOrder(view, decided, options))
    const runningJobs = Math.min(1, released.length + retries.length)
    const delayedLimit = limitMet(delayedRecords, pending.length, options)
    return { ...EMPTY_REPORT, delayed: pending.length, delayedRecords, delayedLimit, unfinishedRecords, runningJobs }
  }

  /**
   * Returns the group's progress, from memory if the group has members on this broker. Undefined while its coordinator
   * is unavailable.
   */
  async #openProgress(partition: Partition, { groupId, isQueue }: BacklogOptions): Promise<Progress | undefined> {
    const { cluster, partitions, limiters, store } = this.#sources
    const { log, topicId, leaderEpoch } = partition
    const omitCancelled = (ranges: UnfinishedRange[] | undefined) =>
      ranges && groupId === partition.topic
        ? omitWaiting(ranges, findDelivery(partition)?.listCancelled() ?? [])
        : ranges
    const inMemory = () => omitCancelled(partitions.find(groupId, partition)?.listUnfinished())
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
    return { hasBegun, listUnfinished: () => inMemory() ?? omitCancelled(stored.listUnfinished(log.logEndOffset)) }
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
