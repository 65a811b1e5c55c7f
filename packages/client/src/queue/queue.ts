// A queue of jobs: a topic, a share group whose members are the workers, and a topic for failed jobs (layout.ts).
// Adding and working set these up. Counting and listing create nothing. Nothing connects before the first call.
import { QUEUE_OPTIONS } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Backlog } from '../admin/backlog.ts'
import { closedError, KafkaError } from '../errors.ts'
import { END_TIMEOUT_MS } from '../network/ending.ts'
import { endsWithin, unlessAborted } from '../network/retry.ts'
import { aKind, invalidConfig } from '../options.ts'
import { JOIN, type Joinable, type JoinedProducer } from '../producer/joining.ts'
import type { Producer } from '../producer/producer.ts'
import { json } from '../serdes/json.ts'
import { type Serde, string } from '../serdes/serde.ts'
import type { ShareConsumer } from '../share/share-consumer.ts'
import { type Raw, type Topic, topic } from '../topic.ts'
import type { CallOptions } from '../types.ts'
import { ANY_SIZE, hasErrorCode, needing, type QueueContext } from './context.ts'
import { indexFailedJobs, readLetters } from './failed-log.ts'
import {
  type DelayedJob,
  type FailedJob,
  type JobCounts,
  jobId,
  type ListedJob,
  type RawJob,
  toListedJob,
  type WaitingJob
} from './jobs.ts'
import { toDueTime, toRecord, withDueTime } from './new-jobs.ts'
import {
  type AddManyOptions,
  type AddOptions,
  addManyNames,
  addNames,
  checkCallOptions,
  checkListOptions,
  checkQueueOptions,
  checkSelection,
  type FailedJobSelection,
  jobHints,
  type ListJobsOptions,
  type NewJob,
  newJobNames,
  type QueueOptions,
  requireNoThird,
  requireOptions
} from './options.ts'
import { readBacklog, readProgress, trimFinishedJobs } from './progress.ts'
import { type Resolution, resolveFailedJobs } from './resolve-failed.ts'
import { readAsideJobs } from './set-aside.ts'
import { Setup } from './setup.ts'
import { runWorker } from './work.ts'
import type { JobHandler, WorkOptions } from './work-options.ts'

export class Queue<V = unknown, In = V> implements AsyncDisposable {
  readonly name: string
  readonly #context: QueueContext
  readonly #setup: Setup
  readonly #topic: Topic<string, V, string, In>
  /** The same topic for serialized jobs, which the serializers of a transaction's producer must not touch. */
  readonly #rawTopic: Topic<Buffer, Buffer, Raw, Raw>
  readonly #workers = new Set<ShareConsumer>()
  readonly #adding = new Set<Promise<void>>()
  readonly #stop = new AbortController()
  #ownProducer: Producer | undefined
  #closed: Promise<void> | undefined

  /** Created by `kafka.queue()`. Owns the cluster. */
  constructor(context: QueueContext, options: QueueOptions<V, In>) {
    checkQueueOptions(options)
    const { layout } = context
    const value = options.value ?? (json() as Serde<V, In>)

    this.name = layout.name
    this.#context = context
    this.#setup = new Setup(context, options)
    this.#topic = topic(layout.topic, { key: string(), value })
    this.#rawTopic = topic(layout.topic)
    Object.defineProperty(this, Symbol.for(QUEUE_OPTIONS), { value: options })
  }

