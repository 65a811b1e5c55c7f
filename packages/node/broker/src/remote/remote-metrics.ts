// The metrics of tiered storage, under the names of Apache Kafka. Sizes and lags are those of the partitions that this
// broker leads.
import type { OffsetSpan } from '@odradek/base'
import { counter, type Family, gauge } from '../instruments/prometheus-text.ts'

export interface HeldUp {
  /** Milliseconds since 1970. */
  readonly sinceMs: number
  readonly reason: string
}

/**
 * The status that a broker reports about its store to `odradek doctor` and to other brokers. verify/store-mark.ts
 * explains marks and elders.
 */
export interface StoreStatus {
  /** True if the broker does not belong to the cluster that owns the store, or does not know yet. */
  readonly isContested?: boolean
  /** The broker owns its mark, and has learned since its start that the other brokers own theirs. */
  readonly isOriginal?: boolean
  /**
   * For a broker with a new disk: the brokers, including former ones, that have yet to prove that the cluster is not a
   * clone.
   */
  readonly elderIds?: readonly number[]
  readonly failure?: string | undefined
  /** Null while it is being written. */
  readonly mark?: string | null | undefined
  /** The mark that is to replace `mark`. The store may have it already, even if its write has failed. */
  readonly nextMark?: string
  readonly hasSegments?: boolean
  /** In a restored or cloned cluster: the objects that mark the store as another cluster's. */
  readonly foreignMarks?: string | undefined
}

/** One replica of a tiered partition. */
export interface TieredStatus {
  readonly topic: string
  readonly partition: number
  readonly isLeader: boolean
  readonly localBytes: number
  readonly remoteBytes: number
  readonly remoteSegments: number
  readonly copyLagBytes: number
  readonly copyLagSegments: number
  readonly deleteLagBytes: number
  readonly deleteLagSegments: number
  /** The size as a percentage of `retention.bytes`, and of `local.retention.bytes`. 0 if that limit is not set. */
  readonly retentionPercent: number
  readonly localRetentionPercent: number
  readonly heldUp: HeldUp | undefined
  /** The first ranges that are neither on this broker nor readable in the store. */
  readonly lost: readonly OffsetSpan[]
}

type Operation = 'copy' | 'fetch' | 'delete' | 'restore'
type Counts = Record<`${Operation}${'Requests' | 'Errors'}` | 'copyBytes' | 'fetchBytes', number>

const PREFIX = 'kafka_server_brokertopicmetrics'

const COUNTERS: Readonly<Record<keyof Counts, string>> = {
  copyBytes: 'remotecopybytes',
  copyRequests: 'remotecopyrequests',
  copyErrors: 'remotecopyerrors',
  fetchBytes: 'remotefetchbytes',
  fetchRequests: 'remotefetchrequests',
  fetchErrors: 'remotefetcherrors',
  deleteRequests: 'remotedeleterequests',
  deleteErrors: 'remotedeleteerrors',
  restoreRequests: 'buildremotelogauxstaterequests',
  restoreErrors: 'buildremotelogauxstateerrors'
}
const COUNT_KEYS = Object.keys(COUNTERS) as (keyof Counts)[]

const GAUGES = [
  ['remotelogsizebytes', 'remoteBytes'],
  ['remotelogmetadatacount', 'remoteSegments'],
  ['remotecopylagbytes', 'copyLagBytes'],
  ['remotecopylagsegments', 'copyLagSegments'],
  ['remotedeletelagbytes', 'deleteLagBytes'],
  ['remotedeletelagsegments', 'deleteLagSegments']
] as const

const PARTITION_GAUGES = [
  ['retentionsizeinpercent', 'retentionPercent'],
  ['localretentionsizeinpercent', 'localRetentionPercent']
] as const

const zeroCounts = (): Counts => Object.fromEntries(COUNT_KEYS.map((key) => [key, 0])) as Counts

