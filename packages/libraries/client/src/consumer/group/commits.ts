// Decides which offsets a consumer commits, and when: manual commits, and auto-commits of finished records. offsets.ts
// sends the requests.

import type { ConsumerSettings } from '@odradek/config'
import { closedError, toKafkaError, withOutcome } from '../../errors.ts'
import { warnAsConsumer } from '../../logging.ts'
import type { Cluster } from '../../network/cluster.ts'
import { unlessAborted } from '../../network/retry.ts'
import { invalidConfig } from '../../options.ts'
import { requireOffsets } from '../../partition-checks.ts'
import { type Named, type TopicPartition, withNames } from '../../types.ts'
import type { Assignment } from '../assignment.ts'
import type { PartitionState } from '../fetch/partition-state.ts'
import type { CommitCallback, OffsetAndMetadata, TopicPartitionOffset } from '../types.ts'
import { type CommitOptions, isFenced, type OffsetStore } from './offsets.ts'
import { RENEWAL_INTERVAL_MS, RenewalTimer } from './renewal-timer.ts'

export interface CommitsOptions {
  readonly cluster: Cluster
  readonly settings: ConsumerSettings
  readonly assignment: Assignment
  /** undefined without a group. */
  readonly store: OffsetStore | undefined
  /** True when records are read with poll, and not with stream or run. */
  readonly usesPoll: () => boolean
  /** Called before the application's offsets are read: after a poll in a loop body, they include that body's record. */
  readonly onConsumed: () => void
  /** True when the group assigns the partitions. */
  readonly isMember: () => boolean
}

/** The method of a consumer with which a framework that commits for its user keeps the offsets from expiring. */
export const RENEW_OFFSETS = Symbol('renewOffsets')

/** Longer than a coordinator takes to move to another broker. */
const COORDINATOR_MOVE_MS = 8000

/** Without a membership, only commits keep an offset alive, and the brokers' retention may be less than an hour. */
const ASSIGNED_RENEWAL_INTERVAL_MS = 5 * 60_000

export class Commits {
  /** True if the consumer has a group and `enable.auto.commit` is on. */
  readonly isAutomatic: boolean
  readonly #options: CommitsOptions
  readonly #renewal: RenewalTimer
  #nextCommitMs = 0
  #startCommitCount = 0
  /** While automatic commits fail with retriable errors: when to warn. Infinity after the warning. */
  #warnAtMs: number | undefined

  constructor(options: CommitsOptions) {
    this.#options = options
    this.isAutomatic = options.store !== undefined && options.settings['enable.auto.commit']
    // The first automatic commit includes every partition.
    this.#renewal = new RenewalTimer(options.cluster.world, this.isAutomatic ? RENEWAL_INTERVAL_MS : 0)
    this.#startInterval()
  }

  /** Throws without a group. */
  get store(): OffsetStore {
    const { store } = this.#options
    if (store === undefined)
      throw invalidConfig('This consumer has no group.id: set one to commit or fetch committed offsets')
    return store
  }

  consumed(): TopicPartitionOffset[] {
    this.#options.onConsumed()
    return this.#options.assignment.consumed(this.#options.usesPoll())
  }

  /** Checks the offsets of a manual commit, and marks the records before them as finished. */
  prepare(given: readonly Named<TopicPartitionOffset>[] = this.consumed()): readonly TopicPartitionOffset[] {
    const { cluster, assignment, usesPoll } = this.#options
    const offsets = withNames<TopicPartitionOffset>(given)
    // Listeners may commit while the consumer closes.
    if (cluster.isClosed) throw withOutcome(closedError(), 'not-done')
    requireOffsets(offsets)
    assignment.finishBefore(offsets, usesPoll())
    return offsets
  }

