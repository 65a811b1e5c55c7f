// Elects leaders for partitions whose in-sync and eligible replicas have all shut down uncleanly or lost their
// directories (KIP-966). The replica with the most complete log becomes leader.
//
// The controller waits for all replicas to report their logs. After the timeout, it proceeds without the absent
// replicas, but only if the last leader is back with its directory, and `min.insync.replicas` replicas are known to
// have been eligible. It never guesses. A partition that stays leaderless has a cause, which the caller logs.
//
// The brokers' reports and the timers are only in memory. A new controller receives the reports with the next
// heartbeats.

import { partitionKey, type Uuid } from '@odradek/base'
import type { BrokerRegistrationRequest } from '@odradek/protocol'
import { info } from '../events/cluster-event.ts'
import { LOSSLESS_RECOVERY, noteRecord } from '../events/notes.ts'
import { type BrokerRegistration, hasOnlineDirectory } from '../image/cluster.ts'
import { keptWritesTest } from '../image/incarnation.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import { DIRECTORY_LOST, NO_LEADER, replicaDirectory } from '../image/partition-registration.ts'
import type { MetadataRecord } from '../records.ts'
import { awaitsLostNodes, isGivenUp } from '../recovery/generation.ts'
import type { ControllerState } from './controller-state.ts'
import { leaderlessPartitions, type PartitionAt, partitionChange } from './leadership.ts'
import { continues, isMoreComplete, LOG_END_PENDING, type LogEnd, type LogExtent } from './log-ends.ts'
import { partitionChangeRecord } from './partition-change.ts'

/** The reason why a partition has no leader. */
export interface LeaderlessCause {
  /**
   * - `eligible`: the brokers have all committed records, but cannot lead now.
   * - `awaited`: their logs are unknown, and the wait ends at the timeout.
   * - `required`: their logs are unknown, and the wait has no timeout.
   * - `best`: they have the most complete log, but cannot lead now.
   * - `silent`: they are running, but do not report their logs.
   */
  readonly kind: 'eligible' | 'awaited' | 'required' | 'best' | 'silent'
  readonly brokers: readonly number[]
}

export interface RecoveryRound {
  readonly records: MetadataRecord[]
  readonly elected: {
    readonly name: string
    readonly leader: number
    readonly logs: string
    readonly isLossless: boolean
  }[]
  /** `isLasting`: the partition has had no leader for the timeout. */
  readonly leaderless: { readonly name: string; readonly cause: LeaderlessCause; readonly isLasting: boolean }[]
}

/** One period without a leader. */
interface Outage {
  readonly leaderEpoch: number
  /** A broker that has applied this metadata offset knows of the outage. */
  knownAtOffset?: number
  noticedMs?: number
  /** The time since which at least one replica's broker has been running. */
  sinceMs?: number
  /** Replicas that were in sync or eligible, and whose brokers have returned after an unclean stop. */
  readonly formerlyEligible: Set<number>
  /** Replicas that have returned with a replacement directory. */
  readonly emptied: Set<number>
  /** The formerly eligible replicas that are known to have kept their acknowledged writes. */
  readonly intact: Set<number>
}

/** A partition's replicas, grouped by what the controller knows about their logs. */
interface KnownLogs {
  readonly logs: Map<number, LogExtent>
  /** Brokers that could lead but report no logs, such as Apache Kafka brokers. */
  readonly silent: number[]
  readonly absent: number[]
  /** Undefined when that replica has lost its directory. */
  readonly lastLeader: number | undefined
  readonly canLead: (replica: number) => boolean
  readonly wasEligible: (replica: number) => boolean
  /** False when any replica may have been eligible, for example because an earlier controller has seen it return. */
  readonly knowsEligible: boolean
}

/**
 * Replicas that stopped being eligible while the partition still had a leader. Until the partition changes again, its
 * high watermark cannot have advanced.
 */
interface EarlyReturns {
  readonly topicId: Uuid
  readonly partitionId: number
  readonly partitionEpoch: number
  readonly replicas: readonly number[]
}

interface Report {
  readonly brokerEpoch: number
  readonly metadataOffset: number
  readonly logEnds: ReadonlyMap<string, LogEnd>
}

