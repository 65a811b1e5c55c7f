// The interface for requests that apply to all group types. Classic, consumer, share and streams groups implement it. A
// `Group` is a short-lived view of one group, created by `GroupState.group`, and must not be stored.
import type { CommittedOffset } from '../offsets/offset-store.ts'
import type { GroupRecord } from './records.ts'

export type GroupType = 'classic' | 'consumer' | 'share' | 'streams'

/** The client that commits or fetches offsets, from its request. */
export interface Committer {
  readonly memberId: string
  readonly groupInstanceId: string | null
  /** The member's generation or epoch; negative for a consumer or administrator that is not a member. */
  readonly generationId: number
  readonly isTransactional: boolean
  /** True for TxnOffsetCommit before version 6, whose clients do not know STALE_MEMBER_EPOCH. */
  readonly expectsGeneration?: boolean
  readonly apiVersion: number
}

/** True for a transactional producer that is not a group member, so that only its transaction fences its commits. */
export function isNonMemberTransaction({
  memberId,
  groupInstanceId,
  generationId,
  isTransactional
}: Committer): boolean {
  return isTransactional && generationId === -1 && memberId === '' && groupInstanceId === null
}

export interface Group {
  readonly type: GroupType
  readonly state: string
  readonly protocolType: string
  /** 0, or the error for a commit of this client. */
  checkCommit(committer: Committer): number
  /** Like `checkCommit`, for one partition of a member with an old epoch; undefined for groups without this rule. */
  checkPartitionCommit?(committer: Committer, topicId: string, partition: number): number
  /** 0, or the error for reading offsets. Only called for requests with a member. */
  checkFetch(memberId: string, memberEpoch: number): number
  /** 0, or the error for deleting committed offsets. */
  checkOffsetDeletion(): number
  /** 0, or the error for deleting the group. */
  checkDeletion(): number
  /** True when an active member reads the topic: its offsets neither expire nor can be deleted. */
  isSubscribedTo(topic: string): boolean
  /** The time from which the offset's retention counts; undefined while the group's offsets do not expire. */
  retentionStart(committed: CommittedOffset): number | undefined
  /** A client that has only asked for a member id is not a member yet, although it prevents the removal. */
  readonly hasMembers: boolean
  /** True without members, so that the group can be deleted with its last offset. */
  readonly isRemovable: boolean
  /** Returns the records that delete the group. Also cancels its timers and drops its in-memory state. */
  remove(): readonly GroupRecord[]
}
