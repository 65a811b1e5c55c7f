// Counts a topic's replicas, and the machines that host them. During a reassignment, partition metadata lists both the
// old and the new replicas, and only the controller can distinguish them.
import { errorText } from '@odradek/base'
import { KafkaError, type PartitionReassignment, type TopicDescription } from '@odradek/client'
import { partitionKey } from '@odradek/client/internal'
import { countMachines } from '@odradek/placement'
import type { SavedTopic } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { report } from '../steps.ts'

/** Keyed by `partitionKey`. */
export type Moves = ReadonlyMap<string, PartitionReassignment>

const CONTROLLER_TIMEOUT_MS = 5000

/** Lists reassignments before and after `describe`, to include any that start or finish in between. */
export async function withMoves<T>(job: Job, describe: () => Promise<T>): Promise<{ described: T; moves: Moves }> {
  const before = await listMoves(job)
  const described = await describe()
  const after = before && (await listMoves(job))
  return { described, moves: new Map([...(before ?? []), ...(after ?? [])]) }
}

/** Undefined if the controller does not respond. A cluster that has lost its controller must still be backed up. */
async function listMoves({ admin, reporter }: Job): Promise<Moves | undefined> {
  try {
    return await admin.listPartitionReassignments(undefined, { timeoutMs: CONTROLLER_TIMEOUT_MS })
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error

    report(reporter, [{ code: 'SOURCE_REASSIGNMENTS_UNKNOWN', problem: errorText(error) }])
    return undefined
  }
}

/** The minimum over all partitions, once their reassignments have completed. */
export function countReplicas(
  { name, partitions }: TopicDescription,
  moves: Moves
): Pick<SavedTopic, 'replicationFactor' | 'machines'> {
  let replicationFactor = Infinity
  let machines = Infinity

  for (const { partition, replicas } of partitions) {
    const move = moves.get(partitionKey(name, partition))
    const lasting = move?.replicas.filter((id) => !move.removingReplicas.includes(id)).map((id) => ({ id })) ?? replicas
    replicationFactor = Math.min(replicationFactor, lasting.length)
    machines = Math.min(machines, countMachines(lasting))
  }
  return { replicationFactor, machines }
}
