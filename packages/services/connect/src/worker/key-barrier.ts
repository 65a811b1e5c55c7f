// Ensures that a table's change events have distinct timestamps before and after a key format change or a truncate.
// Such records are in different partitions from their predecessors, so a consumer can order them only by timestamp.

import type { World } from '@odradek/world'
import type { SourceRecord } from '../connector.ts'
import { isChangeEvent } from '../data/change-event.ts'
import { keyForm } from '../keyed/key-form.ts'
import { sleep } from './waiting.ts'

/** A timer may fire a little early. */
const NEXT_TIMESTAMP_MS = 2

export class KeyBarrier {
  readonly #world: World
  /** The key schema and format of the last change event, by the topic that the source specified. */
  readonly #last = new Map<string | undefined, { readonly schema: unknown; readonly form: string }>()

  constructor(world: World) {
    this.#world = world
  }

  /** Records the format of the converted `key`, and returns true if it differs from the topic's previous key format. */
  mustWait({ topic, keySchema, value }: SourceRecord, key: Buffer | null): boolean {
    if (!isChangeEvent(value)) return false
    const last = this.#last.get(topic)
    const schema = value.op === 't' ? 'truncate' : keySchema
    if (last !== undefined && last.schema === schema) return false

    const form = value.op === 't' ? 'truncate' : keyForm(key)
    this.#last.set(topic, { schema, form })
    return last !== undefined && last.form !== form
  }

  /** Resolves once all earlier records are acknowledged and the next record is sure to get a later timestamp. */
  async wait(producer: { flush(): Promise<unknown> }): Promise<void> {
    await producer.flush()
    await sleep(this.#world, NEXT_TIMESTAMP_MS)
  }
}
