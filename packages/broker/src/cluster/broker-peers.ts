// Connections to other brokers, one for each, to their address on the inter-broker listener.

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
    const { world, config, image, peerSecurity: security } = this.#cluster
    const registration = image.brokers.get(nodeId)
    const endpoint =
      registration?.fenced === false ? registration.listeners.get(config.interBrokerListenerName) : undefined
    if (endpoint === undefined || this.#isClosed) return undefined
    const { host, port } = endpoint
    const existing = this.#connections.get(nodeId)
    // A broker may return on another machine under its old name, while the connection to the old one looks open.
    const target = `${host}:${port} ${registration?.incarnationId}`
    if (existing?.target === target) return existing.line
    existing?.line.close()
    const line = new PeerConnection({ world, host, port, clientId: this.#clientId, security })
    this.#connections.set(nodeId, { line, target })
    return line
  }

  close(): void {
    this.#isClosed = true
    for (const { line } of this.#connections.values()) line.close()
    this.#connections.clear()
  }
}
