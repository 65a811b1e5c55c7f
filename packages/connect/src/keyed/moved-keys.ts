// Detects the records of a compacted topic that no tombstone can remove, because their key has since got another
// partition or other bytes. Once compaction has removed the key's tombstone too, a sink that reads such a record gets a
// deleted row back.
//
// With Kafka's default partitioner the hash of a key shows its move. With any other, a key in two partitions does.

import { hash } from 'node:crypto'
import type { ConsumerRecord } from '@odradek/client'
import { keyForm } from './key-form.ts'
import { KeyHomes } from './key-homes.ts'

/** This many keys of a topic are remembered. A move of keys takes most of them along, so a sample shows it. */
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
   * Whether the topic has shown a record beyond the horizon whose key has moved. Only a database's keys have one form
   * at a time.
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
