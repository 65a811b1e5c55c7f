// The state of one member under the consumer protocol (KIP-848): its epoch, its target assignment, and which fields the
// coordinator already has. This code is synchronous. consumer-membership.ts sends the heartbeats, and `poll` reconciles
// the assignment.
//
// The coordinator owns the assignment. A heartbeat response contains the target, `poll` revokes and adds partitions,
// and the next heartbeat confirms the result. A fenced member has lost all partitions, and rejoins with epoch 0.
import type { Uuid } from '@odradek/base'
import { type ConsumerGroupHeartbeatResponse, ErrorCode } from '@odradek/protocol'
import { KafkaError } from '../../errors.ts'

export interface TopicIdPartitions {
  readonly topicId: Uuid
  readonly partitions: readonly number[]
}

export interface HeartbeatBody {
  readonly memberEpoch: number
  /** These fields are null when nothing has changed since the last response. */
  readonly subscribedTopicNames: string[] | null
  readonly subscribedTopicRegex: string | null
  readonly topicPartitions: { topicId: Uuid; partitions: number[] }[] | null
  readonly isFull: boolean
}

export type HeartbeatVerdict =
  | { readonly kind: 'ok' }
  | { readonly kind: 'retry' }
  | { readonly kind: 'fenced' }
  | { readonly kind: 'fatal'; readonly error: KafkaError }

/** An abandoned request may still reach the coordinator during this many heartbeats. */
export const RESYNC_HEARTBEATS = 32

export class ConsumerMember {
  /** 0 while joining; negative after leaving. */
  memberEpoch = 0
  /** Set when the assignment of the coordinator differs from the current one; poll applies it. */
  target: readonly TopicIdPartitions[] | undefined
  hasLostPartitions = false
  #lostEpoch = 0
  #topics: readonly string[] = []
  #regex: string | undefined
  #isSubscriptionSent = false
  #owned: readonly TopicIdPartitions[] = []
  #isOwnedSent = false
  /**
   * True if the last heartbeat's response was lost. It may have contained an assignment, which the coordinator resends
   * only after a full heartbeat.
   */
  #isResponseLost = false
  /**
   * The number of further full heartbeats to send, because the response to an abandoned request may have contained a
   * change.
   */
  #resyncHeartbeats = 0
  #lastAssignment: string | undefined
  #sentEpoch = 0
  #sentOwned: readonly TopicIdPartitions[] = []
  #sentTopics: readonly string[] = []

  get isMember(): boolean {
    return this.memberEpoch > 0
  }

  /**
   * The epoch with which delivered records are committed. Until `poll` has reported lost partitions, it is the old
   * epoch, so that the coordinator rejects the commit.
   */
  get committerEpoch(): number {
    return this.hasLostPartitions ? this.#lostEpoch : this.memberEpoch
  }

  subscribe(topics: readonly string[], regex: string | undefined): void {
    this.#topics = topics
    this.#regex = regex
    this.#isSubscriptionSent = false
  }

  /** Sets the current partitions of this member. */
  own(owned: readonly TopicIdPartitions[]): void {
    this.#owned = owned
    this.#isOwnedSent = false
  }

  get hasNews(): boolean {
    return !this.#isSubscriptionSent || !this.#isOwnedSent
  }

  /** Called when a heartbeat got no response, so that it is unknown whether the coordinator has applied it. */
  onResponseLost(): void {
    this.#resyncHeartbeats = RESYNC_HEARTBEATS
    this.#isResponseLost = true
  }

  next(): HeartbeatBody {
    const isJoining = this.memberEpoch === 0
    const isFull = isJoining || this.#isResponseLost || this.#resyncHeartbeats > 0
    this.#sentEpoch = this.memberEpoch
    this.#sentOwned = this.#owned
    this.#sentTopics = this.#topics
    return {
      memberEpoch: this.memberEpoch,
      subscribedTopicNames: isFull || !this.#isSubscriptionSent ? [...this.#topics] : null,
      // An empty pattern removes the previous one.
      subscribedTopicRegex: isFull || !this.#isSubscriptionSent ? (this.#regex ?? (isJoining ? null : '')) : null,
      topicPartitions: isJoining ? [] : this.#isOwnedSent && !isFull ? null : this.owned,
      isFull
    }
  }

