// A broker whose metadata log hangs is fenced and cannot learn that. It would go on naming itself as leader and coordinator, and clients
// would go on asking it. A closed connection makes them ask another broker.
import { isActive } from '@odradek/metadata'
import type { BrokerContext } from '../node/broker-context.ts'
import { CLOSE_CONNECTION, type Handle } from '../request/handler.ts'

export function unlessMetadataHangs<Q, R>(handle: Handle<BrokerContext, Q, R>): Handle<BrokerContext, Q, R> {
  return (broker, request, context) => (isMetadataStale(broker) ? CLOSE_CONNECTION : handle(broker, request, context))
}

function isMetadataStale({ logs, config, image, nodeId }: BrokerContext): boolean {
  const directory = logs.metadataDirectory ?? logs.liveDirectories.find(({ path }) => path === config.metadataLogDir)
  return directory?.isStalled === true && image.brokers.values().some((other) => other.id !== nodeId && isActive(other))
}
