// The state of one partition in the metadata log. Immutable; a change record gives a new object.
import type { Uuid } from '@odradek/base'
import { OdradekError } from '@odradek/base'
import type { MetadataVersionLevel, PartitionChangeRecord, PartitionRecord } from '@odradek/protocol'
import type { MetadataRecord } from '../records.ts'
import { metadataRecord } from '../records.ts'

export const NO_LEADER = -1
/** The `leader` value of a change record that changes neither the leader nor the leader epoch. */
export const NO_LEADER_CHANGE = -2
export const RECOVERED = 0
export const RECOVERING = 1
const NO_RECOVERY_CHANGE = -1

/** Reserved directory ids (KIP-858): a migrated replica, one not yet assigned, one whose directory is lost. */
export const DIRECTORY_MIGRATING: Uuid = 'AAAAAAAAAAAAAAAAAAAAAA'
export const DIRECTORY_UNASSIGNED: Uuid = 'AAAAAAAAAAAAAAAAAAAAAQ'
export const DIRECTORY_LOST: Uuid = 'AAAAAAAAAAAAAAAAAAAAAg'

/** The first 100 ids are reserved and name no directory. */
export function isReservedDirectory(id: Uuid): boolean {
  const bytes = Buffer.from(id, 'base64url')
  return bytes.subarray(0, 15).every((byte) => byte === 0) && bytes[15] < 100
}

export interface PartitionRegistration {
  readonly replicas: readonly number[]
  /** One directory for each replica, in the same order. */
  readonly directories: readonly Uuid[]
  readonly isr: readonly number[]
  readonly removingReplicas: readonly number[]
  readonly addingReplicas: readonly number[]
  readonly elr: readonly number[]
  readonly lastKnownElr: readonly number[]
  /** -1 without a leader. */
  readonly leader: number
  readonly leaderRecoveryState: number
  readonly leaderEpoch: number
  readonly partitionEpoch: number
}

const NO_BROKERS: readonly number[] = []

/** Nearly all partitions have four empty lists, which share one array to save memory. */
function sharedIfEmpty(brokerIds: readonly number[] | null): readonly number[] {
  return brokerIds === null || brokerIds.length === 0 ? NO_BROKERS : brokerIds
}

export function partitionFromRecord(record: PartitionRecord): PartitionRegistration {
  const directories =
    record.directories.length === 0 ? record.replicas.map(() => DIRECTORY_MIGRATING) : record.directories
  if (directories.length !== record.replicas.length) {
    throw new OdradekError(
      'METADATA_RECORD_INVALID',
      `Partition ${record.topicId}:${record.partitionId} has ${record.replicas.length} replicas in ${directories.length} directories.`
    )
  }
  return {
    replicas: record.replicas,
    directories,
    isr: record.isr,
    removingReplicas: sharedIfEmpty(record.removingReplicas),
    addingReplicas: sharedIfEmpty(record.addingReplicas),
    elr: sharedIfEmpty(record.eligibleLeaderReplicas),
    lastKnownElr: sharedIfEmpty(record.lastKnownElr),
    leader: record.leader,
    leaderRecoveryState: record.leaderRecoveryState,
    leaderEpoch: record.leaderEpoch,
    partitionEpoch: record.partitionEpoch
  }
}

/**
 * Records that change replicas without their directories only exist from versions before directory assignment
 * (3.7-IV2).
 */
function mergedDirectories(partition: PartitionRegistration, record: PartitionChangeRecord): readonly Uuid[] {
  if (record.directories !== null) return record.directories
  if (record.replicas === null) return partition.directories
  return record.replicas.map((replica) => replicaDirectory(partition, replica) ?? DIRECTORY_MIGRATING)
}

export function mergePartitionChange(
  partition: PartitionRegistration,
  record: PartitionChangeRecord
): PartitionRegistration {
  const isLeaderChanged = record.leader !== NO_LEADER_CHANGE
  return {
    replicas: record.replicas ?? partition.replicas,
    directories: mergedDirectories(partition, record),
    isr: record.isr ?? partition.isr,
    removingReplicas: record.removingReplicas ?? partition.removingReplicas,
    addingReplicas: record.addingReplicas ?? partition.addingReplicas,
    elr: record.eligibleLeaderReplicas ?? partition.elr,
    lastKnownElr: record.lastKnownElr ?? partition.lastKnownElr,
    leader: isLeaderChanged ? record.leader : partition.leader,
    leaderRecoveryState:
      record.leaderRecoveryState === NO_RECOVERY_CHANGE ? partition.leaderRecoveryState : record.leaderRecoveryState,
    leaderEpoch: isLeaderChanged ? partition.leaderEpoch + 1 : partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch + 1
  }
}

export function partitionToRecord(
  partition: PartitionRegistration,
  topicId: Uuid,
  partitionId: number,
  metadataVersion: MetadataVersionLevel
): MetadataRecord {
  return metadataRecord('PartitionRecord', metadataVersion.partitionRecord, {
    partitionId,
    topicId,
    replicas: partition.replicas,
    isr: partition.isr,
    removingReplicas: partition.removingReplicas,
    addingReplicas: partition.addingReplicas,
    leader: partition.leader,
    leaderRecoveryState: partition.leaderRecoveryState,
    leaderEpoch: partition.leaderEpoch,
    partitionEpoch: partition.partitionEpoch,
    ...(metadataVersion.dirAssignment ? { directories: partition.directories } : {}),
    ...(metadataVersion.elr && partition.elr.length > 0 ? { eligibleLeaderReplicas: partition.elr } : {}),
    ...(metadataVersion.elr && partition.lastKnownElr.length > 0 ? { lastKnownElr: partition.lastKnownElr } : {})
  })
}

/** The directory of `replica`, or undefined when it is not a replica. */
export function replicaDirectory(partition: PartitionRegistration, replica: number): Uuid | undefined {
  const index = partition.replicas.indexOf(replica)
  return index < 0 ? undefined : partition.directories[index]
}

export function isReassigning(partition: PartitionRegistration): boolean {
  return partition.removingReplicas.length > 0 || partition.addingReplicas.length > 0
}

/**
 * The in-sync replicas that a commit needs: min.insync.replicas, limited to the replicas that the partition had before
 * its reassignment. The leader and the controller's choice of eligible leader replicas must both follow this number.
 */
export function requiredIsrSize(
  minIsr: number,
  { replicas, addingReplicas = [] }: { replicas: readonly number[]; addingReplicas?: readonly number[] }
): number {
  return Math.min(minIsr, Math.max(replicas.length - addingReplicas.length, 1))
}

export function hasPreferredLeader(partition: PartitionRegistration): boolean {
  return partition.leader === partition.replicas[0]
}

export function isSamePartition(a: PartitionRegistration, b: PartitionRegistration): boolean {
  return (
    a.leader === b.leader &&
    a.leaderEpoch === b.leaderEpoch &&
    a.partitionEpoch === b.partitionEpoch &&
    a.leaderRecoveryState === b.leaderRecoveryState &&
    isSameList(a.replicas, b.replicas) &&
    isSameList(a.directories, b.directories) &&
    isSameList(a.isr, b.isr) &&
    isSameList(a.removingReplicas, b.removingReplicas) &&
    isSameList(a.addingReplicas, b.addingReplicas) &&
    isSameList(a.elr, b.elr) &&
    isSameList(a.lastKnownElr, b.lastKnownElr)
  )
}

export function isSameList<T>(a: readonly T[], b: readonly T[]): boolean {
  return a === b || (a.length === b.length && a.every((value, index) => value === b[index]))
}
