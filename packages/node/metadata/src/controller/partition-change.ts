// Computes the PartitionChangeRecord for a change of a partition's ISR, replicas or brokers: the new ISR, the eligible
// leader replicas (ELR, KIP-966), the leader, and the end of a reassignment. In Apache Kafka: PartitionChangeBuilder.
// It is a pure function, and every change of an existing partition goes through it.
import type { Uuid } from '@odradek/base'
import type { Input, MetadataVersionLevel, PartitionChangeRecord } from '@odradek/protocol'
import {
  isReassigning,
  isSameList,
  NO_LEADER,
  type PartitionRegistration,
  RECOVERING,
  replicaDirectory,
  requiredIsrSize
} from '../image/partition-registration.ts'
import { type MetadataRecord, metadataRecord } from '../records.ts'

export type Election =
  /** Keeps the current leader if possible. */
  | 'online'
  /** The first replica becomes the leader if possible. */
  | 'preferred'
  /** If no replica of ISR or ELR can lead, any live one may, and records can be lost. */
  | 'unclean'

export interface PartitionChange {
  readonly topicId: Uuid
  readonly partitionId: number
  readonly partition: PartitionRegistration
  readonly metadataVersion: MetadataVersionLevel
  readonly isElrEnabled: boolean
  /** min.insync.replicas of the topic. It may exceed the number of replicas. */
  readonly minIsr: number
  readonly election?: Election
  isAcceptableLeader(replica: number): boolean
  /** The directory of a replica without one. */
  defaultDirectory(replica: number): Uuid
  readonly targetIsr?: readonly number[]
  readonly targetReplicas?: readonly number[]
  readonly targetRemoving?: readonly number[]
  readonly targetAdding?: readonly number[]
  readonly targetLeaderRecoveryState?: number
  /** A replica that may have lost unsynced records, and therefore cannot be in the ELR. */
  readonly uncleanShutdownReplica?: number
  /** True when that replica has lost its directory too, and so cannot stay in the ISR or be the last known leader. */
  readonly isDirectoryLost?: boolean
  /** The replica that leads when none of ISR and ELR can: see unclean-recovery.ts. */
  readonly recoveredLeader?: number
  readonly assignedDirectory?: { readonly replica: number; readonly directory: Uuid }
}

interface Targets {
  isr: readonly number[]
  replicas: readonly number[]
  removing: readonly number[]
  adding: readonly number[]
  elr: readonly number[]
}

type ChangeFields = Input<PartitionChangeRecord>

/** The record that makes the change, or undefined when nothing changes. */
export function partitionChangeRecord(change: PartitionChange): MetadataRecord | undefined {
  const { partition } = change
  const targets: Targets = {
    isr: change.targetIsr ?? partition.isr,
    replicas: change.targetReplicas ?? partition.replicas,
    removing: change.targetRemoving ?? partition.removingReplicas,
    adding: change.targetAdding ?? partition.addingReplicas,
    elr: partition.elr
  }
  completeReassignment(targets)
  populateElr(change, targets)

  // A leader in the record starts a new leader epoch, even if it is the same broker.
  const fields: ChangeFields = {}
  elect(change, targets, fields)
  // A removed replica learns of its removal from a new leader epoch.
  const removesReplicas = !includesAll(targets.replicas, partition.replicas)
  if (fields.leader === undefined && removesReplicas) fields.leader = partition.leader

  setElr(change, targets, fields)
  // Without an ELR, the last member stays in the ISR, so that it can be elected again.
  const mayStoreIsr = targets.isr.length > 0 || change.isElrEnabled || change.isDirectoryLost === true
  if (fields.isr === undefined && mayStoreIsr && !isSameList(targets.isr, partition.isr)) fields.isr = targets.isr
  if (change.metadataVersion.leaderEpochBumpOnIsrShrink && fields.leader === undefined && fields.isr !== undefined) {
    const shrinksIsr = !includesAll(fields.isr as readonly number[], partition.isr)
    if (shrinksIsr) fields.leader = partition.leader
  }

  setLastKnownLeader(change, fields)
  setAssignment(change, targets, fields)
  const recoveryState = change.targetLeaderRecoveryState ?? partition.leaderRecoveryState
  if (recoveryState !== partition.leaderRecoveryState) fields.leaderRecoveryState = recoveryState

  if (Object.keys(fields).length === 0) return undefined
  fields.topicId = change.topicId
  fields.partitionId = change.partitionId
  return metadataRecord('PartitionChangeRecord', change.metadataVersion.partitionChangeRecord, fields)
}

