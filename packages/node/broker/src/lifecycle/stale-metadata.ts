// A broker whose metadata log hangs gets fenced, but cannot learn that. It would keep advertising itself as leader and
// coordinator, and clients would keep using it. It therefore closes client connections at each disk check and on each
// such request, so that the clients switch to another broker.
import { isActive } from '@odradek/metadata'
import type { LogManager } from '@odradek/storage'
import type { ClusterView } from '../cluster/cluster-view.ts'
import { CLOSE_CONNECTION, type Handle } from '../request/handler.ts'

interface Broker extends Pick<ClusterView, 'config' | 'image' | 'nodeId'> {
  readonly logs: LogManager
}

export function unlessMetadataHangs<B extends Broker, Q, R>(handle: Handle<B, Q, R>): Handle<B, Q, R> {
  return (broker, request, context) => (isMetadataStale(broker) ? CLOSE_CONNECTION : handle(broker, request, context))
}

export function isMetadataStale({ logs, config, image, nodeId }: Broker): boolean {
  const directory = logs.metadataDirectory ?? logs.liveDirectories.find(({ path }) => path === config.metadataLogDir)
  return directory?.isStalled === true && image.brokers.values().some((other) => other.id !== nodeId && isActive(other))
}
