// The options of a queue and of its methods, with their checks.

import type { DurationInput, InMs, TimeInput } from '@odradek/base'
import type { CallOptions, Headers, ProducerInterceptor, Serde, Transaction } from '@odradek/client'
import { invalidConfig, type NamesOf, quoted, requireNames, withDurations } from '@odradek/client/internal'
import { BACKLOG_LIMIT_MAX } from '@odradek/protocol'

/** Null removes a limit, and an omitted limit stays as it is. */
export interface LimitChanges {
  /** The most jobs that run at once, over all workers. */
  readonly concurrency?: number | null | undefined
  /** The most jobs of one `group` that run at once, over all workers. */
  readonly concurrencyPerGroup?: number | null | undefined
  /** At most `jobs` start in any window of `perMs`, over all workers. */
  readonly rate?: { readonly jobs: number; readonly perMs: DurationInput } | null | undefined
}

export interface QueueOptions<V = unknown, In = V> {
  /** The serde for job values. Default: `json()`. */
  readonly value?: Serde<V, In>
  /**
   * The partition count of a new queue. Any number of workers can share one partition. Default 1.
   */
  readonly partitions?: number
  /** The replication factor of a new queue. Default: the broker's `default.replication.factor`. */
  readonly replicationFactor?: number
  /**
   * The minimum time in ms for which failed jobs are kept, or `Infinity`. Default: the topic's current setting, which
   * is initially unlimited.
   */
  readonly failedRetentionMs?: DurationInput
  /**
   * The queue's limits, as for `setLimits()`. `work()` applies them unless an operator has changed them, and
   * `setUp()` and `odradek apply` always do. Default: the queue's current limits.
   */
  readonly limits?: LimitChanges
  /** Producer interceptors for the jobs that `add` and `addMany` send, such as `traceSends()`. */
  readonly interceptorClasses?: readonly ProducerInterceptor[]
}

export interface JobOptions {
  /** The key of the job's record. It neither orders nor deduplicates jobs. */
  readonly key?: string | null
  /** The headers of the job's record. */
  readonly headers?: Headers
  /** Delays the job by this many ms. Not supported on Apache Kafka, where the call rejects. */
  readonly delayMs?: DurationInput
  /**
   * Delays the job until this time: a Date, or ms since the epoch. Not supported on Apache Kafka, where the call
   * rejects.
   */
  readonly at?: TimeInput
  /**
   * Names the job, in up to 128 bytes. An id has at most one pending job and one running job. Not supported in a
   * transaction or on Apache Kafka, where the call rejects.
   */
  readonly id?: string
  /**
   * What happens if the id has a pending job: `'keep'` drops the new job, `'replace'` drops the pending one, and
   * `'update'` gives the new job the time of the pending one. Default `'keep'`.
   */
  readonly ifPending?: 'keep' | 'replace' | 'update'
  /** From 0 to 9. A higher priority runs sooner. Default 0. Not supported on Apache Kafka, where the call rejects. */
  readonly priority?: number | undefined
  /**
   * The tenant or entity of the job, in up to 100 bytes. Groups take turns, and each has its own ids. Not supported on
   * Apache Kafka, where the call rejects.
   */
  readonly group?: string | undefined
  /**
   * Names a set of jobs in the `group`, which is counted and cancelled as one, and has its own ids. The group and the
   * batch together have up to 85 bytes. Not supported on Apache Kafka, where the call rejects.
   */
  readonly batch?: string | undefined
  /** If true, the job starts only when the other jobs of its `batch` have ended, in any way. */
  readonly isLast?: boolean | undefined
}

/** The options with which the job was added. */
export interface JobIdOptions extends CallOptions, Pick<JobOptions, 'group' | 'batch' | 'isLast'> {}

export interface ScheduleOptions extends Pick<JobOptions, 'key' | 'headers'>, CallOptions {
  /** A cron expression with five fields, or six if it starts with the seconds. */
  readonly cron?: string
  /** The IANA time zone of `cron`, such as 'Europe/Berlin'. Default 'UTC'. */
  readonly timeZone?: string
  /** The interval in ms, instead of `cron`. The first run is one interval after the schedule is created. */
  readonly everyMs?: DurationInput
  /** Has no effect: an ambiguous `cron` or `timeZone` is always rejected. */
  readonly strict?: true
}

