// A broker whose metadata log hangs is fenced and cannot learn that. It would go on naming itself as leader and
// coordinator, and clients would go on asking it. It closes their connections at each check of the disks, and when they
// ask, so that they turn to another broker.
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
