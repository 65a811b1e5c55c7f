// Iterators that process one result of a user function per step, so that the agenda can pause between results.

const MORE: IteratorResult<undefined> = { done: false, value: undefined }
const DONE: IteratorResult<undefined> = { done: true, value: undefined }

/** Allocates nothing per item, and reports `done` together with the last item, which saves a clock read. */
export class ArrayLoop<T> implements Iterator<undefined> {
  readonly #items: readonly T[]
  readonly #action: (item: T) => void
  #index = 0

  constructor(items: readonly T[], action: (item: T) => void) {
    this.#items = items
    this.#action = action
  }

  next(): IteratorResult<undefined> {
    if (this.#index < this.#items.length) this.#action(this.#items[this.#index++])
    return this.#index < this.#items.length ? MORE : DONE
  }
}

export function iterableLoop<T>(items: Iterable<T>, action: (item: T) => void): Iterator<unknown> {
  if (typeof items?.[Symbol.iterator] !== 'function')
    throw new TypeError('its result must be an array or another synchronous iterable')
  const iterator = items[Symbol.iterator]()
  return {
    next() {
      const item = iterator.next()
      if (item.done !== true) action(item.value)
      return item
    }
  }
}