export interface NewJob<In> extends JobOptions {
  readonly value: In
}

export interface AddManyOptions {
  /** The `tx` of `producer.transaction` or `kafka.transaction`. The jobs run only if it commits. */
  readonly transaction?: Pick<Transaction, 'sendBatch'>
  /** Aborting this signal rejects the call. The jobs may still be added. */
  readonly signal?: AbortSignal
  /** The timeout of the call in ms. In addition, the queue's setup times out after 60 s, and the write after 120 s. */
  readonly timeoutMs?: DurationInput
  /** Ignored, so that a handler can pass its context as the options. */
  readonly attempt?: number
  /** Ignored, like `attempt`. */
  readonly progress?: unknown
}

export interface AddOptions extends JobOptions, AddManyOptions {}

/** Selects the jobs that have each of the given properties. */
export interface JobFilter {
  readonly group?: string | undefined
  /** A batch belongs to its group, so without `group`, this is a batch of jobs that have none. */
  readonly batch?: string | undefined
  /** The `id` that `add` or `schedule` gave the job, which lists call `customId`. Without `group`, in any group. */
  readonly id?: string | undefined
}

export interface CountsOptions extends JobFilter, CallOptions {
  /** Adds `retrying` to the result: how many of the delayed jobs are retries. */
  readonly retrying?: boolean
  /** Adds `priorities`, `groups` and `groupCount` to the result. */
  readonly breakdown?: boolean
}

export interface ListJobsOptions extends JobFilter, CallOptions {
  /** The maximum number of jobs to list, up to 10,000. Default 100. */
  readonly limit?: number
  /** The `next` of the previous page. */
  readonly after?: string | undefined
}

type ListOptions = CallOptions & Pick<ListJobsOptions, 'limit'>

export interface ListSchedulesOptions extends CallOptions {
  /** The maximum number of schedules to list, up to 10,000. Default: all. */
  readonly limit?: number
  /** Lists by id, and only the ids after this one. Pass `''` for the first page, and then the last id of each page. */
  readonly after?: string
}

const callNames: NamesOf<CallOptions> = { signal: true, timeoutMs: true }
const filterNames: NamesOf<JobFilter> = { group: true, batch: true, id: true }
const filterHints = { customId: 'id' }
const queueNames: NamesOf<QueueOptions & { results: unknown }> = {
  results: true,
  value: true,
  partitions: true,
  replicationFactor: true,
  failedRetentionMs: true,
  limits: true,
  interceptorClasses: true
}
const jobNames: NamesOf<JobOptions> = {
  key: true,
  headers: true,
  delayMs: true,
  at: true,
  id: true,
  ifPending: true,
  priority: true,
  group: true,
  batch: true,
  isLast: true
}

export const newJobNames: NamesOf<NewJob<unknown>> = { ...jobNames, value: true }
export const addManyNames: NamesOf<AddManyOptions> = { transaction: true, attempt: true, progress: true, ...callNames }
export const addNames: NamesOf<AddOptions> = { ...jobNames, ...addManyNames }
export const scheduleNames: NamesOf<ScheduleOptions> = {
  cron: true,
  timeZone: true,
  everyMs: true,
  strict: true,
  key: true,
  headers: true,
  ...callNames
}
export const scheduleHints = { pattern: 'cron', tz: 'timeZone', every: 'everyMs' }
/** Maps BullMQ's option names and the `deliverAt` header name to ours, for error suggestions. */
export const jobHints = {
  data: 'value',
  jobId: 'id',
  deduplication: 'id and ifPending',
  repeat: 'schedule()',
  delay: 'delayMs',
  deliverAt: 'at',
  attempts: 'attempts of work()',
  backoff: 'backoff of work()'
}

/** Rejects a third argument, which is where BullMQ takes its options. */
export function requireNoThird(what: string, further: readonly unknown[]): void {
  if (further.some((each) => each !== undefined)) {
    throw invalidConfig(`${what} takes no third argument: all options belong in the second`)
  }
}

function hasLimit(limits: LimitChanges | undefined): boolean {
  return limits?.concurrency != null || limits?.rate != null
}

