// The `range` assignor: the partitions of each topic are split into one range per subscriber, in member order, and the
// first ranges get one extra partition if necessary. Topics with the same partition count and subscribers are split
// identically, which joins rely on. Static members come first, sorted by instance id, so that their ranges do not
// change when other members join or leave.
import type { Uuid } from '@odradek/base'
import { type AssignedMember, type Assignor, subscribersByTopic } from './assignor.ts'

export const rangeAssignor: Assignor = {
  name: 'range',
  assign({ members, partitionCount }) {
    const subscribers = subscribersByTopic(members.toSorted(byInstanceThenId))
    const assignment = new Map(members.map(({ memberId }) => [memberId, new Map<Uuid, Set<number>>()]))
    for (const [topicId, of] of subscribers) {
      const count = partitionCount(topicId)
      const share = Math.floor(count / of.length)
      const larger = count % of.length
      let next = 0
      of.forEach(({ memberId }, index) => {
        const size = share + (index < larger ? 1 : 0)
        if (size > 0)
          assignment.get(memberId)?.set(topicId, new Set(Array.from({ length: size }, (_, offset) => next + offset)))
        next += size
      })
    }
    return assignment
  }
}

function byInstanceThenId(a: AssignedMember, b: AssignedMember): number {
  if (a.instanceId !== null && b.instanceId !== null) return compare(a.instanceId, b.instanceId)
  if (a.instanceId !== null) return -1
  return b.instanceId !== null ? 1 : compare(a.memberId, b.memberId)
}

function compare(a: string, b: string): number {
  if (a === b) return 0
  return a < b ? -1 : 1
}
