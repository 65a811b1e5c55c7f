// The common part of all clients: their metrics, and the id under which these are pushed.
import type { Cluster } from '../network/cluster.ts'
import { clientInstanceId } from '../telemetry/instance-id.ts'
import type { CallOptions } from '../types.ts'
import type { ApplicationMetric, MetricsSnapshot } from './client-metrics.ts'

export abstract class MeasuredClient {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  /**
   * Returns a snapshot of the metrics, named as in the Java client. Iterate over it, or call `get(name, tags)`. Brokers
   * that subscribe to them (KIP-714) get them from producers and consumers unless `enableMetricsPush` is false, and
   * from an admin only if it is true.
   */
  metrics(): MetricsSnapshot {
    return this.#cluster.metrics.snapshot()
  }

  /** Registers a metric of the application, which the cluster can subscribe to. */
  registerMetricForSubscription(metric: ApplicationMetric): void {
    this.#cluster.metrics.register(metric)
  }

  /** Removes a metric of the application. */
  unregisterMetricFromSubscription(metric: Pick<ApplicationMetric, 'name' | 'group' | 'tags'>): void {
    this.#cluster.metrics.unregister(metric)
  }

  /** The id under which this client pushes its metrics. */
  clientInstanceId(options: CallOptions = {}): ReturnType<typeof clientInstanceId> {
    return clientInstanceId(this.#cluster, options)
  }
}
