// Connections to other brokers, one for each, to their address on the inter-broker listener. A connection closes
// when the metadata fences its broker, so that no request keeps waiting for a host that has disappeared.

import { PeerConnection } from '@odradek/transport'
import type { ClusterView } from './cluster-view.ts'

export interface Peers {
  get(nodeId: number): Pick<PeerConnection, 'request'> | undefined
  close(): void
}

export class BrokerPeers implements Peers {
  readonly #cluster: ClusterView
  readonly #clientId: string
  readonly #connections = new Map<number, { readonly line: PeerConnection; readonly target: string }>()
  #isClosed = false

  constructor(cluster: ClusterView, clientId: string) {
    this.#cluster = cluster
    this.#clientId = clientId
  }

  /**
   * Undefined while the broker is unknown or fenced, and after `close`, because nothing would close a later connection.
   */
  get(nodeId: number): PeerConnection | undefined {
    const { world, imageListeners, peerSecurity: security } = this.#cluster
    const found = this.#find(nodeId)
    if (found === undefined || this.#isClosed) return undefined
    const { host, port, target } = found
    const existing = this.#connections.get(nodeId)
    if (existing?.target === target) return existing.line
    existing?.line.close()
    const line = new PeerConnection({ world, host, port, clientId: this.#clientId, security })
    this.#connections.set(nodeId, { line, target })
    imageListeners?.add(this.#closeOutdated)
    return line
  }

  close(): void {
    this.#isClosed = true
    for (const { line } of this.#connections.values()) line.close()
    this.#connections.clear()
    this.#cluster.imageListeners?.delete(this.#closeOutdated)
  }

  #find(nodeId: number): { host: string; port: number; target: string } | undefined {
    const { image, config } = this.#cluster
    const registration = image.brokers.get(nodeId)
    const endpoint = registration?.listeners.get(config.interBrokerListenerName)
    if (registration?.fenced !== false || endpoint === undefined) return undefined
    const { host, port } = endpoint
    // A broker may return on another machine under its old name, while the connection to the old one looks open.
    return { host, port, target: `${host}:${port} ${registration.incarnationId}` }
  }

  readonly #closeOutdated = (): void => {
    for (const [nodeId, { line, target }] of this.#connections) {
      if (this.#find(nodeId)?.target === target) continue
      this.#connections.delete(nodeId)
      line.close()
    }
  }
}
