// A quorum recovery keeps the cluster id and increases the generation. Old voters that come back and cannot reach a
// recovered node continue in the old generation.
import type { Admin } from '@odradek/client'
import { readClusterMetric } from './broker-metrics.ts'

const TIMEOUT_MS = 5000

/**
 * Returns 0 before the first recovery and for Apache Kafka, and undefined if the user lacks permission. Rejects if none
 * of the brokers responds.
 */
export async function readGeneration(admin: Admin, brokerIds: readonly number[]): Promise<number | undefined> {
  let failure: Error | undefined
  const byBroker = await readClusterMetric<{ generation?: number }>(admin, brokerIds, 'quorum', {
    timeoutMs: TIMEOUT_MS,
    onFailure(_, error) {
      if (error.code !== 'CLUSTER_AUTHORIZATION_FAILED') failure = error
    }
  })

  const generations = Array.from(byBroker.values(), (contact) => contact?.generation ?? 0)
  if (generations.length > 0) return Math.max(...generations)
  if (failure !== undefined) throw failure
  return undefined
}
