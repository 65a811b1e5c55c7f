// The distinct lists of topic names that the members of one group subscribe to. Members with equal subscriptions share
// one immutable list, so that other code compares lists by identity and visits each list once. Only replay changes it.
import { crc32c, type SnapshotRegistry, TimelineMap } from '@odradek/base'

export type TopicList = readonly string[]

export const NO_TOPICS: TopicList = []

export class TopicLists {
  /** By checksum. A list whose checksum belongs to another list is not shared. */
  readonly #shared: TimelineMap<number, { readonly list: TopicList; readonly memberCount: number }>

  constructor(registry: SnapshotRegistry) {
    this.#shared = new TimelineMap(registry)
  }

  /** Returns an equal list for one more member. */
  acquire(list: TopicList): TopicList {
    if (list.length === 0) return NO_TOPICS
    const key = checksum(list)
    const entry = this.#shared.get(key) ?? { list, memberCount: 0 }
    if (!isSameList(entry.list, list)) return list
    this.#shared.set(key, { list: entry.list, memberCount: entry.memberCount + 1 })
    return entry.list
  }

  /** Takes a list that `acquire` has returned. */
  release(list: TopicList = NO_TOPICS): void {
    if (list.length === 0) return
    const key = checksum(list)
    const entry = this.#shared.get(key)
    if (entry?.list !== list) return
    if (entry.memberCount === 1) this.#shared.delete(key)
    else this.#shared.set(key, { list, memberCount: entry.memberCount - 1 })
  }
}

function checksum(list: TopicList): number {
  return crc32c(Buffer.from(list.join(' ')))
}

export function isSameList(a: TopicList, b: TopicList): boolean {
  return a === b || (a.length === b.length && a.every((item, index) => item === b[index]))
}
