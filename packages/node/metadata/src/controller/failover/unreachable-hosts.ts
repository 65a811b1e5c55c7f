// Decides whether the brokers of an unreachable host are fenced before their sessions expire.
// docs/internals/metadata.md lists the invariants.

import { warning } from '../../events/cluster-event.ts'
import { noteRecord } from '../../events/notes.ts'
import type { BrokerProcess } from '../../process-watch.ts'
import { fenceRecords } from '../cluster-control.ts'
import type { ControllerOutcome, ControllerState } from '../controller-state.ts'
import { hostedPartitions, type LeadershipView, partitionChange, partitionsWhere } from '../leadership.ts'
import { FAILOVER } from './thresholds.ts'

export interface HostFacts {
  /** The unfenced brokers that can be probed, with the number of probes since each one's last sign of life. */
  readonly brokers: readonly { readonly host: string; readonly unanswered: number }[]
  readonly sessionTimeoutMs: number
  readonly quorumSilenceMs: number
  readonly voterCount: number
  readonly hasApacheVoter: boolean
  /** Whether the other brokers keep every `min.insync.replicas`, and have steady links. */
  canSpare(host: string): boolean
}

/** `reset` discards the unanswered probes, so that they cannot count against the last host to recover from an outage. */
export type HostDecision = { readonly type: 'wait' | 'reset' } | { readonly type: 'fence'; readonly host: string }

export function decideHostFencing(facts: HostFacts): HostDecision {
  const { brokers } = facts
  const suspects = new Set(
    brokers.filter(({ unanswered }) => unanswered >= FAILOVER.suspectProbes).map(({ host }) => host)
  )
  if (suspects.size === 0) return { type: 'wait' }

  const mayBeOwnFault = suspects.size > 1 || facts.quorumSilenceMs >= FAILOVER.quorumSilenceMs
  // With fewer than three voters, a replaced leader cannot tell that it is cut off, and keeps acknowledging acks=1.
  if (mayBeOwnFault || facts.hasApacheVoter || facts.voterCount < 3) return { type: 'reset' }

  const [host] = suspects
  const required = Math.max(
    FAILOVER.hostProbesMin,
    facts.sessionTimeoutMs / FAILOVER.hostProbeSessionDivisor / FAILOVER.hostProbeIntervalMs
  )
  if (brokers.some((broker) => broker.host === host && broker.unanswered < required)) return { type: 'wait' }
  return facts.canSpare(host) ? { type: 'fence', host } : { type: 'reset' }
}

/** Whether every ISR that contains one of these brokers has `min.insync.replicas` other members. */
export function keepsMinIsr(view: LeadershipView, brokerIds: readonly number[]): boolean {
  const isRemoved = (id: number): boolean => brokerIds.includes(id)
  return brokerIds.every((brokerId) =>
    hostedPartitions(view.image, brokerId, ({ isr }) => isr.includes(brokerId)).every(
      (at) => at.partition.isr.filter((id) => !isRemoved(id)).length >= partitionChange(view, at).minIsr
    )
  )
}

/** A successor gives every unfenced broker a new session, which would delay the fencing of an overdue one. */
export function hasOverdueBroker({ image, sessions, now }: ControllerState): boolean {
  return image.brokers
    .values()
    .some(({ id, fenced }) => !fenced && sessions.msSinceHeartbeat(id, now) > FAILOVER.overdueHeartbeatMs)
}

/**
 * Whether another voter should lead after sessions have expired. If a partition has lost several replicas and cannot be
 * written, the fault may be in this controller's links. A successor finds dead brokers already fenced, so it does not
 * hand over again.
 */
export function shouldHandOver(state: ControllerState): boolean {
  const { voters, image } = state
  if (voters.length < 3) return false

  const fenced = new Set(image.brokers.valuesWhere((broker) => broker.fenced).map(({ id }) => id))
  // The usual failure of one broker needs no search of all partitions.
  if (fenced.size < 2) return false
  const isFenced = (id: number): boolean => fenced.has(id)
  return partitionsWhere(image, ({ replicas }) => replicas.filter(isFenced).length > 1).some(
    (at) => at.partition.isr.length < partitionChange(state, at).minIsr
  )
}

/** The process may still be running, so it keeps its session, and no other process can register with its id. */
export function fenceUnreachableBroker(
  state: ControllerState,
  { brokerId, host, port }: BrokerProcess
): ControllerOutcome<undefined> {
  const broker = state.image.brokers.get(brokerId)
  if (broker === undefined || broker.fenced) return { records: [], response: undefined }
  state.sessions.markFenced(brokerId)
  const reason = `Broker ${brokerId} is unreachable: it stopped sending requests, and ${host}:${port} does not respond to connection attempts`
  const note = noteRecord(warning('broker-unreachable', reason))
  return { records: [note, ...fenceRecords(state, broker)], response: undefined }
}
