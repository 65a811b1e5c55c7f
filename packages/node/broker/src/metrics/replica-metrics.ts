// The replicas of a broker, the fetchers that copy them, and the requests that wait for them.

import type { MetadataImage } from '@odradek/metadata'
import type { FetchSessionCache } from '../fetch/fetch-session.ts'
import { counter, type Family, gauge, labelled, type Sample } from '../instruments/prometheus-text.ts'
import type { ReplicaFetcher } from '../replica/replica-fetcher.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Replication } from '../replica/replication.ts'
import { isUnderReplicated } from './partition-metrics.ts'

interface Sources {
  readonly image: MetadataImage
  readonly replicas: ReplicaManager
  readonly fetchSessions: FetchSessionCache
}

export function* replicaFamilies({ replicas, image }: Sources): Generator<Family> {
  let [partitions, leaders, underReplicated, underMinIsr, atMinIsr, reassigning] = [0, 0, 0, 0, 0, 0]
  for (const partition of replicas.partitions()) {
    partitions++
    if (!partition.isLeader) continue
    leaders++
    const { isr, effectiveMinIsr } = partition
    const moving = image.topic(partition.topic)?.partitions.get(partition.partition)
    if ((moving?.addingReplicas.length ?? 0) + (moving?.removingReplicas.length ?? 0) > 0) reassigning++
    if (isUnderReplicated(partition, image)) underReplicated++
    if (isr.length < effectiveMinIsr) underMinIsr++
    if (isr.length === effectiveMinIsr) atMinIsr++
  }
  const prefix = 'kafka_server_replicamanager'
  yield gauge(`${prefix}_partitioncount`, partitions + replicas.offlineCount)
  yield gauge(`${prefix}_leadercount`, leaders)
  yield gauge(`${prefix}_reassigningpartitions`, reassigning)
  yield gauge(`${prefix}_offlinereplicacount`, replicas.offlineCount)
  yield gauge(`${prefix}_underreplicatedpartitions`, underReplicated)
  yield gauge(`${prefix}_underminisrpartitioncount`, underMinIsr)
  yield gauge(`${prefix}_atminisrpartitioncount`, atMinIsr)
  yield counter(`${prefix}_isrexpands_total`, replicas.isrCounts.expands)
  yield counter(`${prefix}_isrshrinks_total`, replicas.isrCounts.shrinks)
  yield counter(`${prefix}_failedisrupdates_total`, replicas.isrCounts.failures)
}

export function* waitFamilies({ replicas, fetchSessions }: Sources): Generator<Family> {
  for (const name of ['purgatorysize', 'numdelayedoperations'])
    yield labelled(`kafka_server_delayedoperationpurgatory_${name}`, 'gauge', 'delayedOperation', replicas.waits)
  const { consumer, follower, share, produce } = replicas.expired
  yield labelled('kafka_server_delayedfetchmetrics_expires_total', 'counter', 'fetcherType', { consumer, follower })
  yield counter('kafka_server_delayedsharefetchmetrics_expires_total', share)
  yield counter('kafka_server_delayedproducemetrics_expires_total', produce)
  yield gauge('kafka_server_fetchsessioncache_numincrementalfetchsessions', fetchSessions.size)
  yield gauge('kafka_server_fetchsessioncache_numincrementalfetchpartitionscached', fetchSessions.partitionCount)
  yield counter('kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total', fetchSessions.evictions)
}

/** A fetcher is idle for up to replica.fetch.wait.max.ms, so a rate over a shorter time than this would often be 0. */
const RATE_MS_MIN = 5_000

export class FetcherMetrics {
  /** The rate of each fetcher, and the reading from which the next one is computed. */
  readonly #rates = new WeakMap<
    ReplicaFetcher,
    { readonly nowMs: number; readonly responses: number; readonly rate?: number }
  >();

  *families({ fetchers, leaderQuota, followerQuota }: Replication, nowMs: number): Generator<Family> {
    const all = fetchers.all().map(({ fetcher, leaderId, number, address }) => ({
      fetcher,
      labels: { clientId: `ReplicaFetcherThread-${number}-${leaderId}`, broker: address }
    }))
    for (const [name, key] of Object.entries({ requests: 'responses', bytes: 'bytes' } as const)) {
      const samples = all.map(({ fetcher, labels }) => ({ labels, value: fetcher.counts[key] }))
      yield { name: `kafka_server_fetcherstats_${name}_total`, type: 'counter', samples }
    }
    let [lagMax, failed] = [0, 0]
    function* lags(): Generator<Sample> {
      for (const { fetcher, labels } of all) {
        for (const { partition, isRefused } of fetcher.copied) {
          lagMax = Math.max(lagMax, partition.followerLag)
          // A truncation that waits for disk space stops the fetches, so no records are refused.
          const { status, directory } = partition.log
          if (isRefused === true || (status === 'truncating' && !directory.isWritable)) failed++
          const topicPartition = { topic: partition.topic, partition: String(partition.partition) }
          yield { labels: { clientId: labels.clientId, ...topicPartition }, value: partition.followerLag }
        }
      }
    }
    yield { name: 'kafka_server_fetcherlagmetrics_consumerlag', type: 'gauge', samples: [...lags()] }
    const rates = all.map(({ fetcher }) => this.#fetchRate(fetcher, nowMs))
    const manager = {
      maxlag: lagMax,
      failedpartitionscount: failed,
      minfetchrate: rates.length === 0 ? 0 : Math.min(...rates)
    }
    for (const [name, Replica] of Object.entries(manager))
      yield labelled(`kafka_server_replicafetchermanager_${name}`, 'gauge', 'clientId', { Replica })
    yield counter('kafka_server_leaderreplication_byte_total', leaderQuota.totalBytes)
    yield counter('kafka_server_followerreplication_byte_total', followerQuota.totalBytes)
  }

  #fetchRate(fetcher: ReplicaFetcher, nowMs: number): number {
    const { responses, sinceMs } = fetcher.counts
    const before = this.#rates.get(fetcher) ?? { nowMs: sinceMs, responses: 0 }
    const rate = (1000 * (responses - before.responses)) / Math.max(1, nowMs - before.nowMs)
    if (nowMs - before.nowMs < RATE_MS_MIN) return before.rate ?? rate
    this.#rates.set(fetcher, { nowMs, responses, rate })
    return rate
  }
}