export class RemoteTraffic {
  /** Includes deleted topics. */
  readonly total = zeroCounts()
  readonly byTopic = new Map<string, Counts>()
  /** The time of all reads of records, without waits for the quota. */
  readonly reads = { count: 0, totalMs: 0 }

  add(topic: string, key: keyof Counts, amount = 1): void {
    const counts = this.byTopic.getOrInsertComputed(topic, () => zeroCounts())
    counts[key] += amount
    this.total[key] += amount
  }

  async count<T>(topic: string, operation: Operation, call: () => Promise<T>): Promise<T> {
    this.add(topic, `${operation}Requests`)
    try {
      return await call()
    } catch (error) {
      this.add(topic, `${operation}Errors`)
      throw error
    }
  }

  keepTopics(topics: ReadonlySet<string>): void {
    for (const topic of this.byTopic.keys()) {
      if (!topics.has(topic)) this.byTopic.delete(topic)
    }
  }
}

export interface RemoteMetricSources {
  readonly traffic: RemoteTraffic
  readonly partitions: readonly TieredStatus[]
  readonly waitingReads: number
  readonly copyThrottledMs: number
  readonly fetchThrottledMs: number
  readonly cacheBytes: number
}

export function* remoteFamilies(sources: RemoteMetricSources): Generator<Family> {
  const { traffic, partitions } = sources
  const topics = [...new Set(partitions.map(({ topic }) => topic))]
  for (const key of COUNT_KEYS) {
    const samples = topics.map((topic) => ({ labels: { topic }, value: traffic.byTopic.get(topic)?.[key] ?? 0 }))
    yield {
      name: `${PREFIX}_${COUNTERS[key]}_total`,
      type: 'counter',
      samples: [{ value: traffic.total[key] }, ...samples]
    }
  }
  const led = partitions.filter(({ isLeader }) => isLeader)
  const ledByTopic = [...Map.groupBy(led, ({ topic }) => topic)]
  for (const [name, key] of GAUGES) {
    const sum = (some: readonly TieredStatus[]): number => some.reduce((total, status) => total + status[key], 0)
    const samples = ledByTopic.map(([topic, some]) => ({ labels: { topic }, value: sum(some) }))
    yield { name: `${PREFIX}_${name}`, type: 'gauge', samples: [{ value: sum(led) }, ...samples] }
  }
  for (const [name, key] of PARTITION_GAUGES) {
    const samples = led.map((status) => ({
      labels: { topic: status.topic, partition: String(status.partition) },
      value: status[key]
    }))
    yield { name: `kafka_log_remote_remotelogmanager_${name}`, type: 'gauge', samples }
  }
  yield counter('kafka_log_remote_remotelogmanager_remotelogreaderfetchrateandtimems_count', traffic.reads.count)
  yield counter('odradek_remote_fetch_time_ms_total', traffic.reads.totalMs)
  // Kafka 4.2 has renamed this metric, and still has both names.
  yield gauge('kafka_log_remote_remotestoragethreadpool_remotelogreadertaskqueuesize', sources.waitingReads)
  yield gauge(
    'org_apache_kafka_storage_internals_log_remotestoragethreadpool_remotelogreadertaskqueuesize',
    sources.waitingReads
  )
  yield gauge('odradek_remote_held_up_partitions', partitions.filter(({ heldUp }) => heldUp !== undefined).length)
  const lost = led.flatMap(({ topic, partition, lost: spans }) =>
    spans.map(({ startOffset, endOffset }) => ({
      labels: { topic, partition: String(partition), offsets: `${startOffset}-${endOffset - 1}` },
      value: endOffset - startOffset
    }))
  )
  yield { name: 'odradek_remote_offsets_without_copy', type: 'gauge', samples: lost }
  yield gauge('odradek_remote_cache_bytes', sources.cacheBytes)
  yield counter('odradek_remote_copy_throttled_ms_total', sources.copyThrottledMs)
  yield counter('odradek_remote_fetch_throttled_ms_total', sources.fetchThrottledMs)
}
