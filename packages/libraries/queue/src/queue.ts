// A job queue, which consists of a jobs topic, a share group of workers, and a failed-jobs topic (layout.ts). `add` and
// `work` create these on first use, but counting and listing create nothing. The queue connects on its first call.

import { type InMs, QUEUE_OPTIONS } from '@odradek/base'
import {
  type CallOptions,
  json,
  KafkaError,
  type Producer,
  type Serde,
  type ShareConsumer,
  string,
  type Topic,
  topic
} from '@odradek/client'
import {
  checkInterceptors,
  closedError,
  describeType,
  endsWithin,
  Interceptors,
  invalidConfig,
  JOIN,
  type Joinable,
  linked,
  readList,
  requireNames,
  SHUTDOWN_TIMEOUT_MS,
  unlessAborted,
  withDurations,
  writeError
} from '@odradek/client/internal'
import { BACKLOG_LIMIT_MAX, ErrorCode } from '@odradek/protocol'
import { type AddHost, addJobs, type Ticketing } from './add.ts'
import { type Command, checkId, toScheduleCommand } from './commands.ts'
import { hasErrorCode, type QueueContext } from './context.ts'
import { type FailedJobSummary, SCAN_FAILED, scanFailedJobs } from './failed/failed-log.ts'
import { checkListFailedOptions, type FailedJobSelection, type ListFailedOptions } from './failed/options.ts'
import { type Resolution, resolveFailedJobs } from './failed/resolve-failed.ts'
import { countFailedJobs, selectFailedJobs } from './failed/selection.ts'
import {
  type DelayedJob,
  type FailedJob,
  type JobBreakdown,
  type JobCounts,
  type JobList,
  type JobStatus,
  jobId,
  type ListedJob,
  type RawJob,
  type Schedule,
  toJobList,
  toListedJob,
  type WaitingJob
} from './jobs.ts'
import type { QueueLayout } from './layout.ts'
import { changeLimits, readLimits } from './limits/calls.ts'
import {
  type GroupLimitChanges,
  type GroupOptions,
  type PauseOptions,
  type QueueLimits,
  type SettingChanges,
  toLimitChanges,
  toPauseSettings,
  toResumeSettings
} from './limits/options.ts'
import { countJobs } from './listing/counts.ts'
import { checkFilter } from './listing/filter.ts'
import { readPage, requireCompleteList } from './listing/lists.ts'
import { listSchedules, readJobStatus, readSchedule } from './lookups.ts'
import type { JobFilter } from './options.ts'
import {
  type AddManyOptions,
  type AddOptions,
  addManyNames,
  addNames,
  type CountsOptions,
  checkCallOptions,
  checkCountsOptions,
  checkJobIdOptions,
  checkListJobsOptions,
  checkListSchedulesOptions,
  checkQueueOptions,
  type JobIdOptions,
  jobHints,
  type LimitChanges,
  type ListJobsOptions,
  type ListSchedulesOptions,
  type NewJob,
  newJobNames,
  type QueueOptions,
  requireNoThird,
  type ScheduleOptions,
  scheduleHints,
  scheduleNames
} from './options.ts'
import { type CancelOptions, toCancelAllCommand } from './order/batches.ts'
import { readBreakdown } from './order/counts.ts'
import { nameJob } from './order/options.ts'
import type { QueueConnections, QueuePool } from './pool.ts'
import { trimFinishedJobs } from './progress.ts'
import { readEffect } from './results/effects.ts'
import type { ResultWriter } from './results/writer.ts'
import { readLastRun, readRetryState } from './retry-header.ts'
import { Setup } from './setup.ts'
import { runWorker } from './work.ts'
import type { JobHandler, WorkOptions } from './work-options.ts'

