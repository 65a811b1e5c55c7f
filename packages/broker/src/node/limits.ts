// The limits of a node for connections and memory: Kafka's settings, and limits of Odradek where Kafka has none by
// default.

import { DESCRIPTOR_SHARES, isLoopback, REQUESTS, RESPONSES } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { ConnectionLimits, ListenerLimits } from '@odradek/transport'

const CONNECTIONS_MAX = 10_000
/** Many clients share one address behind a NAT, but some connections must remain for others. */
const ONE_ADDRESS_SHARE = 0.8
/** New connections per second and listener. */
const CREATION_RATE = 200
const CREATION_RATE_PER_IP = 100
const INT_MAX = 2147483647
const LOG_FILES_MAX = 512
/** The assumed memory when that of the machine is unknown; requests and responses get shares of it. */
const MEMORY_BYTES = 2 * 1024 ** 3

/** `openFilesMax`: the number of files and sockets that the process may open, if it is known. */
export function connectionLimitsFrom(
  config: BrokerConfig,
  openFilesMax = Number.POSITIVE_INFINITY
): Omit<ConnectionLimits, 'perIpOverrides'> {
  const perIpSet = config.get('max.connections.per.ip')
  const maxSet = config.get('max.connections')
  const rateSet = config.get('max.connection.creation.rate')
  const connectionsMax =
    maxSet === INT_MAX ? Math.min(CONNECTIONS_MAX, Math.floor(openFilesMax * DESCRIPTOR_SHARES.connections)) : maxSet
  return {
    connectionsMax,
    connectionsPerIpMax: perIpSet === INT_MAX ? Math.ceil(connectionsMax * ONE_ADDRESS_SHARE) : perIpSet,
    isPerIpExempt: perIpSet === INT_MAX ? isLoopback : () => false,
    creationRate: rateSet === INT_MAX ? Number.POSITIVE_INFINITY : rateSet,
    creationRatePerIp: CREATION_RATE_PER_IP,
    // Kafka measures a new rate as if it had been idle for all windows but one.
    burstSeconds: Math.max(1, config.get('quota.window.num') - 1) * config.get('quota.window.size.seconds'),
    listener: (listenerName) => listenerLimitsFrom(config, listenerName)
  }
}

/** The number of log files that stay open for their next use. Files in use are not included. */
export function openLogFilesFrom(openFilesMax = Number.POSITIVE_INFINITY): number {
  return Math.min(LOG_FILES_MAX, Math.floor(openFilesMax * DESCRIPTOR_SHARES.logFiles))
}

function listenerLimitsFrom(config: BrokerConfig, listenerName: string): ListenerLimits {
  const rate = config.getForListener(listenerName, 'max.connection.creation.rate')
  return {
    connectionsMax: config.getForListener(listenerName, 'max.connections'),
    creationRate: rate === INT_MAX ? CREATION_RATE : rate,
    isProtected: listenerName === config.interBrokerListenerName && config.brokerListeners.length > 1
  }
}

/**
 * Bytes that requests may take until they are answered: queued.max.request.bytes, or 32 MiB where the memory allows it.
 */
export function requestMemoryFrom(config: BrokerConfig, memoryBytes = MEMORY_BYTES): number {
  const bytes = config.get('queued.max.request.bytes')
  return bytes > 0 ? bytes : Math.min(REQUESTS.bytesMax, Math.floor(memoryBytes * REQUESTS.machineShare))
}

/** Bytes of responses that peers have not read yet. */
export function responseMemoryFrom(memoryBytes = MEMORY_BYTES): number {
  return Math.min(RESPONSES.bytesMax, Math.floor(memoryBytes * RESPONSES.machineShare))
}
