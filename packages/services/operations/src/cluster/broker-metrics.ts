// Reads the metrics of an Odradek broker (broker/src/history/describe-metrics.ts). They are returned as DescribeConfigs
// entries, so they need no extra port, and the user's ACLs apply.

import type { OdradekError } from '@odradek/base'
import type { Admin } from '@odradek/client'
import { type ClusterMetric, METRIC_ENTRY_PREFIX } from '@odradek/protocol'

/** A page omits the metrics of a broker that is slower than this. */
const PAGE_TIMEOUT_MS = 2000

export interface MetricOptions {
  readonly timeoutMs?: number
  /** Called for each broker that rejects the request or does not respond. */
  readonly onFailure?: (brokerId: number, error: OdradekError) => void
}

/**
 * Returns the metric of each broker that responded. The value is undefined for an Apache Kafka broker. Needs
 * DescribeConfigs on the cluster. A caller that draws conclusions from a missing entry must pass `onFailure`.
 */
export async function readClusterMetric<T>(
  admin: Admin,
  brokers: readonly number[],
  metric: ClusterMetric | `${ClusterMetric}:${string}`,
  { timeoutMs = PAGE_TIMEOUT_MS, onFailure }: MetricOptions = {}
): Promise<Map<number, T | undefined>> {
  const key = METRIC_ENTRY_PREFIX + metric
  const resources = brokers.map((id) => ({ type: 'BROKER' as const, name: String(id) }))
  const { values, errors } = await admin.describeConfigs(resources, { names: [key], timeoutMs }).outcomes()

  for (const id of brokers) {
    const error = errors.get(`BROKER:${id}`)
    if (error !== undefined) onFailure?.(id, error)
  }
  return new Map(
    Array.from(values.values(), ({ name, entries }) => {
      const text = entries.get(key)?.value
      return [Number(name), typeof text === 'string' ? (JSON.parse(text) as T) : undefined]
    })
  )
}
