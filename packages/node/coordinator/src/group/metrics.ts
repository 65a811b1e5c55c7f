/** Counters of the group coordinator, which only grow unless noted otherwise. */
export interface GroupMetrics {
  offsetCommits: number
  offsetDeletions: number
  offsetExpirations: number
  /** Rebalances of classic groups. */
  completedRebalances: number
  /** New epochs of the other kinds of groups. */
  readonly rebalances: { consumer: number; share: number; streams: number }
  /** The current size of member metadata in all active groups. */
  memberMetadataBytes: number
}

export function createGroupMetrics(): GroupMetrics {
  const rebalances = { consumer: 0, share: 0, streams: 0 }
  return {
    offsetCommits: 0,
    offsetDeletions: 0,
    offsetExpirations: 0,
    completedRebalances: 0,
    rebalances,
    memberMetadataBytes: 0
  }
}
