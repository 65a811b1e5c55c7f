// The metrics of /metrics, with the names that the JMX exporter gives with Strimzi's rules for Kafka (rates are given
// as counts), so that dashboards for Apache Kafka work. Consumer lag has the names of kafka_exporter. Only a node with
// a metrics listener loads this module; its parts keep plain counters, and everything else is computed at a scrape.

import type { HostPort } from '@odradek/config'
import { defaultBackupAgeMsMax } from '@odradek/config'
import type { GroupCoordinator } from '@odradek/coordinator'
import type { MetadataNode } from '@odradek/metadata'
import { CommandSetting } from '@odradek/protocol'
import type { LogManager } from '@odradek/storage'
import type { Listener } from '@odradek/world'
import type { Authentication } from '../authentication/authentication.ts'
import { BrokerPeers } from '../cluster/broker-peers.ts'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { nodeClientId } from '../cluster/node-client-id.ts'
import type { FetchSessionCache } from '../fetch/fetch-session.ts'
import { Histogram } from '../instruments/histogram.ts'
import { counter, type Family, formatFamilies, gauge, labelled, type Sample } from '../instruments/prometheus-text.ts'
import type { DirectoryAssignments } from '../lifecycle/directory-assignments.ts'
import type { Isolation } from '../lifecycle/isolation.ts'
import { describeReadiness, type Readiness } from '../lifecycle/readiness.ts'
import type { Queues } from '../queue/queues.ts'
import type { ClientQuotas } from '../quotas/client-quotas.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Replication } from '../replica/replication.ts'
import type { Sharing } from '../share/sharing.ts'
import type { ClientTelemetry } from '../telemetry/client-telemetry.ts'
import type { Transactions } from '../transactions/transactions.ts'
import {
  controllerFamilies,
  imageLagMs,
  MetadataMetrics,
  uncleanElectionFamilies,
  voteFamily
} from './controller-metrics.ts'
import { deadLetterFamily } from './dead-letter-metrics.ts'
import { type CountedLags, countDelayedLags } from './delayed-lags.ts'
import { DiskMetrics } from './disk-metrics.ts'
import { DiskRead } from './disk-read.ts'
import { Elections } from './elections.ts'
import { groupFamilies } from './group-metrics.ts'
import { lagFamilies } from './lag-metrics.ts'
import { collectBrokenLinks } from './link-metrics.ts'
import { cleanerFamilies, logFamilies } from './log-metrics.ts'
import { serveMetrics } from './metrics-endpoint.ts'
import { type MeasuredListeners, networkFamilies } from './network-metrics.ts'
import { logSizeFamilies, partitionFamilies } from './partition-metrics.ts'
import { failedJobSamples, queueLimitFamilies, queueOrderFamilies } from './queue-metrics.ts'
import { QuorumMetrics } from './quorum-metrics.ts'
import { quotaFamilies } from './quota-metrics.ts'
import { type RemoteEnds, remoteEnds } from './remote-ends.ts'
import { FetcherMetrics, replicaFamilies, waitFamilies } from './replica-metrics.ts'
import { requestFamilies } from './request-families.ts'
import { RequestMetrics } from './request-metrics.ts'
import { shareFamilies, shareLagSamples } from './share-metrics.ts'
import { summarize, summaryFamilies } from './summaries.ts'
import { trafficFamilies } from './traffic-metrics.ts'
import { listTransactionStates, transactionFamilies } from './transaction-metrics.ts'

interface MeasuredParts extends ClusterView {
  readonly metadata: MetadataNode
  readonly logs: LogManager
  readonly authentication: Authentication
  readonly quotas: ClientQuotas
  readonly replicas: ReplicaManager
  readonly fetchSessions: FetchSessionCache
  readonly scrubber: { metrics(): Iterable<Family> } | undefined
  readonly remote: { metrics(): Iterable<Family> } | undefined
  readonly groups: GroupCoordinator
  readonly transactions: Transactions
  readonly sharing: Sharing
  readonly queues: Queues
  readonly telemetry: ClientTelemetry | undefined
  readonly readiness: Readiness
  readonly isolation: Isolation | undefined
}

