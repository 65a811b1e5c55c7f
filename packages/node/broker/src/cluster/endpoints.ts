// The address of a broker for a client: its advertised endpoint for the client's listener.
import type { MetadataImage } from '@odradek/metadata'
import {
  type BrokerRegistration,
  DIRECTORY_UNASSIGNED,
  hasOnlineDirectory,
  type PartitionRegistration,
  replicaDirectory
} from '@odradek/metadata'
import { machineId } from '@odradek/placement'
import type { RequestContext } from '../request/handler.ts'

export interface Endpoints {
  readonly nodeId: number
  readonly image: MetadataImage
  ownEndpoint(context: RequestContext): { host: string; port: number } | undefined
}

export interface ClientEndpoint {
  readonly nodeId: number
  readonly host: string
  readonly port: number
  readonly rack: string | null
}

/** Undefined when the broker has no such listener. */
export function advertisedEndpoint(
  broker: Endpoints,
  registration: BrokerRegistration,
  context: RequestContext
): ClientEndpoint | undefined {
  const { id, rack } = registration
  const own = id === broker.nodeId ? broker.ownEndpoint(context) : undefined
  const endpoint = own ?? registration.listeners.get(context.listenerName)
  if (endpoint === undefined) return undefined
  // A node without an advertised host is reachable at the address that the client connected to. So are the brokers on
  // the node's other cores.
  const isBeside = own === undefined && endpoint.host === 'localhost' && machineId(id) === machineId(broker.nodeId)
  const host = (isBeside && broker.ownEndpoint(context)?.host) || endpoint.host
  return { nodeId: id, host, port: endpoint.port, rack }
}

/** The replicas whose broker is unregistered or fenced, or whose log directory is offline. */
export function offlineReplicas(broker: Pick<Endpoints, 'image'>, partition: PartitionRegistration): number[] {
  return partition.replicas.filter((id) => {
    const registration = broker.image.brokers.get(id)
    if (registration === undefined || registration.fenced) return true
    return !hasOnlineDirectory(registration, replicaDirectory(partition, id) ?? DIRECTORY_UNASSIGNED)
  })
}

/**
 * All brokers that clients may use, sorted by id. This broker is included while it responds, even when it is fenced: a
 * client that gets an empty list forgets the only broker that it knows (librdkafka then waits for five minutes).
 */
export function aliveBrokers(broker: Endpoints, context: RequestContext): ClientEndpoint[] {
  const found: ClientEndpoint[] = []
  for (const [, registration] of broker.image.brokers) {
    if (registration.fenced && registration.id !== broker.nodeId) continue
    const endpoint = advertisedEndpoint(broker, registration, context)
    if (endpoint !== undefined) found.push(endpoint)
  }
  return found.sort((a, b) => a.nodeId - b.nodeId)
}
