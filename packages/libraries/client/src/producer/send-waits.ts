// Tells the health check what a producer's unfinished sends are waiting for. A lingering batch waits for the producer
// itself, and a send to a missing topic waits for an administrator. Neither shows that the cluster is slow.
import { ErrorCode } from '@odradek/protocol'
import type { SendWaits } from '../health/work-tracker.ts'
import type { Cluster } from '../network/cluster.ts'
import type { Accumulator } from './accumulator.ts'
import type { PendingSends } from './pending-sends.ts'

interface Sends {
  readonly accumulator: Accumulator
  readonly waiting: PendingSends
  readonly settings: { readonly 'max.block.ms': number }
}

export function findSendWaits(cluster: Cluster, { accumulator, waiting, settings }: Sends): SendWaits {
  const now = cluster.world.clock.monotonicMs()
  let sinceMs = Infinity
  let missingTopicMs = 0

  for (const send of waiting.all) {
    if (isMissing(cluster, send.record)) missingTopicMs = settings['max.block.ms']
    else {
      sinceMs = send.sinceMs
      break
    }
  }

  for (const batch of accumulator.incomplete.toArray()) {
    if (!isMissing(cluster, batch.queue)) sinceMs = Math.min(sinceMs, accumulator.dueSinceMs(batch, now))
    else missingTopicMs = Math.max(missingTopicMs, accumulator.deadlineMs(batch) - batch.createdMs)
  }
  return { sinceMs, missingTopicMs }
}

/** True if a broker has reported that the topic or the partition does not exist. */
function isMissing(cluster: Cluster, target: { readonly topic: string; readonly partition?: number }): boolean {
  const topic = cluster.current.topics.get(target.topic)
  if (topic?.errorCode === ErrorCode.NONE) return (target.partition ?? 0) >= topic.partitions.length
  return topic?.errorCode === ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
}
