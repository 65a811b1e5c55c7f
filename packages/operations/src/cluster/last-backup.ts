// What a cluster knows of its backups. These are dynamic settings of all brokers, so they outlast restarts, and go back
// together with the metadata.

import type { Admin } from '@odradek/client'
import { CommandSetting } from '@odradek/protocol'
import { readClusterMetric } from './broker-metrics.ts'

export const LAST_BACKUP_SETTING = CommandSetting.LAST_BACKUP
export const BACKUP_MARKS_SETTING = CommandSetting.BACKUP_MARKS
export const HELD_BACKUPS_SETTING = CommandSetting.HELD_BACKUPS

export interface BackupSettingChange {
  readonly name: string
  readonly op: 'SET' | 'APPEND' | 'SUBTRACT'
  readonly value: string
}

/** False for a cluster of Apache Kafka, which stays unchanged: it would store the setting, and never show its value. */
export async function recordBackup(
  admin: Admin,
  change: BackupSettingChange,
  options: { timeoutMs: number }
): Promise<boolean> {
  const brokerIds = (await admin.describeCluster(options)).nodes.map(({ id }) => id)
  const metrics = [...(await readClusterMetric(admin, brokerIds, 'store')).values()]
  if (metrics.length > 0 && metrics.every((metric) => metric === undefined)) return false

  const resources = [{ type: 'BROKER' as const, name: '', ops: [change] }]
  const { errors } = await admin.incrementalAlterConfigs(resources, options).outcomes()
  for (const error of errors.values()) throw error
  return true
}
