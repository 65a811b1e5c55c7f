// Adapts a streams group to the `Group` interface, for requests that apply to all group types. It shows the latest
// state, or the state at a committed offset.

import { ErrorCode } from '@odradek/protocol'
import { type Committer, type Group, isNonMemberTransaction } from '../group/group.ts'
import type { GroupState } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import { staleCode } from '../group/result.ts'
import type { CommittedOffset } from '../offsets/offset-store.ts'
import { delayTimer, forgetMember } from './epochs.ts'
import type { StreamsGroup } from './streams-group.ts'
import { taskListKey } from './tasks.ts'

/** The first version of OffsetCommit whose clients know STALE_MEMBER_EPOCH. */
const MEMBER_EPOCH_VERSION = 9

export class StreamsView implements Group {
  readonly type = 'streams'
  readonly protocolType = 'streams'
  readonly #state: GroupState
  readonly #group: StreamsGroup
  readonly #offset: number | undefined

  constructor(state: GroupState, group: StreamsGroup, offset: number | undefined) {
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
    const { memberId, generationId, isTransactional, expectsGeneration, apiVersion } = committer
    if (generationId < 0 && (this.#group.isEmpty() || isNonMemberTransaction(committer))) return ErrorCode.NONE
    const member = this.#group.members.get(memberId)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    if (!isTransactional && apiVersion < MEMBER_EPOCH_VERSION) return ErrorCode.UNSUPPORTED_VERSION
    return generationId < 0 || generationId > member.epoch ? staleCode(expectsGeneration) : ErrorCode.NONE
  }

  /** A member that has not received its new epoch yet may commit with its old epoch, for tasks that it still owns. */
  checkPartitionCommit(
    { memberId, generationId, expectsGeneration }: Committer,
    topicId: string,
    partition: number
  ): number {
    const member = this.#group.members.get(memberId)
    if (member === undefined || generationId === member.epoch) return ErrorCode.NONE
    const topic = this.#state.image().topicById(topicId)?.name
    const key = taskListKey('active', (topic === undefined ? undefined : this.#findReader(topic)) ?? '')
    const since = member.assigned.get(key)?.get(partition) ?? member.revoking.get(key)?.get(partition)
    return since !== undefined && generationId >= since ? ErrorCode.NONE : staleCode(expectsGeneration)
  }

  checkFetch(memberId: string, memberEpoch: number): number {
    const member = this.#group.members.get(memberId, this.#offset)
    if (member === undefined) return ErrorCode.UNKNOWN_MEMBER_ID
    return member.epoch === memberEpoch ? ErrorCode.NONE : ErrorCode.STALE_MEMBER_EPOCH
  }

  checkOffsetDeletion(): number {
    return ErrorCode.NONE
  }

  checkDeletion(): number {
    return this.#group.isEmpty() ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  isSubscribedTo(topic: string): boolean {
    return !this.#group.isEmpty() && this.#findReader(topic) !== undefined
  }

  /** The id of the subtopology that reads the topic. */
  #findReader(topic: string): string | undefined {
    const { topology } = this.#group
    return topology && this.#state.streams.of(this.#group).topicsOf(topology).readers.get(topic)
  }

  retentionStart({ commitTimestampMs }: CommittedOffset): number {
    return commitTimestampMs
  }

  remove(): readonly GroupRecord[] {
    for (const memberId of this.#group.members.keys()) forgetMember(this.#state, this.#group.groupId, memberId)
    this.#state.environment.timers.cancel(delayTimer(this.#group.groupId))
    return this.#group.tombstones()
  }
}
