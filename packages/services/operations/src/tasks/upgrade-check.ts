// Checks whether a cluster can be restarted node by node, and resized to the nodes 1 to N, as a StatefulSet does it.
import { counted } from '@odradek/base'
import { machineId } from '@odradek/placement'
import { describeTooOldNode, isTooOldToMix } from '@odradek/protocol'
import { sleep } from '@odradek/world'
import { unreachableBrokers } from '../checkup/brokers.ts'
import { type PartitionState, readStates } from './layout.ts'
import { readMembership, readNodeVersion } from './nodes.ts'
import { namePartitions, type TaskClients } from './task.ts'

export interface UpgradeTarget {
  /** Nodes with a higher id are removed. By default, all nodes stay. */
  readonly nodeCount?: number | undefined
  readonly voterCount?: number | undefined
}

export interface UpgradeFacts {
  readonly nodes: readonly { readonly id: number; readonly isVoter: boolean; readonly isHealthy: boolean }[]
  readonly partitions: readonly Pick<PartitionState, 'topic' | 'partition' | 'holders' | 'replicas' | 'isr'>[]
  readonly isQuorumStatic: boolean
  /** A running node whose release cannot be mixed with this one. */
  readonly oldNode?: { readonly id: number; readonly version: string } | undefined
}

export type UpgradeObstacle =
  | { readonly kind: 'removes-voters' | 'removes-replicas' | 'nodes-down'; readonly ids: readonly number[] }
  | { readonly kind: 'too-many-replicas' | 'under-replicated'; readonly partitions: UpgradeFacts['partitions'] }
  | { readonly kind: 'static-quorum' }
  | { readonly kind: 'old-release'; readonly id: number; readonly version: string }

const POLL_MS = 1000

/** Returns the obstacle to resolve first, or undefined if the upgrade is safe. */
export function decideUpgrade(facts: UpgradeFacts, target: UpgradeTarget): UpgradeObstacle | undefined {
  const { nodes, partitions, oldNode } = facts
  if (oldNode !== undefined) return { kind: 'old-release', ...oldNode }

  const voters = nodes.filter(({ isVoter }) => isVoter).map(({ id }) => id)
  const { nodeCount = Number.POSITIVE_INFINITY, voterCount = voters.length } = target
  const isLeaving = (id: number): boolean => id > nodeCount
  if (voters.some(isLeaving)) return { kind: 'removes-voters', ids: voters.filter(isLeaving) }
  if (facts.isQuorumStatic && voterCount !== voters.length) return { kind: 'static-quorum' }

  const holders = new Set(partitions.flatMap((one) => one.holders.map(machineId)))
  if (holders.values().some(isLeaving)) {
    const oversized = partitions.filter(({ replicas }) => new Set(replicas.map(machineId)).size > nodeCount)
    if (oversized.length > 0) return { kind: 'too-many-replicas', partitions: oversized }

    // The drain must exclude the empty leaving nodes too, or it would move replicas to them.
    const ids = [...holders.union(new Set(nodes.map(({ id }) => id)))].filter(isLeaving)
    return { kind: 'removes-replicas', ids: ids.sort((a, b) => a - b) }
  }

  const down = nodes.filter(({ id, isVoter, isHealthy }) => !isHealthy && (isVoter || holders.has(id)))
  if (down.length > 0) return { kind: 'nodes-down', ids: down.map(({ id }) => id) }

  const lagging = partitions.filter(({ isr, replicas }) => isr.length < replicas.length)
  return lagging.length > 0 ? { kind: 'under-replicated', partitions: lagging } : undefined
}

/** Waits only for obstacles that can clear without an operator. */
export async function findUpgradeObstacle(
  clients: TaskClients,
  { waitMs, signal, ...target }: UpgradeTarget & { readonly waitMs: number; readonly signal: AbortSignal }
): Promise<UpgradeObstacle | undefined> {
  const { world } = clients
  const deadlineMs = world.clock.monotonicMs() + waitMs
  for (;;) {
    const obstacle = decideUpgrade(await readFacts(clients), target)
    const isTransient = obstacle?.kind === 'nodes-down' || obstacle?.kind === 'under-replicated'
    if (!isTransient || signal.aborted || world.clock.monotonicMs() >= deadlineMs) return obstacle
    await sleep(world, POLL_MS)
  }
}

async function readFacts(clients: TaskClients): Promise<UpgradeFacts> {
  // A node that has just died still counts as following the quorum. Its brokers are either fenced or unreachable.
  const { nodes: unfenced } = await clients.admin.describeCluster()
  const unreachable = await unreachableBrokers(clients, unfenced)
  const areServing = (brokers: readonly number[]): boolean =>
    unfenced.some(({ id }) => brokers.includes(id)) && !brokers.some((id) => unreachable.includes(id))
  const { nodes, isStatic } = await readMembership(clients)
  const versions = await Promise.all(
    nodes.map(async (node) => ({ id: node.id, version: await readNodeVersion(clients, node) }))
  )
  return {
    nodes: nodes.map(({ id, vote, brokers, isRunning }) => ({
      id,
      isVoter: vote !== undefined,
      isHealthy: isRunning && vote?.isPresent !== false && (brokers.length === 0 || areServing(brokers))
    })),
    partitions: await readStates(clients.admin),
    isQuorumStatic: isStatic,
    oldNode: versions.find(({ version }) => isTooOldToMix(version))
  }
}

/** Each command is on its own line, indented by two spaces. The Helm chart wraps those lines in `kubectl exec`. */
export function describeUpgradeObstacle(obstacle: UpgradeObstacle): string[] {
  const nodes = 'ids' in obstacle ? `node ${obstacle.ids.join(', node ')}` : ''
  switch (obstacle.kind) {
    case 'old-release':
      return [describeTooOldNode(obstacle)]
    case 'removes-voters':
      return [
        `Scaling down would remove ${counted(obstacle.ids.length, 'voter')} of the metadata quorum: ${nodes}.`,
        `Keep at least ${Math.max(...obstacle.ids)} nodes.`
      ]
    case 'static-quorum':
      return [
        'The voters of a static metadata quorum cannot change. Make the quorum dynamic first:',
        '  kafka-features upgrade --feature kraft.version=1'
      ]
    case 'too-many-replicas':
      return [
        `Too few nodes would remain for the replicas of ${namePartitions(obstacle.partitions)}. Lower the replication factor first:`,
        ...new Set(obstacle.partitions.map(({ topic }) => `  odradek topic replicas ${topic} COUNT`))
      ]
    case 'removes-replicas':
      return [
        `Scaling down would remove replicas. First drain ${nodes}:`,
        `  odradek cluster balance ${obstacle.ids.map((id) => `--without ${id}`).join(' ')}`,
        'Then scale down. After the nodes have stopped, unregister them:',
        ...obstacle.ids.map((id) => `  odradek node remove ${id}`)
      ]
    case 'nodes-down':
      return [
        `Down or unreachable: ${nodes}. Restarting another node could stop writes. Repair the cluster first:`,
        '  odradek doctor'
      ]
    case 'under-replicated':
      return [
        `Replicas of ${namePartitions(obstacle.partitions)} are not in sync. Wait until they have caught up, or find the cause:`,
        '  odradek doctor'
      ]
  }
}
