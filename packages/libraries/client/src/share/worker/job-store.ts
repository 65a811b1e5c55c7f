// Writes the durable copies of jobs, and reads a job's history from them.
//
// A retry goes to the queue's own topic or to a retry topic. The topic of a plain share consumer never gets a copy,
// because other groups may read it. A failed job goes to the dead letter topic, or to `TOPIC.unfinished` without one.
import { ErrorCode } from '@odradek/protocol'
import { type ConsumerRecord, copyRecord, overrideFields } from '../../consumer/record.ts'
import { isRetryTopics, type RetryTopicsRun } from '../../consumer/run/retry-topics.ts'
import { backoff } from '../../consumer/run/run.ts'
import { type RetryPolicy, readRetryDelay } from '../../consumer/run/run-options.ts'
import { deadLetterTopic, keepDeadLetters, TRAITS } from '../../declarations/ensure-topics.ts'
import { closedError, KafkaError, toKafkaError } from '../../errors.ts'
import type { DeadLetterSender } from '../../failures/copies.ts'
import { type DeadLetterDetails, describeRecord, type FailedAttempt, Failures } from '../../failures/failures.ts'
import { createOutageTest, DependencyWait } from '../../failures/outage.ts'
import { RetryLater } from '../../failures/retry-later.ts'
import { KeyedWaiter } from '../../health/waits.ts'
import type { Cluster } from '../../network/cluster.ts'
import { type CallOptions, type TopicName, toTopicName } from '../../types.ts'
import type { ShareRunOptions } from '../options.ts'
import type { AnyRecord } from '../share-partition.ts'
import { createCompanion, readPermissions } from './companion-topic.ts'
import { type Delivery, LOGGER } from './delivery.ts'
import type { JobPolicy } from './job.ts'

/** The keys of internal options of `run`, which only `queue.work()` passes. */
export const QUEUE_STORE = Symbol('queueStore')
export const GRACE_MS = Symbol('graceMs')
export const IS_OUTAGE = Symbol('isOutage')
export const JOB_RETRY = Symbol('jobRetry')

export interface Retry {
  readonly record: AnyRecord
  readonly attempts: number
  /** The earlier deliveries of this record. */
  readonly crashes: number
  readonly delayMs: number
  /** How far the broker's clock was ahead when the attempt failed, if that is known. */
  readonly clockLeadMs: number | undefined
  /** True if the job was parked, so that the broker counts its record as finished. */
  readonly isParked: boolean
  /** True if the handler threw `RetryLater`. */
  readonly isPostponed: boolean
  /** What the handler threw. */
  readonly error: unknown
}

/**
 * - `enforced`: no leader hands out jobs.
 * - `stored`: the controller has the pause, but a leader has not confirmed it.
 * - `refused`: the request is denied or unsupported.
 * - `unanswered`: the controller has not responded.
 */
export type PauseOutcome = 'enforced' | 'stored' | 'refused' | 'unanswered'

export interface QueueStore {
  readId(record: AnyRecord): string
  /** The job's id for a warning, with the names that its user gave it. */
  describeId(record: AnyRecord): string
  readAttempts(record: AnyRecord): number
  /** Resolves to false if the retry is not stored. Never rejects. */
  storeRetry(retry: Retry, sender: Pick<DeadLetterSender, 'send'>): Promise<boolean>
  /** Never rejects. */
  pauseQueue(forMs: number): Promise<PauseOutcome>
  /** Never rejects. */
  pauseGroup(record: AnyRecord, forMs: number): Promise<void>
  prepareDeadLetter(record: AnyRecord, error: unknown): Promise<DeadLetterDetails>
  /** Runs between the write of the dead letter and the job's acknowledgement. Never rejects. */
  onDeadLetter(record: AnyRecord, error: unknown): Promise<void>
}

export interface WorkerRunOptions<K = unknown, V = unknown> extends ShareRunOptions<K, V> {
  readonly [QUEUE_STORE]?: QueueStore
  readonly [GRACE_MS]?: number | undefined
  readonly [IS_OUTAGE]?: ((error: unknown) => boolean) | undefined
  /** Chooses the retry policy of one job, in place of `retry`. It never throws. */
  readonly [JOB_RETRY]?: JobRetry<K, V> | undefined
}

type JobRetry<K, V> = { choose(record: ConsumerRecord<K, V>): RetryPolicy }['choose']

interface JobStoreInit {
  readonly cluster: Cluster
  readonly groupId: string
  readonly options: WorkerRunOptions
  readonly retries: RetryTopicsRun | undefined
  readonly createSender: (() => DeadLetterSender) | undefined
}

const DEFAULT_BACKOFF_MS_MAX = 30_000

