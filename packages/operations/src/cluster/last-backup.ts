// The time of a cluster's last good backup. It is a dynamic setting of all brokers, so it outlasts their restarts.
import type { Admin } from '@odradek/client'
import { readClusterMetric } from './broker-metrics.ts'

export const LAST_BACKUP_SETTING = 'odradek.backup.last.ms'

/** False for a cluster of Apache Kafka, which stays unchanged: it would store the setting, and never show its value. */
export async function recordBackup(
  admin: Admin,
  timeMs: number,
  options: { timeoutMs: number; validateOnly?: boolean }
): Promise<boolean> {
  const brokerIds = (await admin.describeCluster({ timeoutMs: options.timeoutMs })).nodes.map(({ id }) => id)
  const metrics = [...(await readClusterMetric(admin, brokerIds, 'store')).values()]
  if (metrics.length > 0 && metrics.every((metric) => metric === undefined)) return false

  const ops = [{ name: LAST_BACKUP_SETTING, value: String(timeMs) }]
  const { errors } = await admin.incrementalAlterConfigs([{ type: 'BROKER', name: '', ops }], options).outcomes()
  for (const error of errors.values()) throw error
  return true
}
