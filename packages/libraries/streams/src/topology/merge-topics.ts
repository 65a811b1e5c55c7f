// Removes the repartition topics after a `merge` that the partition counts make needless. An application that is right
// without one may be unable to add it: a streams group rejects any change, and Create may be denied.
import type { TopologyBuilder } from './topology-builder.ts'

interface PartitionCounts {
  exists(topic: string): boolean
  /** The present or planned count. Names are without the application id. */
  count(topic: string): number | undefined
}

export function removeNeedlessMergeTopics(topology: TopologyBuilder, partitions: PartitionCounts): void {
  for (const [topic, { filterName, isKeyed }] of [...topology.mergeTopics]) {
    const counts = new Set<number | undefined>()
    const upstream = new Set([filterName])
    for (const name of upstream) {
      const node = topology.nodes.get(name)
      for (const parent of node?.parents ?? []) upstream.add(parent)
      if (node?.kind !== 'source') continue
      if (node.pattern !== undefined) counts.add(undefined)
      for (const each of node.topics) counts.add(partitions.count(each))
    }

    const isNeedless = counts.size === 1 && (counts.has(1) || (isKeyed && !counts.has(undefined)))
    if (isNeedless && !partitions.exists(topic)) topology.removeMergeTopic(topic)
  }
}
