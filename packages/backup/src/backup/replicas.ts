// How many replicas a topic has, and on how many machines. The metadata of a partition that moves lists its old
// replicas beside its new ones, and only the controller tells them apart.
import { errorText } from '@odradek/base'
import { KafkaError, type PartitionReassignment, type TopicDescription } from '@odradek/client'
import { partitionKey } from '@odradek/client/admin'
import { countMachines } from '@odradek/placement'
import type { SavedTopic } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { report } from '../steps.ts'

/** By the key of each partition. */
export type Moves = ReadonlyMap<string, PartitionReassignment>

const CONTROLLER_TIMEOUT_MS = 5000

/** Asks for the moves before and after `describe`, so that one that begins or ends meanwhile is among them. */
export async function withMoves<T>(job: Job, describe: () => Promise<T>): Promise<{ described: T; moves: Moves }> {
  const before = await listMoves(job)
  const described = await describe()
  const after = before && (await listMoves(job))
  return { described, moves: new Map([...(before ?? []), ...(after ?? [])]) }
}

/** Undefined without a response: a cluster that has lost its controller needs a backup most. */
async function listMoves({ admin, reporter }: Job): Promise<Moves | undefined> {
  try {
    return await admin.listPartitionReassignments(undefined, { timeoutMs: CONTROLLER_TIMEOUT_MS })
  } catch (error) {
    if (!(error instanceof KafkaError)) throw error

    report(reporter, [{ code: 'SOURCE_REASSIGNMENTS_UNKNOWN', problem: errorText(error) }])
    return undefined
  }
}

/** The least of all partitions, as they will be after their moves. */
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
