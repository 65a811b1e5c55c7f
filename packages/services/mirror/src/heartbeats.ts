// MirrorHeartbeatConnector: writes a record every second, which shows that replication works and how far it lags.

import { type SourceConnector, sleep } from '@odradek/connect'
import type { World } from '@odradek/world'
import { formatHeartbeat } from './formats.ts'
import { ClusterPair, checkPair } from './pair.ts'
import { HEARTBEATS } from './policy.ts'
import { isScheduled, readIntervalMs, retryStartup } from './schedule.ts'

export function mirrorHeartbeats(world: World, version: string): SourceConnector {
  return {
    type: 'source',
    name: 'org.apache.kafka.connect.mirror.MirrorHeartbeatConnector',
    aliases: ['MirrorHeartbeatConnector', 'MirrorHeartbeat'],
    version,
    check: checkPair,
    async *read({ settings, signal, log }) {
      if (!isScheduled(settings, 'emit.heartbeats')) return
      const pair = new ClusterPair(world, settings)
      const { source, target } = pair
      const intervalMs = readIntervalMs(settings, 'emit.heartbeats')
      try {
        await retryStartup(world, { signal, log }, () =>
          pair.createInternalTopic(pair.targetKafka, HEARTBEATS, 'heartbeats.topic.replication.factor')
        )
        while (!signal.aborted) {
          const timestamp = world.clock.now()
          const partition = { sourceClusterAlias: source, targetClusterAlias: target }
          yield {
            topic: HEARTBEATS,
            topicPartition: 0,
            ...formatHeartbeat({ source, target, timestamp }),
            timestamp,
            partition,
            offset: { offset: 0 }
          }
          await sleep(world, intervalMs, signal)
        }
      } finally {
        await pair.close()
      }
    }
  }
}
