// Omits from a plan the brokers that were removed from the cluster, because a request for them could only time out.

import type { Admin } from '@odradek/client'
import type { ToolIo } from '../tool/tool.ts'
import type { PlannedPartition, ReplicaDirectory } from './plan.ts'

interface Plan {
  readonly partitions: readonly PlannedPartition[]
  readonly directories: readonly ReplicaDirectory[]
}

interface OmitOptions {
  readonly io: ToolIo
  readonly usesControllers?: boolean
  /** Only the brokers with a directory in the plan get a request then. */
  readonly keepsThrottles?: boolean
}

/**
 * Returns the remaining brokers that need a request, and their directories. A broker that is merely down stays, because
 * it would return with its throttles.
 */
export async function omitRemovedBrokers(
  admin: Admin,
  { partitions, directories }: Plan,
  { io, usesControllers = false, keepsThrottles = false }: OmitOptions
): Promise<{ brokers: number[]; directories: ReplicaDirectory[] }> {
  const ids = keepsThrottles ? directories.map(({ brokerId }) => brokerId) : partitions.flatMap((one) => one.replicas)
  const planned = [...new Set(ids)]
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
