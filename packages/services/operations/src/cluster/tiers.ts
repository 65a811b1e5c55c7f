// Reads the tiered storage status from partition leaders. Apache Kafka brokers report nothing.
import type { OffsetSpan } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { type MetricOptions, readClusterMetric } from './broker-metrics.ts'

export interface TieredPartition {
  readonly topic: string
  readonly partition: number
  readonly localBytes: number
  readonly remoteBytes: number
  /** The bytes of closed segments that have not been uploaded yet. */
  readonly copyLagBytes: number
  readonly heldUp?: { readonly sinceMs: number; readonly reason: string }
  readonly lost?: readonly OffsetSpan[]
}

async function readTiers(
  admin: Admin,
  brokers: readonly number[],
  metric: 'tiered' | `tiered:${string}`,
  options?: MetricOptions
): Promise<TieredPartition[]> {
  return [...(await readClusterMetric<TieredPartition[]>(admin, brokers, metric, options)).values()].flatMap(
    (some) => some ?? []
  )
}

/** By partition; empty for a topic that is not tiered. */
export async function readTieredPartitions(
  admin: Admin,
  topic: string,
  partitions: readonly { readonly leader?: { readonly id: number } | undefined }[]
): Promise<Map<number, TieredPartition>> {
  const leaders = new Set(partitions.flatMap(({ leader }) => leader?.id ?? []))
  return new Map((await readTiers(admin, [...leaders], `tiered:${topic}`)).map((one) => [one.partition, one]))
}

/** The replicas whose last copy or deletion has failed, and the leaders that cannot read some remote records. */
export function readTroubledPartitions(
  admin: Admin,
  brokers: readonly number[],
  options: MetricOptions
): Promise<TieredPartition[]> {
  return readTiers(admin, brokers, 'tiered', options)
}

/** For each broker: why its remote store is unusable, and any marker objects that show another cluster owns it. */
export function readStores(admin: Admin, brokers: readonly number[], options: MetricOptions) {
  return readClusterMetric<{ failure?: string; foreignMarks?: string }>(admin, brokers, 'store', options)
}
