// Adapts a classic group to the `Group` interface, for requests that apply to all group types.
import { ErrorCode } from '@odradek/protocol'
import type { Committer, Group } from '../group/group.ts'
import type { GroupState } from '../group/group-state.ts'
import { groupTombstone } from '../group/records.ts'
import type { CommittedOffset } from '../offsets/offset-store.ts'
import type { ClassicGroup } from './classic-group.ts'

export class ClassicView implements Group {
  readonly type = 'classic'
  readonly #state: GroupState
  readonly #group: ClassicGroup

  constructor(state: GroupState, group: ClassicGroup) {
    this.#state = state
    this.#group = group
  }

  get state(): string {
    return this.#group.state
  }

  get protocolType(): string {
    return this.#group.protocolType ?? ''
  }

  get hasMembers(): boolean {
    return this.#group.members.size > 0
  }

  get isRemovable(): boolean {
    return this.#group.isIdle
  }

  checkCommit({ memberId, groupInstanceId, generationId, isTransactional }: Committer): number {
    const group = this.#group
    if (generationId < 0 && group.state === 'Empty') return ErrorCode.NONE
    if (generationId >= 0 || memberId !== '' || groupInstanceId !== null) {
      const errorCode = group.validateMember(memberId, groupInstanceId)
      if (errorCode !== ErrorCode.NONE) return errorCode
      if (!group.acceptsGeneration(memberId, generationId)) return ErrorCode.ILLEGAL_GENERATION
    } else if (!isTransactional && group.state !== 'Empty') {
      // Transactional commits of old clients do not name their member.
      return ErrorCode.UNKNOWN_MEMBER_ID
    }
    // The next owner of the partitions may be reading the offsets now.
    return !isTransactional && group.state === 'CompletingRebalance' ? ErrorCode.REBALANCE_IN_PROGRESS : ErrorCode.NONE
  }

  checkFetch(): number {
    return ErrorCode.NONE
  }

  checkOffsetDeletion(): number {
    const group = this.#group
    // The subscriptions of consumers are known, so that offsets of topics without a consumer may expire.
    return group.state === 'Empty' || group.usesConsumerProtocol ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  checkDeletion(): number {
    return this.#group.state === 'Empty' ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  isSubscribedTo(topic: string): boolean {
    return this.#group.isSubscribedToTopic(topic)
  }

  /**
   * Offsets of an empty group expire after the time when it became empty, those of other groups after their commit
   * (KIP-211).
   */
  retentionStart({ commitTimestampMs }: CommittedOffset): number | undefined {
    const group = this.#group
    if (group.protocolType === undefined) return commitTimestampMs
    if (group.state === 'Empty')
      return group.currentStateTimestamp === -1 ? commitTimestampMs : group.currentStateTimestamp
    return group.state === 'Stable' && group.usesConsumerProtocol && group.subscribedTopics !== undefined
      ? commitTimestampMs
      : undefined
  }

  remove(): ReturnType<Group['remove']> {
    this.#state.forget(this.#group.groupId)
    return [groupTombstone(this.#group.groupId)]
  }
}
