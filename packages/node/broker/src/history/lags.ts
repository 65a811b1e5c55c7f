// Computes the lag of the groups whose offsets this broker stores, from the high watermarks of its local replicas. A
// lag is NaN if any part of it is unknown to this broker, because a partial sum would look like progress.

import type { MinuteMetrics } from '@odradek/base'
import type { GroupCoordinator } from '@odradek/coordinator'
import type { TopicImage } from '@odradek/metadata'
import { mayHaveDelayedRecords } from '@odradek/storage'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { Queues } from '../queue/queues.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Sharing } from '../share/sharing.ts'

export interface LagSources {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly groups: GroupCoordinator
  readonly sharing: Sharing
  readonly queues: Queues
}

/** Limits the cost of a measurement. Groups beyond this many offsets report no lag. */
const OFFSETS_MAX = 200_000

/** The steps that a reader runs itself. A step visits about 2,000 offsets. */
const IMMEDIATE_STEPS_MAX = 15
const STEP_OFFSETS = 2_000
const UNKNOWN: MinuteMetrics = { total: Number.NaN, isPartial: true }

export class Lags {
  readonly #sources: LagSources
  #newest = UNKNOWN
  #isRefreshing = false

  constructor(sources: LagSources) {
    this.#sources = sources
  }

  /** Measures in slices. */
  measure(): Promise<MinuteMetrics> {
    return this.#finish(lagSteps(this.#sources))
  }

  /** For callers that cannot wait. With many offsets, it returns the previous measurement and starts the next one. */
  sample(): MinuteMetrics {
    if (this.#isRefreshing) return this.#newest
    const steps = lagSteps(this.#sources)
    for (let count = 0; count < IMMEDIATE_STEPS_MAX; count++) {
      const step = steps.next()
      if (step.done) return step.value
    }

    this.#isRefreshing = true
    void this.#sources.cluster.world.scheduler
      .turn('metrics')
      .then(() => this.#finish(steps))
      .then(() => (this.#isRefreshing = false))
    return this.#newest
  }

  async #finish(steps: Generator<void, MinuteMetrics>): Promise<MinuteMetrics> {
    const { scheduler, logger } = this.#sources.cluster.world
    const pause = scheduler.slices('metrics')
    try {
      let step = steps.next()
      for (; !step.done; step = steps.next()) {
        const paused = pause()
        if (paused !== undefined) await paused
      }
      this.#newest = step.value
    } catch (error) {
      logger.log('ERROR', 'kafka.metrics', 'The lags could not be measured', error)
      this.#newest = UNKNOWN
    }
    return this.#newest
  }
}

/** Yields where other work may run. */
function* lagSteps(sources: LagSources): Generator<void, MinuteMetrics> {
  const { groups, sharing, queues } = sources
  const { image } = sources.cluster
  const parts = new Map<string, number>()
  let [total, offsets, stepStart] = [0, 0, 0]
  const add = (groupId: string, lag: number): void => {
    parts.set(groupId, (parts.get(groupId) ?? 0) + lag)
    total += lag
  }
  const lagAt = createLagReader(sources)
  const partial = { total: Number.NaN, parts, isPartial: true }
  for (const committed of groups.committedOffsets()) {
    offsets += committed.length
    if (offsets > OFFSETS_MAX) {
      // The first group may have begun in the previous list.
      parts.delete(committed[0].groupId)
      return partial
    }
    for (const { groupId, topic, partition, offset } of committed) {
      const offsetCount = lagAt(topic, partition, offset)
      add(
        groupId,
        offsetCount > 0
          ? Math.min(offsetCount, sampleUnread(sources, { groupId, topic, partition, offset }))
          : offsetCount
      )
    }
    // Each coordinator partition has its own lists, however few offsets it has.
    if (offsets - stepStart < STEP_OFFSETS) continue
    stepStart = offsets
    yield
  }
  // A share group's state is spread over all coordinator partitions, so it is counted completely or not at all.
  const shared = sharing.coordinator.states(OFFSETS_MAX - offsets)
  if (shared === undefined) return partial
  for (const [index, { key, startOffset, deliveryCompleteCount }] of shared.entries()) {
    if ((index + 1) % STEP_OFFSETS === 0) yield
    const topic = image.topicById(key.topicId)?.name
    if (topic === undefined || deliveryCompleteCount < 0) continue
    const offsetCount = lagAt(topic, key.partition, startOffset + deliveryCompleteCount)
    const replica = sources.replicas.get(topic, key.partition)
    const needsCount = offsetCount > 0 && replica !== undefined && mayHaveDelayedRecords(replica.log.config)
    add(key.groupId, needsCount ? Math.min(offsetCount, queues.lags.sample(key.groupId, replica)) : offsetCount)
  }
  return groups.isLoading ? partial : { total, parts }
}

/** The previous count on a topic with delayed delivery, and otherwise Infinity. */
function sampleUnread(
  { replicas, queues }: LagSources,
  { groupId, topic, partition, offset }: { groupId: string; topic: string; partition: number; offset: number }
): number {
  const replica = replicas.get(topic, partition)
  if (replica === undefined || !mayHaveDelayedRecords(replica.log.config)) return Infinity
  const { lags, unread } = queues
  return lags.sample(groupId, replica, () => unread.countInBackground(replica, offset))
}

function createLagReader({
  cluster,
  replicas
}: LagSources): (topic: string, partition: number, offset: number) => number {
  // The offsets of a topic are usually adjacent.
  let last: TopicImage | undefined
  return (topic, partition, offset) => {
    if (last?.name !== topic) last = cluster.image.topic(topic)
    const registration = last?.partitions.get(partition)
    if (registration === undefined || offset < 0) return 0
    const replica = registration.isr.includes(cluster.nodeId) ? replicas.get(topic, partition) : undefined
    return replica === undefined ? Number.NaN : Math.max(0, replica.highWatermark - offset)
  }
}
