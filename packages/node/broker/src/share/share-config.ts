import type { BrokerConfig } from '@odradek/config'
import type { ShareCoordinatorConfig } from '@odradek/coordinator'
import { COMPRESSION_TYPES } from '@odradek/protocol'

/** The most responses that may wait for the log at once; a working node stays far below it. */
const PENDING_WRITES_MAX = 100_000

export function shareConfigFrom(config: BrokerConfig): ShareCoordinatorConfig {
  return {
    updatesPerSnapshot: config.get('share.coordinator.snapshot.update.records.per.snapshot'),
    coldSnapshotIntervalMs: config.get('share.coordinator.cold.partition.snapshot.interval.ms'),
    pruneIntervalMs: config.get('share.coordinator.state.topic.prune.interval.ms'),
    runtime: {
      appendLingerMs: config.get('share.coordinator.append.linger.ms'),
      writeTimeoutMs: config.get('share.coordinator.write.timeout.ms'),
      compression: COMPRESSION_TYPES[config.get('share.coordinator.state.topic.compression.codec')] ?? 'none',
      loadBufferBytes: config.get('share.coordinator.load.buffer.size'),
      maxPendingWrites: PENDING_WRITES_MAX
    }
  }
}
