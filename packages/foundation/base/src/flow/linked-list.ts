// An intrusive, doubly linked list. An item can be in only one list, and only once.
//
// It replaces a long-lived Set of short-lived items. V8 allocates the new tables of such a Set in the old generation,
// where each discarded table keeps its items alive until a full garbage collection.

export interface Linked<T> {
  previous: T | undefined
  next: T | undefined
}

export class LinkedList<T extends Linked<T>> {
  first: T | undefined
  last: T | undefined

  /** Inserts the item before `next`, or at the end. */
  add(item: T, next?: T): void {
    const previous = next === undefined ? this.last : next.previous
    this.#join(previous, item)
    this.#join(item, next)
  }

  /** Returns false if the item is in no list. */
  delete(item: T): boolean {
    if (item.previous === undefined && item !== this.first) return false

    this.#join(item.previous, item.next)
    item.previous = undefined
    item.next = undefined
    return true
  }

  toArray(): T[] {
    const items: T[] = []
    for (let item = this.first; item !== undefined; item = item.next) items.push(item)
    return items
  }

  #join(previous: T | undefined, next: T | undefined): void {
    if (previous === undefined) this.first = next
    else previous.next = next
    if (next === undefined) this.last = previous
    else next.previous = previous
  }
}
