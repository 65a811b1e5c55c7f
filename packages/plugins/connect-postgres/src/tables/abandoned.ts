// Tells sinks to discard the staged rows of a table that disappeared while its generation was loading. The table has no
// row left to carry the header, and a truncate would empty other readers, so the topic's last change is repeated.

import { abandonedHeader, isChangeEvent, type SourceRecord } from '@odradek/connect'
import { type Batch, toOffset } from '../position.ts'
import { listTables, type Registry } from './state.ts'

export class AbandonedGenerations {
  /** By the topic of each loading generation: its last change, with the tombstone of a delete. */
  #lastChanges = new Map<string | undefined, SourceRecord[]>()
  #registry: Registry | undefined

  /** Takes every batch, and returns the records to send after it. */
  onBatch({ records, position }: Batch): SourceRecord[] {
    const repeated: SourceRecord[] = []
    if (position.registry !== this.#registry) {
      const earlier = this.#lastChanges
      this.#registry = position.registry
      this.#lastChanges = new Map()
      for (const [, { topic, generation, isGone }] of listTables(position.registry)) {
        if (generation?.isComplete !== false) continue
        if (isGone) repeated.push(...(earlier.get(topic) ?? []))
        else this.#lastChanges.set(topic, earlier.get(topic) ?? [])
      }
    }

    for (const record of records) {
      const last = this.#lastChanges.get(record.topic)
      if (last !== undefined) this.#lastChanges.set(record.topic, record.value === null ? [...last, record] : [record])
    }
    return repeated
      .filter((record) => isRepeatable(record) && !this.#lastChanges.has(record.topic))
      .map((record) => ({
        ...record,
        headers: [...(record.headers ?? []), abandonedHeader()],
        offset: toOffset(position)
      }))
  }
}

/** A row without a key would be duplicated. */
const isRepeatable = ({ key, value }: SourceRecord): boolean =>
  key !== null || (isChangeEvent(value) && value.op === 't')
