// The partitions that a coordinator of groups, transactions or share state has loaded.
import type { RuntimeMetrics } from '@odradek/coordinator'
import { counter, type Family, gauge, labelled } from '../instruments/prometheus-text.ts'

export function* coordinatorFamilies(prefix: string, metrics: Readonly<RuntimeMetrics>): Generator<Family> {
  const states = metrics.partitionStates()
  const count = (wanted: string): number => states.filter((state) => state === wanted).length
  yield labelled(`${prefix}_num_partitions`, 'gauge', 'state', {
    loading: count('loading'),
    active: count('active'),
    failed: count('failed')
  })
  yield gauge(`${prefix}_partition_load_time_max`, metrics.partitionLoadTimeMsMax)
  yield gauge(
    `${prefix}_partition_load_time_avg`,
    metrics.partitionLoadTimeMsTotal / Math.max(1, metrics.partitionLoads)
  )
  yield counter(`${prefix}_batch_flush_total`, metrics.batchesAppended)
}
