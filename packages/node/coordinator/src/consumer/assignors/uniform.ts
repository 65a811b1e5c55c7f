// The `uniform` assignor: the members' partition counts differ by at most one, and members keep their current
// partitions where possible. With different subscriptions, partitions go to the least loaded subscriber, and then move
// between members until no move improves the balance. Topics are visited in the order of Java's hash maps, so that a
// group keeps its assignment when it moves between Apache Kafka and Odradek coordinators.
import { type Uuid, uuidHash } from '@odradek/base'
import { inHashOrder } from '@odradek/java'
import type { AssignedMember, Assignment, Assignor, GroupToAssign } from './assignor.ts'
import { isHomogeneous } from './assignor.ts'
import { assignByLoad } from './uniform-mixed.ts'

interface MemberCapacity {
  readonly assigned: Map<Uuid, Set<number>>
  free: number
}

interface Topic {
  readonly id: Uuid
  readonly hash: number
  /** For each partition, 1 if a member has it in its current assignment. */
  readonly isTaken: Uint8Array
}

export const uniformAssignor: Assignor = {
  name: 'uniform',
  assign(group) {
    if (group.members.length === 0) return new Map()
    return isHomogeneous(group.members) ? assignEvenly(group) : assignByLoad(group)
  }
}

function assignEvenly({ members, partitionCount }: GroupToAssign): Assignment {
  const listed = members[0].topicIds.map((id) => ({
    id,
    hash: uuidHash(id),
    isTaken: new Uint8Array(partitionCount(id))
  }))
  const topics = new Map(inHashOrder(listed, ({ hash }) => hash).map((topic) => [topic.id, topic]))
  const total = listed.reduce((sum, { isTaken }) => sum + isTaken.length, 0)
  const share = Math.floor(total / members.length)
  const larger = total % members.length
  const assignment = new Map<string, Map<Uuid, Set<number>>>()
  const capacities: MemberCapacity[] = []
  const revoked: [Uuid, number][] = []
  const isLarger = largerMembers(members, topics, share, larger)
  members.forEach((member) => {
    const quota = share + (isLarger.has(member) ? 1 : 0)
    const assigned = keepUpToQuota(member, topics, quota, revoked)
    assignment.set(member.memberId, assigned)
    const free = quota - countPartitions(assigned)
    if (free > 0) capacities.push({ assigned, free })
  })
  fill(capacities, freePartitions(topics, revoked))
  return assignment
}

/**
 * The members whose quota is one larger. They are the members with the most partitions, so that the fewest partitions
 * move.
 */
function largerMembers(
  members: readonly AssignedMember[],
  topics: ReadonlyMap<Uuid, Topic>,
  share: number,
  count: number
): ReadonlySet<AssignedMember> {
  const sized = members.map((member) => {
    let size = 0
    for (const [topicId, partitions] of member.current) {
      if (topics.has(topicId)) size += partitions.size
    }
    return { member, size: Math.min(size, share + 1) }
  })
  const most = sized.sort((a, b) => b.size - a.size).slice(0, count)
  return new Set(most.map(({ member }) => member))
}

/** Keeps the member's partitions up to its quota and frees the others. */
function keepUpToQuota(
  { current }: AssignedMember,
  topics: ReadonlyMap<Uuid, Topic>,
  quota: number,
  revoked: [Uuid, number][]
): Map<Uuid, Set<number>> {
  const assigned = new Map<Uuid, Set<number>>()
  let room = quota
  for (const topicId of inHashOrder([...current.keys()], (id) => topics.get(id)?.hash ?? 0)) {
    const isTaken = topics.get(topicId)?.isTaken
    if (isTaken === undefined) continue
    for (const partition of current.get(topicId) ?? []) {
      if (partition >= isTaken.length) continue
      isTaken[partition] = 1
      if (room > 0) {
        room--
        add(assigned, topicId, partition)
      } else revoked.push([topicId, partition])
    }
  }
  return assigned
}

/** Yields the unassigned partitions first, then the partitions revoked from members above their quota. */
function* freePartitions(
  topics: ReadonlyMap<Uuid, Topic>,
  revoked: readonly [Uuid, number][]
): Generator<[Uuid, number]> {
  for (const { id, isTaken } of topics.values()) {
    for (let partition = 0; partition < isTaken.length; partition++) {
      if (isTaken[partition] === 0) yield [id, partition]
    }
  }
  yield* revoked
}

function fill(capacities: readonly MemberCapacity[], free: Iterable<[Uuid, number]>): void {
  let index = 0
  for (const [topicId, partition] of free) {
    while (capacities[index].free === 0) index++
    capacities[index].free--
    add(capacities[index].assigned, topicId, partition)
  }
}

function add(partitions: Map<Uuid, Set<number>>, topicId: Uuid, partition: number): void {
  const of = partitions.get(topicId)
  if (of === undefined) partitions.set(topicId, new Set<number>().add(partition))
  else of.add(partition)
}

function countPartitions(partitions: ReadonlyMap<Uuid, ReadonlySet<number>>): number {
  let size = 0
  for (const of of partitions.values()) size += of.size
  return size
}
