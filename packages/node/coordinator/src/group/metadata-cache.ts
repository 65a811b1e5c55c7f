// What each group has derived from the metadata and from its subscriptions. This is only a cache: without an entry the
// group derives it again. An entry depends on the image's topics alone, so other metadata records leave it valid.
import type { MetadataImage } from '@odradek/metadata'
import type { ConsumerGroup } from '../consumer/consumer-group.ts'
import type { TopicList } from './topic-lists.ts'
import { TopicUnion } from './topic-union.ts'

type TopicIds = MetadataImage['topicIds']
type Topics = MetadataImage['topicsById']

/** A group of any kind. */
export interface CachedGroup {
  readonly epoch: number
  readonly metadataHash: bigint
}

/** The group's epoch and hash for these topics. A lower epoch or another hash indicates a rollback or a change. */
interface MetadataSnapshot extends CachedGroup {
  readonly topics: Topics
}

interface Match {
  readonly topicIds: TopicIds
  readonly acls: MetadataImage['acls']
  readonly atMs: number
}

export class GroupMetadataCache {
  readonly #snapshots = new WeakMap<CachedGroup, MetadataSnapshot>()
  readonly #matches = new WeakMap<ConsumerGroup, Map<string, Match>>()
  readonly #unions = new WeakMap<CachedGroup, TopicUnion>()
  readonly #nameSets = new WeakMap<TopicList, ReadonlySet<string>>()
  readonly #initialized = new WeakMap<object, bigint>()
  readonly #settled = new WeakMap<object, Topics>()

  isCurrent(group: CachedGroup, { topicsById }: MetadataImage): boolean {
    const snapshot = this.#snapshots.get(group)
    return (
      snapshot?.topics === topicsById && snapshot.epoch <= group.epoch && snapshot.metadataHash === group.metadataHash
    )
  }

  note(group: CachedGroup, { topicsById }: MetadataImage, { epoch, metadataHash }: CachedGroup): void {
    this.#snapshots.set(group, { topics: topicsById, epoch, metadataHash })
  }

  /** True if a share group in this revision has nothing to initialize or to assign. */
  isSettled(revision: object, { topicsById }: MetadataImage): boolean {
    return this.#settled.get(revision) === topicsById
  }

  noteSettled(revision: object, { topicsById }: MetadataImage): void {
    this.#settled.set(revision, topicsById)
  }

  /** True if these partitions of a share group include all partitions of the topics with this hash. */
  isInitialized(shared: object, metadataHash: bigint): boolean {
    return this.#initialized.get(shared) === metadataHash
  }

  noteInitialized(shared: object, metadataHash: bigint): void {
    this.#initialized.set(shared, metadataHash)
  }

  union(group: CachedGroup): TopicUnion {
    return this.#unions.getOrInsertComputed(group, () => new TopicUnion())
  }

  nameSet(list: TopicList): ReadonlySet<string> {
    const known = this.#nameSets.get(list)
    if (known !== undefined) return known
    const names = new Set(list)
    this.#nameSets.set(list, names)
    return names
  }

  forget(group: CachedGroup): void {
    this.#snapshots.delete(group)
  }

  lastMatch(group: ConsumerGroup, regex: string): Match | undefined {
    return this.#matches.get(group)?.get(regex)
  }

  recordRegexMatch(group: ConsumerGroup, regex: string, { topicIds, acls }: MetadataImage, atMs: number): void {
    const matches = this.#matches.get(group) ?? new Map<string, Match>()
    // Removes the regular expressions that no member uses any more.
    for (const other of matches.keys()) {
      if (!group.regexes.has(other)) matches.delete(other)
    }
    this.#matches.set(group, matches.set(regex, { topicIds, acls, atMs }))
  }
}
