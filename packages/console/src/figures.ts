// Reads the figures that a broker of Odradek keeps (broker/src/figures/describe-figures.ts). They travel as entries of DescribeConfigs, so
// they need no further port, and the ACLs of the visitor apply.
import type { Admin } from '@odradek/client'

/** A page does without the figures of a broker that is slower than this. */
const TIMEOUT_MS = 2000

/**
 * The figures of each broker that has answered, in the order of their names; those of Apache Kafka are undefined. No broker answers a client
 * without the permission DescribeConfigs on the cluster.
 */
export async function readFigures<T>(
  admin: Admin,
  brokers: readonly number[],
  figures: readonly string[]
): Promise<Map<number, (T | undefined)[]>> {
  const names = figures.map((figure) => `odradek.figures.${figure}`)
  const resources = brokers.map((id) => ({ type: 'BROKER' as const, name: String(id) }))
  const { values } = await admin.describeConfigs(resources, { names, timeoutMs: TIMEOUT_MS }).outcomes()
  const byBroker = new Map<number, (T | undefined)[]>()
  for (const { name: id, entries } of values.values()) {
    const texts = names.map((name) => entries.get(name)?.value ?? undefined)
    byBroker.set(
      Number(id),
      texts.map((text) => (text === undefined ? undefined : (JSON.parse(text) as T)))
    )
  }
  return byBroker
}
