// The limits of a node for connections and memory: Kafka's settings, and limits of Odradek where Kafka has none by
// default.

import { DESCRIPTOR_SHARES, isLoopback, REQUESTS, RESPONSES } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import type { ConnectionLimits, ListenerLimits } from '@odradek/transport'

const CONNECTIONS_MAX = 10_000
/** Many clients share one address behind a NAT, but some connections must remain for others. */
const ONE_ADDRESS_SHARE = 0.8
const INT_MAX = 2147483647
const LOG_FILES_MAX = 32_768
/** For a system that does not report its limit of open files, and for a node that shares its process. */
const LOG_FILES_WITHOUT_LIMIT = 512
/** The assumed memory when that of the machine is unknown; requests and responses get shares of it. */
const MEMORY_BYTES = 2 * 1024 ** 3

/** `openFilesMax`: the number of files and sockets that the process may open, if it is known. */
export function connectionLimitsFrom(
  config: BrokerConfig,
  openFilesMax = Number.POSITIVE_INFINITY
): Omit<ConnectionLimits, 'perIpOverrides'> {
  const perIpSet = config.get('max.connections.per.ip')
  const connectionsMax = connectionsMaxFrom(config, openFilesMax)
  return {
    connectionsMax,
    connectionsPerIpMax: perIpSet === INT_MAX ? Math.ceil(connectionsMax * ONE_ADDRESS_SHARE) : perIpSet,
    isPerIpExempt: perIpSet === INT_MAX ? isLoopback : () => false,
    creationRate: toRate(config.get('max.connection.creation.rate')),
    // Kafka measures a new rate as if it had been idle for all windows but one.
    burstSeconds: Math.max(1, config.get('quota.window.num') - 1) * config.get('quota.window.size.seconds'),
    listener: (listenerName) => listenerLimitsFrom(config, listenerName)
  }
}

function connectionsMaxFrom(config: BrokerConfig, openFilesMax: number): number {
  const maxSet = config.get('max.connections')
  if (maxSet !== INT_MAX) return maxSet
  return Math.min(CONNECTIONS_MAX, Math.floor(openFilesMax * DESCRIPTOR_SHARES.connections))
}

const toRate = (setting: number): number => (setting === INT_MAX ? Number.POSITIVE_INFINITY : setting)

/**
 * The number of idle log files that stay open: the logs' share of the file descriptors, plus the unused part of the
 * connections' share. Files in use are not included.
 */
export function openLogFilesFrom(config: BrokerConfig, openFilesMax: number | undefined): number {
  if (openFilesMax === undefined) return LOG_FILES_WITHOUT_LIMIT

  const spare = openFilesMax * DESCRIPTOR_SHARES.connections - connectionsMaxFrom(config, openFilesMax)
  return Math.min(LOG_FILES_MAX, Math.floor(openFilesMax * DESCRIPTOR_SHARES.logFiles) + Math.max(0, Math.floor(spare)))
}

function listenerLimitsFrom(config: BrokerConfig, listenerName: string): ListenerLimits {
  return {
    connectionsMax: config.getForListener(listenerName, 'max.connections'),
    creationRate: toRate(config.getForListener(listenerName, 'max.connection.creation.rate')),
    isProtected: listenerName === config.interBrokerListenerName && config.brokerListeners.length > 1
  }
}

/**
 * The memory budget for requests in progress: `queued.max.request.bytes`, or 32 MiB if the machine has enough memory.
 */
export function requestMemoryFrom(config: BrokerConfig, memoryBytes = MEMORY_BYTES): number {
  const bytes = config.get('queued.max.request.bytes')
  return bytes > 0 ? bytes : Math.min(REQUESTS.bytesMax, Math.floor(memoryBytes * REQUESTS.machineShare))
}

/** Bytes of responses that peers have not read yet. */
export function responseMemoryFrom(memoryBytes = MEMORY_BYTES): number {
  return Math.min(RESPONSES.bytesMax, Math.floor(memoryBytes * RESPONSES.machineShare))
}
