// Finds the tables of a topology that can be compared with their topics, and the stores that have their keys.

import { connectedStores } from '../processor/task.ts'
import { hasChangelog } from '../processor/task-stores.ts'
import { supplierTraits } from '../processor/types.ts'
import { TableLineage } from '../topology/table-lineage.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'

export interface ComparedTable {
  readonly topic: string
  /** The table's own store. If it has none, the nearest stores of its `filter`, `mapValues` and `transformValues`. */
  readonly stores: readonly string[]
  readonly hasChangelog: boolean
  /** A processor of the application can write to one of the stores. */
  readonly isShared: boolean
}

/** By topic. */
export function findComparedTables(topology: TopologyBuilder): Map<string, ComparedTable> {
  const nodes = [...topology.nodes.values()]
  const lineage = new TableLineage(topology)
  const byTopic = new Map<string, string[]>()
  for (const { name } of connectedStores(topology, nodes)) {
    const { method, node } = lineage.derivation(name)
    // A store that is restored from its input logs no deletes, so a crash would repeat them downstream.
    if (method !== 'input' || topology.sourceChangelogs.has(name)) continue
    for (const topic of lineage.inputTopics(node)) byTopic.getOrInsert(topic, []).push(name)
  }

  const isShared = (store: string): boolean =>
    nodes.some(
      (node) =>
        node.kind === 'processor' &&
        node.stores.has(store) &&
        node !== lineage.writer(store) &&
        supplierTraits(node.supplier).role === 'processor'
    )
  return new Map(
    byTopic.entries().map(([topic, stores]) => {
      const isLogged = stores.some((name) => hasChangelog(topology, name))
      return [topic, { topic, stores, hasChangelog: isLogged, isShared: stores.some(isShared) }]
    })
  )
}
