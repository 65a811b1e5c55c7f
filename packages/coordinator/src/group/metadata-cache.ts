// Remembers when each group last checked the metadata. This is only a cache: without an entry the group checks again.
import type { MetadataImage } from '@odradek/metadata'
import type { ConsumerGroup } from '../consumer/consumer-group.ts'

type TopicIds = MetadataImage['topicIds']

interface MetadataSnapshot {
  readonly image: MetadataImage
  /** The group's epoch for this image. If the current epoch is lower, the epoch's record was rolled back. */
  readonly epoch: number
}

/** A group of any kind. */
interface CachedGroup {
  readonly epoch: number
}

interface Match {
  readonly topicIds: TopicIds
  readonly acls: MetadataImage['acls']
  readonly atMs: number
}

export class GroupMetadataCache {
  readonly #snapshots = new WeakMap<CachedGroup, MetadataSnapshot>()
  readonly #matches = new WeakMap<ConsumerGroup, Map<string, Match>>()

  isCurrent(group: CachedGroup, image: MetadataImage): boolean {
    const snapshot = this.#snapshots.get(group)
    return snapshot !== undefined && snapshot.image === image && snapshot.epoch <= group.epoch
  }

  note(group: CachedGroup, image: MetadataImage, epoch: number): void {
    this.#snapshots.set(group, { image, epoch })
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