export class JobStore {
  readonly policy: Omit<JobPolicy, 'crashesToIsolate' | 'crashesMax'>
  readonly #cluster: Cluster
  readonly #failures: Failures
  readonly #isOutage: (error: unknown) => boolean
  readonly #chooseRetry: JobRetry<unknown, unknown> | undefined
  readonly #retries: RetryTopicsRun | undefined
  readonly #queue: QueueStore | undefined
  readonly #deadLetter: TopicName | undefined
  readonly #creating = new Map<string, Promise<unknown>>()
  /** Each failed write is logged, so these waits are only listed. */
  readonly #failureWaiter = new KeyedWaiter(({ record, lock }: Delivery) =>
    this.#cluster.work.waiter({
      kind: 'failed job',
      cause: 'hold',
      topic: record.topic,
      message: `The failed job ${describeRecord(record)} waits until it can be stored`,
      isOver: () => this.#isClosed || !lock.isHeld
    })
  )
  #isClosed = false

  constructor({ cluster, options, ...init }: JobStoreInit) {
    const { deadLetter } = options
    // Without a dead letter topic there is nowhere to keep a failed job, so the default is to retry until it succeeds.
    const retry = options.retry ?? backoff(deadLetter === undefined ? Infinity : 0, { maxMs: DEFAULT_BACKOFF_MS_MAX })

    this.#cluster = cluster
    this.#failures = new Failures({ ...options, ...init, retry, world: cluster.world, loggerName: LOGGER })
    this.#isOutage = createOutageTest({ world: cluster.world, loggerName: LOGGER, isOutage: options[IS_OUTAGE] })
    this.#queue = options[QUEUE_STORE]
    this.#chooseRetry = options[JOB_RETRY]
    this.#retries = this.#queue === undefined ? init.retries : undefined
    this.#deadLetter = deadLetter
    if (this.#queue === undefined) keepDeadLetters(cluster, deadLetter)
    this.policy = {
      attemptsMax: 1 + (isRetryTopics(retry) ? retry.delaysMs.length : Math.max(0, Math.floor(retry.retries))),
      backoffMs: (attempts) =>
        isRetryTopics(retry) ? retry.delaysMs[attempts - 1] : readRetryDelay(retry, attempts + 1),
      storesRetries: this.#queue !== undefined || isRetryTopics(retry),
      hasDeadLetterTopic: deadLetter !== undefined
    }
  }

  /** The part of the policy that depends on the job, if any does. */
  readOwnPolicy({ record }: Delivery): Pick<JobPolicy, 'attemptsMax' | 'backoffMs'> | undefined {
    const retry = this.#chooseRetry?.(record)
    return retry && { attemptsMax: 1 + retry.retries, backoffMs: (attempts) => readRetryDelay(retry, attempts + 1) }
  }

  /** Identifies a job across its stored retries. */
  readId(record: AnyRecord): string {
    if (this.#queue !== undefined) return this.#queue.readId(record)

    const { topic, partition, offset } = this.#retries?.readOrigin(record) ?? record
    return `${topic}/${partition}/${offset}`
  }

  readAttempts(record: AnyRecord): number {
    return this.#queue?.readAttempts(record) ?? this.#retries?.attemptsBefore(record) ?? 0
  }

  /** Returns the time until the record is due, because a retry topic delivers its records without any delay. */
  readDueInMs(record: AnyRecord): number {
    return this.#retries?.waitMs(record) ?? 0
  }

  /** True for the retry of another group that shares the retry topics. */
  isForeign(record: AnyRecord): boolean {
    return this.#retries?.isForeign(record) ?? false
  }

  /** The record for the program. In a plain run, an in-memory retry counts as a delivery, for handlers that check it. */
  present({ record, lock, runs, inheritedAttempts }: Delivery): AnyRecord {
    // A queue passes a job to the program instead of the record, and copies the bytes that the job exposes.
    const copy = this.#queue === undefined ? copyRecord(record) : record
    const own = this.#retries?.withOriginalTimestamp(copy) ?? copy
    const retries = this.#queue === undefined ? inheritedAttempts + Math.max(0, runs - 1) : 0
    if (retries === 0 && lock.deliveryCount === 1) return own

    return overrideFields(own, { deliveryCount: Math.max(lock.deliveryCount, record.deliveryCount ?? 1) + retries })
  }

  /** The error for a run that is not allowed to write its dead letters, so that it stops before it takes a job. */
  async findMissingPermission(options: CallOptions): Promise<KafkaError | undefined> {
    if (this.#deadLetter === undefined) return undefined

    const topic = toTopicName(this.#deadLetter)
    const { denied } = await readPermissions(this.#cluster, [{ topic, operation: 'WRITE' }], options)
    const message = `This run needs the permission Write on the dead letter topic ${topic}`
    return denied && new KafkaError(ErrorCode.TOPIC_AUTHORIZATION_FAILED, { message })
  }

  /** Outside a queue, `RetryLater` is an error like any other. */
  isPostponement(error: unknown): error is RetryLater {
    return this.#queue !== undefined && error instanceof RetryLater
  }

  isOutage(error: unknown): boolean {
    return !this.isPostponement(error) && this.#isOutage(error)
  }

  createOutageWait({ record }: Delivery): DependencyWait {
    const message = `The job ${describeRecord(record)} waits until an outage of its handler's dependency is over`
    return new DependencyWait(this.#cluster, { kind: 'outage', topic: record.topic, message, loggerName: LOGGER })
  }

  async pauseQueue(forMs: number): Promise<PauseOutcome> {
    return (await this.#queue?.pauseQueue(forMs)) ?? 'refused'
  }

  async pauseGroup(record: AnyRecord, forMs: number): Promise<void> {
    await this.#queue?.pauseGroup(record, forMs)
  }

  reportRetry(delivery: Delivery): void {
    this.#failures.reportRetry(this.#describeFailure(delivery))
  }

  /** Logs the job whose final failure stops a run that has no dead letter topic. */
  reportFatal(delivery: Delivery): void {
    void this.#failures.giveUp(this.#describeFailure(delivery))
  }

  /** Reports the failure, and resolves to false if the retry is not stored. Rejects if a retry topic is unusable. */
  async storeRetry(
    delivery: Delivery,
    details: Omit<Retry, 'record' | 'attempts' | 'crashes' | 'error'>
  ): Promise<boolean> {
    const { record, job, lock } = delivery
    if (this.#queue !== undefined) {
      const { error } = delivery.failure ?? {}
      const retry = { record, attempts: job.attempts, crashes: lock.deliveryCount - 1, error, ...details }
      const send: DeadLetterSender['send'] = (copy) => this.#openFailures().send(copy)
      const isStored = await this.#queue.storeRetry(retry, { send })
      if (!details.isPostponed) this.reportRetry(delivery)
      return isStored
    }

    try {
      return (await this.#failures.handle(this.#describeFailure(delivery))).kind === 'copied'
    } catch (error) {
      if (toKafkaError(error).fatal) throw error
      this.reportRetry(delivery)
      return false
    }
  }

  /** Resolves to false if the write should be repeated. Rejects if the dead letter of a handler's error is refused. */
  async storeFailure(delivery: Delivery): Promise<boolean> {
    const { record, failure } = delivery
    const given = this.#deadLetter ?? `${record.topic}.unfinished`
    const topic = toTopicName(given)
    const failed = this.#describeFailure(delivery)
    try {
      if (this.#deadLetter === undefined) await this.#create(topic, record.topic)
      const details = await this.#queue?.prepareDeadLetter(record, failed.error)
      // A queue keeps the topic of its failed jobs in order itself.
      const target = this.#queue === undefined ? deadLetterTopic(given) : topic
      await this.#openFailures().sendDeadLetter(target, failed, details)
      this.#failureWaiter.end(delivery)
      await this.#queue?.onDeadLetter(record, failed.error)
      return true
    } catch (error) {
      if (this.#isClosed) return false
      const isFatal = toKafkaError(error).fatal
      if (isFatal && failure !== undefined) throw error

      const message = `The failed job ${describeRecord(record)} could not be written to ${topic}. The worker keeps the job and tries again`
      this.#cluster.world.logger.log(isFatal ? 'ERROR' : 'WARN', LOGGER, message, error)
      this.#failureWaiter.endIf(({ lock }) => !lock.isHeld)
      this.#failureWaiter.report(delivery, error)
      return false
    }
  }

  /** Discards unsent copies, whose jobs the worker has returned to the broker. */
  close(): Promise<void> {
    this.#isClosed = true
    return this.#failures.close(0)
  }

  /** Throws after `close`, because a write would then open a producer that is never closed. */
  #openFailures(): Failures {
    if (this.#isClosed) throw closedError()
    return this.#failures
  }

  #describeFailure(delivery: Delivery): FailedAttempt {
    const { job, lock, failure, runs, storedAttempts } = delivery
    const record = this.present(delivery)
    const jobId = this.#queue?.describeId(record)
    if (failure?.isCounted) return { record, jobId, error: failure.error, attempt: job.attempts }

    // The job has run out of deliveries, each of which is reported as an attempt.
    const attempt = storedAttempts + lock.deliveryCount - 1 + runs
    return { record, jobId, error: failure?.error ?? deliveriesUsedUp(lock.deliveryCount), attempt }
  }

  /** Creates a topic as durable as the jobs' own. If creation is rejected, the subsequent write reports the problem. */
  #create(name: string, jobsTopic: string): Promise<unknown> {
    let creating = this.#creating.get(name)
    if (creating === undefined) {
      const forget = () => this.#creating.delete(name)
      const companion = { name, jobsTopic, configs: {}, [TRAITS]: { hasDeadLetters: true } }
      creating = createCompanion(this.#cluster, companion).then(forget, forget)
      this.#creating.set(name, creating)
    }
    return creating
  }
}

function deliveriesUsedUp(deliveryCount: number): Error {
  const error = new Error(
    `The job was delivered ${deliveryCount} times and never finished: its workers crashed, stopped or released it`
  )
  error.name = 'DeliveriesUsedUp'
  return error
}
