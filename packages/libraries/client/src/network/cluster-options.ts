// Converts the common settings of all clients to the options of a Cluster.
import type { AdminSettings, ProducerSettings } from '@odradek/config'
import { ErrorCode } from '@odradek/protocol'
import type { World } from '@odradek/world'
import { KafkaError } from '../errors.ts'
import { clientSecurity, type SecuritySettings, type TypedSecurity } from '../security/security.ts'
import type { ClusterOptions } from './cluster.ts'

/** The settings of any client that the network code reads. */
export type NetworkSettings = Pick<
  AdminSettings,
  | 'bootstrap.servers'
  | 'bootstrap.resolve.timeout.ms'
  | 'metadata.cluster.check.enable'
  | 'client.dns.lookup'
  | 'client.id'
  | 'send.buffer.bytes'
  | 'receive.buffer.bytes'
  | 'request.timeout.ms'
  | 'retry.backoff.ms'
  | 'retry.backoff.max.ms'
  | 'reconnect.backoff.ms'
  | 'reconnect.backoff.max.ms'
  | 'socket.connection.setup.timeout.ms'
  | 'socket.connection.setup.timeout.max.ms'
  | 'connections.max.idle.ms'
  | 'metadata.max.age.ms'
  | 'metadata.recovery.strategy'
  | 'metadata.recovery.rebootstrap.trigger.ms'
  | 'metrics.num.samples'
  | 'metrics.sample.window.ms'
> &
  SecuritySettings &
  Partial<Pick<AdminSettings, 'bootstrap.controllers' | 'default.api.timeout.ms' | 'retries'>> &
  Partial<Pick<ProducerSettings, 'metadata.max.idle.ms'>>

/** What a Cluster needs to know about its client besides the settings. */
export interface ClusterIdentity extends TypedSecurity {
  readonly kind: 'producer' | 'consumer' | 'admin-client'
  /** Used when client.id is not given. */
  readonly clientId: string
  readonly kafka?: object
  /** The names of the explicitly set settings. */
  readonly given: ReadonlySet<string>
}

/** Java's defaults are not applied, because a fixed buffer size disables the kernel's auto-tuning. */
function socketBuffers(settings: NetworkSettings, given: ReadonlySet<string>): ClusterOptions['socketBuffers'] {
  const [sendBytes, receiveBytes] = (['send.buffer.bytes', 'receive.buffer.bytes'] as const).map((name) =>
    given.has(name) && settings[name] > 0 ? settings[name] : undefined
  )
  return sendBytes === undefined && receiveBytes === undefined ? undefined : { sendBytes, receiveBytes }
}

/** Throws INVALID_CONFIG for settings that contradict each other, before anything is opened. */
export function clusterOptions(world: World, settings: NetworkSettings, identity: ClusterIdentity): ClusterOptions {
  const controllers = settings['bootstrap.controllers'] ?? []
  if (controllers.length > 0 && settings['bootstrap.servers'].length > 0)
    throw new KafkaError(ErrorCode.INVALID_CONFIG, {
      message: 'Give bootstrap.servers or bootstrap.controllers, not both'
    })
  return {
    world,
    kind: identity.kind,
    kafka: identity.kafka,
    sensors: { samples: settings['metrics.num.samples'], windowMs: settings['metrics.sample.window.ms'] },
    brokers: controllers.length > 0 ? controllers : settings['bootstrap.servers'],
    usesCanonicalNames: settings['client.dns.lookup'] === 'resolve_canonical_bootstrap_servers_only',
    usesControllers: controllers.length > 0,
    clientId: settings['client.id'] || identity.clientId,
    security: clientSecurity(world, settings, identity.given, identity),
    socketBuffers: socketBuffers(settings, identity.given),
    requestTimeoutMs: settings['request.timeout.ms'],
    apiTimeoutMs: settings['default.api.timeout.ms'],
    retryBackoffMs: settings['retry.backoff.ms'],
    retryBackoffMaxMs: settings['retry.backoff.max.ms'],
    retries: settings.retries,
    reconnectBackoffMs: settings['reconnect.backoff.ms'],
    reconnectBackoffMaxMs: settings['reconnect.backoff.max.ms'],
    connectTimeoutMs: settings['socket.connection.setup.timeout.ms'],
    connectTimeoutMaxMs: settings['socket.connection.setup.timeout.max.ms'],
    idleMs: settings['connections.max.idle.ms'],
    metadataMaxAgeMs: settings['metadata.max.age.ms'],
    topicIdleMs: settings['metadata.max.idle.ms'],
    rebootstrapTriggerMs: settings['metadata.recovery.rebootstrap.trigger.ms'],
    resolveTimeoutMs: settings['bootstrap.resolve.timeout.ms'],
    checksCluster: settings['metadata.cluster.check.enable'],
    rebootstraps: settings['metadata.recovery.strategy'].toLowerCase() !== 'none'
  }
}
