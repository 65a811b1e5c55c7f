// Handles a record that does not fit: stops, skips it, or sends it to a dead letter topic.

import { copyReason, Lru, OdradekError, type ReasonOptions } from '@odradek/base'
import type { Producer } from '@odradek/client'
import { deadLetterTopic } from '@odradek/client/internal'
import type { TopicRecord } from './topic-consumer.ts'

const REMEMBERED_MAX = 10_000
/** The headers match those of Connect's dead letters, so the console can resend them. */
const HEADER = '__connect.errors.'

export interface BadRecordOptions {
  readonly skipsMisfits: boolean
  readonly deadLetters?: { readonly topic: string; readonly producer: Producer } | undefined
  readonly reporter: { warn(message: string, reason?: ReasonOptions): void }
}

export class BadRecords {
  count = 0
  readonly #options: BadRecordOptions
  /** The last skipped records, which come again after a failure. */
  readonly #skipped = new Lru<string, true>(REMEMBERED_MAX)
  #failure: Error | undefined

  constructor(options: BadRecordOptions) {
    this.#options = options
  }

  async reject(record: TopicRecord, error: Error): Promise<void> {
    const { message } = error
    const { skipsMisfits, deadLetters, reporter } = this.#options
    if (!skipsMisfits)
      throw new OdradekError(
        'SERIALIZATION_FAILED',
        `${message}\nThe option --skip-bad skips such records, and --dead-letters TOPIC also keeps them.`,
        copyReason(error)
      )

    const place = `${record.topicId} ${record.partition} ${record.offset}`
    if (this.#skipped.get(place)) return
    reporter.warn(message, copyReason(error))
    if (deadLetters !== undefined) await this.#send(deadLetters, record, message)
    this.#skipped.set(place, true)
    this.count++
  }

  /** Resolves when all dead letters are stored. The table must not pass a record whose dead letter was lost. */
  async flush(): Promise<void> {
    await this.#options.deadLetters?.producer.flush()
    if (this.#failure !== undefined) throw this.#failure
  }

  async #send({ topic, producer }: NonNullable<BadRecordOptions['deadLetters']>, record: TopicRecord, message: string) {
    const context = {
      topic: record.topic,
      partition: record.partition,
      offset: record.offset,
      'exception.message': message
    }
    const own = Object.entries(context).map(([name, value]) => ({
      key: HEADER + name,
      value: Buffer.from(String(value))
    }))
    if (producer.isFull) await producer.ready()

    // With the record's own timestamp, retention could delete the letter at once.
    producer.send(
      deadLetterTopic(topic),
      { key: record.rawKey, value: record.rawValue, headers: [...record.headers, ...own] },
      (cause) => {
        const place = `${record.topic}-${record.partition}, offset ${record.offset}`
        if (cause !== null)
          this.#failure ??= new Error(`The dead letter of ${place} was not written to ${topic}: ${cause.message}`, {
            cause
          })
      }
    )
  }
}
