// Elections on request (ElectLeaders), and periodic ones of the controller.

import type { ElectLeadersRequest, ElectLeadersResponse } from '@odradek/protocol'
import { ErrorCode } from '@odradek/protocol'
import { hasPreferredLeader, NO_LEADER, type PartitionRegistration } from '../image/partition-registration.ts'
import type { MetadataRecord } from '../records.ts'
import { type ApiError, apiError, NO_ERROR } from './api-error.ts'
import { type ControllerOutcome, type ControllerState, MAX_RECORDS_PER_OPERATION } from './controller-state.ts'
import {
  indexedTopics,
  isUncleanElectionEnabled,
  leaderlessPartitions,
  type PartitionAt,
  partitionChange,
  partitionsWhere
} from './leadership.ts'
import { partitionChangeRecord } from './partition-change.ts'

const PREFERRED = 0
const UNCLEAN = 1
/** Periodic elections are split into batches of this size, so that they do not delay requests. */
export const MAX_ELECTIONS = 1000

export function electLeaders(
  state: ControllerState,
  request: ElectLeadersRequest
): ControllerOutcome<ElectLeadersResponse> {
  const { electionType, topicPartitions } = request
  if (electionType !== PREFERRED && electionType !== UNCLEAN)
    return apiError('INVALID_REQUEST', `Unknown election type ${electionType}`)
  const records: MetadataRecord[] = []
  const replicaElectionResults =
    topicPartitions === null
      ? electAll(state, electionType, records)
      : topicPartitions.map(({ topic, partitions }) => ({
          topic,
          partitionResult: partitions.map((partitionId) => ({
            partitionId,
            ...elect(state, topic, partitionId, electionType, records)
          }))
        }))
  if (records.length > MAX_RECORDS_PER_OPERATION)
    return apiError('POLICY_VIOLATION', 'Unable to perform excessively large batch operation.')
  return { records, response: { throttleTimeMs: 0, errorCode: ErrorCode.NONE, replicaElectionResults } }
}

/** The error is reported at the top level and for each requested partition. */
export function refusedElections({ topicPartitions }: ElectLeadersRequest, error: ApiError): ElectLeadersResponse {
  const replicaElectionResults = (topicPartitions ?? []).map(({ topic, partitions }) => ({
    topic,
    partitionResult: partitions.map((partitionId) => ({ partitionId, ...error }))
  }))
  return { throttleTimeMs: 0, errorCode: error.errorCode, replicaElectionResults }
}

/** The response for all partitions omits those that need no election. */
function electAll(
  state: ControllerState,
  electionType: number,
  records: MetadataRecord[]
): ElectLeadersResponse['replicaElectionResults'] {
  const isNeeded = (partition: PartitionRegistration): boolean => needsElection(partition, electionType)
  const needing = electionType === PREFERRED ? state.image.imbalancedTopics : state.image.leaderlessTopics
  return Array.from(state.image.topics(), (topic) => ({
    topic: topic.name,
    // A request with too many records is refused, so the remaining topics need no results.
    partitionResult:
      !needing.has(topic.id) || records.length > MAX_RECORDS_PER_OPERATION
        ? []
        : Array.from(partitionsWhere(state.image, isNeeded, [topic]), ({ partitionId }) => ({
            partitionId,
            ...elect(state, topic.name, partitionId, electionType, records)
          }))
  }))
}

function needsElection(partition: PartitionRegistration, electionType: number): boolean {
  return electionType === PREFERRED ? !hasPreferredLeader(partition) : partition.leader === NO_LEADER
}

function elect(
  state: ControllerState,
  name: string,
  partitionId: number,
  electionType: number,
  records: MetadataRecord[]
): ApiError {
  const topic = state.image.topic(name)
  if (topic === undefined) return apiError('UNKNOWN_TOPIC_OR_PARTITION', `No such topic as ${name}`)
  const partition = topic.partitions.get(partitionId)
  if (partition === undefined)
    return apiError('UNKNOWN_TOPIC_OR_PARTITION', `No such partition as ${name}-${partitionId}`)
  if (!needsElection(partition, electionType)) return apiError('ELECTION_NOT_NEEDED')
  const record = electionRecord(
    state,
    { topic, partitionId, partition },
    electionType === PREFERRED ? 'preferred' : 'unclean'
  )
  if (record === undefined)
    return apiError(electionType === PREFERRED ? 'PREFERRED_LEADER_NOT_AVAILABLE' : 'ELIGIBLE_LEADERS_NOT_AVAILABLE')
  records.push(record)
  return NO_ERROR
}

function electionRecord(
  state: ControllerState,
  at: PartitionAt,
  election: 'preferred' | 'unclean'
): MetadataRecord | undefined {
  const recoveredLeader = election === 'unclean' ? state.recovery.bestAvailable(state, at) : undefined
  return partitionChangeRecord({ ...partitionChange(state, at), election, recoveredLeader })
}

/** Moves leadership back to the preferred replica if it can lead (auto.leader.rebalance.enable). */
export function balanceLeaders(state: ControllerState): ControllerOutcome<undefined> {
  // While a broker is down, none of its partitions can return to it. Skip them without planning an election.
  const isDue = (partition: PartitionRegistration): boolean =>
    !hasPreferredLeader(partition) && (partition.leader === NO_LEADER || partition.isr.includes(partition.replicas[0]))
  const due = partitionsWhere(state.image, isDue, indexedTopics(state.image, state.image.imbalancedTopics))
  return { records: electEach(state, due, 'preferred'), response: undefined }
}

/** Elects any live replica for partitions without a leader whose topic prefers availability. */
export function electUncleanLeaders(state: ControllerState): ControllerOutcome<undefined> {
  const due = leaderlessPartitions(state.image).filter(({ topic }) => isUncleanElectionEnabled(state, topic.name))
  return { records: electEach(state, due, 'unclean'), response: undefined }
}

function electEach(
  state: ControllerState,
  partitions: Iterable<PartitionAt>,
  election: 'preferred' | 'unclean'
): MetadataRecord[] {
  const records: MetadataRecord[] = []
  for (const at of partitions) {
    if (records.length >= MAX_ELECTIONS) break
    const record = electionRecord(state, at, election)
    if (record !== undefined) records.push(record)
  }
  return records
}
