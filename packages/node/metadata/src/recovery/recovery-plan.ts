// Decides from which copy of the metadata a quorum is recovered, and refuses a recovery that is needless or unsafe.
import { formatAddress } from '@odradek/base'
import type { BrokerConfig, HostPort } from '@odradek/config'
import { machineId } from '@odradek/placement'
import type { Voter } from '@odradek/raft'
import type { World } from '@odradek/world'
import { GENERATION_MAX, GENERATIONS_PER_ROUND, isGivenUp, ownGeneration } from './generation.ts'
import { compareCopies, type MetadataCopy, readMetadataCopy } from './metadata-copy.ts'
import { findPartitionsAtRisk, nextGeneration, type PartitionsAtRisk } from './recovered-image.ts'
import { metadataFolder, readSuperseded } from './recovery-files.ts'
import { readIdentity, refused } from './stopped-node.ts'

export interface RecoveryRequest {
  /** The directory with the node's metadata log, then those of its further cores. */
  readonly directories: readonly string[]
  /** The nodes that are permanently lost. */
  readonly lost: readonly number[]
  /** Copies of other survivors' directories. */
  readonly otherCopies?: readonly string[]
  /**
   * The node's settings, if it has a properties file. Before metadata.version 3.7, they are the only source of the
   * voters' addresses.
   */
  readonly config?: BrokerConfig | undefined
  /** True if another node was recovered earlier without this node's knowledge, and that cluster is lost too. */
  readonly isAgain?: boolean
  readonly isDryRun?: boolean
}

export interface RecoveryPlan extends PartitionsAtRisk {
  readonly generation: number
  /** True if this node has seen a quorum that was recovered without it. */
  readonly isSuperseded: boolean
  readonly voter: Voter
  /** The first is the one that is used. */
  readonly copies: readonly MetadataCopy[]
  readonly formerVoters: readonly number[]
  /** The nodes of the request, and those that an earlier recovery gave up and that have not returned. */
  readonly lost: readonly number[]
  /** The other nodes that are not lost. */
  readonly survivors: readonly number[]
}

const CONNECT_MS = 3000

export async function planRecovery({ disk }: World, request: RecoveryRequest): Promise<RecoveryPlan> {
  const { directories, otherCopies = [], config } = request
  const { clusterId, nodeId, directoryId } = await readIdentity(disk, directories[0])
  if (directoryId === undefined)
    throw refused(`${directories[0]} has no directory.id yet: start and stop the node once`)

  const copies: MetadataCopy[] = []
  let superseded = 0
  for (const directory of [...directories, ...otherCopies]) {
    const theirs = (await readIdentity(disk, directory)).clusterId
    if (theirs !== clusterId) throw refused(`${directory} belongs to cluster ${theirs}, and this node to ${clusterId}`)

    const copy = await readMetadataCopy(disk, directory)
    if (copy.image.brokers.size > 0) copies.push(copy)
    else if (otherCopies.includes(directory)) throw refused(`${metadataFolder(directory)} has no readable metadata`)
    superseded = Math.max(superseded, await readSuperseded(disk, metadataFolder(directory)))
  }

  const best = copies.sort(compareCopies).at(0)
  if (best === undefined) {
    throw refused(
      `${directories[0]} has no readable metadata: recover on another node, or specify its copy with --from`
    )
  }

  const { image, voters, voterIds } = best
  const formerVoters = voterIds.length > 0 ? voterIds : (config?.quorumVoters.map(({ id }) => id) ?? [])
  const nodes = new Set([...formerVoters, ...Array.from(image.brokers.keys(), machineId)])

  const givenUp = [...image.brokers.values()].filter((broker) => broker.id !== nodeId && isGivenUp(broker))
  const lost = [...request.lost, ...givenUp.map(({ id }) => id)]

  // A former broker has no address as a controller. Every leader writes its own when its epoch begins.
  const registered = image.controllers.get(nodeId)?.listeners.values() ?? []
  const endpoints = voters.find(({ id }) => id === nodeId)?.endpoints ?? [...registered]

  // A recovery that this node has missed lies within the next round.
  const lowest = Math.max(nextGeneration(image), superseded + 1) + (request.isAgain ? GENERATIONS_PER_ROUND : 0)

  return {
    generation: ownGeneration({ nodeId, nodeIds: nodes, lowest }),
    isSuperseded: superseded > 0,
    voter: { id: nodeId, directoryId, endpoints, minSupportedVersion: 0, maxSupportedVersion: 1 },
    copies,
    formerVoters: formerVoters.toSorted((a, b) => a - b),
    lost,
    survivors: [...nodes].filter((id) => id !== nodeId && !lost.includes(id)).sort((a, b) => a - b),
    ...findPartitionsAtRisk(image, lost)
  }
}

