// Resolves the subscriptions of one group (names and regular expressions) to the topics of one metadata image. An
// instance serves one operation. It visits each distinct list of names at most once, however many members share it.
import type { Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import type { GroupState } from '../group/group-state.ts'
import type { CachedGroup, GroupMetadataCache } from '../group/metadata-cache.ts'
import { NO_TOPICS, type TopicList } from '../group/topic-lists.ts'
import type { TopicUnion } from '../group/topic-union.ts'
import type { ConsumerMember } from './member.ts'

/** Topics that match an expression; undefined while they are being determined. */
export type MatchedTopics = (regex: string) => TopicList | undefined

type Subscriber = Pick<ConsumerMember, 'topics' | 'regex'>

export class SubscribedTopics {
  readonly image: MetadataImage
  readonly #cache: GroupMetadataCache
  readonly #group: CachedGroup
  readonly #matched: MatchedTopics | undefined

  constructor(state: GroupState, group: CachedGroup, matched?: MatchedTopics) {
    this.image = state.image()
    this.#cache = state.metadataCache
    this.#group = group
    this.#matched = matched
  }

  /** False for a topic that does not exist. */
  isSubscribed(member: Subscriber, topicId: Uuid): boolean {
    const name = this.image.topicById(topicId)?.name
    if (name === undefined) return false
    return this.#cache.nameSet(member.topics).has(name) || this.#cache.nameSet(this.#matches(member)).has(name)
  }

  /** The ids of each member's existing topics. Members that share a subscription share the list of ids. */
  subscribedIds(members: readonly Subscriber[]): (readonly Uuid[])[] {
    const idByName = new Map<string, Uuid | undefined>()
    const findId = (name: string): Uuid | undefined => {
      const known = idByName.get(name)
      if (known !== undefined) return known
      const id = this.image.topicIds.get(name)
      idByName.set(name, id)
      return id
    }

    const resolved = new Map<TopicList, Map<TopicList, readonly Uuid[]>>()
    return members.map((member) => {
      const matches = this.#matches(member)
      const byMatches = resolved.get(member.topics) ?? new Map<TopicList, readonly Uuid[]>()
      const known = byMatches.get(matches)
      if (known !== undefined) return known
      const names = matches.length === 0 ? member.topics : [...new Set([...member.topics, ...matches])]
      const ids = names.map(findId).filter((id) => id !== undefined)
      resolved.set(member.topics, byMatches.set(matches, ids))
      return ids
    })
  }

  /** The topics of all these members. The result is valid until the next call for this group. */
  union(members: Iterable<Subscriber>): TopicUnion {
    const lists = new Set<TopicList>()
    for (const member of members) lists.add(member.topics).add(this.#matches(member))
    return this.#cache.union(this.#group).update(lists)
  }

  hash(members: Iterable<Subscriber>): bigint {
    return this.union(members).hash(this.image)
  }

  #matches({ regex }: Subscriber): TopicList {
    return (regex === '' ? undefined : this.#matched?.(regex)) ?? NO_TOPICS
  }
}
