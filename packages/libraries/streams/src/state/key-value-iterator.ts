// Java's iterator over the pairs of a store, for code that is ported line by line. Stores return plain iterators, which
// cost less.
import { storeUnavailable } from '../errors.ts'

export class KeyValueIterator<K, V> implements Iterable<[K, V]>, Disposable {
  readonly #pairs: Iterator<[K, V]>
  #ahead: IteratorResult<[K, V]> | undefined

  /** `new KeyValueIterator(store.all())` */
  constructor(pairs: Iterable<[K, V]>) {
    this.#pairs = pairs[Symbol.iterator]()
  }

  hasNext(): boolean {
    this.#ahead ??= this.#pairs.next()
    return this.#ahead.done !== true
  }

  /** The key that `next()` will return. Throws at the end. */
  peekNextKey(): K {
    return this.#peek()[0]
  }

  /** Throws at the end. */
  next(): [K, V] {
    const pair = this.#peek()
    this.#ahead = undefined
    return pair
  }

  close(): void {
    this.#ahead = { done: true, value: undefined }
    this.#pairs.return?.()
  }

  [Symbol.dispose](): void {
    this.close()
  }

  *[Symbol.iterator](): IterableIterator<[K, V]> {
    try {
      while (this.hasNext()) yield this.next()
    } finally {
      this.close()
    }
  }

  #peek(): [K, V] {
    if (!this.hasNext()) throw storeUnavailable('The iterator has ended or is closed: call hasNext() first')
    return this.#ahead?.value
  }
}
