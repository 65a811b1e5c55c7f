// The side of `run`: calls the program's handler for a job, and turns its result or its error into an outcome.
import { copyRecord, overrideFields } from '../../consumer/record.ts'
import type { RetryTopicsRun } from '../../consumer/run/retry-topics.ts'
import { backoff } from '../../consumer/run/run.ts'
import { type RunOptions, valid } from '../../consumer/run/run-options.ts'
import { toKafkaError } from '../../errors.ts'
import { describeRecord, type FailedAttempt, type Failures, PermanentError } from '../../failures/failures.ts'
import type { Closing } from '../../network/closing.ts'
import type { Cluster } from '../../network/cluster.ts'
import { sleep } from '../../network/retry.ts'
import { invalidConfig } from '../../options.ts'
import type { ShareHandler, ShareRunOptions, ShareVerdict } from '../options.ts'
import type { AnyRecord } from '../share-partition.ts'
import { readGroupRules } from './group-rules.ts'
import { type Job, LOGGER, type Outcome } from './job.ts'
import { lastFailure } from './rescue.ts'
import type { AttemptContext, JobRunner } from './worker.ts'

export type AnyRunOptions = ShareRunOptions<unknown, unknown>

interface HandlerRunnerInit {
  readonly cluster: Cluster
  readonly closing: Closing
  readonly handler: ShareHandler<unknown, unknown>
  readonly options: AnyRunOptions
  readonly failures: Failures
  readonly retries: RetryTopicsRun | undefined
}

const DEFAULT_BACKOFF_MS_MAX = 30_000
const WRITE_PAUSE_MS = 1000

export class HandlerRunner implements JobRunner {
  readonly concurrency: number
  readonly hasDeadLetterTopic: boolean
  readonly canWorkOff = true
  readonly #init: HandlerRunnerInit

  constructor(init: HandlerRunnerInit) {
    this.#init = init
    this.concurrency = init.options.concurrency ?? 1
    this.hasDeadLetterTopic = init.options.deadLetter !== undefined
  }

  async attempt(job: Job, context: AttemptContext): Promise<Outcome> {
    const { retries } = this.#init
    if (retries?.isForeign(job.record)) return 'accept'

    const retryInMs = retries?.waitMs(job.record) ?? 0
    if (retryInMs > 0) return { retryInMs }

    job.attempts++
    const attempt = (retries?.attemptsBefore(job.record) ?? 0) + job.attempts
    const record = this.#present(job)

    let outcome: Outcome
    try {
      outcome = toVerdict(await this.#call(record, context.signal, attempt)) ?? 'accept'
    } catch (error) {
      job.error = error
      outcome = await this.#onError(job, { record, error, attempt }, context)
    }

    const isReleasedForGood = outcome === 'release' && job.deliveryCount >= context.budget.lastRun
    return isReleasedForGood && this.hasDeadLetterTopic ? this.#giveUp(job, context) : outcome
  }

  /**
   * The record as the handler sees it. A retry in place counts as a delivery, for handlers that give up by that count.
   */
  #present({ record, attempts, deliveryCount }: Job): AnyRecord {
    const own = copyRecord(record)
    const original = this.#init.retries?.withOriginalTimestamp(own) ?? own
    return attempts === 1 ? original : overrideFields(original, { deliveryCount: deliveryCount + attempts - 1 })
  }

  #call(record: AnyRecord, signal: AbortSignal, attempt: number): unknown {
    const { closing, handler } = this.#init
    closing.isInHandler = true
    try {
      return handler(record, { signal, attempt })
    } finally {
      closing.isInHandler = false
    }
  }

  async #onError(job: Job, failed: FailedAttempt, { signal, rules, confirmLock }: AttemptContext): Promise<Outcome> {
    const { options, failures } = this.#init
    const { record, error } = failed

    const verdict = toVerdict(await options.onError?.(error, record))
    if (verdict !== undefined) return verdict

    // The stop has interrupted the handler, which says nothing about the job.
    const isPermanent = error instanceof PermanentError
    if (signal.aborted && !isPermanent) return 'keep'

    if (job.state !== 'running') {
      this.#warn(`The handler failed for ${describeRecord(record)}, which was acknowledged already`, error)
      return 'keep'
    }

    const isLeftToBroker = rules.hasBrokerDeadLetters && !this.hasDeadLetterTopic
    if (isLeftToBroker && (options.retry === undefined || isPermanent)) {
      this.#warn(`The handler failed for ${describeRecord(record)}: ${isPermanent ? 'rejected' : 'released'}`, error)
      return isPermanent ? 'reject' : 'release'
    }

    const unchanged = { ...failed, record: this.#present(job), confirmLock: () => confirmLock(job) }
    const next = await this.#keepTrying(job, signal, () => failures.handle(unchanged))
    if (next === 'stopped') return 'keep'
    if (next.kind === 'endRun') throw error
    return next.kind === 'retry' ? { retryInMs: next.delayMs } : 'accept'
  }

  /** Writes the dead letter of a job whose deliveries are used up. */
  async #giveUp(job: Job, { signal }: AttemptContext): Promise<Outcome> {
    const next = await this.#keepTrying(job, signal, () => this.#init.failures.giveUp(lastFailure(job)))
    return next === 'stopped' ? 'keep' : 'accept'
  }

  /** Repeats the writing of a copy through an outage. Ending the run would cost all locked jobs a delivery. */
  async #keepTrying<T>(job: Job, signal: AbortSignal, write: () => Promise<T>): Promise<T | 'stopped'> {
    do {
      try {
        return await write()
      } catch (error) {
        if (signal.aborted) break
        if (toKafkaError(error).fatal) throw error
        this.#warn(`The copy of the failed job ${describeRecord(job.record)} is not written yet: trying again`, error)
      }
      await sleep(this.#init.cluster.world, WRITE_PAUSE_MS, signal).catch(() => {})
    } while (!signal.aborted)
    return 'stopped'
  }

  #warn(message: string, error: unknown): void {
    this.#init.cluster.world.logger.log('WARN', LOGGER, message, error)
  }
}

function toVerdict(returned: unknown): ShareVerdict | undefined {
  return returned === 'accept' || returned === 'release' || returned === 'reject' ? returned : undefined
}

/** A run that says nothing about failures retries until the job succeeds: it has no place to keep a failed one. */
export function retryOrDefault({ retry, deadLetter }: AnyRunOptions): RunOptions['retry'] {
  if (retry !== undefined || deadLetter !== undefined) return retry
  return backoff(Number.POSITIVE_INFINITY, { maxMs: DEFAULT_BACKOFF_MS_MAX })
}

/** Throws INVALID_CONFIG. */
export function checkRunOptions({ concurrency = 1, retry, deadLetter }: AnyRunOptions): void {
  valid({ retry, deadLetter })
  if (Number.isInteger(concurrency) && concurrency >= 1) return

  const given = typeof concurrency === 'object' ? 'an object' : concurrency
  throw invalidConfig(`concurrency is ${given}: it must be a whole number from 1 on`)
}

/** Refuses retry topics for a group that would begin at their end, and so skip the first copies. */
export async function checkRetryTopics(cluster: Cluster, groupId: string, options: AnyRunOptions): Promise<void> {
  const { autoOffsetReset } = await readGroupRules(cluster, groupId, { signal: options.signal })
  if (autoOffsetReset !== 'latest') return

  throw invalidConfig(
    `retryTopics needs share.auto.offset.reset=earliest for the group ${groupId}, and the right DescribeConfigs on the group to see that: set it, or use backoff(), whose retries hold up no other job here`
  )
}
