// The nodes of a cluster. A node groups the controller and the broker with one id, and all its per-core brokers.

import { formatAddress, type Uuid, ZERO_UUID } from '@odradek/base'
import type { QuorumInfo, QuorumReplicaState } from '@odradek/client'
import { machineId } from '@odradek/placement'
import { timeOfLeader } from '../checkup/quorum.ts'
import { readExtensions } from '../cluster/extensions.ts'
import { Refusal } from '../refusal.ts'
import type { TaskClients } from './task.ts'

export interface ClusterNode {
  readonly id: number
  readonly address: string
  /** Its registered brokers. */
  readonly brokers: readonly number[]
  readonly isRunning: boolean
  readonly vote: { readonly directoryId: Uuid; readonly isPresent: boolean } | undefined
}

export interface Membership {
  readonly clusterId: string
  readonly nodes: readonly ClusterNode[]
  readonly quorum: QuorumInfo
  /** The voters are fixed by controller.quorum.voters. */
  readonly isStatic: boolean
}

/** Voters fetch at least twice a second. */
const SILENT_MS = 3000
const VERSION_TIMEOUT_MS = 3000

export async function readMembership({ admin }: TaskClients): Promise<Membership> {
  const { clusterId, nodes: registered } = await admin.describeCluster({ includeFencedBrokers: true })
  const quorum = await admin.describeMetadataQuorum()
  const isPresent = ({ lastCaughtUpTimestamp = Number.NEGATIVE_INFINITY }: QuorumReplicaState): boolean =>
    (timeOfLeader(quorum) ?? 0) - lastCaughtUpTimestamp <= SILENT_MS
  const following = [...quorum.voters, ...quorum.observers].filter(isPresent).map(({ replicaId }) => replicaId)
  const ids = [...registered.map(({ id }) => id), ...quorum.voters.map(({ replicaId }) => replicaId), ...following]
  const nodes = Array.from(new Set(ids.map(machineId)), (id) => {
    const brokers = registered.filter((broker) => machineId(broker.id) === id)
    const voter = quorum.voters.find(({ replicaId }) => replicaId === id)
    const address = brokers.at(0) ?? quorum.nodes.find(({ nodeId }) => nodeId === id)?.listeners.at(0)
    return {
      id,
      address: address === undefined ? '' : formatAddress(address),
      brokers: brokers.map((broker) => broker.id),
      isRunning: brokers.some(({ isFenced }) => !isFenced) || following.includes(id),
      vote: voter && { directoryId: voter.replicaDirectoryId, isPresent: isPresent(voter) }
    }
  }).sort((a, b) => a.id - b.id)
  const { finalizedFeatures } = await admin.describeFeatures()
  const isStatic =
    !finalizedFeatures.get('kraft.version')?.maxVersionLevel ||
    quorum.voters.some(({ replicaDirectoryId }) => replicaDirectoryId === ZERO_UUID)
  return { clusterId, nodes, quorum, isStatic }
}

/** Empty for a node that is down or has no broker, and `unknown` if its broker times out or rejects the request. */
export async function readNodeVersion({ admin }: TaskClients, { brokers, isRunning }: ClusterNode): Promise<string> {
  if (!isRunning || brokers.length === 0) return ''
  return await readExtensions(admin, brokers[0], { timeoutMs: VERSION_TIMEOUT_MS }).then(
    ({ version }) => version,
    () => 'unknown'
  )
}

export function findNode(membership: Membership, id: number): ClusterNode {
  const node = membership.nodes.find((one) => one.id === id)
  if (node === undefined) throw unknownNodeError(membership, id)
  return node
}

export function unknownNodeError({ nodes }: Membership, id: number): Refusal {
  return new Refusal('NOT_FOUND', `The cluster has no node ${id}, only ${nodes.map((one) => one.id).join(', ')}`)
}

/** The voters other than the given node, and how many of them follow the leader. */
export function otherVoters({ nodes }: Membership, id: number): { readonly all: number; readonly present: number } {
  const others = nodes.filter((one) => one.id !== id && one.vote !== undefined)
  return { all: others.length, present: others.filter(({ vote }) => vote?.isPresent).length }
}

export const nodeRoles = ({ brokers, vote }: ClusterNode): string =>
  [brokers.length > 0 && 'broker', vote && 'voter'].filter(Boolean).join(', ') || 'observer'
