// Omits from a plan the brokers that were removed from the cluster, because a request for them could only time out.

import type { Admin } from '@odradek/client'
import type { ToolIo } from '../tool/tool.ts'
import type { PlannedPartition, ReplicaDirectory } from './plan.ts'

interface Plan {
  readonly partitions: readonly PlannedPartition[]
  readonly directories: readonly ReplicaDirectory[]
}

/**
 * Returns the plan's remaining brokers and their directories. A broker that is merely down stays, because it would
 * return with its throttles.
 */
export async function omitRemovedBrokers(
  admin: Admin,
  { partitions, directories }: Plan,
  { io, usesControllers = false }: { io: ToolIo; usesControllers?: boolean }
): Promise<{ brokers: number[]; directories: ReplicaDirectory[] }> {
  const planned = [...new Set(partitions.flatMap(({ replicas }) => replicas))]
  // Older brokers refuse this request, and controllers list only each other. No broker is then known to be removed.
  const cluster = usesControllers
    ? undefined
    : await admin.describeCluster({ includeFencedBrokers: true }).catch(() => undefined)
  const removed = planned.filter((id) => cluster?.nodes.every((node) => node.id !== id))
  if (removed.length > 0)
    io.err(`Skipping broker${removed.length === 1 ? '' : 's'} ${removed}, which the cluster does not have.\n`)
  return {
    brokers: planned.filter((id) => !removed.includes(id)),
    directories: directories.filter(({ brokerId }) => !removed.includes(brokerId))
  }
}
