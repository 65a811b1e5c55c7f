// Notices the records of a compacted topic that no tombstone can remove, because their key has since got another
// partition or other bytes. Once compaction has removed the key's tombstone too, a copy that reads such a record gets a
// deleted row back.

import type { ConsumerRecord } from '@odradek/client'
import { keyForm } from './key-form.ts'
import { KeyHomes } from './key-homes.ts'

export type MovableRecord = Pick<ConsumerRecord, 'topic' | 'partition' | 'timestamp' | 'rawKey'>

export class MovedKeys {
  readonly #homes = new KeyHomes()
  readonly #displaced = new Set<string>()
  readonly #reformed = new Set<string>()
  /** By topic: the form of the first key beyond the horizon. */
  readonly #oldForms = new Map<string, string>()

  /**
   * Whether the topic has shown a record beyond the horizon whose key has moved. Only a database's keys have one form
   * at a time.
   */
  has(topic: string, { isDatabase }: { isDatabase: boolean }): boolean {
    return (this.#displaced.has(topic) && !this.#homes.isForeign(topic)) || (isDatabase && this.#reformed.has(topic))
  }

  /** A tombstone from before `horizonMs` may be gone. */
  see(record: MovableRecord, { partitionCount, horizonMs }: { partitionCount: number; horizonMs: number }): void {
    const { topic, timestamp } = record
    const isOld = timestamp < horizonMs
    const isDisplaced = this.#homes.findFormerCountMax(record, partitionCount) !== undefined
    if (isOld && isDisplaced) this.#displaced.add(topic)

    const oldForm = this.#oldForms.get(topic)
    if (oldForm === undefined && isOld) this.#oldForms.set(topic, keyForm(record.rawKey))
    else if (oldForm !== undefined && oldForm !== keyForm(record.rawKey)) this.#reformed.add(topic)
  }

  /** The copy has reached the topic's end, so it sees all further tombstones. */
  forget(topic: string): void {
    for (const topics of [this.#displaced, this.#reformed, this.#oldForms]) topics.delete(topic)
  }
}
