// Decides which broker is fenced when brokers that the controller hears cannot reach each other. Each heartbeat asks
// the same function whether its sender is fenced, from the current reports and metadata. Nothing remembers a decision,
// so it ends with its reason, and the next controller reaches it again. docs/internals/metadata.md lists the invariants.

import { abbreviateNames, type ClusterEvent, warning } from '../../events/cluster-event.ts'
import { isActive } from '../../image/cluster.ts'
import { NO_LEADER } from '../../image/partition-registration.ts'
import type { ControllerState } from '../controller-state.ts'
import { hostedPartitions, partitionChange } from '../leadership.ts'
import type { LinkReport } from './link-reports.ts'
import { FAILOVER } from './thresholds.ts'

export interface PartitionFacts {
  readonly leader: number
  readonly isr: readonly number[]
  readonly elr: readonly number[]
  /** At most the number of replicas. */
  readonly minIsr: number
  /** The replicas that are online, on active brokers. */
  readonly online: readonly number[]
}

interface Links {
  readonly activeIds: ReadonlySet<number>
  /** The last report of each broker that is active or ready to be unfenced, by sender. */
  readonly reports: ReadonlyMap<number, LinkReport>
}

export interface LinkFacts extends Links {
  readonly sessionTimeoutMs: number
  /** The time since the last heartbeat of an active broker. */
  reportAgeMs(brokerId: number): number
  /** The partitions with a replica on the broker. */
  partitions(brokerId: number): Iterable<PartitionFacts>
}

/** Whether the broker is fenced, or stays fenced, because of its broken links. */
export function isFencedForLinks(brokerId: number, facts: LinkFacts): boolean {
  const { activeIds, reports } = facts
  const report = reports.get(brokerId)
  if (report === undefined || report.brokenMs < facts.sessionTimeoutMs) return false

  // Only a third broker shows that the other end has a working network.
  const peerCount = activeIds.size - Number(activeIds.has(brokerId))
  const unreachable = listUnreachable(brokerId, facts)
  if (peerCount < 2 || unreachable.length === 0) return false

  // Only an active broker is probed by its peers, and has leaderships to lose.
  if (activeIds.has(brokerId)) {
    const isConfirmed = unreachable.some((id) => listUnreachable(id, facts).includes(brokerId))
    if (!isConfirmed || report.hasUnreplicatedAcks) return false
    if (!areOtherReportsCurrent(brokerId, facts) || !areOtherLinksSteady([brokerId], facts)) return false
  }

  const isEndOfEveryLink = reports
    .keys()
    .filter((id) => id !== brokerId && !isCutOff(id, facts))
    .every((id) => listUnreachable(id, facts).every((peer) => peer === brokerId))
  if (!isEndOfEveryLink && !isCutOff(brokerId, facts)) return false

  return Iterator.from(facts.partitions(brokerId)).every((partition) => canSpare(partition, brokerId, unreachable))
}

/** A broker whose heartbeat is overdue may be paused, and probes cannot show that. */
function areOtherReportsCurrent(brokerId: number, { activeIds, reportAgeMs, sessionTimeoutMs }: LinkFacts): boolean {
  const ageMsMax = sessionTimeoutMs / FAILOVER.linkReportSessionDivisor
  return activeIds.values().every((id) => id === brokerId || reportAgeMs(id) <= ageMsMax)
}

/** Leadership moves onto the links between the other active brokers, and does not return if one of them flaps. */
export function areOtherLinksSteady(brokerIds: readonly number[], { activeIds, reports }: Links): boolean {
  const isOther = (id: number): boolean => !brokerIds.includes(id) && activeIds.has(id)
  return !reports.entries().some(([id, { unsteady }]) => isOther(id) && unsteady.some(isOther))
}

/** A report may still list a broker that has been fenced since. */
function listUnreachable(brokerId: number, { activeIds, reports }: LinkFacts): number[] {
  return [...new Set(reports.get(brokerId)?.unreachable)].filter((id) => id !== brokerId && activeIds.has(id))
}

/** A fenced broker that reaches no active broker cannot help any of them, and its report says nothing about them. */
function isCutOff(brokerId: number, facts: LinkFacts): boolean {
  return !facts.activeIds.has(brokerId) && listUnreachable(brokerId, facts).length === facts.activeIds.size
}

/** Whether the partition stays writable without the broker. */
function canSpare(partition: PartitionFacts, brokerId: number, unreachable: readonly number[]): boolean {
  const { leader, isr, elr, minIsr } = partition
  const others = partition.online.filter((id) => id !== brokerId)
  if (leader === NO_LEADER) return false
  // The broker cannot copy this partition anyway.
  if (unreachable.includes(leader)) return others.length >= minIsr

  // A replica that is out of sync may need hours, unless only its link to this leader keeps it out.
  const ready = others.filter((id) => isr.includes(id) || (leader === brokerId && unreachable.includes(id)))
  const hasSuccessor = others.some((id) => isr.includes(id) || elr.includes(id))
  return hasSuccessor && ready.length >= minIsr
}

export function collectLinks({ image, sessions }: ControllerState): Links {
  const active = image.brokers.values().filter(isActive)
  return { activeIds: new Set(active.map(({ id }) => id)), reports: sessions.linkReports() }
}

/** `report` is from the heartbeat that is being handled, and replaces the one in the broker's session. */
export function collectLinkFacts(state: ControllerState, brokerId: number, report: LinkReport): LinkFacts {
  const { activeIds, reports } = collectLinks(state)
  return {
    activeIds,
    reports: new Map(reports).set(brokerId, report),
    sessionTimeoutMs: state.options.brokerSessionTimeoutMs,
    reportAgeMs: (id) => state.sessions.msSinceHeartbeat(id, state.now),
    partitions: (id) =>
      hostedPartitions(state.image, id).map((at) => {
        const { leader, isr, elr, replicas } = at.partition
        const { minIsr, isAcceptableLeader } = partitionChange(state, at)
        const online = replicas.filter(isAcceptableLeader)
        return { leader, isr, elr, online, minIsr: Math.min(minIsr, replicas.length) }
      })
  }
}

/** A broker notices only the links that its replication uses, but a fencing gives it new followers and leaders. */
export function needsAllLinksProbed({ image, sessions }: ControllerState): boolean {
  return sessions
    .linkReports()
    .entries()
    .some(([id, { brokenMs }]) => brokenMs > 0 && isActive(image.brokers.get(id)))
}

export function describeBrokenLinks(brokerId: number, { unreachable }: LinkReport): ClusterEvent {
  const peers = abbreviateNames(unreachable.map(String))
  return warning(
    'broker-unreachable',
    `Broker ${brokerId} is running, but is fenced because it cannot connect to broker ${peers}. Check the network between them`
  )
}
