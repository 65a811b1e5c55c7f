// Lets a check report what it could not inspect, and continue with the rest.
import type { MetricOptions } from '../cluster/broker-metrics.ts'

export type OnUnchecked = (why: string) => void

const BROKER_TIMEOUT_MS = 10_000

/**
 * Options for a DescribeConfigs request to several brokers that report each failure, so no broker is skipped silently.
 */
export const reportBrokerFailures = (onUnchecked: OnUnchecked): Required<MetricOptions> => ({
  timeoutMs: BROKER_TIMEOUT_MS,
  onFailure(brokerId, { code, message }) {
    const isForbidden = code === 'CLUSTER_AUTHORIZATION_FAILED'
    onUnchecked(
      isForbidden ? 'this user needs the DescribeConfigs permission on the cluster' : `broker ${brokerId}: ${message}`
    )
  }
})
