// The figures that a console reads from a broker. Kafka's protocol has no request for them, so they are read-only entries of
// DescribeConfigs, with JSON as their value, that appear only when they are asked for by name. Apache Kafka ignores such names, which tells
// the console to measure by itself. The client needs DescribeConfigs on the cluster, and Describe on each topic and group that is counted
// or named.
import type { ConfigEntry } from '@odradek/config'
import { DESCRIBE, GROUP, TOPIC } from '../access/access.ts'
import type { Gate } from '../access/gate.ts'
import type { NodeContext } from '../node-context.ts'
import { HISTORY_KINDS } from './history.ts'

const OVERVIEW = 'odradek.figures.overview'
/** `odradek.figures.records`, or for one topic `odradek.figures.records:orders`. */
const SERIES = /^odradek\.figures\.(\w+)(?::(.*))?$/s
const FIGURES_MAX = 8
const [DEFAULT_CONFIG, STRING] = [5, 2]

export function describeFigures(node: NodeContext, names: readonly string[], gate: Gate | undefined): ConfigEntry[] {
  if (node.history === undefined) return []
  const wanted = names.filter((name) => SERIES.test(name)).slice(0, FIGURES_MAX)
  return wanted.flatMap((name) => {
    const figure = name === OVERVIEW ? overviewOf(node, gate) : seriesOf(node, name, gate)
    if (figure === undefined) return []
    const value = JSON.stringify(figure)
    return [{ name, value, source: DEFAULT_CONFIG, synonyms: [], type: STRING, documentation: null, readOnly: true, isSensitive: false }]
  })
}

function seriesOf({ history }: NodeContext, key: string, gate: Gate | undefined): object | undefined {
  const [, named, name]: readonly (string | undefined)[] = SERIES.exec(key) ?? []
  const kind = HISTORY_KINDS.find((one) => one === named)
  if (kind === undefined || (name !== undefined && gate?.shows(DESCRIBE, kind === 'lag' ? GROUP : TOPIC, name) === false)) return undefined
  const series = history?.read(kind, name)
  // JSON writes NaN as null.
  return series && { ...series, values: series.values.map((value) => (value < 1000 ? Number(value.toPrecision(4)) : Math.round(value))) }
}

/** The counts of a console's first page, for which a client would otherwise have to read the metadata of every partition. */
function overviewOf({ image }: NodeContext, gate: Gate | undefined): object {
  const [leaders, replicas] = [new Map<number, number>(), new Map<number, number>()]
  let [topics, internalTopics, partitions, isHealthy] = [0, 0, 0, true]
  for (const topic of image.topicsById.values()) {
    if (gate?.shows(DESCRIBE, TOPIC, topic.name) === false) continue
    topics++
    if (topic.name.startsWith('__')) internalTopics++
    for (const [, { leader, replicas: holders, isr }] of topic.partitions.entries()) {
      partitions++
      leaders.set(leader, (leaders.get(leader) ?? 0) + 1)
      for (const id of holders) replicas.set(id, (replicas.get(id) ?? 0) + 1)
      isHealthy &&= isr.length === holders.length
    }
  }
  isHealthy &&= leaders.keys().every((id) => image.brokers.get(id)?.fenced === false)
  return { topics, internalTopics, partitions, leaders: [...leaders], replicas: [...replicas], isHealthy }
}