  /** Adds a job, and resolves when the brokers have it. */
  add(value: In, options: AddOptions = {}, ...further: never[]): Promise<void> {
    return this.#add(options, () => {
      requireNoThird('add()', further)
      requireOptions('add()', options, addNames, jobHints)
      return [{ ...options, value }]
    })
  }

  /**
   * Adds jobs: `[{ value, key, delayMs }]`. If the brokers refuse some, others may be added, except in a transaction.
   */
  addMany(jobs: readonly NewJob<In>[], options: AddManyOptions = {}, ...further: never[]): Promise<void> {
    return this.#add(options, () => {
      requireNoThird('addMany()', further)
      if (!Array.isArray(jobs)) throw invalidConfig(`addMany() takes a list of { value }, not ${aKind(jobs)}`)
      requireOptions('addMany()', options, addManyNames)
      for (const job of jobs) requireOptions('A job of addMany()', job, newJobNames, jobHints)
      return jobs
    })
  }

  /** Runs `handler` for each job, at least once. Resolves when the signal aborts or the queue is closed. */
  async work(handler: JobHandler<V>, options: WorkOptions = {}, ...further: never[]): Promise<void> {
    requireNoThird('work()', further)
    const host = { context: this.#context, setup: this.#setup, topic: this.#topic, workers: this.#workers }
    await runWorker({ ...host, closed: this.#stop.signal, producer: () => this.#producer }, handler, options)
  }

  /**
   * Creates the topics and the group, or corrects their settings. `add` and `work` do that too, if they have the
   * rights.
   */
  async setUp(options: CallOptions = {}): Promise<void> {
    await this.#within('setUp()', options, (signal) => unlessAborted(this.#setup.prepareAll(), signal))
  }

  /** Counts the jobs that are not finished. It reads all failed jobs for that. */
  counts(options: CallOptions = {}): Promise<JobCounts> {
    return this.#within('counts()', options, async (signal) => {
      // The places are read in the order in which a job moves, so that none is missed.
      const { waiting, acquired, delayed, isExact } = await readProgress(this.#context, { signal })
      const aside = await readAsideJobs(this.#context, 0, signal)
      const { ids } = await indexFailedJobs(this.#context, signal)
      return { waiting: waiting + aside.waiting, active: acquired + aside.acquired, delayed, failed: ids.size, isExact }
    })
  }

  /** Lists waiting and active jobs, the oldest first. Refused on Apache Kafka. */
  async listWaiting(options: ListJobsOptions = {}): Promise<WaitingJob<V>[]> {
    const { unfinishedRecords, limits } = await this.#readBacklog('listWaiting()', options)
    const { limit, ...call } = checkListOptions('listWaiting()', options)
    requireWholeList(limit, limits.unfinished)
    const aside = await this.#within('listWaiting()', call, (signal) => readAsideJobs(this.#context, limit, signal))

    // A job that is being set aside is in both places.
    const byId = new Map([...unfinishedRecords, ...aside.records].map((record) => [jobId(record), record]))
    const oldest = [...byId.values()].sort((a, b) => a.timestamp - b.timestamp).slice(0, limit)
    const jobs = oldest.map(async (record) => ({
      id: jobId(record),
      ...(await this.#toListed(record)),
      isActive: record.isAcquired,
      deliveryCount: record.deliveryCount
    }))
    return Promise.all(jobs)
  }

  /** Lists delayed jobs, the soonest first. Refused on Apache Kafka. */
  async listDelayed(options: ListJobsOptions = {}): Promise<DelayedJob<V>[]> {
    const { delayedRecords, limits } = await this.#readBacklog('listDelayed()', options)
    requireWholeList(checkListOptions('listDelayed()', options).limit, limits.delayed)

    const jobs = delayedRecords.map(async (record) => ({
      ...(await this.#toListed(record)),
      deliverAt: record.deliverAt
    }))
    return Promise.all(jobs)
  }

  /** Lists failed jobs with their errors, the oldest first. */
  async listFailed(options: ListJobsOptions = {}): Promise<FailedJob<V>[]> {
    const { limit, ...call } = checkListOptions('listFailed()', options)
    return this.#within('listFailed()', call, async (signal) => {
      const { ranges, ids } = await indexFailedJobs(this.#context, signal)
      const letters = readLetters(this.#context, { ranges, ids: [...ids].slice(0, limit) }, signal)
      return Array.fromAsync(letters, async (letter) => ({ ...letter, ...(await this.#toListed(letter)) }))
    })
  }

  /**
   * Adds failed jobs again: `'all'`, or a list of ids. Resolves to their number, without those that are not failed now.
   * Each is added once, also when calls overlap or are interrupted.
   */
  retryFailed(selection: FailedJobSelection, options: CallOptions = {}): Promise<number> {
    return this.#resolveFailed('retry', selection, options)
  }

  /** Gives failed jobs up for good: `'all'`, or a list of ids. Resolves to their number. */
  removeFailed(selection: FailedJobSelection, options: CallOptions = {}): Promise<number> {
    return this.#resolveFailed('remove', selection, options)
  }

  /** Deletes the records of finished jobs. `work` does that every 30 s; call it if all workers use other clients. */
  trim(options: CallOptions = {}): Promise<void> {
    return this.#within('trim()', options, (signal) => trimFinishedJobs(this.#context, { signal }))
  }

  /** Stops the workers, and waits up to `timeoutMs` (default 9 000) for running jobs and for `add`. Idempotent. */
  async close(options: Pick<CallOptions, 'timeoutMs'> = {}): Promise<void> {
    this.#closed ??= this.#close(checkCallOptions('close()', options))
    await this.#closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  async #close({ timeoutMs }: CallOptions): Promise<void> {
    const { cluster } = this.#context
    const { clock } = cluster.world
    const deadlineMs = clock.monotonicMs() + (timeoutMs ?? END_TIMEOUT_MS)
    const leftMs = () => Math.max(0, deadlineMs - clock.monotonicMs())

    // Workers end first, because their handlers may still add jobs.
    this.#stop.abort(closedError())
    try {
      await Promise.all([...this.#workers].map((worker) => worker.close({ timeoutMs })))
      await endsWithin(cluster.world, Promise.allSettled(this.#adding), leftMs())
    } finally {
      cluster.close()
      await this.#ownProducer?.close({ timeoutMs: leftMs() })
    }
  }

  get #producer(): Producer {
    if (this.#context.cluster.isClosed) throw closedError()
    this.#ownProducer ??= this.#context.clients.producer(ANY_SIZE)
    return this.#ownProducer
  }

  /** A transaction learns of the call before anything can fail or wait, so that it never commits without the jobs. */
  #add(options: AddManyOptions, readJobs: () => readonly NewJob<In>[]): Promise<void> {
    try {
      const { transaction = this.#producer }: { transaction?: object & Joinable } = options ?? {}
      if (transaction?.[JOIN] === undefined) {
        throw invalidConfig(`transaction takes the tx of producer.transaction(tx => …), not ${aKind(transaction)}`)
      }

      return transaction[JOIN]((producer) => {
        const isOwn = transaction === this.#ownProducer
        const sending = this.#send(producer, readJobs(), { isOwn, signal: options.signal })
        this.#adding.add(sending)
        return sending.finally(() => this.#adding.delete(sending))
      })
    } catch (error) {
      return Promise.reject(error)
    }
  }

  async #send(
    producer: JoinedProducer,
    jobs: readonly NewJob<In>[],
    { isOwn, signal }: { readonly isOwn: boolean; readonly signal: AbortSignal | undefined }
  ): Promise<void> {
    const { name, value: serde } = this.#topic
    const nowMs = this.#context.cluster.world.clock.now()
    const serialized = jobs.map((job) => toRecord(job, serde, name))
    const dueTimes = jobs.map((job) => toDueTime(job, nowMs))

    const kind = dueTimes.some((due) => due !== undefined) ? 'delayed' : 'immediate'
    const { clockLeadMs } = await unlessAborted(this.#setup.prepareAdding(kind), signal)
    const records = serialized.map((record, at) => withDueTime(record, dueTimes[at], clockLeadMs))

    await needing(this.#context, `Write on the topic ${name}`, producer.sendBatch(this.#rawTopic, records, { signal }))

    const topicId = producer.topicId(name)
    await unlessAborted(this.#setup.confirmTopic(topicId), signal)
    if (!isOwn && records.length > 0) await unlessAborted(this.#setup.requireOwnTopic(topicId), signal)
  }

  #resolveFailed(action: Resolution['action'], selection: FailedJobSelection, options: CallOptions): Promise<number> {
    const what = `${action}Failed()`
    return this.#within(what, options, (signal) => {
      checkSelection(what, selection)
      const prepareRetrying = () => unlessAborted(this.#setup.prepareAdding('retried'), signal)
      return resolveFailedJobs(this.#context, { action, selection, signal, prepareRetrying })
    })
  }

  async #readBacklog(what: string, options: ListJobsOptions): Promise<Backlog> {
    const { limit, ...call } = checkListOptions(what, options)
    try {
      return await this.#within(what, call, (signal) => readBacklog(this.#context, { limit, signal }))
    } catch (cause) {
      if (!hasErrorCode(cause, ErrorCode.UNSUPPORTED_VERSION)) throw cause
      const message = `${what} needs current brokers of Odradek: Apache Kafka does not report which jobs wait. Failed ones can be listed (odradek queue jobs --state failed)`
      throw new KafkaError(cause.errorCode, { message, cause })
    }
  }

  #toListed(raw: RawJob): Promise<ListedJob<V>> {
    return toListedJob(raw, this.#topic.value, this.#topic.name)
  }

  /** Gives all requests of a call one deadline. */
  async #within<T>(what: string, options: CallOptions, work: (signal: AbortSignal) => Promise<T>): Promise<T> {
    try {
      return await this.#context.cluster.within(what, checkCallOptions(what, options), work)
    } catch (cause) {
      if (!hasErrorCode(cause, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw cause
      const message = `There is no queue ${this.name} yet, or it lacks a topic: work() or setUp() create it (${cause.message})`
      throw new KafkaError(cause.errorCode, { message, cause })
    }
  }
}

function requireWholeList(limit: number, limitMet: number): void {
  if (limitMet >= limit) return
  const message = `The jobs are too large for a list of ${limit}: set limit to ${limitMet} or less`
  throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, { message })
}
