// The time up to which an aggregation's windows have closed: its observed time minus the grace. It never decreases, even
// if a deployment raises the grace. The store may have removed a closed window, so a record that reopened it would
// replace its result with a partial one.
import { crc32c } from '@odradek/base'
import { ObservedTime, OPTIONAL_PREFIX } from './observed-time.ts'
import type { TaskContext } from './types.ts'

export interface Grace {
  readonly graceMs: number
  /** True if the windows have no explicit grace. */
  readonly isDefault: boolean
  /** How long the store needs a window, in addition to the grace. */
  readonly spanMs: number
}

export class CloseTime {
  readonly #metadata: Map<string, number>
  readonly #observed: ObservedTime
  readonly #graceMs: number
  /** The entries of the offset metadata with the close time, and with the observed time at which it was stored. */
  readonly #keys: { readonly closed: string; readonly storedAt: string }
  #storedAt = -1
  #value: number

  /** `emittedTo` is the close time of the last final results; -1 if there were none. */
  constructor(context: TaskContext, store: string, { graceMs, isDefault, spanMs }: Grace, emittedTo: number) {
    const { metadata, nodeName } = context
    const id = crc32c(Buffer.from(`${store} ${nodeName}`)).toString(16)
    this.#metadata = metadata
    this.#observed = new ObservedTime(context, store)
    this.#graceMs = graceMs
    this.#keys = { closed: `${OPTIONAL_PREFIX}c${id}`, storedAt: `${OPTIONAL_PREFIX}a${id}` }

    // An owner of release 0.12 advances the observed time without these entries. Its default grace is 0, and an
    // explicit one was at most what the store's retention allowed.
    const time = this.#observed.value
    const allowedMs = isDefault ? 0 : (context.formerRetentions?.get(store) ?? Number.POSITIVE_INFINITY) - spanMs
    const usedMs = metadata.get(this.#keys.storedAt) === time ? graceMs : Math.min(graceMs, Math.max(0, allowedMs))
    this.#value = Math.max(metadata.get(this.#keys.closed) ?? -1, emittedTo, time - usedMs)
  }

  /** -1 while no window can have closed. */
  get value(): number {
    return this.#value
  }

  advance(timestamp: number): void {
    this.#observed.advance(timestamp)
    const time = this.#observed.value
    if (time === this.#storedAt) return

    this.#storedAt = time
    this.#value = Math.max(this.#value, time - this.#graceMs)
    this.#metadata.set(this.#keys.closed, this.#value)
    this.#metadata.set(this.#keys.storedAt, time)
  }
}
