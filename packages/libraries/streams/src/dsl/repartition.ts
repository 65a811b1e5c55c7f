// An internal topic between two subtopologies.

import { processingFailed } from '../errors.ts'
import type { RecordContext } from '../processor/record.ts'
import { dropNullKeys } from '../processor/stream-functions.ts'
import type { TimestampExtractor } from '../processor/types.ts'
import { GraphNode, type LogicalGraph, type Repartition } from './graph.ts'

const SUFFIX = '-repartition'

/** Advances the counter for generated names by three, even when the names are given, as Java does. */
export function describeRepartition(
  graph: LogicalGraph,
  prefix: string,
  options: Pick<Repartition, 'key' | 'value' | 'partitioner' | 'partitions' | 'isMergeable' | 'advice'>
): Repartition {
  const topic = prefix.endsWith(SUFFIX) ? prefix : prefix + SUFFIX
  const sink = graph.nextName('KSTREAM-SINK-')
  const filter = graph.nextName('KSTREAM-FILTER-')
  const source = graph.nextName('KSTREAM-SOURCE-')
  const isGenerated = /^KSTREAM.*-[0-9]{10}$/.test(prefix)
  const names = isGenerated
    ? { sinkName: sink, filterName: filter, sourceName: source }
    : { sinkName: `${topic}-sink`, filterName: `${topic}-filter`, sourceName: `${topic}-source` }
  return { topic, ...names, ...options }
}

export function repartitionNode(repartition: Repartition): GraphNode {
  const { topic, sinkName, sourceName, filterName, key, value, partitioner, partitions, advice } = repartition
  return new GraphNode(
    sourceName,
    'nothing',
    (topology, parents, { traits }) => {
      topology.addInternalTopic(topic, { partitions })
      topology.addProcessor(
        filterName,
        dropNullKeys(() => traits.dropsNullKeys === true),
        parents
      )
      topology.addSink({ name: sinkName, topic, key, value, partitioner, advice, parents: [filterName] })
      topology.addSource({ name: sourceName, topics: [topic], key, value, timestampExtractor: failOnInvalidTimestamp })
    },
    { repartition }
  )
}

/** Uses the timestamp of the record; a record without one is an error. */
export const failOnInvalidTimestamp: TimestampExtractor = (record) => {
  if (record.timestamp < 0)
    throw processingFailed(
      `${describeRecord(record)} has no valid timestamp (${record.timestamp}): set a timestampExtractor`
    )
  return record.timestamp
}

export function describeRecord({ topic, partition, offset }: RecordContext): string {
  return `${topic}-${partition} at offset ${offset}`
}
