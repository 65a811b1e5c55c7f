// Finds the stores whose only copy is in a task's folder.
import { connectedStores } from '../processor/task.ts'
import { hasChangelog } from '../processor/task-stores.ts'
import type { DslStores } from '../state/state-store.ts'
import { isGenerated } from '../topology/explicit-names.ts'
import type { NodeGroup, TopologyBuilder } from '../topology/topology-builder.ts'

export function unloggedDiskStores(
  topology: TopologyBuilder,
  nodes: NodeGroup['nodes'],
  dslStores: DslStores | undefined
): string[] {
  return [...connectedStores(topology, nodes)]
    .map((store) => store.under(dslStores))
    .filter(
      ({ name, isPersistent, storeSupplier }) =>
        isPersistent && storeSupplier === undefined && !hasChangelog(topology, name)
    )
    .map(({ name }) => name)
}

/** The subtopology of each such store. A generated name is omitted, because it can pass to another operator. */
export function locateUnloggedStores(topology: TopologyBuilder, dslStores: DslStores | undefined): Map<string, number> {
  const located = topology
    .groups()
    .flatMap(({ id, nodes }) => unloggedDiskStores(topology, nodes, dslStores).map((name) => [name, id] as const))
  return new Map(located.filter(([name]) => !isGenerated(name)))
}
