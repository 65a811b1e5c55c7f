// The listeners of a node: connections, traffic, authentications and the software of clients. One thread serves all of
// them, so each has only the network processor 0.
import type { MemoryBudget, SocketServer } from '@odradek/transport'
import type { Authentication } from '../authentication/authentication.ts'
import { type Family, gauge, type Sample } from '../instruments/prometheus-text.ts'

export interface MeasuredListeners {
  readonly requestMemory: MemoryBudget
  readonly servers: readonly SocketServer[]
}

const PREFIX = 'kafka_server_socket_server_metrics'

export function* networkFamilies(listeners: MeasuredListeners, authentication: Authentication): Generator<Family> {
  const { usedBytes, limitBytes } = listeners.requestMemory
  yield gauge('kafka_network_socketserver_memorypoolused', usedBytes)
  yield gauge('kafka_network_socketserver_memorypoolavailable', Math.max(0, limitBytes - usedBytes))
  const rows = listeners.servers.map((server) => ({
    labels: listenerLabels(server),
    values: listenerValues(server, authentication)
  }))
  for (const name of Object.keys(rows[0]?.values ?? {})) {
    const samples = rows.map(({ labels, values }) => ({ labels, value: values[name] }))
    yield { name: `${PREFIX}_${name}`, type: name.endsWith('_total') ? 'counter' : 'gauge', samples }
  }
  const expired = rows.reduce((sum, { values }) => sum + values.expired_connections_killed_count, 0)
  yield gauge('kafka_network_socketserver_expiredconnectionskilledcount', expired)
  yield { name: `${PREFIX}_connections_software`, type: 'gauge', samples: listeners.servers.flatMap(softwareSamples) }

  const samples = [...authentication.listeners.certificates].flatMap(([listener, { expiries }]) =>
    expiries.slice(0, 1).map(({ expiresAtMs }) => ({ labels: { listener }, value: expiresAtMs / 1000 }))
  )
  if (samples.length > 0) yield { name: 'odradek_certificate_expiry_timestamp_seconds', type: 'gauge', samples }
  const expiring = Array.from(authentication.listeners.certificates, ([listener, { expiring }]) => ({
    labels: { listener },
    value: Number(expiring !== undefined)
  }))
  yield { name: 'odradek_certificate_expiring', type: 'gauge', samples: expiring }
}

const listenerLabels = ({ listenerName }: SocketServer) => ({ listener: listenerName, networkProcessor: '0' })

function listenerValues(
  { counts, connections, listenerName }: SocketServer,
  authentication: Authentication
): Record<string, number> {
  const total = (key: 'requests' | 'responses' | 'receivedBytes' | 'sentBytes'): number =>
    connections.values().reduce((sum, connection) => sum + connection[key], counts[key])
  const logins = authentication.loginCounts(listenerName)
  return {
    connection_count: connections.size,
    connection_creation_total: counts.accepted,
    connection_close_total: counts.accepted - connections.size,
    // Apache Kafka names these two from the view of a client: a request is a frame that the node sends.
    request_total: total('responses'),
    response_total: total('requests'),
    incoming_byte_total: total('receivedBytes'),
    outgoing_byte_total: total('sentBytes'),
    successful_authentication_total: logins.succeeded,
    failed_authentication_total: logins.failed + counts.refusedTls,
    successful_reauthentication_total: logins.renewed,
    failed_reauthentication_total: logins.failedRenewals,
    expired_connections_killed_count: logins.expired
  }
}

function softwareSamples(server: SocketServer): Sample[] {
  const kinds = Map.groupBy(
    server.connections,
    ({ software }) => `${software?.name ?? 'unknown'} ${software?.version ?? 'unknown'}`
  )
  return Array.from(kinds, ([kind, { length }]) => {
    const [clientSoftwareName, clientSoftwareVersion] = kind.split(' ')
    return { labels: { clientSoftwareName, clientSoftwareVersion, ...listenerLabels(server) }, value: length }
  })
}