/**
 * Ends a reassignment whose new replicas are in sync. One that lowers the replication factor waits for all remaining
 * replicas, because the new ones do not make up for those that leave.
 */
function completeReassignment(targets: Targets): void {
  if (targets.removing.length === 0 && targets.adding.length === 0) return

  const isr = targets.isr.filter((replica) => !targets.removing.includes(replica))
  const replicas = targets.replicas.filter((replica) => !targets.removing.includes(replica))
  const added = replicas.filter((replica) => targets.adding.includes(replica))
  const awaited = targets.removing.length > added.length ? replicas : added
  if (isr.length === 0 || replicas.length === 0 || !includesAll(isr, awaited)) return

  targets.isr = isr
  targets.replicas = replicas
  targets.removing = []
  targets.adding = []
}

function commitSize({ minIsr }: PartitionChange, { replicas, adding }: Targets): number {
  return requiredIsrSize(minIsr, { replicas, addingReplicas: adding })
}

/** Replicas that leave an ISR below the minimum have all committed records, and stay eligible. */
function populateElr(change: PartitionChange, targets: Targets): void {
  if (!change.isElrEnabled) return
  if (targets.isr.length >= commitSize(change, targets)) {
    targets.elr = []
    return
  }

  const candidates = [...new Set([...targets.elr, ...change.partition.isr])].sort((a, b) => a - b)
  // A replica that a cancelled reassignment removes deletes its log, so it is not eligible.
  const keepsRecords = (replica: number): boolean =>
    targets.replicas.includes(replica) && replica !== change.uncleanShutdownReplica
  targets.elr = candidates.filter((replica) => !targets.isr.includes(replica) && keepsRecords(replica))
}

function elect(change: PartitionChange, targets: Targets, fields: ChangeFields): void {
  const { partition } = change
  const { leader, isUnclean } = electedLeader(change, targets)
  if (leader === partition.leader) return

  if (targets.elr.includes(leader)) {
    targets.isr = [leader]
    // If the leader can commit alone, the other eligible replicas would fall behind, so the ELR is cleared.
    targets.elr = commitSize(change, targets) > 1 ? targets.elr.filter((replica) => replica !== leader) : []
  }

  fields.leader = leader
  if (isUnclean) {
    fields.isr = [leader]
    if (partition.leaderRecoveryState !== RECOVERING) fields.leaderRecoveryState = RECOVERING
  }
}

/** Chooses the preferred replica if asked for, else the current leader, else any clean one, else an unclean one. */
function electedLeader(change: PartitionChange, targets: Targets): { leader: number; isUnclean: boolean } {
  const { partition } = change
  const canLead = (replica: number): boolean =>
    (targets.isr.includes(replica) || (targets.isr.length === 0 && targets.elr.includes(replica))) &&
    change.isAcceptableLeader(replica)

  const preferred = targets.replicas[0]
  if (change.election === 'preferred' && canLead(preferred)) return { leader: preferred, isUnclean: false }
  if (canLead(partition.leader)) return { leader: partition.leader, isUnclean: false }
  const online = targets.replicas.find(canLead)
  if (online !== undefined) return { leader: online, isUnclean: false }

  const unclean = uncleanCandidates(change, targets).find((replica) => change.isAcceptableLeader(replica))
  return unclean === undefined ? { leader: NO_LEADER, isUnclean: false } : { leader: unclean, isUnclean: true }
}

/** The replicas that may lead although they may lack committed records, the best first. */
function uncleanCandidates(
  { partition, election, recoveredLeader }: PartitionChange,
  targets: Targets
): readonly number[] {
  const recovered = recoveredLeader === undefined ? [] : [recoveredLeader]
  const lastLeader = targets.isr.length + targets.elr.length === 0 ? partition.lastKnownElr : []
  if (election === 'unclean') return [...recovered, ...lastLeader, ...targets.replicas]
  // The only replica has no other log to be compared with.
  return targets.replicas.length === 1 ? [...recovered, ...lastLeader] : recovered
}

