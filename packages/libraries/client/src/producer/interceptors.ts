// Calls the interceptors of a producer in order. Unlike in Java, an error of `onSend` fails the send, because the
// unchanged record may contain what the interceptor should have removed. Their other errors are only logged.
import type { Logger } from '@odradek/world'
import { interceptorError, writeError } from '../errors.ts'
import { guarded } from '../logging.ts'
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
    const records: OutgoingRecord[] = []
    let delivery: Promise<RecordMetadata>
    try {
      for (const each of this.#interceptors) {
        outgoing = callOnSend(each, outgoing)
        records.push(outgoing)
      }
      delivery = send(redirect(target, outgoing.topic), outgoing)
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
        while (records.length < this.#interceptors.length) records.push(outgoing)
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

  #guarded(call: () => unknown): void {
    guarded(call, (error) =>
      this.#logger.log('WARN', 'odradek.client.ProducerInterceptors', 'A producer interceptor failed', error)
    )
  }
}

function callOnSend(interceptor: ProducerInterceptor, record: OutgoingRecord): OutgoingRecord {
  let changed: OutgoingRecord
  try {
    changed = interceptor.onSend?.(record) ?? record
  } catch (error) {
    throw interceptorError('onSend', error)
  }
  refusePromise('The onSend method of an interceptor', changed)
  return changed
}

/** Another topic gets the serdes of the given one, but not its `config`. */
function redirect(target: Target, name: string): Target {
  if (typeof target === 'string') return name
  return name === target.name ? target : { name, key: target.key, value: target.value }
}
