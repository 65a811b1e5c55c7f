// Chooses the voters of the metadata quorum: one, three or five brokers. controller.quorum.auto.join.enable would make
// every broker a voter, and a two-broker cluster would then lose its quorum if either broker failed.
import type { Uuid } from '@odradek/base'
import { isActive, type MetadataNode } from '@odradek/metadata'
import {
  AddRaftVoterRequest,
  AddRaftVoterResponse,
  RemoveRaftVoterRequest,
  RemoveRaftVoterResponse
} from '@odradek/protocol'

const VOTERS_MAX = 5
const CHANGE_TIMEOUT_MS = 5_000

/**
 * Returns the broker that should become a voter next. Voters are added only if there are enough active brokers to reach
 * the next odd number.
 */
export function nextVoter({
  voters,
  active
}: {
  voters: readonly number[]
  active: readonly number[]
}): number | undefined {
  const candidates = active.filter((id) => !voters.includes(id))
  const needed = voters.length % 2 === 0 ? 1 : 2
  return voters.length < VOTERS_MAX && candidates.length >= needed ? Math.min(...candidates) : undefined
}

/**
 * Asks the leader for the voter change that this node needs, if any. Resolves to true if the quorum needs no change. A
 * rejected change is requested again on the next call.
 */
export async function reconcileVoter(
  node: Pick<MetadataNode, 'image' | 'membership' | 'askQuorumLeader'>,
  self: { nodeId: number; directoryId: Uuid; clusterId: string }
): Promise<boolean> {
  const { nodeId: voterId, directoryId, clusterId } = self
  const { image, membership } = node
  const context = { apiVersion: 0 }
  const own = membership.voters.find(({ id }) => id === voterId)
  if (own !== undefined && own.directoryId !== directoryId) {
    // The voter entry belongs to a disk that this broker has lost.
    const request = RemoveRaftVoterRequest.create({ clusterId, voterId, voterDirectoryId: own.directoryId })
    await node.askQuorumLeader({ request: RemoveRaftVoterRequest, response: RemoveRaftVoterResponse }, request, context)
    return false
  }
  const active = [...image.brokers.values()].filter(isActive).map(({ id }) => id)
  const next = nextVoter({ voters: membership.voters.map(({ id }) => id), active })
  const listeners = [...(image.controllers.get(voterId)?.listeners.values() ?? [])]
  if (next === voterId && listeners.length > 0) {
    const request = AddRaftVoterRequest.create({
      clusterId,
      voterId,
      voterDirectoryId: directoryId,
      listeners,
      timeoutMs: CHANGE_TIMEOUT_MS
    })
    await node.askQuorumLeader({ request: AddRaftVoterRequest, response: AddRaftVoterResponse }, request, context)
  }
  // A broker learns from its heartbeat that it is unfenced, possibly before its image counts it as a candidate.
  return next === undefined && active.includes(voterId)
}