/** Returns the options with their durations as numbers, which the outbox and `odradek apply` serialize. */
export function checkQueueOptions<V, In>(given: QueueOptions<V, In>): InMs<QueueOptions<V, In>> {
  requireNames('queue()', given, queueNames, {
    numPartitions: 'partitions',
    removeOnComplete: 'retentionMs of results',
    removeOnFail: 'failedRetentionMs',
    interceptors: 'interceptorClasses'
  })
  let options: InMs<QueueOptions<V, In>> & { results?: unknown } = withDurations('queue()', given)
  const { limits, results } = options
  if (limits?.rate) options = { ...options, limits: { ...limits, rate: withDurations('rate', limits.rate) } }
  if (results) options = { ...options, results: withDurations('results of queue()', results) }

  requireCount('partitions', options.partitions)
  requireCount('replicationFactor', options.replicationFactor)
  if (options.failedRetentionMs !== Infinity) requireCount('failedRetentionMs', options.failedRetentionMs)
  if (hasLimit(options.limits) && (options.partitions ?? 1) > 1) {
    throw invalidConfig('queue(): limits need one partition, because each leader counts only its own jobs')
  }
  if (!Array.isArray(options.interceptorClasses ?? []))
    throw invalidConfig('queue(): interceptorClasses must be an array')

  const { value } = options
  if (value == null || typeof value.serialize === 'function' || typeof value.deserialize === 'function') return options
  throw invalidConfig(
    '~standard' in Object(value)
      ? 'queue(): value is a schema, but must be a serde. Use { value: json(schema) }'
      : 'queue(): value must be a serde, such as string(), json(schema) or await avro(…)'
  )
}

export function checkCallOptions(what: string, options: CallOptions): InMs<CallOptions> {
  requireNames(what, options, callNames)
  return withDurations(what, options)
}

export function checkJobIdOptions(what: string, options: JobIdOptions): JobIdOptions {
  requireNames(what, options, { ...callNames, group: true, batch: true, isLast: true })
  return options
}

export function checkCountsOptions(options: CountsOptions): CountsOptions {
  requireNames('counts()', options, { ...callNames, ...filterNames, retrying: true, breakdown: true }, filterHints)
  const { retrying = false, breakdown = false } = options
  for (const [name, value] of Object.entries({ retrying, breakdown })) {
    if (typeof value !== 'boolean') throw invalidConfig(`${name} must be true or false, not ${quoted(value)}`)
  }
  if ((options.group ?? options.batch ?? options.id) !== undefined && (retrying || breakdown)) {
    throw invalidConfig('counts() takes group, batch and id without retrying and breakdown')
  }
  return options
}

export function checkListJobsOptions(what: string, options: ListJobsOptions) {
  const hints = { ...filterHints, offset: 'after' }
  requireNames(what, options, { ...callNames, ...filterNames, limit: true, after: true }, hints)
  const { group, batch, id, after, ...rest } = options
  return { ...checkListOptions(what, rest), group, batch, id, after }
}

export function checkListOptions(what: string, options: ListOptions): CallOptions & { readonly limit: number } {
  requireNames(what, options, { ...callNames, limit: true })
  const { limit = 100 } = options
  requireCount('limit', limit)
  if (limit > BACKLOG_LIMIT_MAX) throw invalidConfig(`limit must be at most ${BACKLOG_LIMIT_MAX}, not ${limit}`)
  return { ...withDurations(what, options), limit }
}

export function checkListSchedulesOptions(options: ListSchedulesOptions) {
  requireNames('listSchedules()', options, { ...callNames, limit: true, after: true }, { offset: 'after' })
  const { after, ...rest } = options
  if (after !== undefined && typeof after !== 'string')
    throw invalidConfig(`after must be the id of a schedule, or '' for the first page, not ${quoted(after)}`)
  return { ...checkListOptions('listSchedules()', rest), limit: options.limit, after }
}

export function requireCount(name: string, value: number | undefined): void {
  if (value === undefined || (Number.isInteger(value) && value >= 1)) return
  throw invalidConfig(`${name} must be a positive integer, not ${quoted(value)}`)
}
