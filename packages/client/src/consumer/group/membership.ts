// The interface between the consumer and its membership in a group. The membership talks to the coordinator; the
// consumer owns the assignment, commits offsets and calls listeners.

import type { KafkaError } from '../../errors.ts'
import type { TopicPartition } from '../../types.ts'
import type { ConsumerGroupMetadata } from '../types.ts'

export interface Subscription {
  /** The subscribed topics, or those that a client-side pattern currently matches. */
  readonly topics: readonly string[]
  /** A pattern for the coordinator (RE2); only with KIP-848. */
  readonly regex?: string
}

export interface MembershipHost {
  /** The currently owned partitions. */
  assigned(): TopicPartition[]
  /**
   * Revokes partitions: stops their delivery, commits finished work if commits are automatic, calls the listeners, and
   * unassigns them.
   */
  revoke(partitions: readonly TopicPartition[]): Promise<void>
  /** Removes partitions that this member has already lost. */
  lose(partitions: readonly TopicPartition[]): Promise<void>
  /** Adds partitions and calls the listeners. */
  assign(partitions: readonly TopicPartition[]): Promise<void>
  /** Wakes a waiting poll. */
  wake(): void
  /** Makes the next poll throw the error. */
  fail(error: KafkaError): void
}

export interface LeaveOptions {
  readonly leaves?: boolean
  readonly signal: AbortSignal
}

export interface Membership {
  readonly kind: 'classic' | 'consumer'
  identity(): ConsumerGroupMetadata
  /** Joins with the next poll, or sends the changed subscription. */
  subscribe(subscription: Subscription): void
  /** Called inside poll for the work before records are delivered. `signal` ends the waiting, not the work. */
  poll(signal: AbortSignal): Promise<void> | undefined
  onMetadata(): void
  /** Topics of other members that this member observes as the leader of the group. */
  readonly watchedTopics: readonly string[]
  /** The coordinator does not know this member or its epoch. */
  onFenced(error: KafkaError): void
  rejoin(reason: string): void
  /** The application no longer polls, so the group must not wait for this member. */
  onPollTimeout(): void
  /**
   * Retries until the signal aborts. `leaves` tells whether to inform the group; default: unless the member is static.
   */
  leave(options: LeaveOptions): Promise<void>
}
