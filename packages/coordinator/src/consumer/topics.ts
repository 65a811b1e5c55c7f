// Resolves the subscriptions of a consumer group (names and regular expressions) to the topics of one metadata image.
import { crc32c, murmur2, type Uuid } from '@odradek/base'
import type { MetadataImage, TopicImage } from '@odradek/metadata'
import type { ConsumerMember } from './member.ts'

/** Topics that match an expression; undefined while they are being determined. */
export type MatchedTopics = (regex: string) => readonly string[] | undefined

export class SubscribedTopics {
  readonly image: MetadataImage
  readonly #matched: MatchedTopics

  constructor(image: MetadataImage, matched: MatchedTopics) {
    this.image = image
    this.#matched = matched
  }

  subscribedNames({ topics, regex }: Pick<ConsumerMember, 'topics' | 'regex'>): readonly string[] {
    const matched = regex === '' ? undefined : this.#matched(regex)
    return matched === undefined || matched.length === 0 ? topics : [...new Set([...topics, ...matched])]
  }

  /** The ids of the member's existing topics. */
  subscribedIds(member: Pick<ConsumerMember, 'topics' | 'regex'>): Uuid[] {
    return this.subscribedNames(member).flatMap((name) => this.image.topicIds.get(name) ?? [])
  }

  /** Changes when a subscribed topic is created, deleted or recreated, or gains partitions. It is 0 without topics. */
  hash(members: Iterable<Pick<ConsumerMember, 'topics' | 'regex'>>): bigint {
    const names = new Set<string>()
    for (const member of members) {
      for (const name of this.subscribedNames(member)) names.add(name)
    }
    const topics = [...names].sort().flatMap((name): TopicImage[] => {
      const topic = this.image.topic(name)
      return topic === undefined ? [] : [topic]
    })
    if (topics.length === 0) return 0n
    const text = Buffer.from(topics.map(({ id, partitions }) => `${id}${partitions.size}`).join(' '))
    return BigInt.asIntN(64, (BigInt(crc32c(text)) << 32n) | BigInt(murmur2(text) >>> 0))
  }
}
