// The base class of all clients. It provides their metrics, and the id under which those are pushed to brokers.
import { assert } from '@odradek/base'
import type { WorkTracker } from '../health/work-tracker.ts'
import type { Cluster } from '../network/cluster.ts'
import { clientInstanceId } from '../telemetry/instance-id.ts'
import type { CallOptions } from '../types.ts'
import type { ApplicationMetric, MetricsSnapshot } from './client-metrics.ts'

const clusters = new WeakMap<object, Cluster>()

/** Returns what a wrapper needs to apply its own failure rules to a client, or undefined for any other object. */
export function findSupervision(
  client: object
): Pick<Cluster, 'work' | 'closing' | 'obstacle' | 'retryBudgetMs' | 'world' | 'current' | 'findLeader'> | undefined {
  return clusters.get(client)
}

/** Returns the tracker of a client's unfinished application work. */
export function workTracker(client: Pick<MeasuredClient, 'metrics'>): WorkTracker {
  const tracker = clusters.get(client)?.work
  assert(tracker !== undefined, 'every client has a work tracker')
  return tracker
}

export abstract class MeasuredClient {
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
    clusters.set(this, cluster)
  }

  /**
   * Returns a snapshot of the metrics, named as in the Java client. Iterate over it, or call `get(name, tags)`.
   * Producers and consumers push metrics to brokers that subscribe to them (KIP-714) unless `enableMetricsPush` is
   * false. An admin client pushes them only if it is true.
   */
  metrics(): MetricsSnapshot {
    return this.#cluster.metrics.snapshot()
  }

  /** Registers an application metric, which the cluster can then subscribe to. */
  registerMetricForSubscription(metric: ApplicationMetric): void {
    this.#cluster.metrics.register(metric)
  }

  /** Unregisters an application metric. */
  unregisterMetricFromSubscription(metric: Pick<ApplicationMetric, 'name' | 'group' | 'tags'>): void {
    this.#cluster.metrics.unregister(metric)
  }

  /** Returns the broker-assigned id under which this client pushes its metrics. */
  clientInstanceId(options: CallOptions = {}): ReturnType<typeof clientInstanceId> {
    return clientInstanceId(this.#cluster, options)
  }
}
