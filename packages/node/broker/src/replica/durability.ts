// Decides whether a partition's replicas sync their records before they acknowledge them. Replication protects against
// a power loss only if it reaches another machine. Each replica decides from the metadata, so they all agree.
import { isLocalOnly } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { MetadataImage, PartitionRegistration } from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import type { LogConfig } from '@odradek/storage'

/** A replica that a reassignment is still adding protects nothing yet, and neither does an unregistered broker. */
export function chooseDurability(
  config: BrokerConfig,
  { brokers }: Pick<MetadataImage, 'brokers'>,
  { replicas, addingReplicas }: Pick<PartitionRegistration, 'replicas' | 'addingReplicas'>
): LogConfig['durability'] {
  if (config.isSet('odradek.durability') || !config.get('odradek.single.machine.sync.enable')) {
    return config.get('odradek.durability') as LogConfig['durability']
  }

  // The cores of a node share its machine, and so do nodes that reach each other at one host.
  const machines = new Set<string | number>()
  for (const id of replicas) {
    const node = brokers.get(machineId(id))
    if (node === undefined || addingReplicas.includes(id)) continue
    const host = node.listeners.get(config.interBrokerListenerName)?.host
    if (host === undefined) machines.add(node.id)
    else machines.add(isLocalOnly(host) ? 'localhost' : host.toLowerCase())
  }
  return machines.size > 1 ? 'page-cache' : 'sync'
}
