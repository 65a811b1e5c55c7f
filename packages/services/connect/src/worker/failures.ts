// Applies the `errors.*` settings to records that cannot be converted or transformed: retry, log, send to the dead
// letter queue, or fail the task.

import { formatRecordSuffix } from '@odradek/base'
import { exactBackoffMs, type World } from '@odradek/world'
import { ConnectError } from '../connect-error.ts'
import { RetriableError } from '../connector.ts'
import { ServiceError } from '../converters/converter.ts'
import { commonSetting } from '../definitions.ts'
import { type Metric, toMetrics } from '../metrics/task-metrics.ts'
import type { Settings } from '../settings.ts'
import type { DeadLetters } from './dead-letters.ts'
import { sleep } from './waiting.ts'

const LOGGER = 'org.apache.kafka.connect.runtime.errors.LogReporter'
const RECORD_RETRY_MS = 300
const CONNECTOR_RETRY_MS = 1000

/** The stage at which a record failed. */
export interface FailedStage {
  readonly name:
    | 'KEY_CONVERTER'
    | 'VALUE_CONVERTER'
    | 'HEADER_CONVERTER'
    | 'TRANSFORMATION'
    | 'KAFKA_PRODUCE'
    | 'TASK_PUT'
  /** The full name of the class. */
  readonly type: string
}

/** A record as consumed from its topic, before conversion. */
export interface RawRecord {
  readonly topic: string
  readonly topicId?: string | undefined
  readonly partition: number
  readonly offset: number
  readonly timestamp: number
  readonly key: Buffer | null
  readonly value: Buffer | null
  readonly headers: readonly { readonly key: string; readonly value: Buffer | null }[]
}

/** Fails a task because of an error that is not tolerated. */
export class ToleranceError extends ConnectError {}

/** Fails a sink task because of a record that it cannot convert or write. */
export class BadRecordError extends ToleranceError {
  readonly position: Pick<RawRecord, 'topic' | 'partition' | 'offset'>

  constructor(message: string, { topic, partition, offset }: BadRecordError['position'], cause: unknown) {
    super(message, { cause })
    this.position = { topic, partition, offset }
  }
}

/** Includes the causes, because a ToleranceError alone does not say why the record failed. */
export function stackTrace(error: unknown, causesMax = 5): string {
  // A connector can throw any value.
  if (!(error instanceof Error)) return String(error)
  const { stack, message, cause } = error
  return (
    (stack ?? message) +
    (cause instanceof Error && causesMax > 0 ? `\nCaused by: ${stackTrace(cause, causesMax - 1)}` : '')
  )
}

/** Exponential backoff for the retries of one call. */
export class Backoff {
  readonly #clock: World['clock']
  readonly #limits: { readonly firstMs: number; readonly delayMaxMs: number; readonly timeoutMs: number }
  #attempts = 0
  #firstFailureMs = 0

  constructor(clock: World['clock'], limits: { firstMs: number; delayMaxMs: number; timeoutMs: number }) {
    this.#clock = clock
    this.#limits = limits
  }

  reset(): void {
    this.#attempts = 0
  }