  /** Throws synchronously without a group. */
  commit(offsets: readonly TopicPartitionOffset[], options: CommitOptions): Promise<void> {
    const { assignment } = this.#options
    for (const each of offsets) {
      const [state] = assignment.pick([each])
      if (state?.findDeletedTopicId(each.offset) === undefined) continue
      const message = `Offset ${each.offset} of ${state.key} is not committed, because the topic was deleted and recreated after that offset was read. If it is an offset of the new topic, seek to it first`
      warnAsConsumer(this.#options.cluster, message)
    }

    const topicIds = offsets.map((each) => assignment.findTopicId(each))
    return this.store.commit(offsets, options).then(() => assignment.recordCommitted(offsets, topicIds))
  }

  inBackground(offsets: readonly TopicPartitionOffset[], callback: CommitCallback | undefined): void {
    const report = (error: Error | undefined): void => {
      if (callback !== undefined) callback(error, offsets)
      else if (error !== undefined) this.#warn('Offsets were not committed', error)
    }
    // An error in the callback becomes an unhandled rejection and affects nothing else.
    void this.commit(offsets, { tries: 1, isReplaceable: true }).then(
      () => report(undefined),
      (error) => report(error instanceof Error ? error : new Error(String(error)))
    )
  }

  autoCommitWhenDue(): void {
    if (!this.isAutomatic || this.#options.cluster.world.clock.monotonicMs() < this.#nextCommitMs) return
    this.#startInterval()
    this.renewWhenDue()
    this.autoCommit()
  }

  /** True while a start offset is being committed. */
  get isStoringStart(): boolean {
    return this.#startCommitCount > 0
  }

  /** Commits the positions of partitions that have just started. Later commits queue behind this one. */
  async storeStart(states: readonly PartitionState[]): Promise<void> {
    const offsets = this.#options.assignment.finished(states, false)
    this.#startCommitCount++
    await this.commit(offsets, { isAutomatic: true }).catch((error) => {
      if (!isFenced(error)) this.#onAutoCommitFailed(error)
    })
    this.#startCommitCount--
  }

  /** Keeps the offsets of quiet partitions from expiring. After a failure, the next renewal is early enough. */
  renewWhenDue(): void {
    const isMember = this.#options.isMember()
    if (!this.#renewal.isOlderThan(isMember ? RENEWAL_INTERVAL_MS : ASSIGNED_RENEWAL_INTERVAL_MS)) return
    const { assignment, cluster } = this.#options
    const states = [...assignment.states()].filter(({ topic, partition }) => cluster.findPartition(topic, partition))
    if (states.length === 0) return

    this.#renewal.restart()
    const isWanted = (state: PartitionState, stored: OffsetAndMetadata): boolean => {
      if (state.isGone || state.isLeaving) return false
      // Without a membership, a tool or another consumer may commit for this partition too.
      return isMember || stored.offset === assignment.committedOffset(state)
    }

    // A client cannot tell an expired offset from a deleted one.
    const findExpired = isMember ? undefined : (state: PartitionState) => assignment.findLastCommit(state)
    this.store.renew(states, isWanted, findExpired).catch(() => {})
  }

  autoCommit(): void {
    if (!this.isAutomatic) return
    this.finished({ tries: 1, isAutomatic: true }).then(
      () => {
        this.#warnAtMs = undefined
      },
      (error) => this.#onAutoCommitFailed(error)
    )
  }

  /** The next commit makes up for one that failed with a retriable error, so only a lasting failure is logged. */
  #onAutoCommitFailed(error: unknown): void {
    const { isClosed, world } = this.#options.cluster
    if (isClosed) return
    // After its only try, the store wraps a retriable error in a final one.
    const { retriable, cause } = toKafkaError(error)
    if (retriable || toKafkaError(cause).retriable) {
      const nowMs = world.clock.monotonicMs()
      this.#warnAtMs ??= nowMs + COORDINATOR_MOVE_MS
      if (nowMs < this.#warnAtMs) return
      this.#warnAtMs = Infinity
    }
    this.#warn('The automatic commit failed', error)
  }

  /** Commits the finished records if auto-commit is on. Resolves once all earlier commits have settled too. */
  async finished(options: CommitOptions, only?: readonly TopicPartition[]): Promise<void> {
    const { assignment, store } = this.#options
    const offsets = this.isAutomatic ? assignment.finished(only, this.store.isInDoubt) : []
    if (offsets.length === 0) return await store?.settled()
    await this.commit(offsets, options)
  }

  /** The commit at the end of a `stream` or `run`. A member that has lost its partitions only warns. */
  last(signal: AbortSignal): Promise<void> {
    return unlessAborted(this.finished({ signal, isAutomatic: true }), signal).catch((error) => {
      if (signal.aborted) return
      if (!isFenced(error)) throw error
      warnAsConsumer(this.#options.cluster, `The last commit came too late: ${error.message}`)
    })
  }

  #startInterval(): void {
    const { cluster, settings } = this.#options
    this.#nextCommitMs = cluster.world.clock.monotonicMs() + settings['auto.commit.interval.ms']
  }

  #warn(message: string, error: unknown): void {
    warnAsConsumer(this.#options.cluster, message, error)
  }
}
