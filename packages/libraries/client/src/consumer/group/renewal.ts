// Lets a transaction commit offsets after a rebalance has overtaken its group metadata. A member that keeps a partition
// through a rebalance still owns it, so only the generation in its request was outdated.
import type { Renewal } from '../../metadata-sources.ts'
import type { Assignment } from '../assignment.ts'
import type { ConsumerGroupMetadata } from '../types.ts'
import type { Membership } from './membership.ts'

export function createRenewal(
  { memberId }: ConsumerGroupMetadata,
  membership: Membership,
  assignment: Assignment
): Renewal {
  const { addedCount } = assignment

  return (partitions, rejectedGenerationId) => {
    // Another member may have processed a partition that was revoked and then assigned again.
    const kept = assignment.pick(partitions).filter(({ order }) => order < addedCount)
    const current = membership.identity()
    if (kept.length < partitions.length || current.memberId !== memberId) return undefined

    // The rejection can arrive before the response to the join.
    const isOvertaken = current.generationId > rejectedGenerationId || membership.isRejoining === true
    return isOvertaken ? current.generationId : undefined
  }
}
