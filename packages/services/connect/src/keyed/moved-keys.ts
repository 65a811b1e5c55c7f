// Detects the records of a compacted topic that no tombstone can remove, because their key has since moved to another
// partition or changed its encoding. Once compaction has also removed the tombstone, such a record restores a deleted
// row.
//
// With Kafka's default partitioner, a key's hash reveals a move. With any other, the same key in two partitions does.

import { hash } from 'node:crypto'
import type { ConsumerRecord } from '@odradek/client'
import { keyForm } from './key-form.ts'
import { KeyHomes } from './key-homes.ts'

/** The number of keys to track per topic. A move affects most keys, so a sample reveals it. */
const SAMPLED_KEYS_MAX = 50_000
const PLAIN_KEY_BYTES_MAX = 64

type Sighting = { readonly partition: number; readonly isOld: boolean }

export type MovableRecord = Pick<ConsumerRecord, 'topic' | 'partition' | 'timestamp' | 'rawKey'>

export class MovedKeys {
  readonly #homes = new KeyHomes()
  readonly #displaced = new Set<string>()
  readonly #reformed = new Set<string>()
  readonly #scattered = new Set<string>()
  /** By topic and key: its first record. */
  readonly #sightings = new Map<string, Map<string, Sighting>>()
  /** By topic: the form of the first key beyond the horizon. */
  readonly #oldForms = new Map<string, string>()

  /**
   * Whether the topic had a record from before the horizon whose key has moved. A change of the key form counts only in
   * a CDC topic, because other topics may mix forms.
   */
  has(topic: string, { isDatabase }: { isDatabase: boolean }): boolean {
    const isDisplaced = this.#displaced.has(topic) && !this.#homes.isForeign(topic)
    return isDisplaced || this.#scattered.has(topic) || (isDatabase && this.#reformed.has(topic))
  }

  /** A tombstone from before `horizonMs` may be gone. */
  see(record: MovableRecord, { partitionCount, horizonMs }: { partitionCount: number; horizonMs: number }): void {
    const { topic, timestamp } = record
    const isOld = timestamp < horizonMs
    const isDisplaced = this.#homes.findFormerCountMax(record, partitionCount) !== undefined
    if (isOld && isDisplaced) this.#displaced.add(topic)
    if (partitionCount > 1) this.#comparePartition(record, isOld)

    const oldForm = this.#oldForms.get(topic)
    if (oldForm === undefined && isOld) this.#oldForms.set(topic, keyForm(record.rawKey))
    else if (oldForm !== undefined && oldForm !== keyForm(record.rawKey)) this.#reformed.add(topic)
  }

  /** The sink has reached the topic's end, so it sees all further tombstones. */
  forget(topic: string): void {
    for (const topics of [this.#displaced, this.#reformed, this.#scattered, this.#sightings, this.#oldForms])
      topics.delete(topic)
  }

  #comparePartition({ topic, partition, rawKey }: MovableRecord, isOld: boolean): void {
    if (rawKey === null) return
    const sightings = this.#sightings.get(topic) ?? new Map<string, Sighting>()
    this.#sightings.set(topic, sightings)

    const key = rawKey.length > PLAIN_KEY_BYTES_MAX ? hash('sha256', rawKey, 'base64') : rawKey.toString('latin1')
    const first = sightings.get(key)
    if (first === undefined && sightings.size < SAMPLED_KEYS_MAX) sightings.set(key, { partition, isOld })

    const hasMoved = first !== undefined && first.partition !== partition
    if (hasMoved && (isOld || first.isOld)) this.#scattered.add(topic)
  }
}
