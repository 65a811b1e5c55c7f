// The metrics that a console reads from a broker. Kafka's protocol has no request for them, so they are read-only entries of
// DescribeConfigs, with JSON as their value, that appear only when they are asked for by name. Apache Kafka ignores such names, which tells
// the console to measure by itself. The client needs DescribeConfigs on the cluster, and Describe on each topic and group that is counted
// or named.

import type { ConfigEntry } from '@odradek/config'
import type { MetadataImage, MetadataNode } from '@odradek/metadata'
import type { World } from '@odradek/world'
import { DESCRIBE, GROUP, TOPIC } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'
import type { StoreStatus, TieredStatus } from '../remote/remote-metrics.ts'
import type { Scrubber } from '../repair/scrubber.ts'
import type { History } from './history.ts'
import { HISTORY_KINDS } from './history.ts'
import { clusterOverview, listTopicPage } from './topic-counts.ts'

interface HistorySources {
  readonly world: Pick<World, 'clock'>
  readonly image: MetadataImage
  readonly metadata?: Pick<MetadataNode, 'quorumContact'>
  readonly history?: History
  readonly settingsObstacle?: string | undefined
  readonly scrubber?: Scrubber | undefined
  readonly remote?: { status(): TieredStatus[]; storeStatus(): StoreStatus } | undefined
}

/** The name of a figure and its argument, as in `odradek.figures.records:orders`. */
const METRIC_NAME = /^odradek\.figures\.(\w+)(?::(.*))?$/s
const METRICS_MAX = 4
/** The value of a setting has at most 32 KiB. */
const DAMAGED_MAX = 80
const BUSIEST_MAX = 50
/** Elections and the start of a broker hold up tiered storage for a shorter time. */
const HELD_UP_MS_MIN = 5000
const DEFAULT_CONFIG = 5
const STRING = 2

export function describeClusterMetrics(
  node: HistorySources,
  names: readonly string[],
  gate: Gate | undefined
): ConfigEntry[] {
  if (node.history === undefined) return []
  const wanted = names.filter((name) => METRIC_NAME.test(name)).slice(0, METRICS_MAX)
  return wanted.flatMap((name) => {
    const metric = readClusterMetric(node, name, gate)
    if (metric === undefined) return []
    const value = JSON.stringify(metric)
    return [
      {
        name,
        value,
        source: DEFAULT_CONFIG,
        synonyms: [],
        type: STRING,
        documentation: null,
        readOnly: true,
        isSensitive: false
      }
    ]
  })
}

/** The tiered partitions of a topic that this broker leads; without a topic, all its replicas that are held up or have lost records. */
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

function readClusterMetric(node: HistorySources, key: string, gate: Gate | undefined): object | undefined {
  const { history, image } = node
  const [, named, name]: readonly (string | undefined)[] = METRIC_NAME.exec(key) ?? []
  if (named === 'overview') return clusterOverview(image, gate)
  if (named === 'topics') return listTopicPage(image, gate, name ?? '')
  if (named === 'tiered') return tieredPartitions(node, name, gate)
  if (named === 'quorum') return node.metadata?.quorumContact
  if (named === 'store') return node.remote?.storeStatus() ?? {}
  if (named === 'inherited') return { obstacle: node.settingsObstacle }
  if (named === 'damage') return node.scrubber && damageReport(node.scrubber, gate)
  if (named === 'busiest')
    return [...(history?.rates() ?? [])]
      .filter(([topic]) => !topic.startsWith('__') && gate?.shows(DESCRIBE, TOPIC, topic) !== false)
      .sort(([, a], [, b]) => b - a)
      .slice(0, BUSIEST_MAX)
  const kind = HISTORY_KINDS.find((one) => one === named)
  if (
    kind === undefined ||
    (name !== undefined && gate?.shows(DESCRIBE, kind === 'lag' ? GROUP : TOPIC, name) === false)
  )
    return undefined
  const series = history?.read(kind, name)
  // JSON writes NaN as null.
  return (
    series && {
      ...series,
      values: series.values.map((value) => (value < 1000 ? Number(value.toPrecision(4)) : Math.round(value)))
    }
  )
}
