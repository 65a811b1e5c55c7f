// Keeps a table's changes apart in time where their keys get another form, and around a truncate. Such records are in
// different partitions than their predecessors, and a reader can only order them by their timestamps.

import type { World } from '@odradek/world'
import type { SourceRecord } from '../connector.ts'
import { isChangeEvent } from '../data/change-event.ts'
import { keyForm } from '../keyed/key-form.ts'
import { sleep } from './waiting.ts'

/** A timer may fire a little early. */
const NEXT_TIMESTAMP_MS = 2

export class KeyBarrier {
  readonly #world: World
  /** By the topic that the source has named: the key of its last change. */
  readonly #last = new Map<string | undefined, { readonly schema: unknown; readonly form: string }>()

  constructor(world: World) {
    this.#world = world
  }

  /** Notes the form of the converted `key`, and returns true when it differs from the last one of its topic. */
  mustWait({ topic, keySchema, value }: SourceRecord, key: Buffer | null): boolean {
    if (!isChangeEvent(value)) return false
    const last = this.#last.get(topic)
    const schema = value.op === 't' ? 'truncate' : keySchema
    if (last !== undefined && last.schema === schema) return false

    const form = value.op === 't' ? 'truncate' : keyForm(key)
    this.#last.set(topic, { schema, form })
    return last !== undefined && last.form !== form
  }

  /** Resolves when the earlier records are in their logs, and the next one gets a later timestamp. */
  async wait(producer: { flush(): Promise<unknown> }): Promise<void> {
    await producer.flush()
    await sleep(this.#world, NEXT_TIMESTAMP_MS)
  }
}
