// Start and end offsets of logs and offsets for timestamps, requested from the leaders. Works for any partition.
import type { TimeInput } from '@odradek/base'
import type { OffsetSpec } from '../../admin/offsets.ts'
import { listOffsets } from '../../admin/offsets.ts'
import type { Cluster } from '../../network/cluster.ts'
import { invalidConfig, quoted, readTime } from '../../options.ts'
import type { CallOptions, TopicPartition } from '../../types.ts'
import type { OffsetAndTimestamp } from '../types.ts'

export type Isolation = 'read_committed' | 'read_uncommitted'
type Options = CallOptions & { readonly isolationLevel: Isolation }

export async function listLogOffsets(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  spec: OffsetSpec & string,
  options: Options
): Promise<Map<string, number>> {
  const queries = partitions.map(({ topic, partition }) => ({ topic, partition, spec }))
  const listed = await listOffsets(cluster, queries, options)
  return new Map([...listed].map(([key, { offset }]) => [key, offset]))
}

export async function offsetsForTimes(
  cluster: Cluster,
  times: readonly (TopicPartition & { readonly timestamp: TimeInput })[],
  options: Options
): Promise<Map<string, OffsetAndTimestamp | undefined>> {
  // Negative timestamps are sentinels in ListOffsets (-1 is the log end), so they are not valid times.
  const queries = times.map(({ topic, partition, timestamp: time }) => {
    const timestamp = readTime('timestamp', time)
    if (!Number.isSafeInteger(timestamp) || timestamp < 0) {
      throw invalidConfig(`A time must be a whole number of ms of at least 0, not ${quoted(timestamp)}`)
    }
    return { topic, partition, spec: { timestamp } }
  })
  const listed = await listOffsets(cluster, queries, options)
  return new Map(
    [...listed].map(([key, { offset, timestamp, leaderEpoch }]) => [
      key,
      offset < 0 ? undefined : { offset, timestamp, leaderEpoch }
    ])
  )
}
