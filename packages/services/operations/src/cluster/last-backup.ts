// The backup status that a cluster stores. It is kept in cluster-wide dynamic settings, so it survives restarts, and is
// rolled back together with the metadata.

import type { Admin } from '@odradek/client'
import { CommandSetting } from '@odradek/protocol'
import { readExtensions } from './extensions.ts'

export const LAST_BACKUP_SETTING = CommandSetting.LAST_BACKUP
export const BACKUP_MARKS_SETTING = CommandSetting.BACKUP_MARKS
export const HELD_BACKUPS_SETTING = CommandSetting.HELD_BACKUPS

export interface StatusChange {
  readonly name: (typeof CommandSetting)[
    | 'LAST_BACKUP'
    | 'BACKUP_INTERVAL'
    | 'BACKUP_MARKS'
    | 'HELD_BACKUPS'
    | 'RESTORE_STATE'
    | 'KNOWN_USERS']
  readonly op: 'SET' | 'APPEND' | 'SUBTRACT'
  readonly value: string
}

const ASK_TIMEOUT_MS = 2000

/**
 * Returns false and changes nothing if any broker does not know the setting. Apache Kafka would
 * hide its value, so the next backup would report a secret or a lost backup timestamp. Rejects if no broker responds.
 */
export async function recordStatus(
  admin: Pick<Admin, 'describeCluster' | 'describeConfigs' | 'incrementalAlterConfigs'>,
  change: StatusChange,
  options: { timeoutMs: number }
): Promise<boolean> {
  const brokerIds = (await admin.describeCluster(options)).nodes.map(({ id }) => id)
  const outcomes = await Promise.allSettled(
    brokerIds.map((id) => readExtensions(admin, id, { timeoutMs: ASK_TIMEOUT_MS }))
  )
  const known = outcomes.flatMap((outcome) => (outcome.status === 'fulfilled' ? [outcome.value.has(change.name)] : []))
  if (known.length === 0 && outcomes[0]?.status === 'rejected') throw outcomes[0].reason
  if (known.includes(false)) return false

  const resources = [{ type: 'BROKER' as const, name: '', ops: [change] }]
  const { errors } = await admin.incrementalAlterConfigs(resources, options).outcomes()
  for (const error of errors.values()) throw error
  return true
}
