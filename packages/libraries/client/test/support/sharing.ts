// A share group on real brokers, in virtual time.
import type { ShareConsumer, ShareConsumerOptions } from '../../src/index.ts'
import type { Application } from './application.ts'

export const LOCK_MS = 2_000

export const SHARE_SETTINGS = {
  'share.coordinator.state.topic.num.partitions': '1',
  'share.coordinator.state.topic.replication.factor': '1',
  'share.coordinator.state.topic.min.isr': '1',
  'group.share.min.heartbeat.interval.ms': '500',
  'group.share.heartbeat.interval.ms': '500',
  'group.share.min.record.lock.duration.ms': String(LOCK_MS),
  'group.share.delivery.count.limit': '10'
}

/** Makes the group `g` read its topics from their start. */
export async function startAtEarliest({ cluster }: Application): Promise<void> {
  const ops = [{ name: 'share.auto.offset.reset', value: 'earliest' }]
  await cluster.admin.incrementalAlterConfigs([{ type: 'GROUP', name: 'g', ops }])
}

/** Returns a member of `g` that has subscribed to the topic `a`. */
export function joinShareGroup({ kafka }: Application, options: Partial<ShareConsumerOptions> = {}): ShareConsumer {
  const consumer = kafka.shareConsumer({ groupId: 'g', ...options })
  consumer.subscribe('a')
  return consumer
}

/** Returns the lag of the group, or Infinity while that of a partition is unknown. */
export async function countUnfinished({ cluster }: Application): Promise<number> {
  const [offsets] = (await cluster.admin.listShareGroupOffsets(['g'])).values()
  return offsets.values().reduce((sum, offset) => sum + (offset?.lag ?? Infinity), 0)
}