/** What `ResultQueue` needs from its base class. Only `work` is typed, like the public one, to keep the variance of `Queue`. */
interface QueueInternals<V> {
  readonly context: QueueContext
  readonly setup: Setup
  readonly closed: AbortSignal
  readonly connections: () => QueueConnections
  readonly producer: () => Producer
  add(options: AddManyOptions, readJobs: () => readonly NewJob<unknown>[], ticketing: Ticketing): Promise<void>
  work(handler: JobHandler<V>, options: WorkOptions<V>, further: never[], results: ResultWriter): Promise<void>
  within<T>(what: string, options: CallOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T>
}

export const INTERNALS = Symbol('internals')

export class Queue<V = unknown, In = V> implements AsyncDisposable {
  readonly name: string
  readonly #context: QueueContext
  readonly #setup: Setup
  readonly #topic: Topic<string, V, string, In>
  readonly #pool: QueuePool
  readonly #addHost: AddHost<In>
  readonly #workers = new Set<ShareConsumer>()
  readonly #adding = new Set<Promise<unknown>>()
  readonly #stop = new AbortController()
  /** The running administrative calls, which `close` aborts. */
  readonly #calls = new Set<AbortController>()
  #lease: QueueConnections | undefined
  #isReleased = false
  #closed: Promise<void> | undefined

  /** Created by `kafka.queue()`. */
  constructor(layout: QueueLayout, pool: QueuePool, given: QueueOptions<V, In>) {
    const options = checkQueueOptions(given)
    const { clients, world } = pool.options
    const connections = () => this.#connections
    const context: QueueContext = {
      layout,
      clients,
      get cluster() {
        return connections().cluster
      },
      get trimCluster() {
        return connections().trimCluster
      }
    }
    const hooks = checkInterceptors(options.interceptorClasses)
    const interceptors = hooks.length === 0 ? undefined : new Interceptors(hooks, world.logger)
    const value = options.value ?? (json() as Serde<V, In>)

    this.name = layout.name
    this.#context = context
    this.#setup = new Setup(context, options)
    this.#topic = topic(layout.topic, { key: string(), value })
    this.#pool = pool
    this.#addHost = { context, pool, setup: this.#setup, serde: value, interceptors }
    Object.defineProperty(this, Symbol.for(QUEUE_OPTIONS), { value: options })
  }

