// Decides what happens to a record whose handler has failed, for consumers and share consumers: retry in place, copy it
// to a retry topic, write a dead letter, or stop the run. The caller implements the delays.
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { ConsumerRecord } from '../consumer/record.ts'
import { isRetryTopics, type RetryTopicsRun } from '../consumer/run/retry-topics.ts'
import { type HandlerFailure, type RunOptions, readRetryDelay } from '../consumer/run/run-options.ts'
import { deadLetterTopic } from '../declarations/ensure-topics.ts'
import { KafkaError } from '../errors.ts'
import { invalidConfig } from '../options.ts'
import type { Topic } from '../topic.ts'
import { toTopicName } from '../types.ts'
import { type DeadLetter, type DeadLetterSender, describeFailure, isTooLarge } from './copies.ts'
import { errorDetailHeaders } from './error-details.ts'
import { identityHeaders } from './identity.ts'

type AnyRecord = ConsumerRecord<unknown, unknown>

/** Throw this from a handler to skip the remaining retries of a record. */
export class PermanentError extends Error {
  override name = 'PermanentError'
}

export interface FailuresOptions extends Pick<RunOptions, 'retry' | 'deadLetter' | 'deadLetterStack' | 'onFailure'> {
  readonly world: World
  readonly groupId: string
  readonly loggerName: string
  readonly retries: RetryTopicsRun | undefined
  readonly createSender: (() => DeadLetterSender) | undefined
}

export interface FailedAttempt {
  readonly record: AnyRecord
  readonly error: unknown
  /** From 1, and counted across retry topics. */
  readonly attempt: number
  /** Identifies a queue's job in the log, because each of its attempts has a different offset. */
  readonly jobId?: string | undefined
}

/** What a queue knows about a failed job beyond its record. */
export interface DeadLetterDetails {
  readonly origin: Pick<AnyRecord, 'topic' | 'partition' | 'offset' | 'timestamp'>
  readonly ownHeaders: DeadLetter['headers']
  readonly errorHeaders: DeadLetter['headers']
}

export type NextStep =
  | { readonly kind: 'retry'; readonly delayMs: number }
  /** A retry topic or the dead letter topic has the record, which is thereby finished. */
  | { readonly kind: 'copied' }
  | { readonly kind: 'endRun' }

export class Failures {
  readonly #options: FailuresOptions
  #sender: DeadLetterSender | undefined

  constructor(options: FailuresOptions) {
    this.#options = options
  }

  /**
   * Chooses the next step, and writes the retry or dead letter record if one is needed. Rejects if that write fails.
   */
  async handle(failed: FailedAttempt): Promise<NextStep> {
    return (await this.retry(failed)) ?? this.giveUp(failed)
  }

  /** The step after the last attempt. */
  async giveUp(failed: FailedAttempt): Promise<NextStep> {
    const { deadLetter } = this.#options
    if (deadLetter === undefined) {
      // Log the record, because the handler's own error does not say which one has to be repaired or skipped.
      this.#warn(`${describeAttempt(failed)}: the run ends, and the next one gets this record again`)
      return { kind: 'endRun' }
    }

    await this.sendDeadLetter(deadLetterTopic(deadLetter), failed)
    return { kind: 'copied' }
  }