export class UncleanRecovery {
  #outages = new Map<string, Outage>()
  readonly #earlyReturns = new Map<string, EarlyReturns>()
  readonly #reports = new Map<number, Report>()
  /** The registration that each broker had before its current one. */
  readonly #previous = new Map<number, BrokerRegistration>()
  /** The partitions without a leader in `topics`, so that a heartbeat in a healthy cluster looks at no partition. */
  #leaderless: { readonly topics: MetadataImage['topicsById']; readonly partitions: PartitionAt[] } | undefined

  get hasOutages(): boolean {
    return this.#outages.size > 0
  }

  /** Called when the controller becomes active, because its knowledge from an earlier term may be outdated. */
  reset(): void {
    this.#outages.clear()
    this.#earlyReturns.clear()
    this.#reports.clear()
    this.#previous.clear()
  }

  onHeartbeat(brokerId: number, heartbeat: Omit<Report, 'logEnds'>, logEnds: readonly LogEnd[]): void {
    const entries = logEnds.map((logEnd) => [partitionKey(logEnd.topicId, logEnd.partition), logEnd] as const)
    this.#reports.set(brokerId, { ...heartbeat, logEnds: new Map(entries) })
  }

  /**
   * Call this before writing the records for a new process's registration. Returns a test of whether the broker has kept
   * its acknowledged writes to a partition with the given replicas.
   */
  onRestarted(
    { brokers }: MetadataImage,
    request: BrokerRegistrationRequest
  ): (replicas: readonly number[]) => boolean {
    const { brokerId, incarnationId, previousBrokerEpoch } = request
    const crashed = brokers.get(brokerId)
    if (crashed === undefined) return () => false
    this.#previous.set(brokerId, crashed)
    // The epoch of an earlier clean stop indicates a rollback of the data directory.
    if (previousBrokerEpoch !== -1) return () => false
    return keptWritesTest({
      crashed,
      incarnationId,
      findRegistrations: (id) => [brokers.get(id), this.#previous.get(id)]
    })
  }

  /**
   * Call this before writing the records for a registration or a new directory, for each partition that has no leader
   * or loses its leader through those records.
   */
  onReturned(
    at: PartitionAt,
    brokerId: number,
    { isEmptied, isIntact = false }: { readonly isEmptied: boolean; readonly isIntact?: boolean }
  ): void {
    const { leader, leaderEpoch, isr, elr } = at.partition
    const { formerlyEligible, emptied, intact } = this.#outage(at, leader === NO_LEADER ? leaderEpoch : leaderEpoch + 1)
    if (!isIntact) intact.delete(brokerId)
    if (isEmptied) {
      emptied.add(brokerId)
      formerlyEligible.delete(brokerId)
    } else if (isr.includes(brokerId) || elr.includes(brokerId)) {
      formerlyEligible.add(brokerId)
      if (isIntact) intact.add(brokerId)
    }
  }

  /**
   * Called before the record that takes an eligible replica out of the ELR of a partition with a leader, after an
   * unclean stop.
   */
  onReturnedEarly(at: PartitionAt, brokerId: number): void {
    const { topic, partitionId, partition } = at
    this.#earlyReturns.set(partitionKey(topic.id, partitionId), {
      topicId: topic.id,
      partitionId,
      partitionEpoch: partition.partitionEpoch + 1,
      replicas: [...this.#returnedEarly(at), brokerId]
    })
  }

