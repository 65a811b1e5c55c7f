// Reads the metrics that a broker of Odradek keeps (broker/src/history/describe-metrics.ts). They travel as entries of DescribeConfigs, so
// they need no further port, and the ACLs of the visitor apply.
import type { Admin } from '@odradek/client'

/** A page does without the metrics of a broker that is slower than this. */
const TIMEOUT_MS = 2000

/**
 * The metric of each broker that has responded; that of Apache Kafka is undefined. No broker answers a client without the permission
 * DescribeConfigs on the cluster.
 */
export async function readClusterMetric<T>(
  admin: Admin,
  brokers: readonly number[],
  metric: string
): Promise<Map<number, T | undefined>> {
  const key = `odradek.figures.${metric}`
  const resources = brokers.map((id) => ({ type: 'BROKER' as const, name: String(id) }))
  const { values } = await admin.describeConfigs(resources, { names: [key], timeoutMs: TIMEOUT_MS }).outcomes()
  return new Map(
    Array.from(values.values(), ({ name, entries }) => {
      const text = entries.get(key)?.value
      return [Number(name), typeof text === 'string' ? (JSON.parse(text) as T) : undefined]
    })
  )
}
