// Rejects a record with a future `deliverAt` if its topic would deliver it at once.
//
// Such a record holds its topic: it waits until the topic's setting has been read, and so do later records, to keep
// their order. A refusal is never reused for a later send, so a send succeeds as soon as the topic is corrected.
// All records of a `sendBatch` with such a record wait and are refused together, so a refused list writes nothing.
// The leader checks the setting too, because it can change, and the producer may lack the permission to read it.
import { errorText, isIterable } from '@odradek/base'
import { DELIVER_AT_HEADER, JOB_GUARD, parseDeliverAt } from '@odradek/protocol'
import { findDelayObstacle } from '../admin/configs.ts'
import { KafkaError } from '../errors.ts'
import type { Cluster } from '../network/cluster.ts'
import { invalidConfig } from '../options.ts'
import type { DelayCondition } from './joining.ts'
import { type PreparedRecord, toHeaders } from './prepared-record.ts'
import type { Headers } from './types.ts'

/** A topic's setting can change, so it is read again after this time. */
const CHECK_INTERVAL_MS = 60_000
/** A delivered record keeps its header, and is often forwarded by a client whose clock is slightly behind. */
const CLOCK_SKEW_MS = 1000

interface TopicCheck {
  readonly expiresMs: number
  /** Why the topic ignores the header. Undefined if it delays records, or if that is unknown. */
  readonly obstacle?: string | undefined
  /** Why the setting could not be read. */
  readonly failure?: string
}

export class DelayChecks {
  readonly #cluster: Cluster
  /** True if the producer accepts any time for any topic. */
  readonly #isExempt: () => boolean
  readonly #topics = new Map<string, TopicCheck>()
  readonly #held = new Set<string>()
  readonly #warned = new Set<string>()
  readonly #condition: DelayCondition = { onIgnored: (topic) => this.#warnIfUnknown(topic) }

  constructor(cluster: Cluster, isExempt: () => boolean) {
    this.#cluster = cluster
    this.#isExempt = isExempt
  }

  /** True if one of the records, which are not validated yet, has a future `deliverAt`. */
  isDelayedList(records: readonly { readonly headers?: Headers | undefined }[]): boolean {
    if (this.#isExempt()) return false
    for (let index = 0; index < records.length; index++) {
      const headers = records[index]?.headers
      // An iterator can be read only once.
      if (headers === undefined || typeof Object(headers).next === 'function') continue
      // Converting the headers is expensive, and an object shows its names without that.
      if (!isIterable(headers) && !(DELIVER_AT_HEADER in Object(headers))) continue
      try {
        if (this.#classify(toHeaders(headers)) === 'future') return true
      } catch {
        // The record's own send reports its invalid headers.
      }
    }
    return false
  }

  /** Holds the record's topic if its setting must be read first. */
  request(record: PreparedRecord): void {
    const header = record.isInDelayedList ? 'future' : this.#classify(record.headers)
    if (header === undefined) return

    const check = this.#topics.get(record.topic)
    const isFresh = check !== undefined && this.#cluster.world.clock.monotonicMs() < check.expiresMs
    if (!isFresh || (header === 'future' && check.obstacle !== undefined)) this.#held.add(record.topic)
  }

  holds(topic: string): boolean {
    return this.#held.size > 0 && this.#held.has(topic)
  }

  /** Reads the setting of a held topic, and releases it. Rejects only with an error that is worth a retry. */
  async check(topic: string, signal: AbortSignal): Promise<void> {
    const { clock } = this.#cluster.world
    const expiresMs = clock.monotonicMs() + CHECK_INTERVAL_MS
    try {
      this.#topics.set(topic, { expiresMs, obstacle: await findDelayObstacle(this.#cluster, topic, { signal }) })
    } catch (error) {
      if (signal.aborted || this.#cluster.isClosed || !(error instanceof KafkaError) || error.retriable) throw error
      this.#topics.set(topic, { expiresMs, failure: errorText(error) })
    }
    this.release(topic)
  }

  /**
   * Throws for a record that would be delivered early. Returns 'invalid' for a record that the broker may reject, which
   * would also fail the other records in its batch, and for a delayed record what the leader has to check.
   */
  inspect(record: PreparedRecord): 'invalid' | DelayCondition | undefined {
    const header = this.#classify(record.headers)
    if (header === undefined && !record.isInDelayedList) return record.delay

    const obstacle = this.#topics.get(record.topic)?.obstacle
    const isDelayed = header === 'future' || record.isInDelayedList
    if (isDelayed && obstacle !== undefined)
      throw invalidConfig(`${obstacle}. If the header is only data for your application, rename it`)
    if (header === 'invalid' && obstacle === undefined) return 'invalid'
    return record.delay ?? (isDelayed ? this.#condition : undefined)
  }

  release(topic: string): void {
    this.#held.delete(topic)
  }

  forget(topic: string): void {
    this.#topics.delete(topic)
    this.#warned.delete(topic)
    this.release(topic)
  }

  #warnIfUnknown(topic: string): void {
    const failure = this.#topics.get(topic)?.failure
    if (failure === undefined || this.#warned.has(topic)) return

    this.#warned.add(topic)
    const warning = `Whether ${topic} delays records until their deliverAt is unknown. DescribeConfigs: ${failure}`
    this.#cluster.world.logger.log('WARN', 'odradek.client.Producer', warning)
  }

  /** Returns undefined if the topic's setting makes no difference to the record. */
  #classify(headers: PreparedRecord['headers']): 'future' | 'invalid' | undefined {
    const header = headers?.findLast(({ key }) => key === DELIVER_AT_HEADER)
    // The queue has checked that the leader accepts its commands.
    if (header === undefined || header.value === JOB_GUARD) return undefined

    const time = parseDeliverAt(typeof header.value === 'string' ? Buffer.from(header.value) : (header.value ?? null))
    if ('refusal' in time) return 'invalid'
    return time.ms > this.#cluster.world.clock.now() + CLOCK_SKEW_MS && !this.#isExempt() ? 'future' : undefined
  }
}
