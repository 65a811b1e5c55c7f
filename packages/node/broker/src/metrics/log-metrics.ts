// The log directories of a broker, the moves between them, and the cleaner.

import type { BrokerConfig } from '@odradek/config'
import type { LogManager } from '@odradek/storage'
import type { World } from '@odradek/world'
import { counter, type Family, gauge, labelled } from '../instruments/prometheus-text.ts'
import { isCordoned } from '../lifecycle/cordoned.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

interface Sources {
  readonly world: World
  readonly config: BrokerConfig
  readonly logs: LogManager
  readonly replicas: ReplicaManager
}

export function* logFamilies({ logs, config, replicas }: Sources): Generator<Family> {
  const offline = logs.directories().filter(({ isOffline }) => isOffline).length
  yield gauge('kafka_log_logmanager_offlinelogdirectorycount', offline)
  const samples = logs
    .directories()
    .map(({ path, isOffline }) => ({ labels: { logDirectory: path }, value: Number(isOffline) }))
  yield { name: 'kafka_log_logmanager_logdirectoryoffline', type: 'gauge', samples }
  const cordoned = logs
    .directories()
    .map(({ path }) => ({ labels: { logDirectory: path }, value: Number(isCordoned(config, path)) }))
  yield gauge('kafka_log_logmanager_cordonedlogdirectorycount', cordoned.filter(({ value }) => value > 0).length)
  yield { name: 'kafka_log_logmanager_logdirectorycordoned', type: 'gauge', samples: cordoned }
  let lagMax = 0
  for (const { topicPartition, logEndOffset } of logs.futures())
    lagMax = Math.max(
      lagMax,
      (replicas.get(topicPartition.topic, topicPartition.partition)?.log.logEndOffset ?? 0) - logEndOffset
    )
  yield labelled('kafka_server_replicaalterlogdirsmanager_maxlag', 'gauge', 'clientId', { ReplicaAlterLogDirs: lagMax })
}

export function* cleanerFamilies({ logs, world }: Sources): Generator<Family> {
  const { lastPass, dirtyRatioMax, cleanedLogs, ioBytes, lastRunMs, uncleanable } = logs.cleanerStats
  yield gauge('kafka_log_logcleaner_max_clean_time_secs', lastPass.durationMs / 1000)
  yield gauge('kafka_log_logcleaner_cleaner_recopy_percent', Math.floor(100 * lastPass.recopied))
  yield gauge('kafka_log_logcleaner_max_buffer_utilization_percent', Math.floor(100 * lastPass.keyMapUtilization))
  yield gauge('kafka_log_logcleaner_max_compaction_delay_secs', Math.floor(lastPass.overdueMs / 1000))
  yield counter('kafka_log_logcleaner_cleaned_logs_total', cleanedLogs)
  yield counter('kafka_utils_throttler_cleaner_io_count_total', ioBytes)
  const prefix = 'kafka_log_logcleanermanager'
  yield gauge(`${prefix}_max_dirty_percent`, Math.floor(100 * dirtyRatioMax))
  yield gauge(`${prefix}_time_since_last_run_ms`, lastRunMs === 0 ? 0 : world.clock.now() - lastRunMs)
  const stuck = Map.groupBy(uncleanable(), ({ directory }) => directory)
  const counts: Record<string, number> = {}
  const bytes: Record<string, number> = {}
  for (const { path } of logs.directories()) {
    counts[path] = stuck.get(path)?.length ?? 0
    bytes[path] = stuck.get(path)?.reduce((sum, { dirtyBytes }) => sum + dirtyBytes, 0) ?? 0
  }
  yield labelled(`${prefix}_uncleanable_partitions_count`, 'gauge', 'logDirectory', counts)
  yield labelled(`${prefix}_uncleanable_bytes`, 'gauge', 'logDirectory', bytes)
}
