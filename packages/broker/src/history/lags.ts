// Computes the lag of the groups whose offsets this broker stores, from the high watermarks of its local replicas. A
// lag is NaN if any part of it is unknown to this broker, because a partial sum would look like progress.

import type { MinuteMetrics } from '@odradek/base'
import type { GroupCoordinator } from '@odradek/coordinator'
import type { TopicImage } from '@odradek/metadata'
import { mayHaveDelayedRecords } from '@odradek/storage'
import type { ClusterView } from '../cluster/cluster-view.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import type { Sharing } from '../share/sharing.ts'

export interface LagSources {
  readonly cluster: ClusterView
  readonly replicas: ReplicaManager
  readonly groups: GroupCoordinator
  readonly sharing: Sharing
}

/** Limits the cost of a measurement. Groups beyond this many offsets report no lag. */
const OFFSETS_MAX = 200_000

export function measureLags(sources: LagSources): MinuteMetrics {
  const steps = lagSteps(sources)
  for (;;) {
    const step = steps.next()
    if (step.done) return step.value
  }
}

/** Yields where other work may run. */
export function* lagSteps(sources: LagSources): Generator<void, MinuteMetrics> {
  const { groups, sharing } = sources
  const { image } = sources.cluster
  const parts = new Map<string, number>()
  let [total, offsets] = [0, 0]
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
    for (const { groupId, topic, partition, offset } of committed) add(groupId, lagAt(topic, partition, offset))
    yield
  }
  // A share group's state is spread over all coordinator partitions, so it is counted completely or not at all.
  const shared = sharing.coordinator.states(OFFSETS_MAX - offsets)
  if (shared === undefined) return partial
  for (const { key, startOffset, deliveryCompleteCount } of shared) {
    const topic = image.topicById(key.topicId)?.name
    if (topic === undefined || deliveryCompleteCount < 0) continue
    const offsetCount = lagAt(topic, key.partition, startOffset + deliveryCompleteCount)
    const replica = sources.replicas.get(topic, key.partition)
    const needsCount = offsetCount > 0 && replica !== undefined && mayHaveDelayedRecords(replica.log.config)
    add(key.groupId, needsCount ? Math.min(offsetCount, sharing.lags.sample(key.groupId, replica)) : offsetCount)
  }
  return groups.isLoading ? partial : { total, parts }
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
