// Decides whether a replica syncs its records before it acknowledges them. Replication protects against a power loss
// only if it reaches another machine, and the containers of one kernel are one machine.
// A broker publishes its kernel in its incarnation id.
import { isLocalOnly } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { type BrokerRegistration, type MetadataImage, readIncarnation } from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import type { LogConfig } from '@odradek/storage'
import type { World } from '@odradek/world'

export interface DurabilityContext {
  readonly world: Pick<World, 'hasDisposableData'>
  readonly config: BrokerConfig
}

/** Returns the durability of all of the broker's partitions, or undefined if each one's ISR decides. */
export function findFixedDurability({ world, config }: DurabilityContext): LogConfig['durability'] | undefined {
  const explicit = config.get('odradek.durability') as LogConfig['durability'] | null
  return explicit ?? (world.hasDisposableData ? 'page-cache' : undefined)
}

/** Unless both kernels are known, nodes share a machine if the other brokers reach them at one host. */
function isSameMachine(config: BrokerConfig, nodes: readonly [BrokerRegistration, BrokerRegistration]): boolean {
  const kernels = nodes.map((node) => readIncarnation(node).kernel)
  if (!kernels.includes(undefined)) return kernels[0] === kernels[1]

  const [first, second] = nodes.map(({ id, listeners }) => {
    const host = listeners.get(config.interBrokerListenerName)?.host
    if (host === undefined) return id
    return isLocalOnly(host) ? 'localhost' : host.toLowerCase()
  })
  return first === second
}

/**
 * The deciding replica counts as in sync. So it catches up without syncs on another machine than the ISR, and has synced
 * its records when it joins on the same machine. An unregistered broker protects nothing.
 */
export function chooseDurability(
  { world, config }: DurabilityContext,
  { brokers }: Pick<MetadataImage, 'brokers'>,
  isr: readonly number[],
  replicaId = config.nodeId
): LogConfig['durability'] {
  const fixed = findFixedDurability({ world, config })
  if (fixed !== undefined) return fixed

  // The cores of a node share its machine.
  const nodes = [...new Set([replicaId, ...isr].map(machineId))].flatMap((id) => brokers.get(id) ?? [])
  const isSpread = nodes.some((node, at) => nodes.slice(0, at).some((other) => !isSameMachine(config, [node, other])))
  return isSpread ? 'page-cache' : 'sync'
}