  #returnedEarly({ topic, partitionId, partition }: PartitionAt): readonly number[] {
    const known = this.#earlyReturns.get(partitionKey(topic.id, partitionId))
    // The loss of the leader is the only change that may have followed.
    const partitionEpoch = partition.partitionEpoch - (partition.leader === NO_LEADER ? 1 : 0)
    return known?.partitionEpoch === partitionEpoch ? known.replicas : []
  }

  /** Decides about all partitions without a leader. */
  recover(state: ControllerState): RecoveryRound {
    const { image, now, options } = state
    // List the partitions without a leader again, and forget the returns that later changes have outdated.
    if (this.#leaderless?.topics !== image.topicsById) {
      const partitions = [...leaderlessPartitions(image)]
      this.#leaderless = { topics: image.topicsById, partitions }
      for (const [key, { topicId, partitionId, partitionEpoch }] of this.#earlyReturns) {
        const current = image.topicById(topicId)?.partitions.get(partitionId)?.partitionEpoch ?? Infinity
        if (current > partitionEpoch + 1) this.#earlyReturns.delete(key)
      }
    }

    const round: RecoveryRound = { records: [], elected: [], leaderless: [] }
    const outages = new Map<string, Outage>()
    for (const at of this.#leaderless.partitions) {
      const name = `${at.topic.name}-${at.partitionId}`
      const outage = this.#outage(at)
      outages.set(partitionKey(at.topic.id, at.partitionId), outage)
      outage.knownAtOffset ??= image.provenance.offset
      outage.noticedMs ??= now
      const isLasting = now - outage.noticedMs >= options.uncleanRecoveryTimeoutMs

      const eligible = [...at.partition.isr, ...at.partition.elr]
      if (eligible.length > 0) {
        // Every restart of a broker with unreplicated partitions passes through this state.
        if (isLasting) round.leaderless.push({ name, cause: { kind: 'eligible', brokers: eligible }, isLasting })
        continue
      }

      // No replica is eligible any more, so the logs decide.
      const knownLogs = this.#gatherLogs(state, at)
      if (knownLogs.absent.length < at.partition.replicas.length) outage.sinceMs ??= now
      const isOverdue = now - (outage.sinceMs ?? now) >= options.uncleanRecoveryTimeoutMs
      const choice = chooseLeader(knownLogs, isOverdue)
      if (typeof choice !== 'number') {
        if (isLasting || at.partition.replicas.length > 1) round.leaderless.push({ name, cause: choice, isLasting })
        continue
      }

      const record = partitionChangeRecord({ ...partitionChange(state, at), recoveredLeader: choice })
      const isLossless = outage.intact.values().some((replica) => containsLog(knownLogs, choice, replica))
      if (isLossless) round.records.push(noteRecord(info(LOSSLESS_RECOVERY, name)))
      if (record !== undefined) round.records.push(record)
      round.elected.push({ name, leader: choice, logs: describeLogs(knownLogs), isLossless })
    }

    this.#outages = outages
    return round
  }

  /**
   * Chooses the leader for an unclean election, which does not wait. Prefers a log with records, then an unknown log,
   * then an empty log.
   */
  bestAvailable(state: ControllerState, at: PartitionAt): number | undefined {
    const knownLogs = this.#gatherLogs(state, at)
    const logs = new Map([...knownLogs.logs].filter(([replica]) => knownLogs.canLead(replica)))
    const [best] = mostComplete({ ...knownLogs, logs })
    const unknown = [...knownLogs.silent, ...knownLogs.absent].filter(knownLogs.canLead)
    if (knownLogs.lastLeader !== undefined && unknown.includes(knownLogs.lastLeader)) return knownLogs.lastLeader
    if (logs.get(best)?.endOffset) return best
    return unknown.find(knownLogs.wasEligible) ?? unknown.at(0) ?? best
  }

  #outage(at: PartitionAt, leaderEpoch = at.partition.leaderEpoch): Outage {
    const key = partitionKey(at.topic.id, at.partitionId)
    const known = this.#outages.get(key)
    if (known?.leaderEpoch === leaderEpoch) return known
    const outage: Outage = {
      leaderEpoch,
      formerlyEligible: new Set(this.#returnedEarly(at)),
      emptied: new Set(),
      intact: new Set()
    }
    this.#outages.set(key, outage)
    return outage
  }

  #gatherLogs(state: ControllerState, at: PartitionAt): KnownLogs {
    const { replicas, leaderEpoch, lastKnownElr } = at.partition
    const { knownAtOffset = Number.POSITIVE_INFINITY, formerlyEligible, emptied } = this.#outage(at)
    const lastLeader = lastKnownElr.find((replica) => replicas.includes(replica) && state.image.brokers.has(replica))
    const { isAcceptableLeader, minIsr } = partitionChange(state, at)
    const wasEligible = (replica: number): boolean => replica === lastLeader || formerlyEligible.has(replica)
    const knownLogs: KnownLogs = {
      logs: new Map(),
      silent: [],
      absent: [],
      lastLeader,
      canLead: isAcceptableLeader,
      wasEligible,
      knowsEligible: lastLeader !== undefined && replicas.filter(wasEligible).length >= minIsr
    }

    for (const replica of replicas) {
      const broker = state.image.brokers.get(replica)
      // An operator unregisters a broker that will not return, or names it as lost in a recovery of the quorum.
      if (broker === undefined || (isGivenUp(broker) && !awaitsLostNodes(state.image, leaderEpoch))) continue

      const report = this.#reports.get(replica)
      const isCurrent = report?.brokerEpoch === broker.epoch
      const log = isCurrent ? report.logEnds.get(partitionKey(at.topic.id, at.partitionId)) : undefined
      const isSilent = isCurrent && log === undefined && report.metadataOffset >= knownAtOffset
      const directory = replicaDirectory(at.partition, replica) ?? DIRECTORY_LOST
      // A broker does not create the log of a replaced directory before another replica leads.
      const isGone = directory !== DIRECTORY_LOST && !hasOnlineDirectory(broker, directory)
      const isEmpty = isSilent && (emptied.has(replica) || (isGone && !knownLogs.wasEligible(replica)))

      if (log?.leaderEpoch === leaderEpoch && log.endOffset !== LOG_END_PENDING) knownLogs.logs.set(replica, log)
      else if (isEmpty) knownLogs.logs.set(replica, { endOffset: 0, epochs: [] })
      else if (isSilent && knownLogs.canLead(replica)) knownLogs.silent.push(replica)
      else knownLogs.absent.push(replica)
    }
    return knownLogs
  }
}

