// Adapts a share group to the `Group` interface, for requests that apply to all group types. It shows the latest state,
// or the state at a committed offset.
import { ErrorCode } from '@odradek/protocol'
import { SubscribedTopics } from '../consumer/topics.ts'
import type { Group } from '../group/group.ts'
import { type GroupState, sessionTimer } from '../group/group-state.ts'
import type { GroupRecord } from '../group/records.ts'
import type { ShareGroup } from './share-group.ts'

export class ShareView implements Group {
  readonly type = 'share'
  readonly protocolType = 'share'
  /** The share coordinator has to delete the state of the group first. */
  readonly isRemovable = false
  readonly #state: GroupState
  readonly #group: ShareGroup
  readonly #offset: number | undefined

  constructor(state: GroupState, group: ShareGroup, offset: number | undefined) {
    this.#state = state
    this.#group = group
    this.#offset = offset
  }

  get hasMembers(): boolean {
    return !this.#group.isEmpty()
  }

  get state(): string {
    return this.#group.stateAt(this.#offset)
  }

  /** Share groups have no committed offsets. */
  checkCommit(): number {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  checkFetch(): number {
    return ErrorCode.NONE
  }

  checkOffsetDeletion(): number {
    return ErrorCode.GROUP_ID_NOT_FOUND
  }

  checkDeletion(): number {
    return this.#group.isEmpty() ? ErrorCode.NONE : ErrorCode.NON_EMPTY_GROUP
  }

  isSubscribedTo(topic: string): boolean {
    return new SubscribedTopics(this.#state, this.#group).union(this.#group.members.values()).has(topic)
  }

  retentionStart(): undefined {
    return undefined
  }

  remove(): readonly GroupRecord[] {
    const { groupId, members } = this.#group
    for (const memberId of members.keys()) this.#state.environment.timers.cancel(sessionTimer(groupId, memberId))
    return this.#group.tombstones()
  }
}
