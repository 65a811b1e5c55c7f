// The `simple` assignor of share groups. Each partition is assigned to ceil(members / partitions) members, and all
// members get an equal number of partitions. Members keep their current partitions. Among equally good assignments it
// returns the same assignment as Apache Kafka, which depends on the order of Java's hash maps.
import { type Uuid, uuidHash } from '@odradek/base'
import { inHashOrder } from '@odradek/java'
import {
  type AssignedMember,
  type Assignor,
  isHomogeneous,
  subscribersByTopic
} from '../consumer/assignors/assignor.ts'

interface TopicIdPartition {
  readonly topicId: Uuid
  readonly topicHash: number
  readonly partition: number
  /** Its index among the partitions that are distributed together. */
  readonly position: number
  readonly readers: MemberAssignment[]
}

interface MemberAssignment {
  readonly part: Map<Uuid, Set<number>>
  /** The number of partitions for the member. */
  readonly size: number
  count: number
}

export const simpleAssignor: Assignor = {
  name: 'simple',
  assign({ members, partitionCount, isAssignable }) {
    const assignment = new Map(members.map(({ memberId }) => [memberId, new Map<Uuid, Set<number>>()]))
    const share = (
      readers: readonly AssignedMember[],
      topicIds: readonly Uuid[],
      hash: (partition: TopicIdPartition) => number
    ): void => {
      const partitions: TopicIdPartition[] = []
      for (const topicId of topicIds) {
        const topicHash = uuidHash(topicId)
        for (let partition = 0, count = partitionCount(topicId); partition < count; partition++) {
          if (isAssignable?.(topicId, partition) === false) continue
          partitions.push({ topicId, topicHash, partition, position: partitions.length, readers: [] })
        }
      }
      if (partitions.length > 0) distribute(readers, partitions, { assignment, hash })
    }
    // Members with different topics are assigned topic by topic, because no member can read a topic without a
    // subscription.
    if (isHomogeneous(members)) {
      share(members, members[0].topicIds, hashPartition)
    } else {
      for (const [topicId, readers] of subscribersByTopic(members))
        share(readers, [topicId], ({ partition }) => partition)
    }
    return assignment
  }
}

function distribute(
  members: readonly AssignedMember[],
  partitions: readonly TopicIdPartition[],
  {
    assignment,
    hash
  }: {
    readonly assignment: ReadonlyMap<string, Map<Uuid, Set<number>>>
    readonly hash: (partition: TopicIdPartition) => number
  }
): void {
  const readersMax = Math.ceil(members.length / partitions.length)
  const share = (readersMax * partitions.length) / members.length
  const ordered = inHashOrder(partitions, hash, capacityFor(partitions.length))
  const findCurrent = currentPartitionFinder(partitions)
  const assignees = members.map((member, index): MemberAssignment => {
    const assignee = {
      part: assignment.get(member.memberId) ?? new Map<Uuid, Set<number>>(),
      size: Math.ceil(share * (index + 1)) - Math.ceil(share * index),
      count: 0
    }
    const had = inHashOrder(findCurrent(member), hash)
    for (const partition of had.slice(Math.max(0, had.length - assignee.size))) assignPartition(assignee, partition)
    return assignee
  })
  for (const partition of ordered) {
    const excess = partition.readers.length - readersMax
    if (excess <= 0) continue
    for (const assignee of partition.readers.splice(0, excess)) unassign(assignee, partition)
  }
  const open = assignees.filter(({ count, size }) => count < size)
  let next = 0
  for (const partition of ordered) {
    for (let refused = 0; partition.readers.length < readersMax && refused < open.length;) {
      if (next >= open.length) next = 0
      const assignee = open[next]
      if (partition.readers.length > 0 && assignee.part.get(partition.topicId)?.has(partition.partition)) {
        refused++
        next++
        continue
      }
      assignPartition(assignee, partition)
      if (assignee.count < assignee.size) next++
      else open.splice(next, 1)
    }
  }
}

/** Returns a function that lists the partitions that a member already has, in the order of `partitions`. */
function currentPartitionFinder(
  partitions: readonly TopicIdPartition[]
): (member: AssignedMember) => TopicIdPartition[] {
  const byTopic = new Map<Uuid, (TopicIdPartition | undefined)[]>()
  let ofTopic: (TopicIdPartition | undefined)[] = []
  for (const each of partitions) {
    // The partitions of a topic are adjacent.
    if (each.topicId !== partitions[each.position - 1]?.topicId) {
      ofTopic = []
      byTopic.set(each.topicId, ofTopic)
    }
    ofTopic[each.partition] = each
  }

  return ({ current }) => {
    const found: TopicIdPartition[] = []
    for (const topicId of (current.size < byTopic.size ? current : byTopic).keys()) {
      const known = byTopic.get(topicId)
      for (const partition of current.get(topicId) ?? []) {
        const each = known?.[partition]
        if (each !== undefined) found.push(each)
      }
    }
    return found.sort((a, b) => a.position - b.position)
  }
}

function assignPartition(assignee: MemberAssignment, { topicId, partition, readers }: TopicIdPartition): void {
  const partitions = assignee.part.get(topicId)
  if (partitions === undefined) assignee.part.set(topicId, new Set<number>().add(partition))
  else partitions.add(partition)
  assignee.count++
  readers.push(assignee)
}

function unassign(assignee: MemberAssignment, partition: TopicIdPartition): void {
  const partitions = assignee.part.get(partition.topicId)
  partitions?.delete(partition.partition)
  if (partitions?.size === 0) assignee.part.delete(partition.topicId)
  assignee.count--
}

function hashPartition({ topicHash, partition }: TopicIdPartition): number {
  return (Math.imul(31, topicHash) + partition) | 0
}

/** The capacity of a Java hash map that is created for this number of entries. */
function capacityFor(count: number): number {
  const wanted = Math.floor((count + 1) / 0.75 + 1)
  let capacity = 1
  while (capacity < wanted) capacity *= 2
  return capacity
}