function chooseLeader(knownLogs: KnownLogs, isOverdue: boolean): number | LeaderlessCause {
  const { logs, silent, absent, lastLeader, canLead, wasEligible } = knownLogs
  const required = lastLeader === undefined ? absent : absent.filter(wasEligible)
  if (required.length > 0) return { kind: 'required', brokers: required }
  // Apache Kafka makes the same choice, and the other logs cannot be compared with an unknown log.
  if (lastLeader !== undefined && silent.includes(lastLeader)) return lastLeader
  if (absent.length > 0 && !knownLogs.knowsEligible) return { kind: 'required', brokers: absent }
  if (absent.length > 0 && !isOverdue) return { kind: 'awaited', brokers: absent }
  const best = mostComplete(knownLogs)
  if (silent.length > 0 && lastLeader === undefined) {
    if (silent.length === 1 && !logs.get(best[0])?.endOffset) return silent[0]
    if (!logs.keys().some(wasEligible)) return silent.find(wasEligible) ?? { kind: 'silent', brokers: silent }
  }
  return best.find(canLead) ?? { kind: 'best', brokers: best }
}

/**
 * The replicas with the most complete log. A replica that was out of sync can have uncommitted records of a later epoch
 * than the last committed one, so it counts only when it continues the log of the best replica that was eligible.
 */
function mostComplete({ logs, wasEligible }: KnownLogs): number[] {
  const bestAmong = (all: readonly LogExtent[]): LogExtent | undefined =>
    all.length === 0 ? undefined : all.reduce((best, log) => (isMoreComplete(log, best) ? log : best))
  const eligible = bestAmong([...logs].flatMap(([replica, log]) => (wasEligible(replica) ? [log] : [])))
  const candidates = [...logs].filter(([, log]) => eligible === undefined || continues(log, eligible))
  const best = bestAmong(candidates.map(([, log]) => log))
  return candidates.flatMap(([replica, log]) => (best === undefined || isMoreComplete(best, log) ? [] : [replica]))
}

function containsLog({ logs }: KnownLogs, leader: number, replica: number): boolean {
  const [whole, part] = [logs.get(leader), logs.get(replica)]
  return whole !== undefined && part !== undefined && continues(whole, part)
}

function describeLogs({ logs, silent, absent }: KnownLogs): string {
  return [
    ...Array.from(
      logs,
      ([replica, { endOffset, epochs }]) =>
        `broker ${replica} ends at offset ${endOffset}${epochs.length > 0 ? ` in epoch ${epochs.at(-1)?.epoch}` : ''}`
    ),
    ...silent.map((replica) => `broker ${replica} does not report its log`),
    ...absent.map((replica) => `broker ${replica} is absent`)
  ].join(', ')
}
