// Decides what a broker does when it cannot reach part of its cluster. docs/internals/metadata.md lists the invariants.

/** `lookups` redirects only Metadata and FindCoordinator requests. */
export type Redirect = 'nothing' | 'lookups' | 'everything'

export interface RedirectFacts {
  /** How long `MetadataNode.isIsolated` has been true while the other voters may have had a quorum. */
  readonly isolatedMs: number
  readonly hasOtherBrokers: boolean
  readonly hearsFollower: boolean
  /** Whether this broker leads a partition that cannot commit records. */
  leadsBlockedPartition(): boolean
}

/** Longer than a controller election, during which no broker hears the quorum. */
const REDIRECT_AFTER_MS = 4000

export function decideRedirect(facts: RedirectFacts): Redirect {
  if (facts.isolatedMs < REDIRECT_AFTER_MS || !facts.hasOtherBrokers) return 'nothing'
  if (facts.leadsBlockedPartition()) return 'everything'
  return facts.hearsFollower ? 'nothing' : 'lookups'
}

/** Another broker that the metadata shows as active. */
export interface PeerSilence {
  readonly id: number
  /** How long the peer's next fetch from this broker is overdue. */
  readonly asFollowerMs: number
  /** How long this broker's fetch from the peer is overdue; undefined without such a fetch. */
  readonly asLeaderMs: number | undefined
}

export interface LinkFacts {
  readonly nodeId: number
  readonly sessionTimeoutMs: number
  /** How long this broker has heard the current controller without interruption. */
  readonly connectedMs: number
  readonly peers: readonly PeerSilence[]
  /** The brokers whose fetches this one needs to commit records, in partitions that it has led for a whole session. */
  neededFollowers(): ReadonlySet<number>
}

/** The time that the fencing of a broker gets to reach the others. */
const TURN_MS = 1200

/**
 * Returns the brokers because of which this one should ask to be fenced. The controller would have fenced a dead or
 * paused peer within a session, so longer silence from an active peer means a broken link. Both ends see that, and only
 * one should leave, so they take turns: one with several broken links, then the higher id, then the lower id.
 */
export function findBrokenLinks(facts: LinkFacts): readonly number[] {
  const { nodeId, peers, connectedMs, sessionTimeoutMs } = facts
  const isDue = (silenceMs: number, turn: number): boolean =>
    Math.min(silenceMs, connectedMs) >= sessionTimeoutMs + turn * TURN_MS

  const silent = peers.filter(({ asFollowerMs }) => isDue(asFollowerMs, 0.5))
  if (silent.length > 1) {
    const followers = facts.neededFollowers()
    // A follower that answers this broker's fetches has a working link, and waits for its disk or its quota.
    const broken = silent.filter(({ id, asLeaderMs }) =>
      asLeaderMs === undefined ? followers.has(id) : isDue(asLeaderMs, 0.5)
    )
    if (broken.length > 1) return broken.map(({ id }) => id)
  }
  return peers
    .filter(({ id, asFollowerMs, asLeaderMs = 0 }) =>
      isDue(Math.min(asFollowerMs, asLeaderMs), nodeId > id ? 1.5 : 2.5)
    )
    .map(({ id }) => id)
}

/** A healthy node fetches the metadata log three times in this time. */
const CONTACT_MS = 1500

/** The nodes that the controller hears, from DescribeQuorum. The newest timestamp stands for the controller's clock. */
export function findQuorumContacts(nodes: readonly { replicaId: number; lastFetchTimestamp: number }[]): number[] {
  const nowMs = Math.max(...nodes.map(({ lastFetchTimestamp }) => lastFetchTimestamp))
  return nodes
    .filter(({ lastFetchTimestamp }) => nowMs - lastFetchTimestamp < CONTACT_MS)
    .map(({ replicaId }) => replicaId)
}
