// Decides how long a committed offset is kept (offsets.retention.minutes, KIP-211).
//
// The retention period starts at the commit, or when a classic group becomes empty. An offset is in use while a member
// subscribes to its topic. It is then renewed: written again, unchanged but for its time, so that its period counts from
// the last use even if its partition is quiet.
//
// Without the setting, the period is extended while the topic can still have the records before the offset, which the
// group would otherwise read again. Some offsets last as long as their topic in any case: the progress of a replay,
// without which every dead letter would be repeated, and those of a stopped Streams application whose state exists.
import { isReplayProgressGroup, streamsDescriptionTopic } from '@odradek/base'
import type { Group } from '../group/group.ts'
import type { GroupState } from '../group/group-state.ts'
import { presentTopicFilter } from './fetch.ts'
import type { CommittedOffset } from './offset-store.ts'

/** An offset that is in use is written this often per retention period: every six hours by default. */
const RENEWALS_PER_PERIOD = 28

/** Bounds the memory of abandoned groups whose topics keep records forever. A yearly job stays within it. */
const EXTENDED_PERIOD_MS_MAX = 400 * 86_400_000

/** The retention of one group's offsets at the current time. Like its `Group`, it must not be stored. */
export class OffsetRetention {
  readonly #state: GroupState
  readonly #groupId: string
  readonly #group: Group
  readonly #lifetimesMs = new Map<string, number>()
  #isPermanent: boolean | undefined

  constructor(state: GroupState, groupId: string, group: Group) {
    this.#state = state
    this.#groupId = groupId
    this.#group = group
  }

  /** How long the offset is kept after its last use. */
  periodMs(committed: CommittedOffset): number {
    const state = this.#state
    const statedMs = this.#statedPeriodMs(committed)
    if (committed.expireTimestampMs !== -1 || !this.#hasTopic(committed)) return statedMs

    const findLifetimeMs = (topic: string): number => state.config.recordLifetimeMs?.(state.image(), topic) ?? 0
    const lifetimeMs = this.#lifetimesMs.getOrInsertComputed(committed.topic, findLifetimeMs)
    return Math.max(statedMs, Math.min(lifetimeMs, EXTENDED_PERIOD_MS_MAX))
  }

  /** The time until the offset expires, which is not positive if it has expired, and Infinity while it is kept. */
  leftMs(committed: CommittedOffset): number {
    const since = this.#group.retentionStart(committed)
    if (since === undefined || this.#isUnstable(committed) || this.#lastsWithTopic(committed)) return Infinity
    if (this.#group.isSubscribedTo(committed.topic)) return Infinity

    const startMs = committed.expireTimestampMs === -1 ? since : committed.commitTimestampMs
    return startMs + this.periodMs(committed) - this.#state.now
  }

  /** An offset with an open transaction is not renewed, because the later record would win over its commit. */
  isRenewalDue(committed: CommittedOffset): boolean {
    const isOld = this.#state.now - committed.commitTimestampMs > this.#statedPeriodMs(committed) / RENEWALS_PER_PERIOD
    return (
      isOld && !this.#group.isRemovable && this.#group.isSubscribedTo(committed.topic) && !this.#isUnstable(committed)
    )
  }

  /** OffsetCommit up to version 4 can state a period of its own. */
  #statedPeriodMs({ commitTimestampMs, expireTimestampMs }: CommittedOffset): number {
    return expireTimestampMs === -1 ? this.#state.config.offsetsRetentionMs : expireTimestampMs - commitTimestampMs
  }

  #isUnstable({ topic, partition }: CommittedOffset): boolean {
    return this.#state.offsets.isUnstable(this.#groupId, topic, partition)
  }

  #lastsWithTopic(committed: CommittedOffset): boolean {
    const state = this.#state
    this.#isPermanent ??=
      isReplayProgressGroup(this.#groupId) || (!this.#group.hasMembers && hasStreamsState(state, this.#groupId))
    return this.#isPermanent && this.#hasTopic(committed)
  }

  /** The deletion of a topic misses its offsets if their coordinator is loading at the time. */
  #hasTopic(committed: CommittedOffset): boolean {
    return this.#state.image().topicIds.has(committed.topic) && presentTopicFilter(this.#state)(committed)
  }
}

/** Odradek's applications have a topic that describes their state. A streams group also lists the changelogs of others. */
function hasStreamsState(state: GroupState, groupId: string): boolean {
  const { topicIds } = state.image()
  const stored = state.groups.get(groupId)
  const subtopologies = stored?.type === 'streams' ? (stored.topology?.subtopologies ?? []) : []
  return (
    topicIds.has(streamsDescriptionTopic(groupId)) ||
    subtopologies.some(({ stateChangelogTopics }) => stateChangelogTopics.some(({ name }) => topicIds.has(name)))
  )
}