  /** Throws once the retry timeout has expired. */
  nextDelayMs(error: RetriableError): number {
    const { firstMs, delayMaxMs, timeoutMs } = this.#limits
    if (this.#attempts === 0) this.#firstFailureMs = this.#clock.monotonicMs()
    const leftMs = this.#firstFailureMs + timeoutMs - this.#clock.monotonicMs()
    if (leftMs <= 0)
      throw new ToleranceError(`errors.retry.timeout (${timeoutMs} ms) is over: ${error.message}`, { cause: error })
    return Math.min(exactBackoffMs({ initialMs: firstMs, maxMs: delayMaxMs }, this.#attempts++), Math.ceil(leftMs))
  }
}

export class Failures {
  readonly #world: World
  readonly #task: string
  readonly isTolerant: boolean
  readonly #isLogged: boolean
  readonly #withMessages: boolean
  readonly #timeoutMs: number
  readonly #delayMaxMs: number
  readonly #deadLetters: DeadLetters | undefined
  /** A sink task may recover from a bad record, so the record is logged only if the task fails. */
  #deferredLog: (() => void) | undefined
  readonly #counts = { failures: 0, errors: 0, skipped: 0, retries: 0, logged: 0 }

  constructor(world: World, task: string, settings: Settings, deadLetters?: DeadLetters) {
    const timeoutMs = Number(commonSetting(settings, 'errors.retry.timeout'))
    this.#world = world
    this.#task = task
    this.isTolerant = commonSetting(settings, 'errors.tolerance').toLowerCase() === 'all'
    this.#isLogged = commonSetting(settings, 'errors.log.enable').toLowerCase() === 'true'
    this.#withMessages = commonSetting(settings, 'errors.log.include.messages').toLowerCase() === 'true'
    this.#timeoutMs = timeoutMs < 0 ? Infinity : timeoutMs
    this.#delayMaxMs = Math.max(1, Number(commonSetting(settings, 'errors.retry.delay.max.ms')))
    this.#deadLetters = deadLetters
  }

  /**
   * The backoff for calls into a connector. With the default timeout of 0, they are retried indefinitely, as in Apache
   * Kafka.
   */
  connectorBackoff(): Backoff {
    const timeoutMs = this.#timeoutMs || Infinity
    return new Backoff(this.#world.clock, { firstMs: CONNECTOR_RETRY_MS, delayMaxMs: this.#delayMaxMs, timeoutMs })
  }

  /**
   * Retries or reports a record after `convert` has thrown `first`. Resolves to undefined if the record is skipped. An
   * unavailable service is not the record's fault, so it fails the task. `step` identifies the stage that failed.
   */
  async recover<T>(
    first: unknown,
    attempt: { convert(): T | Promise<T>; step: FailedStage; record?: RawRecord; signal: AbortSignal }
  ): Promise<T | undefined> {
    const { convert, step, record, signal } = attempt
    const limits = { firstMs: RECORD_RETRY_MS, delayMaxMs: this.#delayMaxMs, timeoutMs: this.#timeoutMs }
    const backoff = new Backoff(this.#world.clock, limits)
    let error = first
    while (error instanceof RetriableError) {
      this.#counts.failures++
      await sleep(this.#world, backoff.nextDelayMs(error), signal)
      signal.throwIfAborted()
      this.#counts.retries++
      try {
        return await convert()
      } catch (next) {
        error = next
      }
    }
    if (error instanceof ServiceError) throw error
    await this.report({ ...step }, error, record)
    return undefined
  }

  /** Resolves once the record is skipped and its dead letter is queued. Rejects if errors are not tolerated. */
  async report(stage: FailedStage, thrown: unknown, record: RawRecord | undefined): Promise<void> {
    const error = thrown instanceof Error ? thrown : new Error(String(thrown))
    this.#counts.failures++
    this.#counts.errors++
    if (this.#isLogged || (!this.isTolerant && record === undefined)) this.#log(stage, error, record)
    else if (!this.isTolerant) this.#deferredLog = () => this.#log(stage, error, record)
    if (record !== undefined) await this.#deadLetters?.send(stage, error, record)
    if (this.isTolerant) {
      this.#counts.skipped++
      return
    }
    const message = 'Tolerance exceeded in error handler'
    if (record === undefined) throw new ToleranceError(message, { cause: error })
    throw new BadRecordError(message + formatRecordSuffix(record), record, error)
  }

  metrics(): Metric[] {
    const { failures, errors, skipped, retries, logged } = this.#counts
    return toMetrics('kafka_connect_task_error_total_', {
      record_failures: failures,
      record_errors: errors,
      records_skipped: skipped,
      retries,
      errors_logged: logged
    })
  }

  onRecovered(): void {
    this.#deferredLog = undefined
  }

  onTaskFailed(): void {
    this.#deferredLog?.()
    this.#deferredLog = undefined
  }

  #log({ name, type }: FailedStage, error: Error, record: RawRecord | undefined): void {
    const where =
      record === undefined || !this.#withMessages
        ? ''
        : `, where consumed record is ${record.topic}-${record.partition}@${record.offset}`
    const message = `Error encountered in task ${this.#task}. Executing stage '${name}' with class '${type}'${where}.`
    this.#counts.logged++
    this.#world.logger.log('ERROR', LOGGER, message, error)
  }
}
