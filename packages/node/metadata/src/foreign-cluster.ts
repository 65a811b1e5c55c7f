// Detects a node whose directories belong to a different cluster than its controllers. Such a node would search for a
// leader forever. A single controller may be the misconfigured one, so all configured controllers must report a
// different cluster.
import { formatAddress, OdradekError } from '@odradek/base'
import { ErrorCode } from '@odradek/protocol'
import type { Peer, PeerAddress } from './quorum-member.ts'

export interface ForeignClusterOptions {
  readonly clusterId: string
  /** The configured controllers without this node. */
  readonly others: readonly PeerAddress[]
  readonly onForeign: (error: OdradekError) => void
}

export class ForeignCluster {
  readonly #options: ForeignClusterOptions
  readonly #foreign = new Set<string>()
  #isSettled = false

  constructor(options: ForeignClusterOptions) {
    this.#options = options
  }

  /** Wraps the connection to that address, to check its responses. */
  watch(connection: Peer, address: PeerAddress): Peer {
    return {
      request: async (request, response, body, options) => {
        const reply = await connection.request(request, response, body, options)
        if (!this.#isSettled) this.#inspect(reply, formatAddress(address))
        return reply
      },
      close: () => connection.close()
    }
  }

  #inspect(response: unknown, name: string): void {
    const isForeign = (response as { errorCode?: number }).errorCode === ErrorCode.INCONSISTENT_CLUSTER_ID
    // One controller of this cluster is enough, because a leader will exist there.
    this.#isSettled = !isForeign
    if (!isForeign) return
    this.#foreign.add(name)
    const { others, clusterId, onForeign } = this.#options
    if (!others.every((other) => this.#foreign.has(formatAddress(other)))) return
    this.#isSettled = true
    onForeign(
      new OdradekError(
        'CLUSTER_MISMATCH',
        `The log directories of this node belong to cluster ${clusterId}, and the controllers at ${others.map(formatAddress).join(', ')} to another one: ` +
          'correct controller.quorum.voters or controller.quorum.bootstrap.servers, or format this node with the id of that cluster'
      )
    )
  }
}
