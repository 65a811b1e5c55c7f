// Decides whether a replica syncs its records before it acknowledges them. Replication protects against a power loss
// only if it reaches another machine, and the containers of one kernel are one machine.
//
// A broker publishes its kernel in its incarnation id, which every controller stores unchanged, including those of
// Apache Kafka. Such an id is a UUID of version 8: 60 random bits, and then 64 bits of the kernel's hash. The random
// ids of other brokers have version 4.
import { hash } from 'node:crypto'
import { isLocalOnly, randomUuid, type Uuid } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { BrokerRegistration, MetadataImage } from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import { ExtensionValue } from '@odradek/protocol'
import type { LogConfig } from '@odradek/storage'
import type { World } from '@odradek/world'

const VERSION_AT = 6
const KERNEL_AT = 8

export interface DurabilityContext {
  readonly world: Pick<World, 'hasDisposableData'>
  readonly config: BrokerConfig
}

export function createIncarnationId({ random, kernelId }: Pick<World, 'random' | 'kernelId'>): Uuid {
  const id = randomUuid((size) => random.bytes(size))
  if (kernelId === undefined) return id

  const bytes = Buffer.from(id, 'base64url')
  bytes[VERSION_AT] = (bytes[VERSION_AT] & 0x0f) | (ExtensionValue.INCARNATION_WITH_KERNEL << 4)
  hash('sha256', kernelId, 'buffer').copy(bytes, KERNEL_AT)
  return bytes.toString('base64url')
}

function readKernel({ incarnationId }: BrokerRegistration): string | undefined {
  const bytes = Buffer.from(incarnationId, 'base64url')
  return bytes[VERSION_AT] >> 4 === ExtensionValue.INCARNATION_WITH_KERNEL
    ? bytes.toString('hex', KERNEL_AT)
    : undefined
}

/** Unless both kernels are known, nodes share a machine if the other brokers reach them at one host. */
function isSameMachine(config: BrokerConfig, nodes: readonly [BrokerRegistration, BrokerRegistration]): boolean {
  const kernels = nodes.map(readKernel)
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
  const explicit = config.get('odradek.durability') as LogConfig['durability'] | null
  if (explicit !== null) return explicit
  if (world.hasDisposableData) return 'page-cache'

  // The cores of a node share its machine.
  const nodes = [...new Set([replicaId, ...isr].map(machineId))].flatMap((id) => brokers.get(id) ?? [])
  const isSpread = nodes.some((node, at) => nodes.slice(0, at).some((other) => !isSameMachine(config, [node, other])))
  return isSpread ? 'page-cache' : 'sync'
}
