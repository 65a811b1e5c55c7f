// Prepares the partitions that a stopping broker leaves with one machine. Their next write must wait until all earlier
// records are synced, which can take many seconds. So the broker first asks the remaining replicas to sync that backlog,
// while it is still in the ISR and writes are acknowledged from the page cache.
//
// This only saves time. If it fails or takes too long, the partitions start to sync when their ISR shrinks.
import { atMost } from '@odradek/base'
import type { MetadataImage } from '@odradek/metadata'
import { ApiVersionsRequest, ApiVersionsResponse, ExtensionTag, extensionField, readExtension } from '@odradek/protocol'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import { chooseDurability, type DurabilityContext } from '../replica/durability.ts'
import type { Partition } from '../replica/partition.ts'

/** The logs that are prepared at a time. More would delay the syncs that writes wait for. */
const LOGS_AT_ONCE = 4
const SOFTWARE = { clientSoftwareName: 'odradek', clientSoftwareVersion: '1' }

type Node = DurabilityContext & { readonly image: MetadataImage }

/** Returns the in-sync replicas that must start to sync when the broker leaves the partition. */
function findLeftAlone(node: Node, { isr, log }: Partition, brokerId: number): number[] {
  if (log.config.durability === 'sync' || !isr.includes(brokerId)) return []
  const rest = isr.filter((id) => id !== brokerId)
  return rest.filter((id) => chooseDurability(node, node.image, rest, id) === 'sync')
}

/** Resolves when the affected brokers are prepared, or after a session timeout. */
export async function announceDeparture(cluster: ClusterView, partitions: Iterable<Partition>): Promise<void> {
  const { world, config, nodeId } = cluster
  const affected = new Set(Iterator.from(partitions).flatMap((partition) => findLeftAlone(cluster, partition, nodeId)))
  if (affected.size === 0) return

  const data = Buffer.alloc(4)
  data.writeInt32BE(nodeId)
  const request = { ...SOFTWARE, unknownTaggedFields: [extensionField(ExtensionTag.DEPARTURE, data)] }
  const peers = new BrokerPeers(cluster, nodeClientId(nodeId, 'departure'))
  const timer = world.timers.schedule(config.get('broker.session.timeout.ms'), () => peers.close())
  await Promise.allSettled(
    Array.from(affected, (id) => peers.get(id)?.request(ApiVersionsRequest, ApiVersionsResponse, request))
  )
  timer.cancel()
  peers.close()
}

/** Returns the id of the broker that announces its departure with this request, if any. */
export function readDeparture(request: ApiVersionsRequest): number | undefined {
  const data = readExtension(request, ExtensionTag.DEPARTURE)
  return data?.length === 4 ? data.readInt32BE() : undefined
}

/** Resolves when the partitions that need it sync before they acknowledge. A log reports its own failure. */
export async function prepareForDeparture(
  node: Node,
  partitions: Iterable<Partition>,
  brokerId: number
): Promise<void> {
  const affected = [...partitions].filter((one) => findLeftAlone(node, one, brokerId).includes(node.config.nodeId))
  const flush = ({ log }: Partition) => log.flush().catch(() => undefined)
  await atMost(LOGS_AT_ONCE, affected, flush)

  // The second flush takes the records that arrived during the first round.
  await atMost(LOGS_AT_ONCE, affected, async (partition) => {
    await flush(partition)
    partition.expectDeparture(brokerId)
    await new Promise((resolve) => partition.whenWritten(partition.log.logEndOffset, resolve))
  })
}
