// The union of the topic lists of one group, and its metadata hash. This is soft state that needs no rollback: each
// caller first passes the lists that it means to `update`, which visits only the lists that were added or removed.
import { crc32c, murmur2 } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { TopicList } from './topic-lists.ts'

export class TopicUnion {
  #lists: ReadonlySet<TopicList> = new Set()
  /** The number of occurrences of each name in `#lists`. */
  readonly #counts = new Map<string, number>()
  #hashed: { readonly topics: MetadataImage['topicsById']; readonly hash: bigint } | undefined

  update(lists: ReadonlySet<TopicList>): this {
    // Additions come first, so that replacing a list with an equal one keeps the hash.
    for (const list of lists) {
      if (!this.#lists.has(list)) this.#count(list, 1)
    }
    for (const list of this.#lists) {
      if (!lists.has(list)) this.#count(list, -1)
    }
    this.#lists = lists
    return this
  }

  has(name: string): boolean {
    return this.#counts.has(name)
  }

  /** Changes when one of the topics is created, deleted or recreated, or gains partitions. It is 0 without topics. */
  hash(image: MetadataImage): bigint {
    if (this.#hashed?.topics !== image.topicsById)
      this.#hashed = { topics: image.topicsById, hash: hashTopics([...this.#counts.keys()].sort(), image) }
    return this.#hashed.hash
  }

  #count(list: TopicList, change: 1 | -1): void {
    const { size } = this.#counts
    for (const name of list) {
      const count = (this.#counts.get(name) ?? 0) + change
      if (count === 0) this.#counts.delete(name)
      else this.#counts.set(name, count)
    }
    if (this.#counts.size !== size) this.#hashed = undefined
  }
}

function hashTopics(sortedNames: TopicList, image: MetadataImage): bigint {
  const topics = sortedNames.map((name) => image.topic(name)).filter((topic) => topic !== undefined)
  if (topics.length === 0) return 0n
  const text = Buffer.from(topics.map(({ id, partitions }) => `${id}${partitions.size}`).join(' '))
  return BigInt.asIntN(64, (BigInt(crc32c(text)) << 32n) | BigInt(murmur2(text) >>> 0))
}
