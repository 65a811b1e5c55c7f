// The metrics that a console reads from a broker. Kafka's protocol has no request for them, so they are read-only
// entries of DescribeConfigs, with JSON as their value, that appear only when they are asked for by name. Apache Kafka
// ignores such names, which tells the console to measure by itself. The client needs DescribeConfigs on the cluster,
// and Describe on each topic and group that is counted or named.

import { VERSION } from '@odradek/base'
import type { ConfigEntry } from '@odradek/config'
import type { MetadataImage, MetadataNode } from '@odradek/metadata'
import {
  ClusterMetric,
  type ExpiringCertificate,
  type ExtensionsReport,
  listOwnExtensions,
  METRIC_ENTRY_PREFIX
} from '@odradek/protocol'
import type { Steps, World } from '@odradek/world'
import { DESCRIBE, GROUP, TOPIC } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'
import type { Authentication } from '../authentication/authentication.ts'
import type { StoreStatus, TieredStatus } from '../remote/remote-metrics.ts'
import type { Scrubber } from '../repair/scrubber.ts'
import type { History } from './history.ts'
import { HISTORY_KINDS } from './history.ts'
import { clusterOverview, listTopicPage } from './topic-counts.ts'

interface HistorySources {
  readonly world: Pick<World, 'clock'>
  readonly image: MetadataImage
  readonly metadata?: Pick<MetadataNode, 'quorumContact'>
  readonly authentication?: Authentication
  readonly history?: History
  readonly settingsObstacle?: string | undefined
  readonly scrubber?: Scrubber | undefined
  readonly isolation?: { readonly links: { readonly unreachable: readonly number[] } } | undefined
  readonly remote?: { status(): TieredStatus[]; storeStatus(): StoreStatus } | undefined
}

const METRICS_MAX = 4
/** The value of a setting has at most 32 KiB. */
const DAMAGED_MAX = 80
const BUSIEST_MAX = 50
/** Shorter stalls of tiered storage are not reported, because elections and broker startup cause them. */
const HELD_UP_MS_MIN = 5000
const DEFAULT_CONFIG = 5
const STRING = 2

export function* describeClusterMetrics(
  node: HistorySources,
  names: readonly string[],
  gate: Gate | undefined
): Steps<ConfigEntry[]> {
  if (node.history === undefined) return []
  const wanted = names.filter((name) => name.startsWith(METRIC_ENTRY_PREFIX)).slice(0, METRICS_MAX)
  const entries: ConfigEntry[] = []
  for (const name of wanted) {
    const metric = yield* readClusterMetric(node, name, gate)
    if (metric !== undefined) entries.push(reportEntry(name, JSON.stringify(metric)))
  }
  return entries
}

/** An entry of DescribeConfigs that is not a setting. */
export function reportEntry(name: string, value: string): ConfigEntry {
  return {
    name,
    value,
    source: DEFAULT_CONFIG,
    synonyms: [],
    type: STRING,
    documentation: null,
    readOnly: true,
    isSensitive: false
  }
}

/**
 * Returns the tiered partitions of `topic` that this broker leads. Without a topic, returns all local replicas that are
 * stalled or have lost records.
 */
function tieredPartitions({ world, remote }: HistorySources, topic: string | undefined, gate: Gate | undefined) {
  const latestSinceMs = world.clock.now() - HELD_UP_MS_MIN
  return (remote?.status() ?? [])
    .map((status) =>
      status.heldUp && status.heldUp.sinceMs > latestSinceMs ? { ...status, heldUp: undefined } : status
    )
    .filter((status) =>
      topic === undefined
        ? status.heldUp !== undefined || status.lost.length > 0
        : status.isLeader && status.topic === topic
    )
    .filter((status) => gate?.shows(DESCRIBE, TOPIC, status.topic) !== false)
}

function damageReport({ request, served, repairs }: Scrubber, gate: Gate | undefined): object {
  const shown = repairs.damaged.filter(({ topic }) => gate?.shows(DESCRIBE, TOPIC, topic) !== false)
  return { request, served, damaged: shown.slice(0, DAMAGED_MAX) }
}

/** Undefined for a metric that this broker does not have, or that the client may not see. */
function* readClusterMetric(
  node: HistorySources,
  entryName: string,
  gate: Gate | undefined
): Steps<object | undefined> {
  const [metric, ...rest] = entryName.slice(METRIC_ENTRY_PREFIX.length).split(':')
  const argument = rest.length === 0 ? undefined : rest.join(':')

  switch (metric) {
    case ClusterMetric.EXTENSIONS:
      return { version: VERSION, extensions: listOwnExtensions() } satisfies ExtensionsReport
    case ClusterMetric.OVERVIEW:
      return yield* clusterOverview(node.image, gate)
    case ClusterMetric.TOPICS:
      return listTopicPage(node.image, gate, argument ?? '')
    case ClusterMetric.TIERED:
      return tieredPartitions(node, argument, gate)
    case ClusterMetric.QUORUM:
      return node.metadata?.quorumContact
    case ClusterMetric.LINKS:
      return { unreachable: node.isolation?.links.unreachable ?? [] }
    case ClusterMetric.STORE:
      return node.remote?.storeStatus() ?? {}
    case ClusterMetric.INHERITED:
      return { obstacle: node.settingsObstacle }
    case ClusterMetric.DAMAGE:
      return node.scrubber && damageReport(node.scrubber, gate)
    case ClusterMetric.CERTIFICATES:
      return expiringCertificates(node)
    case ClusterMetric.SERVICES:
      return node.authentication?.listeners.services.open
    case ClusterMetric.BUSIEST:
      return busiestTopics(node, gate)
    default:
      return readSeries(node, { metric, argument }, gate)
  }
}

function expiringCertificates({ authentication }: HistorySources): ExpiringCertificate[] {
  return [...(authentication?.listeners.certificates ?? [])].flatMap(([listener, { expiring }]) => {
    if (expiring === undefined) return []
    const { subject, isAuthority, expiresAtMs } = expiring
    return [{ listener, subject, isAuthority, expiresAtMs }]
  })
}

function busiestTopics({ history }: HistorySources, gate: Gate | undefined): object {
  return [...(history?.rates() ?? [])]
    .filter(([topic]) => !topic.startsWith('__') && gate?.shows(DESCRIBE, TOPIC, topic) !== false)
    .sort(([, a], [, b]) => b - a)
    .slice(0, BUSIEST_MAX)
}

/** A day of one metric. The argument is a group for the lag, and otherwise a topic. */
function readSeries(
  { history }: HistorySources,
  { metric, argument }: { metric: string; argument: string | undefined },
  gate: Gate | undefined
): object | undefined {
  const kind = HISTORY_KINDS.find((one) => one === metric)
  const resourceType = kind === ClusterMetric.LAG ? GROUP : TOPIC
  const isHidden = argument !== undefined && gate?.shows(DESCRIBE, resourceType, argument) === false
  if (kind === undefined || isHidden) return undefined

  const series = history?.read(kind, argument)
  // JSON writes NaN as null.
  const rounded = (value: number) => (value < 1000 ? Number(value.toPrecision(4)) : Math.round(value))
  return series && { ...series, values: series.values.map(rounded) }
}
