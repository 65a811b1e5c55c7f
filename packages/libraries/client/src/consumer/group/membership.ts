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
  /** True from the loss of the membership until a poll reports it to the listener. */
  readonly hasLostPartitions: boolean
  /** True while a classic member waits for its next generation, which the coordinator may already have started. */
  readonly isRejoining?: boolean
  identity(): ConsumerGroupMetadata
  /** Joins the group during the next poll, or sends the changed subscription. */
  subscribe(subscription: Subscription): void
  /** Does the group work that must precede delivery, inside `poll`. `signal` aborts the wait, but not the work. */
  poll(signal: AbortSignal): Promise<void> | undefined
  onMetadata(): void
  /** Topics of other members that this member observes as the leader of the group. */
  readonly watchedTopics: readonly string[]
  /** Called when the coordinator does not recognize this member or its epoch. */
  onFenced(error: KafkaError): void
  rejoin(reason: string): void
  /** Called when the application has stopped polling, so that the group does not wait for this member. */
  onPollTimeout(): void
  /**
   * Retries until the signal aborts. `leaves` decides whether to notify the group, which by default only dynamic
   * members do.
   */
  leave(options: LeaveOptions): Promise<void>
}

/** For a framework that must learn of lost partitions between polls, or leave the group while its work hangs. */
export const MEMBERSHIP = Symbol('membership')
