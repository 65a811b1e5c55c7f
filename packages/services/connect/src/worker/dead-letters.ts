// The dead letter queue of a sink task. Dead letters are sent in batches, so the task must call `flush` before it
// commits their source records' offsets.

import type { Producer } from '@odradek/client'
import { deadLetterTopic, forCopies } from '@odradek/client/internal'
import { commonSetting } from '../definitions.ts'
import { type Metric, toMetrics } from '../metrics/task-metrics.ts'
import type { Settings } from '../settings.ts'
import { type FailedStage, type RawRecord, stackTrace } from './failures.ts'
import { clientSettings, type TaskHost, type TaskId, taskName } from './task.ts'

/** Tools filter dead letters by the full names of Java's exceptions. */
const PACKAGES: Readonly<Record<string, string>> = {
  ConnectException: 'org.apache.kafka.connect.errors.',
  DataException: 'org.apache.kafka.connect.errors.',
  RetriableException: 'org.apache.kafka.connect.errors.',
  ConfigException: 'org.apache.kafka.common.config.',
  IllegalArgumentException: 'java.lang.'
}

export class DeadLetters {
  readonly #host: TaskHost
  readonly #id: TaskId
  readonly #settings: Settings
  readonly #topic: string
  readonly #withContext: boolean
  #producer: Producer | undefined
  #failure: Error | undefined
  #sentCount = 0
  #lostCount = 0

  constructor(host: TaskHost, id: TaskId, settings: Settings) {
    this.#host = host
    this.#id = id
    this.#settings = settings
    this.#topic = commonSetting(settings, 'errors.deadletterqueue.topic.name')
    this.#withContext =
      commonSetting(settings, 'errors.deadletterqueue.context.headers.enable').toLowerCase() === 'true'
  }

  get isEnabled(): boolean {
    return this.#topic !== ''
  }

  /** Resolves once the dead letter is in the producer's buffer. */
  async send(stage: FailedStage, error: Error, record: RawRecord): Promise<void> {
    if (!this.isEnabled) return

    this.#producer ??= forCopies(
      this.#host.kafka.producer({
        'client.id': `connector-dlq-producer-${taskName(this.#id)}`,
        ...clientSettings(this.#host.worker, this.#settings, 'producer')
      })
    )
    if (this.#producer.isFull) await this.#producer.ready()

    const { key, value, timestamp } = record
    const headers = this.#withContext
      ? [...record.headers, ...this.#contextHeaders(stage, error, record)]
      : record.headers
    this.#sentCount++
    this.#producer.send(
      deadLetterTopic(this.#topic),
      { key, value, headers, timestamp: timestamp < 0 ? undefined : timestamp },
      (cause) => {
        if (cause !== null) this.#lostCount++
        const position = `${record.topic}-${record.partition}@${record.offset}`
        if (cause !== null)
          this.#failure ??= new Error(
            `The dead letter of ${position} was not written to ${this.#topic}: ${cause.message}`,
            { cause }
          )
      }
    )
  }

  metrics(): Metric[] {
    return toMetrics('kafka_connect_task_error_deadletterqueue_produce_', {
      requests: this.#sentCount,
      failures: this.#lostCount
    })
  }

  throwIfLost(): void {
    if (this.#failure !== undefined) throw this.#failure
  }

  /** Resolves when all dead letters are written. If any write has failed, this and all later calls reject. */
  async flush(): Promise<void> {
    await this.#producer?.flush()
    this.throwIfLost()
  }

  async close(options?: { timeoutMs: number }): Promise<void> {
    await this.#producer?.close(options)
  }

  #contextHeaders(stage: FailedStage, error: Error, record: RawRecord): { key: string; value: Buffer }[] {
    const { conceal = (text) => text } = this.#host
    const entries: [string, string][] = [
      ['topic', record.topic],
      ['partition', String(record.partition)],
      ['offset', String(record.offset)],
      ['connector.name', this.#id.connector],
      ['task.id', String(this.#id.task)],
      ['stage', stage.name],
      ['class.name', stage.type],
      ['exception.class.name', (PACKAGES[error.name] ?? '') + error.name],
      ['exception.message', conceal(error.message)],
      ['exception.stacktrace', conceal(stackTrace(error))]
    ]
    return entries.map(([name, value]) => ({ key: `__connect.errors.${name}`, value: Buffer.from(value) }))
  }
}
