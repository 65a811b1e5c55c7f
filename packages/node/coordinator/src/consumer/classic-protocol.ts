// Converts the subscriptions and assignments of classic members between bytes and the types of a consumer group.
import { DecodeError, type Uuid } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { decodeConsumerAssignment, decodeConsumerSubscription, encodeConsumerAssignment } from '@odradek/protocol'
import { SUBSCRIPTION_LIMITS } from '../classic/consumer-protocol.ts'
import type { ClassicMetadata, HeldPartitions, Partitions } from './member.ts'

export interface ClassicSubscription {
  readonly topics: readonly string[]
  readonly rackId: string | null
  readonly owned: Partitions
}

interface NamedPartitions {
  readonly topic: string
  readonly partitions: readonly number[]
}

/** Undefined when the bytes are not a consumer subscription. */
export function decodeSubscription(metadata: Buffer, image: MetadataImage): ClassicSubscription | undefined {
  return tryDecode(() => {
    const { topics, ownedPartitions, rackId } = decodeConsumerSubscription(metadata, SUBSCRIPTION_LIMITS).value
    return { topics: [...new Set(topics)].sort(), rackId, owned: byId(ownedPartitions, image) }
  })
}

/**
 * Returns undefined if the bytes are not a consumer assignment, or contain a custom assignor's user data, which a
 * consumer group would lose. Empty bytes are an empty assignment.
 */
export function partitionsOfAssignment(assignment: Buffer, image: MetadataImage): Partitions | undefined {
  if (assignment.length === 0) return new Map()
  return tryDecode(() => {
    const { assignedPartitions, userData } = decodeConsumerAssignment(assignment).value
    return userData?.length ? undefined : byId(assignedPartitions, image)
  })
}

/** Encodes the assignment in the same version as the member's subscription. */
export function assignmentBytes(
  held: HeldPartitions,
  { supportedProtocols }: ClassicMetadata,
  image: MetadataImage
): Buffer {
  const assignedPartitions = Array.from(held, ([topicId, partitions]) => ({
    topic: image.topicById(topicId)?.name ?? '',
    partitions: [...partitions.keys()]
  }))
  const { version } = decodeConsumerSubscription(supportedProtocols[0].metadata)
  return encodeConsumerAssignment(
    { assignedPartitions: assignedPartitions.filter(({ topic }) => topic !== '') },
    Math.min(version, 3)
  )
}

function byId(topics: readonly NamedPartitions[], image: MetadataImage): Partitions {
  const partitions = new Map<Uuid, Set<number>>()
  for (const { topic, partitions: of } of topics) {
    const id = image.topicIds.get(topic)
    if (id !== undefined) partitions.set(id, new Set(of))
  }
  return partitions
}

function tryDecode<T>(read: () => T): T | undefined {
  try {
    return read()
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}
