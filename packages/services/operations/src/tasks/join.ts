// Joins a node to a cluster: reads what the node needs before its first startup, and requests its vote once it runs.

import { formatAddress, topicPartitionKey, type Uuid } from '@odradek/base'
import type { ConfigEntry, RaftVoterEndpoint } from '@odradek/client'
import { type Inheritance, inherit, toSettingsReport } from '@odradek/config'
import { coreNumber, machineId } from '@odradek/placement'
import { sleep } from '@odradek/world'
import { BRIEFLY } from '../briefly.ts'
import { requireMajority } from '../checkup/majority.ts'
import { Refusal } from '../refusal.ts'
import { listVisibleTopics, readBrokers, readStates } from './layout.ts'
import { findNode, type Membership, readMembership } from './nodes.ts'
import { removeVote } from './remove-node.ts'
import type { TaskClients } from './task.ts'
import { ignoring } from './task.ts'

export interface JoinRequest {
  readonly isVoter: boolean
  /** Default: the next free id. */
  readonly id?: number | undefined
  /** `id` belongs to a dead node, whose replicas and vote the new node takes over. */
  readonly isReplacing?: boolean
}

interface ReplacedNode {
  readonly rack: string | undefined
  readonly cores: number
}

export interface Admission {
  readonly clusterId: string
  readonly id: number
  readonly isVoter: boolean
  /** The addresses of the quorum. */
  readonly properties: Readonly<Record<string, string>>
  readonly inheritance: Inheritance
  readonly replaced: ReplacedNode | undefined
  /** The partitions whose replicas were all on the replaced node. */
  readonly withoutReplica: readonly string[]
  readonly activeController: { readonly name: string; readonly host: string; readonly port: number }
  readonly brokerSettings: ReadonlyMap<string, ConfigEntry>
}

const POLLS_MAX = 15
const POLL_MS = 1000
const CLAIMS_MAX = 100
const claimTopic = (id: number): string => `__odradek_joining_${id}`

export async function planJoin(clients: TaskClients, request: JoinRequest): Promise<Admission> {
  await requireMajority(clients)
  let membership = await readMembership(clients)
  // A node that has only just stopped is still listed as running.
  const isReplacedRunning = () => request.isReplacing && membership.nodes.find(({ id }) => id === request.id)?.isRunning
  for (let polls = 0; polls < POLLS_MAX && isReplacedRunning(); polls++) {
    await sleep(clients.world, POLL_MS)
    membership = await readMembership(clients)
  }

  const { clusterId, nodes, quorum, isStatic } = membership
  const partitions = await readStates(clients.admin, await listVisibleTopics(clients.admin))
  const taken = new Set([...nodes.map(({ id }) => id), ...partitions.flatMap(({ holders }) => holders.map(machineId))])
  // Controller-only nodes often use a separate id range.
  let next = nodes.findLast(({ brokers }) => brokers.length > 0)?.id ?? 1
  while (taken.has(next)) next++
  const id = request.id ?? next

  const replaced = request.isReplacing ? findNode(membership, id) : undefined
  if (replaced?.isRunning)
    throw new Refusal('CONFLICT', `Node ${id} is still running at ${replaced.address}: stop it first`)
  if (replaced === undefined && taken.has(id))
    throw new Refusal('CONFLICT', `The cluster has a node ${id}. If its disk is permanently lost, add --replace ${id}`)
  if (isStatic && request.isVoter && replaced?.vote === undefined)
    throw new Refusal(
      'CONFLICT',
      'The voters of this cluster are fixed by controller.quorum.voters. Make its quorum dynamic first: kafka-features upgrade --feature kraft.version=1'
    )

  const activeController = quorum.nodes.find(({ nodeId }) => nodeId === quorum.leaderId)?.listeners[0]
  if (activeController === undefined)
    throw new Refusal('CONFLICT', 'The cluster reports no active controller: try again')

  const { inheritance, brokerSettings } = await readInheritance(clients, { id })
  const rack = (await readBrokers(clients.admin)).find((broker) => broker.id === id)?.rack
  return {
    clusterId,
    id,
    isVoter: request.isVoter || replaced?.vote !== undefined,
    properties: quorumProperties(membership),
    inheritance,
    replaced: replaced && { rack, cores: Math.max(1, ...replaced.brokers.map(coreNumber)) },
    withoutReplica: partitions
      .filter(({ holders }) => holders.every((holder) => machineId(holder) === id))
      .map(topicPartitionKey),
    activeController,
    brokerSettings
  }
}

