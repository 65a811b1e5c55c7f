// The quorum-state file, which holds everything that a voter must remember across restarts: its epoch, its vote and the
// leader. One line of JSON in Kafka's format: data_version 0 names the static voters, data_version 1 (kraft.version 1)
// the directory that got the vote. An unreadable file is an error, because a voter that forgot its vote could vote
// twice.
import { isUuid, OdradekError, type Uuid, ZERO_UUID } from '@odradek/base'

export interface QuorumState {
  readonly epoch: number
  /** -1 when no leader is known. */
  readonly leaderId: number
  /** -1 when this node has not voted in the epoch. */
  readonly votedId: number
  readonly votedDirectoryId: Uuid
}

export const NO_NODE = -1

export const INITIAL_QUORUM_STATE: QuorumState = {
  epoch: 0,
  leaderId: NO_NODE,
  votedId: NO_NODE,
  votedDirectoryId: ZERO_UUID
}

export function encodeQuorumState(state: QuorumState, kraftVersion: number, voterIds: readonly number[]): Buffer {
  const { epoch: leaderEpoch, leaderId, votedId, votedDirectoryId } = state
  const data =
    kraftVersion >= 1
      ? { leaderId, leaderEpoch, votedId, votedDirectoryId, data_version: 1 }
      : {
          clusterId: '',
          leaderId,
          leaderEpoch,
          votedId,
          appliedOffset: 0,
          currentVoters: voterIds.map((voterId) => ({ voterId })),
          data_version: 0
        }
  return Buffer.from(JSON.stringify(data))
}

export function decodeQuorumState(bytes: Buffer, path: string): QuorumState {
  const fail = (what: string, cause?: unknown): OdradekError =>
    new OdradekError(
      'QUORUM_STATE_INVALID',
      `${path} ${what}. Restore the file from a backup: without it this voter could vote twice in one epoch. Delete the file instead if this node is the only voter, if it is not a voter, or while the other voters have a leader.`,
      { cause }
    )
  let data: Record<string, unknown>
  try {
    data = JSON.parse(bytes.toString('utf8')) as Record<string, unknown>
  } catch (error) {
    throw fail('is not JSON', error)
  }
  if (typeof data !== 'object' || data === null) throw fail('is not a JSON object')
  const version = data['data_version']
  if (version !== 0 && version !== 1) throw fail(`has data_version ${JSON.stringify(version)}; only 0 and 1 are known`)
  const int = (name: string): number => {
    const value = data[name]
    if (!Number.isInteger(value)) throw fail(`has a missing or non-integer ${name}`)
    return value as number
  }
  const votedDirectoryId = version === 1 ? data['votedDirectoryId'] : ZERO_UUID
  if (typeof votedDirectoryId !== 'string' || !isUuid(votedDirectoryId)) throw fail('has no votedDirectoryId')
  return { epoch: int('leaderEpoch'), leaderId: int('leaderId'), votedId: int('votedId'), votedDirectoryId }
}
