// Keeps the records from before a change of a database's primary key ahead of those after it. With another key a row is in
// another partition, and partitions have no common order, so an old record could overwrite a newer row.
//
// A partition waits at its first record with another key, until all others wait too or have reached their ends.

import { topicPartitionKey } from '@odradek/base'
import type { Consumer } from '@odradek/client'
import { isChangeEvent, type SinkRecord } from '@odradek/connect'
import { recordKeyNames } from '../table-columns.ts'
import type { TimeOrder } from './time-order.ts'

export class KeyPhases {
  readonly #consumer: Consumer
  readonly #order: TimeOrder
  /** The first record of each waiting partition. */
  readonly #waiting = new Map<number, SinkRecord>()
  /** The fields of the keys that may pass. Unknown at first, when the earliest record decides. */
  #key: string | undefined
  #ends: Map<string, number> | undefined

  constructor(consumer: Consumer, order: TimeOrder) {
    this.#consumer = consumer
    this.#order = order
  }

  isWaiting(partition: number): boolean {
    return this.#waiting.has(partition)
  }

  /** False for a record that will be read again later. */
  admits(record: SinkRecord): boolean {
    const { topic, partition, offset } = record
    if (this.#waiting.has(partition)) return false
    if (!isChangeEvent(record.value) || record.value.op === 't' || keyText(record) === this.#key) return true
    if (this.#consumer.assignment().length === 1) return true

    this.#waiting.set(partition, record)
    this.#order.drop(partition)
    this.#consumer.seek({ topic, partition }, offset)
    this.#consumer.pause([{ topic, partition }])
    return false
  }

  /** Begins the next phase when the present one has no more records. */
  async advance(): Promise<void> {
    if (this.#waiting.size === 0) return
    const consumer = this.#consumer
    this.#ends ??= await consumer.endOffsets(consumer.assignment())

    for (const partition of consumer.assignment()) {
      const end = this.#ends.get(topicPartitionKey(partition)) ?? 0
      if (!this.#waiting.has(partition.partition) && (await this.#order.position(partition)) < end) return
    }

    const [earliest] = [...this.#waiting.values()].sort((a, b) => (a.timestamp ?? 0) - (b.timestamp ?? 0))
    this.reset()
    this.#key = keyText(earliest)
  }

  reset(): void {
    if (this.#waiting.size > 0) this.#consumer.resume(this.#consumer.assignment())
    this.#waiting.clear()
    this.#key = undefined
    this.#ends = undefined
  }
}

const keyText = (record: SinkRecord): string => JSON.stringify(recordKeyNames(record).sort())
