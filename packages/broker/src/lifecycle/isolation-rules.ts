// Decides what a broker does when it cannot reach part of its cluster. docs/internals/metadata.md lists the invariants.
import { METADATA_TOPIC } from '@odradek/base'
import { ApiKey } from '@odradek/protocol'
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'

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

export function shouldRedirect(facts: RedirectFacts): boolean {
  if (facts.isolatedMs < REDIRECT_AFTER_MS || !facts.hasOtherBrokers) return false
  return !facts.hearsFollower || facts.leadsBlockedPartition()
}

/**
 * After an error code, these clients ask the same broker for metadata, because its connection is the least busy. They
 * hide a closed connection from the application, whereas kafkajs fails other calls and kcat may exit.
 */
export function needsDisconnect(softwareName = ''): boolean {
  return softwareName === 'apache-kafka-java' || softwareName === 'odradek'
}

/** The internal topic that must commit a record before the request can succeed. */
export function findWrittenTopic(apiKey: number): string | undefined {
  switch (apiKey) {
    case ApiKey.OFFSET_COMMIT:
    case ApiKey.TXN_OFFSET_COMMIT:
      return GROUP_METADATA_TOPIC
    case ApiKey.ADD_PARTITIONS_TO_TXN:
    case ApiKey.ADD_OFFSETS_TO_TXN:
    case ApiKey.END_TXN:
      return TRANSACTION_STATE_TOPIC
    case ApiKey.CREATE_TOPICS:
    case ApiKey.DELETE_TOPICS:
    case ApiKey.CREATE_PARTITIONS:
    case ApiKey.INCREMENTAL_ALTER_CONFIGS:
      return METADATA_TOPIC
    default:
      return undefined
  }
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
