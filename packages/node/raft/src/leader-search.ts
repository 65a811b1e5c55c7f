// Selects the node that is asked for the leader when none is known or the known one does not respond: the known nodes
// in round-robin order.
import { NO_NODE } from './quorum-state.ts'
import type { Destination } from './raft-events.ts'
import type { Voter, VoterEndpoint } from './voter-set.ts'

export class LeaderSearch {
  readonly #bootstrapServers: readonly Destination[]
  /** Chooses the first node at random, so that not all nodes ask the same one. */
  readonly #randomBelow: (bound: number) => number
  #last: number | undefined

  constructor(bootstrapServers: readonly VoterEndpoint[], randomBelow: (bound: number) => number) {
    this.#bootstrapServers = bootstrapServers.map((endpoint) => ({ nodeId: NO_NODE, endpoints: [endpoint] }))
    this.#randomBelow = randomBelow
  }

  /**
   * `voters` are the other voters, which are asked too: they may have joined after the bootstrap servers were
   * configured. The node at `silent` has just failed to respond, and is skipped if there is another one.
   */
  next(voters: readonly Voter[], silent: readonly VoterEndpoint[] = []): Destination | undefined {
    const servers = [
      ...this.#bootstrapServers,
      ...voters.filter((voter) => !this.#isBootstrapServer(voter)).map(toDestination)
    ]
    if (servers.length === 0) return undefined
    this.#last = ((this.#last ?? this.#randomBelow(servers.length)) + 1) % servers.length
    if (shareAddress(servers[this.#last].endpoints, silent)) this.#last = (this.#last + 1) % servers.length
    return servers[this.#last]
  }

  #isBootstrapServer({ endpoints }: Voter): boolean {
    return this.#bootstrapServers.some((server) => shareAddress(server.endpoints, endpoints))
  }
}

function shareAddress(left: readonly VoterEndpoint[], right: readonly VoterEndpoint[]): boolean {
  return left.some(({ host, port }) => right.some((other) => other.host === host && other.port === port))
}

export function toDestination({ id, endpoints }: Voter): Destination {
  return { nodeId: id, endpoints }
}