export interface MetricSources {
  readonly broker: MeasuredParts
  readonly listeners: MeasuredListeners
  /** Undefined without the broker role. The epoch is -1 before the registration. */
  readonly membership: { replication: Replication; assignments: DirectoryAssignments; brokerEpoch: number } | undefined
  /** Metrics of the process, by their full names. */
  readonly runtime: () => Readonly<Record<string, number>>
}

/** The metrics that a scrape must collect asynchronously. */
interface CollectedMetrics {
  /** The high watermarks of partitions that other brokers lead. */
  readonly ends: RemoteEnds
  readonly countedLags: CountedLags
  /** The value of `odradek.metrics.group.detail`. */
  readonly detail: string
  readonly shareLags: readonly Sample[]
  readonly failedJobs: readonly Sample[]
  /** The state of each transactional id; undefined while the coordinator loads. */
  readonly transactionStates: readonly string[] | undefined
}

/** Longer than the count's own timeout, which does not interrupt a read. */
const FAILED_JOBS_WAIT_MS = 2500

const STARTING = 1
const RECOVERY = 2
const RUNNING = 3
const PENDING_CONTROLLED_SHUTDOWN = 6

export class NodeMetrics {
  readonly requests = new RequestMetrics()
  readonly quorum = new QuorumMetrics()
  readonly #fetchers = new FetcherMetrics()
  readonly #flushTimes = new Histogram()
  readonly #verificationTimes = new Histogram()
  readonly #shareLoadTimes = new Histogram()
  #peers: readonly BrokerPeers[] = []
  #server: Listener | undefined

  /** Undefined until /metrics is served. */
  get port(): number | undefined {
    return this.#server?.port
  }

  async serve(sources: MetricSources, address: HostPort): Promise<void> {
    const { broker } = sources
    const { world, config, metadata } = broker
    broker.logs.node.flushTimes = this.#flushTimes
    broker.transactions.verification.times = this.#verificationTimes
    broker.sharing.partitions.loadTimes = this.#shareLoadTimes
    const metadataMetrics = new MetadataMetrics(metadata)
    const elections = new Elections(() => metadata.isLeader)
    metadata.addPublisher(elections)
    const peers = new BrokerPeers(broker, nodeClientId(broker.nodeId, 'metrics'))
    // A slow count must not hold up the end offsets on the same connection.
    const countingPeers = new BrokerPeers(broker, nodeClientId(broker.nodeId, 'metrics'))
    this.#peers = [peers, countingPeers]
    const disks = new DiskMetrics(broker)
    const snapshotRead = new DiskRead(world, () => metadata.statSnapshot())
    const failedJobsRead = new DiskRead(world, () => failedJobSamples(broker), FAILED_JOBS_WAIT_MS)
    const text = async (): Promise<Iterable<string>> => {
      const detail = broker.config.get('odradek.metrics.group.detail')
      const [ends, countedLags, shareLags, failedJobs = [], snapshot, ofDisks, brokenLinks] = await Promise.all([
        remoteEnds(broker, peers),
        countDelayedLags(broker, countingPeers),
        shareLagSamples(broker, detail),
        failedJobsRead.get(),
        snapshotRead.get(),
        disks.collect(),
        collectBrokenLinks(broker)
      ])
      const asked = {
        ends,
        countedLags,
        detail,
        shareLags,
        failedJobs,
        transactionStates: await listTransactionStates(broker)
      }
      const ofNode = this.#ofNode(sources)
      const ofBroker = this.#ofBroker(sources, asked)
      // A node has only the metrics of its roles, because dashboards count the brokers by their series.
      function* families(): Generator<Family> {
        yield* ofNode
        yield* ofDisks
        yield brokenLinks
        yield* uncleanElectionFamilies(broker, elections)
        yield* metadataMetrics.families(broker, snapshot)
        if (config.isController) yield* controllerFamilies(broker, elections)
        if (config.isController) yield voteFamily(broker)
        if (config.isBroker) yield* ofBroker
      }
      return formatFamilies(families())
    }
    const checkReady = async () => {
      const { readiness } = broker
      return { isReady: readiness.state === 'ready', text: describeReadiness(readiness) }
    }
    this.#server = await serveMetrics(world, address, { collect: text, checkReady })
  }