export async function checkRecovery(world: World, request: RecoveryRequest, plan: RecoveryPlan): Promise<void> {
  const { lost, directories } = request
  const { voter, formerVoters, copies } = plan
  const nodeId = machineId(voter.id)

  if (nodeId !== voter.id) throw refused(`${directories[0]} belongs to a core: specify the directory of node ${nodeId}`)
  if (lost.includes(nodeId))
    throw refused(`This is node ${nodeId}, which is listed in --lost: run the command on a surviving node`)
  if (formerVoters.length === 0) throw refused('The files list no voters: pass the settings of the node with --config')
  if (plan.generation > GENERATION_MAX) throw refused('The epochs of this cluster are exhausted: restore a backup')

  const { brokers, controllers } = copies[0].image
  const unknown = lost.find((id) => !formerVoters.includes(id) && !brokers.has(id) && !controllers.has(id))
  if (unknown !== undefined) {
    throw refused(`This metadata has no node ${unknown}. If it joined recently, another survivor may have a newer copy`)
  }

  const running = await findRunningNodes(world, request, plan)
  if (running.length > 0) {
    throw refused(
      `Other nodes of this cluster are responding: ${running.join(', ')}. If a majority of the voters is running, or another node ` +
        'was recovered, start this node as it is. Otherwise stop all nodes first'
    )
  }

  const hasOwnLog = copies.some(({ directory, isDamaged }) => directory === directories[0] && !isDamaged)
  const left = formerVoters.filter((id) => (id === nodeId ? hasOwnLog : !lost.includes(id)))
  if (left.length > formerVoters.length / 2 && !isOvertaken(request, plan)) {
    throw refused(
      `A majority of the voters ${formerVoters.join(', ')} is not lost (${left.join(', ')}). ` +
        'Start those voters, which loses no data, or list all lost nodes with --lost'
    )
  }
}

/** True if restarting the voters of this metadata would not help, because a later generation may shut them down. */
export function isOvertaken({ isAgain = false }: RecoveryRequest, { isSuperseded }: RecoveryPlan): boolean {
  return isAgain || isSuperseded
}

/**
 * A node counts as running if it accepts a connection. The check therefore needs no credentials, and invalid
 * credentials cannot hide a running node.
 */
async function findRunningNodes(world: World, { config }: RecoveryRequest, plan: RecoveryPlan): Promise<string[]> {
  const [{ image, voters }] = plan.copies
  const registered = [...image.brokers.values(), ...image.controllers.values()]
  const addresses: (HostPort & { id: number })[] = [
    ...registered.flatMap(({ id, listeners }) => Array.from(listeners.values(), (address) => ({ ...address, id }))),
    ...voters.flatMap(({ id, endpoints }) => endpoints.map((address) => ({ ...address, id }))),
    ...(config?.quorumVoters ?? [])
  ].filter(({ id }) => machineId(id) !== plan.voter.id)

  const unasked = plan.formerVoters.find((id) => id !== plan.voter.id && !addresses.some((one) => one.id === id))
  if (unasked !== undefined) {
    throw refused(`The files have no address of voter ${unasked}: give the settings of this node with --config`)
  }

  const running = new Map<number, string>()
  const attempts = addresses.map(async ({ id, host, port }) => {
    const socket = await world.network.connect({ host, port, timeoutMs: CONNECT_MS }).catch(() => undefined)
    socket?.destroy()
    if (socket !== undefined) running.set(machineId(id), `node ${machineId(id)} at ${formatAddress({ host, port })}`)
  })
  await Promise.all(attempts)
  return [...running.values()].sort()
}
