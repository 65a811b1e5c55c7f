// The replicated state of a member of a consumer group (KIP-848): its subscription, and its partitions.
import type { Uuid } from '@odradek/base'
import {
  ConsumerGroupCurrentMemberAssignmentValue,
  ConsumerGroupMemberMetadataValue,
  type messages
} from '@odradek/protocol'
import { NO_TOPICS } from '../group/topic-lists.ts'

type HeldTopic = messages.ConsumerGroupCurrentMemberAssignmentValueTopicPartitions
export type ClassicMetadata = messages.ConsumerGroupMemberMetadataValueClassicMemberMetadata

/** Partitions by topic id. */
export type Partitions = ReadonlyMap<Uuid, ReadonlySet<number>>
/** The assignment epoch of each partition of the member, by topic id and partition. */
export type HeldPartitions = ReadonlyMap<Uuid, ReadonlyMap<number, number>>

/** The values are the numbers that are stored in the records. */
export const MemberState = { STABLE: 0, UNREVOKED_PARTITIONS: 1, UNRELEASED_PARTITIONS: 2 } as const

/** The epoch of a static member that has left temporarily and keeps its partitions. */
export const STATIC_LEAVE_EPOCH = -2
export const LEAVE_EPOCH = -1

export interface Subscription {
  readonly instanceId: string | null
  readonly rackId: string | null
  readonly clientId: string
  readonly clientHost: string
  /** Sorted, without duplicates. */
  readonly topics: readonly string[]
  /** Empty without a regex subscription. */
  readonly regex: string
  readonly rebalanceTimeoutMs: number
  /** Null when the member has no preference. */
  readonly assignor: string | null
  /** Set while the member uses the classic protocol. */
  readonly classic: ClassicMetadata | null
}

export interface MemberProgress {
  /** 0 until the first assignment. */
  readonly epoch: number
  readonly previousEpoch: number
  readonly state: number
  readonly assigned: HeldPartitions
  readonly revoking: HeldPartitions
}

export interface ConsumerMember extends Subscription, MemberProgress {
  readonly memberId: string
}

const NO_PARTITIONS: HeldPartitions = new Map()

export const NEW_PROGRESS: MemberProgress = {
  epoch: 0,
  previousEpoch: -1,
  state: MemberState.STABLE,
  assigned: NO_PARTITIONS,
  revoking: NO_PARTITIONS
}

export function newMember(memberId: string): ConsumerMember {
  const subscription = {
    instanceId: null,
    rackId: null,
    clientId: '',
    clientHost: '',
    topics: NO_TOPICS,
    regex: '',
    assignor: null,
    classic: null
  }
  return { memberId, rebalanceTimeoutMs: -1, ...subscription, ...NEW_PROGRESS }
}

export function subscriptionFrom(value: ConsumerGroupMemberMetadataValue): Subscription {
  return {
    instanceId: value.instanceId,
    rackId: value.rackId,
    clientId: value.clientId,
    clientHost: value.clientHost,
    topics: value.subscribedTopicNames,
    regex: value.subscribedTopicRegex ?? '',
    rebalanceTimeoutMs: value.rebalanceTimeoutMs,
    assignor: value.serverAssignor,
    classic: value.classicMemberMetadata
  }
}

export function subscriptionValue(subscription: Subscription): ConsumerGroupMemberMetadataValue {
  return ConsumerGroupMemberMetadataValue.create({
    instanceId: subscription.instanceId,
    rackId: subscription.rackId,
    clientId: subscription.clientId,
    clientHost: subscription.clientHost,
    subscribedTopicNames: [...subscription.topics],
    subscribedTopicRegex: subscription.regex,
    rebalanceTimeoutMs: subscription.rebalanceTimeoutMs,
    serverAssignor: subscription.assignor,
    classicMemberMetadata: subscription.classic
  })
}

export function progressFrom(value: ConsumerGroupCurrentMemberAssignmentValue): MemberProgress {
  return {
    epoch: value.memberEpoch,
    previousEpoch: value.previousMemberEpoch,
    state: value.state,
    assigned: heldFrom(value.assignedPartitions, value.memberEpoch),
    revoking: heldFrom(value.partitionsPendingRevocation, value.memberEpoch)
  }
}

export function progressValue(progress: MemberProgress): ConsumerGroupCurrentMemberAssignmentValue {
  return ConsumerGroupCurrentMemberAssignmentValue.create({
    memberEpoch: progress.epoch,
    previousMemberEpoch: progress.previousEpoch,
    state: progress.state,
    assignedPartitions: heldValue(progress.assigned),
    partitionsPendingRevocation: heldValue(progress.revoking)
  })
}

/** Records of Kafka before 4.3 do not contain the epoch in which a partition was assigned. */
function heldFrom(topics: readonly HeldTopic[], memberEpoch: number): HeldPartitions {
  return new Map(
    topics.map(({ topicId, partitions, assignmentEpochs }) => [
      topicId,
      new Map(partitions.map((partition, index) => [partition, assignmentEpochs?.[index] ?? memberEpoch]))
    ])
  )
}

function heldValue(held: HeldPartitions): HeldTopic[] {
  return Array.from(held, ([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions.keys()],
    assignmentEpochs: [...partitions.values()]
  }))
}

/** Returns the partitions, all with the given assignment epoch. */
export function heldSince(epoch: number, partitions: Partitions | HeldPartitions): HeldPartitions {
  return new Map(
    [...partitions].map(([topicId, of]) => [topicId, new Map(Array.from(of.keys(), (partition) => [partition, epoch]))])
  )
}

export function isHeldBy(partitions: HeldPartitions, topicId: Uuid, partition: number): boolean {
  return partitions.get(topicId)?.has(partition) === true
}

/** True when the member has its complete assignment of this epoch. */
export function isReconciled(member: MemberProgress, targetEpoch: number): boolean {
  return member.state === MemberState.STABLE && member.epoch === targetEpoch
}

/** Compares two sets of partitions, ignoring their assignment epochs. */
export function holdsSame<P extends Partitions | HeldPartitions>(a: P, b: P): boolean {
  if (a.size !== b.size) return false
  for (const [topicId, partitions] of a) {
    const others = b.get(topicId)
    if (others === undefined || others.size !== partitions.size) return false
    for (const partition of partitions.keys()) {
      if (!others.has(partition)) return false
    }
  }
  return true
}