/** The setting with which a node finds the voters. */
export function quorumProperties({ quorum, isStatic }: Membership): Record<string, string> {
  const voters = quorum.nodes.filter(({ nodeId }) => quorum.voters.some(({ replicaId }) => replicaId === nodeId))
  const addresses = voters.map(
    ({ nodeId, listeners }) => `${isStatic ? `${nodeId}@` : ''}${formatAddress(listeners[0])}`
  )
  return { [isStatic ? 'controller.quorum.voters' : 'controller.quorum.bootstrap.servers']: addresses.join() }
}

/** Reads the settings that the node inherits, and all settings of one other node. Rejects if no node responds. */
export async function readInheritance(
  { admin }: TaskClients,
  node: { readonly id: number; readonly inheritance?: Inheritance },
  options: { readonly timeoutMs: number } = BRIEFLY
) {
  const { nodes } = await admin.describeCluster({ includeFencedBrokers: true })
  const others = nodes.filter(({ id }) => id === machineId(id) && id !== node.id).sort((a, b) => a.id - b.id)

  const resources = others
    .filter(({ isFenced }) => !isFenced)
    .map(({ id }) => ({ type: 'BROKER' as const, name: String(id) }))
  const { values, errors } = await admin.describeConfigs(resources, { includeSynonyms: true, ...options }).outcomes()
  const [first] = values.values()
  if (first === undefined)
    throw [...errors.values()][0] ?? new Refusal('CONFLICT', 'No other broker in the cluster is running')

  const peers = others.map(({ id }) => {
    const entries = values.get(`BROKER:${id}`)?.entries.values()
    return { id, report: entries && toSettingsReport<string>(entries, 'STATIC_BROKER_CONFIG') }
  })
  return { ...inherit(node.inheritance, peers), brokerSettings: first.entries }
}

/**
 * Machines that join concurrently see the same free id. Topic creation is atomic, so an empty topic serves as a lock on
 * the id until the node has registered.
 */
export async function claimNodeId(clients: TaskClients, first: number): Promise<number> {
  const { admin } = clients
  for (let id = first; id < first + CLAIMS_MAX; id++) {
    const claim = { name: claimTopic(id), numPartitions: 1, replicationFactor: 1 }
    const [error] = (await admin.createTopics([claim]).outcomes()).errors.values()
    if (error !== undefined) ignoring('TOPIC_ALREADY_EXISTS')(error)
    else if ((await readMembership(clients)).nodes.every((one) => one.id !== id)) return id
    else await admin.deleteTopics([claim.name]).outcomes()
  }
  throw new Refusal('CONFLICT', 'No free node id was found: set node.id')
}

export interface JoinedNode {
  readonly id: number
  readonly directoryId: Uuid
  /** Empty for a node that does not want to become a voter. */
  readonly endpoints: readonly RaftVoterEndpoint[]
}

/**
 * Returns whether the node is a voter. Idempotent. Replaces a voter with the same node id and an earlier directory id.
 */
export async function completeJoin(clients: TaskClients, { id, directoryId, endpoints }: JoinedNode): Promise<boolean> {
  const { admin } = clients
  await admin.deleteTopics([claimTopic(id)]).outcomes()

  const { nodes, isStatic } = await readMembership(clients)
  const vote = nodes.find((one) => one.id === id)?.vote
  const hasVote = isStatic ? vote !== undefined : vote?.directoryId === directoryId
  if (hasVote || isStatic || endpoints.length === 0) return hasVote

  if (vote !== undefined) await removeVote(clients, id)
  await admin.addRaftVoter(id, directoryId, endpoints).catch(ignoring('DUPLICATE_VOTER'))
  return true
}
