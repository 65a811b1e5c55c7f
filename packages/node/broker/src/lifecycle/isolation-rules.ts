// Decides what a broker does when it cannot reach part of its cluster. docs/internals/metadata.md lists the invariants.

import { METADATA_TOPIC } from '@odradek/base'
import { FAILOVER } from '@odradek/metadata'
import { ApiKey } from '@odradek/protocol'
import { GROUP_METADATA_TOPIC, TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'

export interface RedirectFacts {
  /** How long `MetadataNode.isIsolated` has been true while the other voters may have had a quorum. */
  readonly isolatedMs: number
  /** The time since a silent follower last began to fetch again. */
  readonly sinceReturnMs: number
  readonly hasOtherBrokers: boolean
  readonly hearsFollower: boolean
  /** Whether this broker leads a partition that cannot commit records. */
  leadsBlockedPartition(): boolean
}

export function shouldRedirect(facts: RedirectFacts): boolean {
  if (facts.isolatedMs < FAILOVER.redirectAfterMs || !facts.hasOtherBrokers) return false
  if (facts.sinceReturnMs < FAILOVER.redirectAfterReturnMs) return false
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

/** What a leader knows about one of its partitions. */
export interface IsrFacts {
  readonly isr: readonly number[]
  readonly minIsr: number
  /** The in-sync followers that lack records. */
  readonly behind: readonly number[]
}

interface Reach {
  /** The peers that neither accept a connection nor fetch. */
  readonly unreachable: readonly number[]
  /** Those of them for which the controller has had time to fence an end of the link. */
  readonly overdue: readonly number[]
  readonly peerCount: number
}

/**
 * The followers to remove from the ISR before `replica.lag.time.max.ms`: those whose removal lets writes continue.
 * A broker that reaches none of several peers is probably the one that is cut off, so it keeps its successors.
 */
export function findDroppedFollowers(
  { isr, minIsr, behind }: IsrFacts,
  { unreachable, overdue, peerCount }: Reach
): readonly number[] {
  const isCutOff = peerCount > 1 && unreachable.length === peerCount
  const dropped = behind.filter((id) => overdue.includes(id))
  return isCutOff || isr.length - dropped.length < minIsr ? [] : dropped
}
