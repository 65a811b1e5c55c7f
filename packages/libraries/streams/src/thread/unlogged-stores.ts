// Finds the stores whose only copy is local, and matches them with the state directory at startup.
import { connectedStores } from '../processor/task.ts'
import { hasChangelog, storeChangelogTopic } from '../processor/task-stores.ts'
import type { ReadOptions } from '../runtime/options.ts'
import type { StateFolder } from '../state/disk/state-folder.ts'
import type { DslStores } from '../state/state-store.ts'
import {
  classifyUnloggedData,
  type DurableStore,
  describeUnusedData,
  isLossAccepted,
  loggingEnabled,
  type UnloggedData
} from '../state/unlogged-data.ts'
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

/**
 * The subtopology of each unlogged disk store. Stores with generated names are omitted, because such a name can move to
 * another operator.
 */
function locateUnloggedStores(topology: TopologyBuilder, dslStores: DslStores | undefined): Map<string, number> {
  const located = topology
    .groups()
    .flatMap(({ id, nodes }) => unloggedDiskStores(topology, nodes, dslStores).map((name) => [name, id] as const))
  return new Map(located.filter(([name]) => !isGenerated(name)))
}

interface StartupHost {
  readonly topology: TopologyBuilder
  readonly options: ReadOptions
  readonly folder: StateFolder
  /** The existing topics, before this instance creates any. */
  readonly topics: ReadonlySet<string>
  warn(message: string): void
}

/** Changes nothing, so it runs before the upgrade check. */
export function rejectEnabledLogging(host: StartupHost): void {
  const stores = durableStores(host)
  const refused = host.folder
    .unloggedData()
    .filter((data) => classifyUnloggedData(data, stores.get(data.name)) === 'logging-enabled')
    .map(({ name }) => name)
    .filter((name) => !isLossAccepted(name, host.options.acceptStateLoss))
  if (refused.length > 0) throw loggingEnabled(refused)
}

/** Moves data to its current tasks. What remains unused is deleted if the user accepts that, and reported otherwise. */
export async function reconcileUnloggedData(host: StartupHost): Promise<void> {
  const { topology, options, folder } = host
  await folder.moveStores(locateUnloggedStores(topology, options.dslStores))

  const stores = durableStores(host)
  const unused: UnloggedData[] = []
  for (const data of folder.unloggedData()) {
    if (classifyUnloggedData(data, stores.get(data.name)) === 'used') continue
    if (isLossAccepted(data.name, options.acceptStateLoss)) await folder.deleteStore(data)
    else unused.push(data)
  }
  if (unused.length > 0) host.warn(describeUnusedData(unused))
}

function durableStores({ topology, options, topics }: StartupHost): Map<string, DurableStore> {
  const stores = new Map<string, DurableStore>()
  for (const { id: subtopology, nodes } of topology.groups()) {
    for (const builder of connectedStores(topology, nodes)) {
      const { name, isPersistent, storeSupplier } = builder.under(options.dslStores)
      const isCustom = storeSupplier !== undefined
      if (!isPersistent && !isCustom) continue

      const topic = storeChangelogTopic(topology, options.settings['application.id'], name)
      const changelog = topics.has(topic) ? 'existing' : 'new'
      stores.set(name, { subtopology, isCustom, changelog: hasChangelog(topology, name) ? changelog : 'none' })
    }
  }
  return stores
}
