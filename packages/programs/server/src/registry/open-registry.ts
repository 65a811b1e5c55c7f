import { Kafka, type KafkaOptions } from '@odradek/client'
import { Registry, type RegistryOptions } from '@odradek/registry-server'
import { createNodeWorld } from '@odradek/world/node'

export interface OpenOptions extends Omit<RegistryOptions, 'kafka' | 'world'> {
  readonly brokers: string
  /** Settings for the registry's Kafka clients. */
  readonly settings?: Readonly<Record<string, string>>
}

/** Opens a registry with dedicated Kafka clients, which `close` also closes. */
export function openRegistry(options: OpenOptions): Pick<Registry, 'handle' | 'load' | 'close'> & { kafka: Kafka } {
  // No client logging: being fenced by another instance is normal, and other failures appear in the responses.
  const logger = { isEnabled: () => false, log: () => {} }
  const { brokers, settings } = options
  const world = createNodeWorld({ logger, onHalt: () => {}, ignoresFakeTimers: true, isService: true })
  const kafka = new Kafka({ 'client.id': 'schema-registry', ...settings, brokers, world } as KafkaOptions)
  const registry = new Registry({
    ...options,
    kafka,
    world: createNodeWorld({ logLevel: 'WARN', ignoresFakeTimers: true })
  })
  return {
    kafka,
    handle: (request, rights) => registry.handle(request, rights),
    load: () => registry.load(),
    close: () => registry.close().then(() => kafka.close())
  }
}