  onResponse(
    response: Pick<ConsumerGroupHeartbeatResponse, 'errorCode' | 'errorMessage' | 'memberEpoch' | 'assignment'>
  ): HeartbeatVerdict {
    // A commit has shown that the member was fenced meanwhile: this response belongs to its earlier membership.
    if (this.#sentEpoch !== this.memberEpoch) return { kind: 'ok' }

    // The response to a full heartbeat has the assignment, even if that has not changed.
    const mayRepeatAssignment = this.#isResponseLost || this.#resyncHeartbeats > 0
    this.#isResponseLost = false

    switch (memberError(response.errorCode, this.memberEpoch)) {
      case ErrorCode.NONE:
        this.memberEpoch = response.memberEpoch
        if (this.#sentTopics === this.#topics) this.#isSubscriptionSent = true
        if (this.#sentOwned === this.#owned) this.#isOwnedSent = true
        if (response.assignment !== null) this.#assign(response.assignment.topicPartitions, mayRepeatAssignment)
        this.#resyncHeartbeats = Math.max(0, this.#resyncHeartbeats - 1)
        return { kind: 'ok' }
      case ErrorCode.UNKNOWN_MEMBER_ID:
      case ErrorCode.FENCED_MEMBER_EPOCH:
        this.fence()
        return { kind: 'fenced' }
      default: {
        this.#isResponseLost = true
        const error = new KafkaError(response.errorCode, { message: response.errorMessage })
        const passes = error.retriable || response.errorCode === ErrorCode.UNRELEASED_INSTANCE_ID
        return passes ? { kind: 'retry' } : { kind: 'fatal', error }
      }
    }
  }

  /** The owned partitions in the form of a heartbeat. */
  get owned(): NonNullable<HeartbeatBody['topicPartitions']> {
    return this.#owned.map(({ topicId, partitions }) => ({ topicId, partitions: [...partitions] }))
  }

  onBackgroundResponse({
    memberEpoch,
    assignment
  }: Pick<ConsumerGroupHeartbeatResponse, 'memberEpoch' | 'assignment'>): void {
    if (memberEpoch < this.memberEpoch) {
      this.#isResponseLost ||= assignment !== null
      return
    }
    if (this.#sentEpoch === this.memberEpoch) this.#sentEpoch = memberEpoch
    this.memberEpoch = memberEpoch
    if (assignment !== null) this.#assign(assignment.topicPartitions, false)
  }

  #assign(assignment: readonly TopicIdPartitions[], mayBeRepeated: boolean): void {
    const text = assignment
      .map(({ topicId, partitions }) => `${topicId} ${partitions.toSorted()}`)
      .sort()
      .join()
    if (!mayBeRepeated || text !== this.#lastAssignment) this.target = assignment
    this.#lastAssignment = text
  }

  /** Called when the coordinator has removed this member from the group. */
  fence(): void {
    if (this.memberEpoch > 0) {
      this.hasLostPartitions = true
      this.#lostEpoch = this.memberEpoch
    }
    this.memberEpoch = 0
    this.target = undefined
    this.#lastAssignment = undefined
    this.#owned = []
    this.#isOwnedSent = true
    this.#isSubscriptionSent = false
  }
}

/** A group that has expired or been deleted during a pause no longer knows its member, which rejoins and recreates it. */
export function memberError(errorCode: number, memberEpoch: number): number {
  return errorCode === ErrorCode.GROUP_ID_NOT_FOUND && memberEpoch > 0 ? ErrorCode.UNKNOWN_MEMBER_ID : errorCode
}
