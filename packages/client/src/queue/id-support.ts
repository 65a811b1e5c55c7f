// Checks that every broker supports job ids, because any of them may become the leader of the queue. It may skip a
// broker that does not respond, because a leader without support rejects each command anyway (JOB_GUARD).
import {
  DescribeConfigsRequest,
  DescribeConfigsResponse,
  ExtensionTag,
  extensionField,
  hasExtension,
  JOB_ID_PARTITION
} from '@odradek/protocol'
import type { Cluster } from '../network/cluster.ts'
import { noJobIds } from './commands.ts'

const TIMEOUT_MS = 2000
/** A broker that does not respond is asked again after this time, so that it does not delay every call. */
const SILENT_MS = 60_000

interface Support {
  /** The broker need not be asked before this time. */
  readonly untilMs: number
  readonly isGuarded: boolean
}

const supportByClient = new WeakMap<Cluster, Map<number, Support>>()

/** `isGuarded` is true if every broker also rejects a command for a topic without delayed delivery. */
export async function requireJobIds(cluster: Cluster): Promise<{ readonly isGuarded: boolean }> {
  const { clock } = cluster.world
  const checked = supportByClient.get(cluster) ?? new Map<number, Support>()
  supportByClient.set(cluster, checked)

  const { nodes } = cluster.current.nodes.size > 0 ? cluster.current : await cluster.metadata([])
  const unchecked = [...nodes.keys()].filter((node) => (checked.get(node)?.untilMs ?? -Infinity) <= clock.monotonicMs())

  const checks = unchecked.map(async (node) => {
    const response = await askForSupport(cluster, node)
    if (response !== undefined && !hasExtension(response, ExtensionTag.JOB_IDS)) throw noJobIds(`broker ${node}`)
    checked.set(node, {
      untilMs: response === undefined ? clock.monotonicMs() + SILENT_MS : Infinity,
      isGuarded: response !== undefined && hasExtension(response, ExtensionTag.JOB_GUARD)
    })
  })
  await Promise.all(checks)
  return { isGuarded: [...nodes.keys()].every((node) => checked.get(node)?.isGuarded) }
}

/** True if the leader is unknown or silent, because a leader without support rejects a kept retry anyway. */
export async function mayStoreKeptRetries(cluster: Cluster, topic: string): Promise<boolean> {
  await cluster
    .within('work()', { timeoutMs: TIMEOUT_MS }, (signal) => cluster.metadata([topic], { signal }))
    .catch(() => {})
  const leader = cluster.findLeader(topic, JOB_ID_PARTITION)
  const response = leader && (await askForSupport(cluster, leader.nodeId))
  return response === undefined || hasExtension(response, ExtensionTag.KEPT_RETRIES)
}

/** Resolves to undefined if the broker does not respond. */
function askForSupport(cluster: Cluster, node: number) {
  const body = { resources: [], unknownTaggedFields: [extensionField(ExtensionTag.JOB_IDS)] }
  const asking = cluster.within('add()', { timeoutMs: TIMEOUT_MS }, (signal) =>
    cluster.attempt({ node }, DescribeConfigsRequest, DescribeConfigsResponse, body, { signal })
  )
  return asking.catch(() => undefined)
}