  /** Adds a job. Resolves when the brokers have acknowledged it. */
  add(value: In, options: AddOptions = {}, ...further: never[]): Promise<void> {
    return this.#add(options, () => {
      requireNoThird('add()', further)
      requireNames('add()', options, addNames, jobHints)
      return [{ ...options, value }]
    })
  }

  /**
   * Adds the jobs of an array or another iterable: `[{ value, key, delayMs }]`. If the brokers reject some jobs, the
   * others may still be added, except in a transaction. The error's `outcomes` reports which.
   */
  addMany(jobs: Iterable<NewJob<In>>, options: AddManyOptions = {}, ...further: never[]): Promise<void> {
    return this.#add(options, () => {
      requireNoThird('addMany()', further)
      requireNames('addMany()', options, addManyNames)
      const list = readList('addMany', jobs)
      for (const job of list) requireNames('A job of addMany()', job, newJobNames, jobHints)
      return list
    })
  }

  /**
   * Creates or changes the schedule `id`, which adds a job with that id at each of its times. If the times are
   * unchanged, the next run stays as it is, so every instance of a program can call this at startup.
   */
  async schedule(id: string, value: In, options: ScheduleOptions): Promise<void> {
    const readJobs = () => {
      requireNames('schedule()', options, scheduleNames, scheduleHints)
      return [{ value, key: options.key, headers: options.headers }]
    }
    const call = { signal: options?.signal, timeoutMs: options?.timeoutMs }
    await this.#add(call, readJobs, () => toScheduleCommand(id, options))
  }

  /**
   * Removes the pending job and the schedule with this id. A running job continues. Resolves to true if it has removed
   * either, to false if there was none, and to undefined if the leader cannot tell, for example after a failover.
   */
  cancel(id: string, options?: JobIdOptions): Promise<boolean | undefined>
  /**
   * Cancels all jobs of a group or a batch. Running jobs have their signals aborted, and are not retried. Failed jobs
   * stay. Resolves to whether there was any job, or to undefined if the leader cannot tell.
   */
  cancel(scope: CancelOptions): Promise<boolean | undefined>
  async cancel(target: string | CancelOptions, given?: JobIdOptions): Promise<boolean | undefined> {
    const isScope = typeof target === 'object' && target !== null && given === undefined
    const options = isScope ? target : (given ?? {})
    const readJobs = () => {
      if (!isScope) checkJobIdOptions('cancel()', options)
      return [{ value: undefined as In }]
    }
    const written = { id: '', offset: -1 }
    const onWritten = (offset: number) => {
      written.offset = offset
    }
    await this.#add(options, readJobs, () => {
      const command = isScope ? toCancelAllCommand(target) : { id: nameJob(checkId(target), options), text: 'cancel' }
      written.id = command.id
      return { ...command, onWritten }
    })

    // The cancellation has taken effect, so a timeout or a signal ends only the lookup.
    const call = { signal: options.signal, timeoutMs: options.timeoutMs }
    const asking = this.#within('cancel()', call, (signal) => unlessAborted(readEffect(this.#context, written), signal))
    return (await asking.catch(() => undefined))?.hasRemoved
  }

  /** Reports the pending job with this id, and whether one is running. */
  async get(id: string, options: JobIdOptions = {}): Promise<JobStatus<V>> {
    const { group, batch, isLast, ...call } = checkJobIdOptions('get()', options)
    const name = nameJob(checkId(id), { group, batch, isLast })
    return this.#within('get()', call, (signal) => readJobStatus(this.#lookup(signal), name))
  }

  /** Resolves to the schedule with this id, or to undefined. */
  getSchedule(id: string, options: CallOptions = {}): Promise<Schedule<V> | undefined> {
    return this.#within('getSchedule()', options, (signal) => readSchedule(this.#lookup(signal), checkId(id)))
  }

  /**
   * Lists the schedules, earliest next run first: all of them, or up to `limit`. `{ after, limit }` lists a page in the
   * order of the ids instead.
   */
  async listSchedules(options: ListSchedulesOptions = {}): Promise<Schedule<V>[]> {
    const { limit, after, ...call } = checkListSchedulesOptions(options)
    const { schedules, limitMet } = await this.#within('listSchedules()', call, (signal) =>
      listSchedules(this.#lookup(signal), { limit, after })
    )
    requireCompleteList(limit ?? BACKLOG_LIMIT_MAX, limitMet)
    return schedules
  }

  /** Runs `handler` for each job, at least once. Resolves when the signal aborts or the queue is closed. */
  work(handler: JobHandler<V>, options: WorkOptions<V> = {}, ...further: never[]): Promise<void> {
    return this.#work(handler, options, further, undefined)
  }

  async #work(handler: JobHandler<V>, options: WorkOptions<V>, further: never[], results: ResultWriter | undefined) {
    requireNoThird('work()', further)
    const host = { context: this.#context, setup: this.#setup, topic: this.#topic, workers: this.#workers, results }
    this.#throwIfClosed()
    this.#pool.busy.add(this)
    try {
      await runWorker({ ...host, closed: this.#stop.signal, producer: () => this.#producer }, handler, options)
    } finally {
      this.#leavePoolIfIdle()
    }
  }

  /**
   * Creates the queue's topics and share group, or corrects their settings. `add` and `work` also do this if they have
   * the required permissions. Only this call replaces an operator's limit with that of the option `limits`.
   */
  async setUp(options: CallOptions = {}): Promise<void> {
    await this.#within('setUp()', options, async (signal) => {
      const changes = await unlessAborted(this.#setup.setUp(), signal)
      if (Object.keys(changes).length > 0) await changeLimits(this.#context, changes, signal)
    })
  }

  /**
   * Limits how many jobs run at once, and how many start in a time window, over all workers. Null removes a limit, and
   * an omitted one stays. Creates the queue if it does not exist. `{ group, concurrency }` gives one group a limit of
   * its own, in place of `concurrencyPerGroup`.
   */
  async setLimits(limits: LimitChanges | GroupLimitChanges, options: CallOptions = {}): Promise<void> {
    await this.#changeLimits('setLimits()', toLimitChanges(limits), options)
  }

  /** Resolves when the brokers hand out no further job, or none of `group`. Running jobs finish, and `add` still works. */
  async pause(options: PauseOptions = {}): Promise<void> {
    const { changes, call } = toPauseSettings(options)
    await this.#changeLimits('pause()', changes, call)
  }

  /** Ends the pause of the queue or of `group`, including one that a worker has requested. */
  async resume(options: GroupOptions = {}): Promise<void> {
    const { changes, call } = toResumeSettings(options)
    await this.#changeLimits('resume()', changes, call)
  }

  /** Reports the current pause and limits, and which of them is holding jobs back. */
  limits(options: CallOptions = {}): Promise<QueueLimits> {
    return this.#within('limits()', options, (signal) => readLimits(this.#context, signal))
  }

  /**
   * Counts the waiting, active, delayed and failed jobs: all, or those that match `{ group, batch, id }`.
   * `{ retrying: true }` also counts the delayed retries.
   */
  counts(options: CountsOptions & { readonly retrying: true }): Promise<JobCounts & { readonly retrying: number }>
  counts(options: CountsOptions & { readonly breakdown: true }): Promise<JobCounts & JobBreakdown>
  counts(options?: CountsOptions): Promise<JobCounts>
  async counts(options: CountsOptions = {}): Promise<JobCounts> {
    const { retrying, breakdown, group, batch, id, ...call } = checkCountsOptions(options)
    const filter = checkFilter({ group, batch, id })
    return this.#within('counts()', call, async (signal) => {
      const { isExact, ...counts } = await countJobs(this.#context, { filter, retrying, signal })
      const details = breakdown ? await readBreakdown(this.#context, signal) : {}
      const failed = await countFailedJobs(this.#context, signal, filter)
      return { ...counts, failed, isExact, ...details }
    })
  }

  /**
   * Lists one page of the waiting and active jobs, oldest first: `{ limit, after }`, and the filter
   * `{ group, batch, id }`. Not supported on Apache Kafka, where the call rejects.
   */
  async listWaiting(options: ListJobsOptions = {}): Promise<JobList<WaitingJob<V>>> {
    const { records, next } = await this.#readPage('waiting', 'listWaiting()', options)
    // A job that is being parked appears twice.
    const jobs = Array.from(new Map(records.map((record) => [jobId(record), record])), async ([id, record]) => ({
      id,
      ...(await this.#toListed(record)),
      ...readLastRun(record.headers),
      isActive: record.isAcquired,
      deliveryCount: record.deliveryCount
    }))
    return toJobList(await Promise.all(jobs), next)
  }

  /** Like `listWaiting`, for the delayed jobs and retries, earliest due time first. */
  async listDelayed(options: ListJobsOptions = {}): Promise<JobList<DelayedJob<V>>> {
    const { records, next } = await this.#readPage('delayed', 'listDelayed()', options)
    const jobs = records.map(async (record) => ({
      ...(readRetryState(record.headers) && { id: jobId(record) }),
      ...(await this.#toListed(record)),
      ...readLastRun(record.headers),
      deliverAt: record.deliverAt
    }))
    return toJobList(await Promise.all(jobs), next)
  }

  /**
   * Lists one page of failed jobs with their errors: `{ limit, offset, order }`, and the filter `{ group, batch, id }`.
   * By default, the oldest 100.
   */
  async listFailed(options: ListFailedOptions = {}): Promise<FailedJob<V>[]> {
    const { page, call } = checkListFailedOptions(options)
    return this.#within('listFailed()', call, async (signal) => {
      const selected = await selectFailedJobs(this.#context, { ...page, needsRecords: true }, signal)
      return Array.fromAsync(selected.read(), async ({ lineage: _, ...failedRecord }) => ({
        ...failedRecord,
        ...(await this.#toListed(failedRecord))
      }))
    })
  }

  /** Passes every failed job that matches the filter to `visit`, in the order of the log. */
  [SCAN_FAILED](visit: (job: FailedJobSummary) => void, options: CallOptions, filter: JobFilter = {}): Promise<void> {
    return this.#within('listFailed()', options, (signal) =>
      scanFailedJobs(this.#context, visit, { filter: checkFilter(filter), signal })
    )
  }

  /**
   * Requeues failed jobs: `'all'`, a list of ids, or `{ group, batch, id }`. Resolves to the number of requeued jobs,
   * and ignores ids that are not currently failed. Each job is requeued exactly once, even if calls overlap or are interrupted.
   */
  retryFailed(selection: FailedJobSelection, options: CallOptions = {}): Promise<number> {
    return this.#resolveFailed('retry', selection, options)
  }

  /**
   * Deletes failed jobs: `'all'`, a list of ids, or `{ group, batch, id }`. Resolves to the number of deleted jobs. Their
   * records are erased before it resolves, or by the broker within 30 s, even if this process exits.
   */
  removeFailed(selection: FailedJobSelection, options: CallOptions = {}): Promise<number> {
    return this.#resolveFailed('remove', selection, options)
  }

  /**
   * Deletes the records of finished jobs. `work` does this every 30 s, so call it only if all workers use other Kafka
   * clients.
   */
  trim(options: CallOptions = {}): Promise<void> {
    return this.#within('trim()', options, (signal) => trimFinishedJobs(this.#context, { signal }))
  }

  /**
   * Stops the workers, and waits up to `timeoutMs` (default 9,000) for running jobs and pending `add` calls. Safe to
   * call more than once.
   */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    this.#closed ??= this.#close(checkCallOptions('close()', options))
    await this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  protected get [INTERNALS](): QueueInternals<V> {
    return {
      context: this.#context,
      setup: this.#setup,
      closed: this.#stop.signal,
      connections: () => this.#connections,
      producer: () => this.#producer,
      add: (options, readJobs, ticketing) => this.#add(options, readJobs as () => NewJob<In>[], undefined, ticketing),
      work: this.#work.bind(this),
      within: this.#within.bind(this)
    }
  }

  async #close({ timeoutMs }: InMs<CallOptions>): Promise<void> {
    const { world } = this.#pool.options
    const { clock } = world
    const deadlineMs = clock.monotonicMs() + (timeoutMs ?? SHUTDOWN_TIMEOUT_MS)
    const leftMs = () => Math.max(0, deadlineMs - clock.monotonicMs())

    // Workers stop first, because their handlers may still add jobs.
    this.#stop.abort(closedError())
    try {
      await Promise.all([...this.#workers].map((worker) => worker.close({ timeoutMs })))
      await endsWithin(world, Promise.allSettled(this.#adding), leftMs())
    } finally {
      this.#isReleased = true
      for (const call of this.#calls) call.abort(closedError())
      if (this.#lease !== undefined) await this.#pool.release(leftMs())
      this.#addHost.interceptors?.close()
    }
  }

  #throwIfClosed(): void {
    if (this.#isReleased || this.#pool.isClosed) throw closedError()
  }

  #leavePoolIfIdle(): void {
    if (this.#workers.size + this.#adding.size === 0) this.#pool.busy.delete(this)
  }

  get #connections(): QueueConnections {
    if (this.#lease === undefined) this.#throwIfClosed()
    this.#lease ??= this.#pool.lease()
    return this.#lease
  }

  get #producer(): Producer {
    this.#throwIfClosed()
    return this.#connections.producer
  }

  /** Joins the transaction before anything can fail or wait, so that the transaction never commits without the jobs. */
  #add(
    options: AddManyOptions,
    readJobs: () => readonly NewJob<In>[],
    readCommand?: () => Command,
    ticketing?: Ticketing
  ): Promise<void> {
    try {
      const { transaction = this.#producer }: { transaction?: object & Joinable } = options ?? {}
      if (transaction?.[JOIN] === undefined) {
        throw invalidConfig(
          `transaction takes the tx of producer.transaction(tx => …), not ${describeType(transaction)}`
        )
      }

      return transaction[JOIN]((producer) => {
        this.#throwIfClosed()
        const jobs = readJobs()
        const { signal, timeoutMs } = withDurations('add()', options)
        const isOwnProducer = options.transaction === undefined
        const command = readCommand?.()
        const sending = addJobs(this.#addHost, jobs, { producer, isOwnProducer, signal, timeoutMs, command, ticketing })

        this.#adding.add(sending)
        this.#pool.busy.add(this)
        const onEnded = () => {
          this.#adding.delete(sending)
          this.#leavePoolIfIdle()
        }
        return sending.then(onEnded, (error) => {
          onEnded()
          throw error
        })
      })
    } catch (error) {
      return Promise.reject(writeError(error, 'not-done'))
    }
  }

  /** A program may set its limits before its first job. `pause()` creates nothing, so that a mistyped name fails. */
  #changeLimits(what: string, changes: SettingChanges, options: CallOptions): Promise<void> {
    return this.#within(what, options, async (signal) => {
      try {
        await changeLimits(this.#context, changes, signal)
      } catch (error) {
        if (what !== 'setLimits()' || !hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
        await unlessAborted(this.#setup.setUp(), signal)
        await changeLimits(this.#context, changes, signal)
      }
    })
  }

  #resolveFailed(action: Resolution['action'], selection: FailedJobSelection, options: CallOptions): Promise<number> {
    const what = `${action}Failed()`
    return this.#within(what, options, (signal) => {
      const prepareRetrying: Resolution['prepareRetrying'] = (kind) =>
        unlessAborted(this.#setup.prepareAdding(kind), signal)
      return resolveFailedJobs(this.#context, {
        action,
        selection,
        order: this.#pool.resolutionOrder,
        signal,
        prepareRetrying
      })
    })
  }

  #readPage(view: 'waiting' | 'delayed', what: string, options: ListJobsOptions) {
    const { group, batch, id, limit, after, ...call } = checkListJobsOptions(what, options)
    const query = { filter: checkFilter({ group, batch, id }), limit, after }
    return this.#within(what, call, (signal) => readPage(this.#context, view, { ...query, signal }))
  }

  #lookup(signal: AbortSignal) {
    return { context: this.#context, serde: this.#topic.value, signal }
  }

  #toListed(raw: RawJob): Promise<ListedJob<V>> {
    return toListedJob(raw, this.#topic.value, this.#topic.name)
  }

  /** Gives all requests of a call one deadline. */
  async #within<T>(what: string, options: CallOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    const { signal, timeoutMs } = checkCallOptions(what, options)
    this.#throwIfClosed()
    const { controller, unlink } = linked(signal ?? undefined)
    this.#calls.add(controller)
    const afterSetup = async (own: AbortSignal) => {
      try {
        return await work(own)
      } catch (error) {
        // A worker that has just started may still be creating the queue.
        if (this.#workers.size === 0 || !hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
        await unlessAborted(this.#setup.prepareWorking(), own)
        return work(own)
      }
    }
    try {
      return await this.#context.cluster.within(what, { signal: controller.signal, timeoutMs }, afterSetup)
    } catch (cause) {
      if (!hasErrorCode(cause, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw cause
      const message = `There is no queue ${this.name} yet, or it lacks a topic: work() or setUp() create it (${cause.message})`
      throw new KafkaError(cause.errorCode, { message, cause })
    } finally {
      unlink()
      this.#calls.delete(controller)
    }
  }
}
