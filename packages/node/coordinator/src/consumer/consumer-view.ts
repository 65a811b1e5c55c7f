// Adapts a consumer group to the `Group` interface, for requests that apply to all group types. It shows the latest
// state, or the state at a committed offset.

import { ErrorCode } from '@odradek/protocol'
import { type Committer, type Group, isNonMemberTransaction } from '../group/group.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { staleCode } from '../group/result.ts'
import type { TopicUnion } from '../group/topic-union.ts'
import type { CommittedOffset } from '../offsets/offset-store.ts'
import { cancelTimers } from './cancel-timers.ts'
import type { ConsumerGroup } from './consumer-group.ts'
import type { ConsumerMember } from './member.ts'
import { SubscribedTopics } from './topics.ts'

/** The first version of OffsetCommit whose clients know STALE_MEMBER_EPOCH. */
const MEMBER_EPOCH_VERSION = 9

export class ConsumerView implements Group {
  readonly type = 'consumer'
  readonly protocolType = 'consumer'
  readonly #state: GroupState
  readonly #group: ConsumerGroup
  readonly #offset: number | undefined
  #subscribed: TopicUnion | undefined

  constructor(state: GroupState, group: ConsumerGroup, offset: number | undefined) {
    this.#state = state
    this.#group = group
    this.#offset = offset
  }

  get state(): string {
    return this.#group.stateAt(this.#offset)
  }

  get hasMembers(): boolean {
    return !this.#group.isEmpty()
  }

  get isRemovable(): boolean {
    return this.#group.isEmpty()
  }

  checkCommit(committer: Committer): number {
    const { memberId, generationId, expectsGeneration, apiVersion } = committer
    if (generationId < 0 && (this.#group.isEmpty() || isNonMemberTransaction(committer))) return ErrorCode.NONE
    const member = this.#group.members.get(memberId)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    const isClassic = expectsGeneration || member.classic !== null
    if (!isClassic && apiVersion < MEMBER_EPOCH_VERSION) return ErrorCode.UNSUPPORTED_VERSION
    return generationId < 0 || generationId > member.epoch ? staleCode(isClassic) : ErrorCode.NONE
  }

  /**
   * A member that has not received its new epoch yet may commit with its old epoch, for partitions that it still owns
   * (KIP-1251).
   */
  checkPartitionCommit(
    { memberId, generationId, expectsGeneration }: Committer,
    topicId: string,
    partition: number
  ): number {
    const member = this.#group.members.get(memberId)
    if (member === undefined || generationId === member.epoch) return ErrorCode.NONE
    const since = assignmentEpoch(member, topicId, partition)
    return since !== undefined && generationId >= since
      ? ErrorCode.NONE
      : staleCode(expectsGeneration || member.classic !== null)
  }

  checkFetch(memberId: string, memberEpoch: number): number {
    const member = this.#group.members.get(memberId, this.#offset)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    return member.epoch === memberEpoch ? ErrorCode.NONE : staleCode(member.classic !== null)
  }

  checkOffsetDeletion(): number {
    return ErrorCode.NONE
  }

  checkDeletion(): number {
    return this.#group.isEmpty() ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  isSubscribedTo(topic: string): boolean {
    const group = this.#group
    this.#subscribed ??= new SubscribedTopics(this.#state, group, (regex) => group.regexes.get(regex)?.topics).union(
      group.members.values()
    )
    return this.#subscribed.has(topic)
  }

  retentionStart({ commitTimestampMs }: CommittedOffset): number {
    return commitTimestampMs
  }

  remove(): readonly GroupRecord[] {
    for (const memberId of this.#group.members.keys()) cancelTimers(this.#state, this.#group.groupId, memberId)
    return this.#group.tombstones()
  }
}

function assignmentEpoch(
  { assigned, revoking }: ConsumerMember,
  topicId: string,
  partition: number
): number | undefined {
  return assigned.get(topicId)?.get(partition) ?? revoking.get(topicId)?.get(partition)
}
