// Decides whether a node is ready: it serves clients and has caught up, so a rolling restart may stop the next node.
//
// A node is judged only by what it can fix itself. It never waits for another node's replicas, or for a partition
// without a leader, so a dead node does not make the others unready, and a cold start cannot deadlock.
import { counted } from '@odradek/base'
import { NO_LEADER, type PartitionRegistration } from '@odradek/metadata'

type PartitionFacts = Pick<PartitionRegistration, 'replicas' | 'isr' | 'addingReplicas' | 'leader'>

export interface ReadinessFacts {
  readonly nodeId: number
  readonly phase: 'starting' | 'serving' | 'stopping'
  /** False for a node without the broker role. */
  readonly isFenced: boolean
  readonly voterCount: number
  /** The time since the last contact with the active controller. */
  readonly leaderlessMs: number
  readonly topics: Iterable<{ readonly partitions: Iterable<PartitionFacts> }>
}

export type Readiness =
  | { readonly state: 'ready' | 'starting' | 'stopping' | 'fenced' | 'isolated' }
  | { readonly state: 'catching-up'; readonly replicaCount: number }

/** Longer than a controller election takes. */
const ISOLATED_MS = 15_000

export function decideReadiness(facts: ReadinessFacts): Readiness {
  const { nodeId, phase } = facts
  if (phase !== 'serving') return { state: phase }
  if (facts.isFenced) return { state: 'fenced' }
  // Stale metadata is no evidence of being in sync. With fewer than three voters, one dead node explains the silence.
  if (facts.voterCount >= 3 && facts.leaderlessMs >= ISOLATED_MS) return { state: 'isolated' }

  let replicaCount = 0
  for (const { partitions } of facts.topics) {
    for (const { replicas, isr, addingReplicas, leader } of partitions) {
      // A partition does not yet depend on a replica that a reassignment is adding.
      const isNeeded = replicas.includes(nodeId) && !addingReplicas.includes(nodeId)
      if (isNeeded && leader !== NO_LEADER && !isr.includes(nodeId)) replicaCount++
    }
  }
  return replicaCount === 0 ? { state: 'ready' } : { state: 'catching-up', replicaCount }
}

/** Omits topic names, because the endpoint has no authentication. */
export function describeReadiness(readiness: Readiness): string {
  if (readiness.state !== 'catching-up') return readiness.state
  return `catching-up: ${counted(readiness.replicaCount, 'replica')} not in sync`
}