function setElr(change: PartitionChange, targets: Targets, fields: ChangeFields): void {
  if (fields.isr !== undefined || !change.isElrEnabled) targets.elr = []
  if (!isSameList(targets.elr, change.partition.elr)) fields.eligibleLeaderReplicas = targets.elr
}

/** Remembers the last leader of a partition without one, because it has every committed record that was synced. */
function setLastKnownLeader(change: PartitionChange, fields: ChangeFields): void {
  if (!change.isElrEnabled) return
  const { lastKnownElr, leader } = change.partition
  const hasLostDirectory =
    change.isDirectoryLost === true && [leader, ...lastKnownElr].includes(change.uncleanShutdownReplica ?? Number.NaN)
  if (hasLostDirectory) {
    if (lastKnownElr.length > 0) fields.lastKnownElr = []
    return
  }

  if (fields.leader === undefined) return
  if (fields.leader === NO_LEADER && leader !== NO_LEADER && lastKnownElr.length === 0) fields.lastKnownElr = [leader]
  else if (fields.leader >= 0 && lastKnownElr.length > 0) fields.lastKnownElr = []
}

function setAssignment(change: PartitionChange, targets: Targets, fields: ChangeFields): void {
  const { partition } = change
  const mayChange = targets.replicas !== partition.replicas || change.assignedDirectory !== undefined
  if (mayChange && targets.replicas.length > 0) {
    if (change.metadataVersion.dirAssignment) {
      const directories = targets.replicas.map((replica) =>
        change.assignedDirectory?.replica === replica
          ? change.assignedDirectory.directory
          : (replicaDirectory(partition, replica) ?? change.defaultDirectory(replica))
      )
      if (!isSameList(directories, partition.directories)) fields.directories = directories
    }
    if (!isSameList(targets.replicas, partition.replicas)) fields.replicas = targets.replicas
  }
  if (!isSameList(targets.removing, partition.removingReplicas)) fields.removingReplicas = targets.removing
  if (!isSameList(targets.adding, partition.addingReplicas)) fields.addingReplicas = targets.adding
}

/**
 * Returns the replicas to add and to remove for a reassignment to `target`, and the combined replica list while it
 * runs.
 */
export function reassignmentTo(
  partition: PartitionRegistration,
  target: readonly number[]
): { replicas: readonly number[]; adding: readonly number[]; removing: readonly number[] } {
  // A second reassignment drops the unfinished copies that it does not need. As leaving replicas, they would count
  // towards the minimum ISR. Without a leader, they may hold the last remaining records.
  const isUnfinished = (replica: number): boolean =>
    partition.addingReplicas.includes(replica) && !partition.isr.includes(replica) && !partition.elr.includes(replica)
  const kept = partition.replicas.filter((replica) => partition.leader === NO_LEADER || !isUnfinished(replica))
  const removing = kept.filter((replica) => !target.includes(replica)).sort((a, b) => a - b)
  const isNew = (replica: number): boolean =>
    !partition.replicas.includes(replica) || partition.addingReplicas.includes(replica)
  const adding = target.filter(isNew).sort((a, b) => a - b)
  return { replicas: [...target, ...removing], adding, removing }
}

/** The replicas after a reassignment is cancelled. `isUnclean` is set when no original replica is in sync. */
export function reassignmentReverted(partition: PartitionRegistration): {
  replicas: readonly number[]
  isr: readonly number[]
  isUnclean: boolean
} {
  const replicas = isReassigning(partition)
    ? partition.replicas.filter((replica) => !partition.addingReplicas.includes(replica))
    : partition.replicas
  const isr = partition.isr.filter((replica) => !partition.addingReplicas.includes(replica))
  return isr.length > 0 ? { replicas, isr, isUnclean: false } : { replicas, isr: replicas.slice(0, 1), isUnclean: true }
}

function includesAll(list: readonly number[], values: readonly number[]): boolean {
  return values.every((value) => list.includes(value))
}
