// Checks that every broker supports job ids, groups or batches, because any of them may become the leader of the queue.
// It skips a broker that does not respond, so that a broker's outage does not stop the queue.

import type { Cluster } from '@odradek/client/internal'
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  hasExtension
} from '@odradek/protocol'
import { noJobIds } from './commands.ts'
import { noJobBatches, noJobOrder } from './order/options.ts'

const TIMEOUT_MS = 2000
/** A broker that does not respond is asked again after this time, so that it does not delay every call. */
const SILENT_MS = 60_000

interface Feature {
  readonly tag: ExtensionTag
  readonly refuse: (broker: string) => Error
  /** For each broker, the time before which it need not be asked. */
  readonly checksByClient: WeakMap<Cluster, Map<number, number>>
}

const IDS: Feature = { tag: ExtensionTag.JOB_IDS, refuse: noJobIds, checksByClient: new WeakMap() }
const ORDER: Feature = { tag: ExtensionTag.JOB_ORDER, refuse: noJobOrder, checksByClient: new WeakMap() }
const BATCHES: Feature = { tag: ExtensionTag.JOB_BATCHES, refuse: noJobBatches, checksByClient: new WeakMap() }

export const requireJobBatches = (cluster: Cluster): Promise<void> => requireFeature(cluster, BATCHES)
export const requireJobIds = (cluster: Cluster): Promise<void> => requireFeature(cluster, IDS)
export const requireJobOrder = (cluster: Cluster): Promise<void> => requireFeature(cluster, ORDER)

async function requireFeature(cluster: Cluster, { tag, refuse, checksByClient }: Feature): Promise<void> {
  const { clock } = cluster.world
  const checked = checksByClient.getOrInsert(cluster, new Map())

  const { nodes } = cluster.current.nodes.size > 0 ? cluster.current : await cluster.metadata([])
  const unchecked = [...nodes.keys()].filter((node) => (checked.get(node) ?? -Infinity) <= clock.monotonicMs())

  const checks = unchecked.map(async (node) => {
    const response = await askForSupport(cluster, node)
    if (response !== undefined && !hasExtension(response, tag)) throw refuse(`broker ${node}`)
    checked.set(node, response === undefined ? clock.monotonicMs() + SILENT_MS : Infinity)
  })
  await Promise.all(checks)
}

/** Resolves to undefined if the broker does not respond. */
function askForSupport(cluster: Cluster, node: number) {
  const body = { resources: [], unknownTaggedFields: [extensionField(ExtensionTag.JOB_IDS)] }
  const asking = cluster.within('add()', { timeoutMs: TIMEOUT_MS }, (signal) =>
    cluster.attempt({ node }, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
  )
  return asking.catch(() => undefined)
}
