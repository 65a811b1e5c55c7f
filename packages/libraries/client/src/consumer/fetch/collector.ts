// Takes the records of one poll from the fetcher's buffer. If they must wait, for a later turn of the event loop or for
// their schemas, commits exclude them, and a seek, a pause or the end of the poll drops them.
import type { Cluster } from '../../network/cluster.ts'
import type { RecordRange } from '../consumer-records.ts'
import type { PollWait } from '../poll-wait.ts'
import type { ConsumerRecord } from '../record.ts'
import type { TakeOptions } from '../run/engine.ts'
import type { Deserializers } from './fetched-records.ts'
import type { Fetcher } from './fetcher.ts'
import { holdUntilLoaded, preloadDeserializers } from './preload.ts'

interface CollectorOptions<K, V> {
  readonly cluster: Cluster
  readonly fetcher: Fetcher
  readonly wait: PollWait
  readonly find: (topic: string) => Deserializers<K, V>
  readonly isClosed: () => boolean
}

export class Collector<K, V> {
  readonly #options: CollectorOptions<K, V>

  constructor(options: CollectorOptions<K, V>) {
    this.#options = options
  }

  /** Appends to `records`, and returns their ranges. Returns a promise only if they must wait. */
  collect(records: ConsumerRecord<K, V>[], options: TakeOptions): RecordRange[] | Promise<RecordRange[]> {
    const { fetcher, find } = this.#options
    const found = options.max > 0 ? fetcher.collect(find, records, options) : []
    if (options.isComplete && fetcher.isInterrupted) return this.#collectRest(records, found, options)
    return this.#finish(records, found, options)
  }

  async #collectRest(
    records: ConsumerRecord<K, V>[],
    found: RecordRange[],
    options: TakeOptions
  ): Promise<RecordRange[]> {
    const { cluster, fetcher, find } = this.#options
    const { turnBudget } = cluster.world
    while (turnBudget !== undefined && fetcher.isInterrupted) {
      found = await this.#hold(turnBudget.nextSlice(), records, found, options)
      if (found.length === 0) return found
      found.push(...fetcher.collect(find, records, options))
    }
    return this.#finish(records, found, options)
  }

  /** Prefetches more records while the application processes these, and loads the schemas that these need. */
  #finish(
    records: ConsumerRecord<K, V>[],
    found: RecordRange[],
    options: TakeOptions
  ): RecordRange[] | Promise<RecordRange[]> {
    this.#options.fetcher.pump()
    const loading = preloadDeserializers(records, found, this.#options.find)
    return loading === undefined ? found : this.#hold(loading, records, found, options)
  }

  #hold(
    until: Promise<void>,
    records: ConsumerRecord<K, V>[],
    found: RecordRange[],
    { signal }: TakeOptions
  ): Promise<RecordRange[]> {
    const { cluster, wait, isClosed } = this.#options
    const { world, requestTimeoutMs: timeoutMs } = cluster
    return holdUntilLoaded(until, records, found, { world, wait, timeoutMs, signal, isClosed })
  }
}
