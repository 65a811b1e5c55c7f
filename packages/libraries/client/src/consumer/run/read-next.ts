// Reads single records outside the consumer's assignment, to learn from their headers what a topic is for.
import { ErrorCode, FetchRequest, FetchResponse } from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'
import type { Cluster } from '../../network/cluster.ts'
import { type CallOptions, partitionKey, type TopicPartition } from '../../types.ts'
import { FetchedRecords } from '../fetch/fetched-records.ts'
import { listLogOffsets } from '../fetch/log-offsets.ts'
import { PartitionState } from '../fetch/partition-state.ts'
import type { ConsumerRecord } from '../record.ts'

export type GroupOffset = TopicPartition & { readonly offset: number }

/** The last version of Fetch that identifies topics by name. */
const BY_NAME = 12

/** The first record at or after the offset. Undefined at the end of the partition. */
export async function readNext(
  cluster: Cluster,
  groupOffset: GroupOffset,
  signal: AbortSignal
): Promise<ConsumerRecord | undefined> {
  const { topic, partition, offset } = groupOffset
  const starts = await listLogOffsets(cluster, [groupOffset], 'earliest', {
    signal,
    isolationLevel: 'read_uncommitted'
  })
  const fetchOffset = Math.max(offset, starts.get(partitionKey(topic, partition)) ?? 0)

  const node = cluster.findPartition(topic, partition)?.leaderId ?? -1
  const body = { topics: [{ topic, partitions: [{ partition, fetchOffset, partitionMaxBytes: 65_536 }] }] }
  const { responses } = await cluster.attempt({ node }, FetchRequest, FetchResponse, body, {
    signal,
    maxVersion: BY_NAME
  })
  const [fetched] = responses[0].partitions
  if (fetched.errorCode !== ErrorCode.NONE) throw new KafkaError(fetched.errorCode)

  const records: ConsumerRecord[] = []
  const settings = { checksCrc: true, isReadCommitted: false }
  new FetchedRecords(new PartitionState(topic, partition), fetchOffset, fetched, settings).take(1, {}, records)
  return records[0]
}

/** The oldest record of the first partition that has one. Undefined if the topic is empty or missing. */
export function readOldest(cluster: Cluster, topic: string, options: CallOptions): Promise<ConsumerRecord | undefined> {
  return cluster.retry(`Reading the oldest record of ${topic}`, options, async (signal) => {
    const { topics } = await cluster.metadata([topic], { signal, refresh: true })
    for (const { partition } of topics.get(topic)?.partitions ?? []) {
      const record = await readNext(cluster, { topic, partition, offset: 0 }, signal)
      if (record !== undefined) return record
    }
    return undefined
  })
}
