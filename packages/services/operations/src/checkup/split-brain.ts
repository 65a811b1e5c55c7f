// Detects a split brain: nodes that run in another generation of this cluster. The halves cannot reach each other, or
// the older one would exit, but this machine may reach both. Each half sees the other's brokers as down.
import { formatAddress, splitAddress } from '@odradek/base'
import type { Node } from '@odradek/client'
import type { Clients } from '../cluster/clients.ts'
import { readGeneration } from '../cluster/generation.ts'
import { createFinding, type Finding } from './finding.ts'

interface Half {
  readonly generation: number
  readonly addresses: readonly string[]
}

export interface ProbeTargets {
  readonly clusterId: string
  /** All brokers, including fenced brokers. */
  readonly nodes: readonly (Node & { readonly isFenced?: boolean })[]
  /** The bootstrap addresses. The address of a replaced node does not appear in any metadata. */
  readonly bootstrapAddresses: readonly string[]
}

const TIMEOUT_MS = 2000
const ADDRESSES_MAX = 32

/** Asks the addresses that belong to no serving broker which nodes run there. */
export async function probeOtherHalves(clients: Clients, targets: ProbeTargets): Promise<Half[]> {
  const { clusterId, nodes, bootstrapAddresses } = targets
  const serving = nodes.filter(({ isFenced }) => !isFenced).map(formatAddress)
  // A single bootstrap address can only belong to the half that the client is connected to.
  const named = bootstrapAddresses.length > 1 ? bootstrapAddresses : []
  const others = [...new Set([...named, ...nodes.map(formatAddress)])].filter((address) => !serving.includes(address))

  const asked = others
    .slice(0, ADDRESSES_MAX)
    .map((address) => probeAddress(clients, { address, clusterId }).catch(() => []))
  return (await Promise.all(asked)).flat()
}

export async function splitBrainFindings(
  clients: Clients,
  { halves, serving, reachable }: { halves: readonly Half[]; serving: readonly Node[]; reachable: readonly number[] }
): Promise<Finding[]> {
  const generation = halves.length === 0 ? undefined : await readGeneration(clients.admin, reachable)
  const other = halves.find((half) => half.generation !== generation)
  if (generation === undefined || other === undefined) return []

  const [older, recovered] = [{ generation, addresses: serving.map(formatAddress) }, other].sort(
    (a, b) => a.generation - b.generation
  )
  return createFinding('second-cluster', 'error', older.addresses, () => ({
    what:
      `Split brain: the quorum was recovered at ${recovered.addresses.join(', ')}, but nodes from before the recovery still run as a second ` +
      'cluster. Records written to them are missing from the recovered cluster',
    advice:
      'Stop these nodes. Start them where they can reach the recovered cluster, wait until they exit, and run odradek node ' +
      'rejoin. Then recover those records from the stray directories with odradek topic salvage.'
  }))
}

/** Empty if the address belongs to an unrelated cluster. Rejects if nothing responds at the address. */
async function probeAddress(
  clients: Clients,
  { address, clusterId }: { address: string; clusterId: string }
): Promise<Half[]> {
  // Try a connection first, because the client would retry a broker that is down until it times out.
  const socket = await clients.world.network.connect({ ...splitAddress(address), timeoutMs: TIMEOUT_MS })
  socket.destroy()

  await using admin = clients.openAdmin(address)
  const theirs = await admin.describeCluster({ timeoutMs: TIMEOUT_MS })
  if (theirs.clusterId !== clusterId) return []

  const generation = await readGeneration(
    admin,
    theirs.nodes.map(({ id }) => id)
  )
  return generation === undefined ? [] : [{ generation, addresses: theirs.nodes.map(formatAddress) }]
}
