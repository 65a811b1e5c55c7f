// Selects the replica that a consumer should read from (KIP-392): an in-sync one in its own rack that has the requested
// offset. The leader is used when there is none, or when it is in that rack itself.
import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage } from '@odradek/metadata'
import type { Partition } from './partition.ts'

export interface Reader {
  readonly rackId: string
  readonly listenerName: string
  readonly fetchOffset: number
}

export function isRackAware(config: BrokerConfig): boolean {
  return config.get('replica.selector.class') === 'org.apache.kafka.common.replica.RackAwareReplicaSelector'
}

/** Returns undefined for the leader, which is `partition`. */
export function closestReplica(
  partition: Partition,
  image: MetadataImage,
  { rackId, listenerName, fetchOffset }: Reader
): number | undefined {
  const isNear = (id: number): boolean => {
    const broker = image.brokers.get(id)
    return broker?.fenced === false && broker.rack === rackId && broker.listeners.has(listenerName)
  }
  if (rackId === '' || isNear(partition.leaderId)) return undefined

  // Of the near in-sync replicas that have the offset, the one with the longest log.
  let closest: number | undefined
  let longest = -1
  for (const id of partition.isr) {
    const progress = partition.replicaProgress(id)
    const hasOffset = progress !== undefined && progress.startOffset <= fetchOffset && fetchOffset <= progress.endOffset
    if (!hasOffset || !isNear(id) || progress.endOffset <= longest) continue
    closest = id
    longest = progress.endOffset
  }
  return closest
}
