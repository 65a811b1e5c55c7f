// The input and output of a server-side assignor (KIP-848). Assignors are pure functions: the same group gives the same
// assignment.
import type { Uuid } from '@odradek/base'
import type { Partitions } from '../member.ts'

export interface AssignedMember {
  readonly memberId: string
  readonly instanceId: string | null
  /** The ids of the subscribed topics that exist, without duplicates. */
  readonly topicIds: readonly Uuid[]
  /** The member's part of the last target assignment. */
  readonly current: Partitions
}

export interface GroupToAssign {
  readonly members: readonly AssignedMember[]
  partitionCount(topicId: Uuid): number
  /** Share groups assign only the partitions whose share state is initialized. Default: all. */
  isAssignable?(topicId: Uuid, partition: number): boolean
}

/** Partitions by member id; members without an entry get none. */
export type Assignment = ReadonlyMap<string, Partitions>

export interface Assignor {
  readonly name: string
  assign(group: GroupToAssign): Assignment
}

/** True if all members subscribe to the same topics. */
export function isHomogeneous(members: readonly AssignedMember[]): boolean {
  const [first, ...others] = new Set(members.map(({ topicIds }) => topicIds))
  if (others.length === 0) return true
  const topics = new Set(first)
  return others.every((topicIds) => topicIds.length === topics.size && topicIds.every((id) => topics.has(id)))
}

/** The subscribers of each topic, in the order of `members`. */
export function subscribersByTopic(members: readonly AssignedMember[]): Map<Uuid, AssignedMember[]> {
  const subscribers = new Map<Uuid, AssignedMember[]>()
  for (const member of members) {
    for (const topicId of member.topicIds) {
      subscribers.getOrInsert(topicId, []).push(member)
    }
  }
  return subscribers
}
