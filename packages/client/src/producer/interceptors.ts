// Calls the interceptors of a producer in order. Their errors are logged and have no effect, as in Java.
import type { Logger } from '@odradek/world'
import { writeError } from '../errors.ts'
import { guarded, isPromiseLike } from '../logging.ts'
import { Delivery } from './delivery.ts'
import { refusePromise } from './prepared-record.ts'
import type { OutgoingRecord, ProducerInterceptor, ProducerRecord, RecordMetadata, TopicLike } from './types.ts'

type Target = TopicLike<unknown, unknown>

export class Interceptors {
  readonly #interceptors: readonly ProducerInterceptor[]
  readonly #logger: Logger

  constructor(interceptors: readonly ProducerInterceptor[], logger: Logger) {
    this.#interceptors = interceptors
    this.#logger = logger
  }

  /** Uses the serdes of the given topic, unless an interceptor sends the record to another one. */
  around(
    target: Target,
    record: ProducerRecord<unknown, unknown>,
    send: (target: Target, record: ProducerRecord<unknown, unknown>) => Promise<RecordMetadata>
  ): Promise<RecordMetadata> {
    const name = typeof target === 'string' ? target : target.name
    let outgoing: OutgoingRecord = { ...record, topic: name }
    const records = this.#interceptors.map((each) => {
      if (!isPromiseLike(outgoing)) outgoing = this.#guarded(() => each.onSend?.(outgoing)) ?? outgoing
      return outgoing
    })
    const to: Target =
      typeof target === 'string' || outgoing.topic === name
        ? typeof target === 'string'
          ? outgoing.topic
          : target
        : { ...target, name: outgoing.topic }
    let delivery: Promise<RecordMetadata>
    try {
      refusePromise('The onSend method of an interceptor', outgoing)
      delivery = send(to, outgoing)
    } catch (error) {
      delivery = Promise.reject(writeError(error, 'not-done'))
    }
    return delivery.then(
      (metadata) => {
        this.#acknowledged(metadata, null, records)
        return metadata
      },
      (error) => {
        const partition = delivery instanceof Delivery ? delivery.partition : (outgoing.partition ?? -1)
        this.#acknowledged({ topic: outgoing.topic, partition, offset: -1, timestamp: -1 }, error as Error, records)
        throw error
      }
    )
  }

  close(): void {
    for (const each of this.#interceptors) this.#guarded(() => each.close?.())
  }

  #acknowledged(metadata: RecordMetadata, error: Error | null, records: readonly OutgoingRecord[]): void {
    for (const [index, each] of this.#interceptors.entries())
      this.#guarded(() => each.onAcknowledgement?.(metadata, error, records[index]))
  }

  #guarded<T>(call: () => T): T | undefined {
    return guarded(call, (error) =>
      this.#logger.log('WARN', 'odradek.client.ProducerInterceptors', 'A producer interceptor failed', error)
    )
  }
}
