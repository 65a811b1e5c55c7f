// Calls the interceptors of a consumer in order. Unlike in Java, an error of `onConsume` fails the poll, because
// the interceptor may have had to withhold records. The next poll fetches them again. Other errors are only logged.
import type { Logger } from '@odradek/world'
import { interceptorError } from '../errors.ts'
import { isPromiseLike } from '../logging.ts'
import { invalidConfig } from '../options.ts'
import { keepRecords, type RecordRange } from './consumer-records.ts'
import { type ConsumerRecord, renewRecord } from './record.ts'
import type { TopicPartitionOffset } from './types.ts'

type AnyRecord = ConsumerRecord<unknown, unknown>

export interface ConsumerInterceptor {
  /**
   * Called before records are delivered. To filter them, return a subset of the given records in the same order. If it
   * throws, the poll fails.
   */
  onConsume?(records: readonly AnyRecord[]): readonly AnyRecord[] | undefined
  /** Called after a successful commit. */
  onCommit?(offsets: readonly TopicPartitionOffset[]): void
  close?(): void
}

export class ConsumerInterceptors {
  readonly #interceptors: readonly ConsumerInterceptor[]
  readonly #logger: Logger

  /** In Java this setting lists class names. Here it lists objects. */
  constructor(given: unknown, logger: Logger) {
    const list: readonly unknown[] = Array.isArray(given) ? given : []
    for (const each of list) {
      if (typeof each !== 'object' || each === null || !('onConsume' in each || 'onCommit' in each)) {
        throw invalidConfig('interceptor.classes must be a list of objects with onConsume or onCommit')
      }
    }
    this.#interceptors = list as readonly ConsumerInterceptor[]
    this.#logger = logger
  }

  /** Keeps the object of a record that an interceptor has seen, because it may have changed or remembered it. */
  get handOver(): typeof renewRecord {
    return this.#interceptors.length > 0 ? (record) => record : renewRecord
  }

  /** Changes `records` in place; `taken` lists the partition and number of the records. */
  consume(records: AnyRecord[], taken: RecordRange[]): RecordRange[] {
    if (this.#interceptors.length === 0 || records.length === 0) return taken
    let left: readonly AnyRecord[] = [...records]
    try {
      for (const each of this.#interceptors) left = callOnConsume(each, left)
      const given = new Set(records)
      if (!left.every((record) => given.has(record)))
        throw invalidConfig('onConsume has to return some of the records that it gets: change values in a deserializer')
    } catch (error) {
      rewind(records, taken)
      throw error
    }

    const kept = new Set(left)
    return keepRecords(records, taken, (record) => kept.has(record))
  }

  committed(offsets: readonly TopicPartitionOffset[]): void {
    for (const each of this.#interceptors) this.#guarded(() => each.onCommit?.(offsets))
  }

  close(): void {
    for (const each of this.#interceptors) this.#guarded(() => each.close?.())
  }

  /** A promise is not awaited, but its rejection is logged too. */
  #guarded(call: () => unknown): void {
    const warn = (error: unknown): void =>
      this.#logger.log('WARN', 'odradek.client.ConsumerInterceptors', 'A consumer interceptor failed', error)
    try {
      Promise.resolve(call()).catch(warn)
    } catch (error) {
      warn(error)
    }
  }
}

function callOnConsume(interceptor: ConsumerInterceptor, records: readonly AnyRecord[]): readonly AnyRecord[] {
  let result: readonly AnyRecord[]
  try {
    result = interceptor.onConsume?.(records) ?? records
    if (!isPromiseLike(result)) return [...result]
  } catch (error) {
    throw interceptorError('onConsume', error)
  }
  result.then(undefined, () => {})
  throw invalidConfig('onConsume returned a promise, but must be synchronous')
}

/** Rewinds the positions to these records, so that no commit skips them. */
function rewind(records: AnyRecord[], taken: readonly RecordRange[]): void {
  for (const { state, from } of taken) {
    state.loadingFrom ??= { offset: records[from].offset, epoch: records[from].leaderEpoch ?? -1 }
  }
  for (const { state } of taken) state.dropFetched()
  for (const { state } of taken) state.loadingFrom = undefined
  records.length = 0
}