  /** `target` is from `deadLetterTopic`, unless the caller prepares the topic itself. */
  async sendDeadLetter(target: string | Topic, failed: FailedAttempt, details?: DeadLetterDetails): Promise<void> {
    const topic = toTopicName(target)
    const { retries, groupId, deadLetterStack } = this.#options
    const { record, error, attempt } = failed
    const reason = describeFailure(error)
    const origin = details?.origin ?? retries?.readOrigin(record) ?? record
    if (origin.topic === topic) {
      throw invalidConfig(
        `This run reads its own dead letter topic ${topic}, and one of its records failed (${reason.message}): remove the topic from the subscription`
      )
    }

    const ownHeaders = details?.ownHeaders ?? retries?.retryHeaders(record) ?? record.headers
    const copy = {
      topic,
      target: typeof target === 'string' ? undefined : target,
      key: record.rawKey,
      value: record.rawValue,
      headers: ownHeaders
    }
    const report = [
      { key: 'dlq.original.topic', value: origin.topic },
      { key: 'dlq.original.partition', value: String(origin.partition) },
      { key: 'dlq.original.offset', value: String(origin.offset) },
      { key: 'dlq.group.id', value: groupId },
      { key: 'dlq.error.name', value: reason.name },
      { key: 'dlq.error.message', value: reason.message },
      ...(details?.errorHeaders ?? (deadLetterStack ? errorDetailHeaders(error) : [])),
      { key: 'dlq.original.timestamp', value: String(origin.timestamp) },
      { key: 'dlq.attempts', value: String(attempt) }
    ]

    const hasFitted = await this.#sendIfItFits({
      ...copy,
      headers: [...ownHeaders, ...identityHeaders(record), ...report]
    })
    if (!hasFitted) await this.#sendWithSeparateReport(record, copy, report)
    this.#report(failed, { next: 'deadLetter', topic })
  }

  async close(timeoutMs: number): Promise<void> {
    await this.#sender?.close(timeoutMs)
  }

  /** Undefined when no retry is left. */
  async retry(failed: FailedAttempt): Promise<NextStep | undefined> {
    const { retry, retries } = this.#options
    const { record, error, attempt } = failed
    if (retry === undefined || error instanceof PermanentError) return undefined
    if (!isRetryTopics(retry)) {
      return attempt > retry.retries ? undefined : this.#retryInPlace(failed, readRetryDelay(retry, attempt + 1))
    }

    const copy = await retries?.createCopy(record, error, attempt)
    if (copy === undefined) return undefined

    const hasFitted = await this.#sendIfItFits(copy)
    if (!hasFitted) return this.#retryInPlace(failed, retry.delaysMs[attempt - 1])

    this.#report(failed, { next: 'retryTopic', topic: copy.topic })
    return { kind: 'copied' }
  }

  reportRetry(failed: FailedAttempt): void {
    this.#report(failed, { next: 'retry' })
  }

  #retryInPlace(failed: FailedAttempt, delayMs: number): NextStep {
    this.reportRetry(failed)
    return { kind: 'retry', delayMs }
  }

  /**
   * Handles a record that is too large for additional headers: writes it unchanged, followed by a separate failure
   * report.
   */
  async #sendWithSeparateReport(record: AnyRecord, copy: DeadLetter, report: DeadLetter['headers']): Promise<void> {
    const { topic, target } = copy
    const hasFitted = await this.#sendIfItFits({ ...copy, partition: 0 })
    if (!hasFitted) {
      throw new KafkaError(ErrorCode.MESSAGE_TOO_LARGE, {
        message: `${topic} rejected the failed record ${describeRecord(record)}, whose value has ${record.serializedValueSize} bytes: raise max.message.bytes of ${topic} above that of ${record.topic}`
      })
    }

    // The report has a different key, so that compaction keeps both records.
    await this.send({
      topic,
      target,
      partition: 0,
      key: Buffer.from(describeRecord(record)),
      value: Buffer.alloc(0),
      headers: [...report, { key: 'dlq.report.only', value: 'true' }]
    })
    this.#warn(
      `The dead letter of ${describeRecord(record)} has no room for its error, which follows it in a second record: raise max.message.bytes of ${topic}`
    )
  }

  async #sendIfItFits(letter: DeadLetter): Promise<boolean> {
    try {
      await this.send(letter)
      return true
    } catch (error) {
      if (isTooLarge(error)) return false
      throw error
    }
  }

  send(letter: DeadLetter): Promise<unknown> {
    const { createSender } = this.#options
    if (createSender === undefined)
      throw invalidConfig('Dead letters and retry topics need a consumer created by a Kafka object')

    this.#sender ??= createSender()
    return this.#sender.send(letter)
  }

  #report(failed: FailedAttempt, step: Omit<HandlerFailure, 'attempt'>): void {
    const { record, error, attempt } = failed
    const what = step.next === 'retry' ? 'it is retried' : `the record is in ${step.topic} now`
    this.#warn(`${describeAttempt(failed)}: ${what}`, error)

    // The callback may throw or reject, and is not awaited.
    const notify = async () => this.#options.onFailure?.(error, record, { attempt, ...step })
    notify().catch((thrown) => this.#warn('onFailure threw', thrown))
  }

  #warn(message: string, error?: unknown): void {
    this.#options.world.logger.log('WARN', this.#options.loggerName, message, error)
  }
}

export function describeRecord({ topic, partition, offset }: AnyRecord): string {
  return `${topic}-${partition} at offset ${offset}`
}

export function describeAttempt({ record, attempt, jobId }: FailedAttempt): string {
  const ofJob = jobId === undefined ? '' : ` of job ${jobId}`
  return `The handler failed for ${describeRecord(record)} (try ${attempt}${ofJob})`
}
