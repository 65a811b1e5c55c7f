// A cluster keeps its id through a recovery of its quorum, and gets a higher generation. Old voters that return and
// reach no recovered node go on in theirs.
import type { Admin } from '@odradek/client'
import { readClusterMetric } from './broker-metrics.ts'

const TIMEOUT_MS = 5000

/** 0 before the first recovery, and for Apache Kafka. Undefined when none of the brokers responds. */
export async function readGeneration(admin: Admin, brokerIds: readonly number[]): Promise<number | undefined> {
  const byBroker = await readClusterMetric<{ generation?: number }>(admin, brokerIds, 'quorum', {
    timeoutMs: TIMEOUT_MS
  })
  const generations = Array.from(byBroker.values(), (contact) => contact?.generation ?? 0)
  return generations.length === 0 ? undefined : Math.max(...generations)
}
