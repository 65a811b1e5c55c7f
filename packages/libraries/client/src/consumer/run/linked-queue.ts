/** An intrusive linked queue, which allocates nothing. An item can be in only one queue, and only once. */
export class LinkedQueue<T extends { next: T | undefined }> {
  first: T | undefined
  last: T | undefined

  push(item: T): void {
    if (this.last === undefined) this.first = item
    else this.last.next = item
    this.last = item
  }

  unshift(item: T): void {
    item.next = this.first
    this.first = item
    this.last ??= item
  }

  shift(): T | undefined {
    const item = this.first
    if (item === undefined) return undefined
    this.first = item.next
    this.last = item.next && this.last
    item.next = undefined
    return item
  }

  /** Returns the removed items. */
  remove(isRemoved: (item: T) => boolean): T[] {
    const removed: T[] = []
    for (const item of this.toArray()) {
      this.shift()
      if (isRemoved(item)) removed.push(item)
      else this.push(item)
    }
    return removed
  }

  toArray(): T[] {
    const items: T[] = []
    for (let item = this.first; item !== undefined; item = item.next) items.push(item)
    return items
  }
}
