// Running reassignments with their progress.
import { topicPartitionKey } from '@odradek/base'
import { BRIEFLY } from '../briefly.ts'
import { Refusal } from '../refusal.ts'
import type { Clients, Partition } from './clients.ts'

export interface Reassignment extends Partition {
  readonly from: readonly number[]
  readonly to: readonly number[]
  /** The sizes of the partition and of its smallest new replica. Undefined if a broker does not respond. */
  readonly bytes: number | undefined
  readonly copiedBytes: number | undefined
}

export async function listReassignments({ admin }: Pick<Clients, 'admin'>): Promise<Reassignment[]> {
  const running = [...(await admin.listPartitionReassignments()).values()]
  if (running.length === 0) return []
  const brokers = (await admin.describeCluster()).nodes.map(({ id }) => id)
  const topicPartitions = running.map(({ topic, partition }) => ({ topic, partition }))
  const { values } = await admin.describeLogDirs(brokers, { topicPartitions, ...BRIEFLY }).outcomes()
  return running.map(({ topic, partition, replicas, addingReplicas, removingReplicas }) => {
    const sizes = (ids: readonly number[]) =>
      ids.flatMap(
        (id) =>
          values
            .get(String(id))
            ?.flatMap((directory) => directory.replicas.get(topicPartitionKey({ topic, partition }))?.size ?? []) ?? []
      )
    const from = replicas.filter((id) => !addingReplicas.includes(id))
    const [old, added] = [sizes(from), sizes(addingReplicas)]
    return {
      topic,
      partition,
      from,
      to: replicas.filter((id) => !removingReplicas.includes(id)),
      bytes: old.length === 0 ? undefined : Math.max(...old),
      copiedBytes: added.length === 0 || added.length < addingReplicas.length ? undefined : Math.min(...added)
    }
  })
}

/** `1, 2, 3`; the first is the preferred leader. */
export function parseBrokers(text: string): number[] {
  if (!/^\s*\d{1,9}([\s,]+\d{1,9})*\s*$/.test(text))
    throw new Refusal(
      'USAGE',
      `Enter the broker ids as a comma-separated list such as 1, 2, 3, not ${text || 'nothing'}`
    )
  return text
    .trim()
    .split(/[\s,]+/)
    .map(Number)
}