  async close(): Promise<void> {
    await this.#server?.close()
    for (const peers of this.#peers) peers.close()
  }

  *#ofNode({ broker, listeners, runtime }: MetricSources): Generator<Family> {
    const { clock } = broker.world
    yield* requestFamilies(this.requests, clock.monotonicMs())
    yield* networkFamilies(listeners, broker.authentication)
    yield* this.quorum.families(broker.metadata, clock.monotonicMs())
    yield* logSizeFamilies(broker.replicas, broker.metadata)
    yield* summaryFamilies('kafka_log_logflushstats_logflushrateandtimems', [
      summarize(this.#flushTimes, clock.monotonicMs())
    ])
    yield* quotaFamilies(broker.quotas, clock.monotonicMs())
    yield* runtimeFamilies(broker, runtime())
  }

  *#ofBroker(
    { broker, membership }: MetricSources,
    { ends, countedLags, detail, shareLags, failedJobs, transactionStates }: CollectedMetrics
  ): Generator<Family> {
    const { replicas, groups, image, telemetry } = broker
    const { replication, assignments, brokerEpoch = -1 } = membership ?? {}
    const nowMs = broker.world.clock.monotonicMs()
    yield* summaryFamilies('kafka_server_addpartitionstotxnmanager_verificationtimems', [
      summarize(this.#verificationTimes, nowMs)
    ])
    yield* summaryFamilies('kafka_server_sharegroupmetrics_partitionloadtimems', [
      summarize(this.#shareLoadTimes, nowMs)
    ])
    if (replication !== undefined) yield* this.#fetchers.families(replication, nowMs)
    if (assignments !== undefined)
      yield gauge('kafka_server_assignmentsmanager_queuedreplicatodirassignments', assignments.size)
    yield* stateFamilies(broker, brokerEpoch)
    for (const families of [trafficFamilies, replicaFamilies, waitFamilies, logFamilies, cleanerFamilies])
      yield* families(broker)
    yield* groupFamilies(groups)
    yield {
      name: detail === 'partition' ? 'kafka_sharegroup_lag' : 'kafka_sharegroup_lag_sum',
      type: 'gauge',
      samples: shareLags
    }
    yield { name: 'odradek_queue_failed_jobs', type: 'gauge', samples: failedJobs }
    yield deadLetterFamily(broker)
    yield* queueLimitFamilies(broker)
    yield* queueOrderFamilies(broker)
    yield* shareFamilies(broker.sharing)
    yield* transactionFamilies(broker, transactionStates)
    yield* broker.scrubber?.metrics() ?? []
    const backupMs = broker.config.get(CommandSetting.LAST_BACKUP)
    if (backupMs > 0) yield gauge('odradek_backup_age_seconds', Math.max(0, broker.world.clock.now() - backupMs) / 1000)
    const backupAgeMsMax = broker.config.isSet('odradek.backup.max.age.ms')
      ? broker.config.get('odradek.backup.max.age.ms')
      : defaultBackupAgeMsMax(broker.config.get(CommandSetting.BACKUP_INTERVAL))
    if (backupAgeMsMax >= 0) yield gauge('odradek_backup_max_age_seconds', backupAgeMsMax / 1000)
    const expectsBackups = broker.config.isSet('odradek.backup.max.age.ms') && backupAgeMsMax >= 0
    yield gauge('odradek_backup_missing', Number(expectsBackups && backupMs <= 0))
    yield* broker.remote?.metrics() ?? []
    if (telemetry !== undefined) yield* telemetryFamilies(telemetry)
    yield* partitionFamilies(replicas, image, isClusterReporter(broker, brokerEpoch))
    yield* lagFamilies(
      groups,
      (topic, partition) => ends.get(topic)?.[partition] ?? replicas.get(topic, partition)?.highWatermark,
      detail,
      countedLags
    )
  }
}

function activeBrokerIds({ image }: MeasuredParts): number[] {
  return [...image.brokers].filter(([, { fenced }]) => !fenced).map(([id]) => id)
}

/** The active broker with the lowest id reports what belongs to no broker, as the one exporter of a cluster would. */
function isClusterReporter(broker: MeasuredParts, brokerEpoch: number): boolean {
  const { image, nodeId } = broker
  return image.brokers.get(nodeId)?.epoch === brokerEpoch && Math.min(...activeBrokerIds(broker)) === nodeId
}

function* stateFamilies(broker: MeasuredParts, brokerEpoch: number): Generator<Family> {
  const { image, nodeId, world } = broker
  const registered = image.brokers.get(nodeId)
  // The metadata on the disk describes the broker's previous run.
  const own = registered?.epoch === brokerEpoch ? registered : undefined
  const state = own?.inControlledShutdown ? PENDING_CONTROLLED_SHUTDOWN : own?.fenced === false ? RUNNING : RECOVERY
  yield gauge('kafka_server_kafkaserver_brokerstate', own === undefined ? STARTING : state)
  yield gauge('kafka_server_brokermetadatametrics_last_applied_record_offset', image.provenance.offset)
  yield gauge('kafka_server_brokermetadatametrics_last_applied_record_timestamp', image.provenance.timestampMs)
  yield gauge('kafka_server_brokermetadatametrics_last_applied_record_lag_ms', imageLagMs(image, world.clock.now()))
  // Dashboards of kafka_exporter find their clusters by this metric.
  const first = [...(own?.listeners.values() ?? [])].slice(0, 1)
  const samples = first.map(({ host, port }) => ({
    labels: { address: `${host}:${port}`, id: String(nodeId) },
    value: 1
  }))
  yield { name: 'kafka_broker_info', type: 'gauge', samples }
  if (isClusterReporter(broker, brokerEpoch)) yield gauge('kafka_brokers', activeBrokerIds(broker).length)
}

function* telemetryFamilies(telemetry: ClientTelemetry): Generator<Family> {
  const prefix = 'kafka_server_client_metrics'
  yield gauge(`${prefix}_instance_count`, telemetry.clientCount)
  yield counter(`${prefix}_plugin_export_count`, telemetry.pushes.taken)
  yield counter(`${prefix}_plugin_error_count`, telemetry.pushes.invalid)
  yield counter(`${prefix}_unknown_subscription_request_count`, telemetry.pushes.outdated)
  yield* telemetry.families()
}

function* runtimeFamilies({ config }: MeasuredParts, runtime: Readonly<Record<string, number>>): Generator<Family> {
  for (const [name, value] of Object.entries(runtime))
    yield /_(total|count|sum)$/.test(name) ? counter(name, value) : gauge(name, value)
  const { nodejs_eventloop_utilization: utilization } = runtime
  if (utilization === undefined) return
  // One thread does all the work for which Apache Kafka has these threads and pools.
  const idle = 1 - utilization
  const pool = 'kafka_server_kafkarequesthandlerpool'
  yield gauge('kafka_network_socketserver_networkprocessoravgidle_percent', idle)
  yield labelled('kafka_network_processor_idle_percent', 'gauge', 'networkProcessor', { 0: idle })
  yield gauge(`${pool}_requesthandleravgidle_percent`, idle)
  if (config.isBroker) yield gauge(`${pool}_brokerrequesthandleravgidle_percent`, idle)
  if (config.isController) yield gauge(`${pool}_controllerrequesthandleravgidle_percent`, idle)
}
