// What a backup leaves in the cluster's metadata: the time of the last good one, the held ones, that the cluster is
// in use, and a mark for each location.
//
// A mark is the time of the location's newest backup. A cluster that lacks it has returned to older metadata. Each
// location adds and removes only its own, so jobs that run side by side do not disturb each other.
import { errorText, isInternalTopic, REMOTE_LOG_METADATA_TOPIC, SCHEMAS_TOPIC } from '@odradek/base'
import {
  BACKUP_MARKS_SETTING,
  type BackupSettingChange,
  HELD_BACKUPS_SETTING,
  LAST_BACKUP_SETTING,
  recordBackup
} from '@odradek/operations/last-backup'
import { CommandSetting } from '@odradek/protocol'
import type { Manifest } from '../archive/manifest.ts'
import type { BackupJob, Job } from '../job.ts'
import { hasCode } from '../steps.ts'

const BRIEFLY = { timeoutMs: 10_000 }
/** Interrupted runs and abandoned locations leave their marks behind. */
const MARKS_MAX = 100

/** Tiered storage and the schema registry create these in a cluster that nobody has used. */
export const SERVICE_TOPICS = [REMOTE_LOG_METADATA_TOPIC, SCHEMAS_TOPIC]

/** A cluster that has had topics is not taken for a new one by a restore, also when they are all deleted. */
export async function reportUse({ admin }: Job, { topics }: Manifest): Promise<void> {
  if (topics.every(({ name }) => isInternalTopic(name) || SERVICE_TOPICS.includes(name))) return

  const change = { name: CommandSetting.RESTORE_STATE, op: 'SET', value: 'used' } as const
  await recordBackup(admin, change, BRIEFLY).catch(() => false)
}

/** False when the cluster does not take it. */
export function addMark({ admin }: Job, timeMs: number): Promise<boolean> {
  const change = { name: BACKUP_MARKS_SETTING, op: 'APPEND', value: String(timeMs) } as const
  return recordBackup(admin, change, BRIEFLY).catch(() => false)
}

/** Removes the mark of the `previous` backup, and the oldest ones of too many. A mark that stays does no harm. */
export async function removeMarks({ admin }: Job, marks: readonly number[], previous: Manifest | undefined) {
  const surplus = marks.toSorted((a, b) => a - b).slice(0, -MARKS_MAX)
  const outdated = marks.filter((timeMs) => timeMs === previous?.markMs || surplus.includes(timeMs))
  if (outdated.length === 0) return

  const change = { name: BACKUP_MARKS_SETTING, op: 'SUBTRACT', value: outdated.join() } as const
  await recordBackup(admin, change, BRIEFLY).catch(() => false)
}

/** `previous` is the location's backup before this one. */
export async function reportGoodBackup(
  job: BackupJob,
  { timeMs }: Manifest,
  previous: Manifest | undefined
): Promise<void> {
  // The earlier time counts: a schedule may write to two locations in a row, or to a new location each time.
  const intervalMs = timeMs - Math.min(previous?.timeMs ?? timeMs, job.lastBackupMs ?? timeMs)
  if (intervalMs > 0) {
    const interval = { name: CommandSetting.BACKUP_INTERVAL, op: 'SET', value: String(intervalMs) } as const
    // The next request reports a cluster that refuses settings.
    await recordBackup(job.admin, interval, BRIEFLY).catch(() => false)
  }

  const change = { name: LAST_BACKUP_SETTING, op: 'SET', value: String(timeMs) } as const
  await report(job, change, "The doctor and the brokers' metrics do not learn of this backup")
}

/** Brings this location's part of the cluster's list of held backups up to date. `known` is that list. */
export async function reportHolds(job: Job, known: readonly string[]): Promise<void> {
  const { held, givenUp } = await job.archive.listHolds()
  const changes = [
    { op: 'APPEND', names: held.filter((name) => !known.includes(name)) },
    { op: 'SUBTRACT', names: givenUp.filter((name) => known.includes(name)) }
  ] as const

  for (const { op, names } of changes.filter(({ names }) => names.length > 0)) {
    const change = { name: HELD_BACKUPS_SETTING, op, value: names.join() } as const
    await report(job, change, 'The doctor does not learn which backups are held')
  }
}

/** A failure is only a warning, because the backup is stored. */
async function report({ admin, reporter }: Job, change: BackupSettingChange, cost: string): Promise<void> {
  try {
    await recordBackup(admin, change, BRIEFLY)
  } catch (error) {
    const isRefused = hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')
    const why = isRefused ? 'that needs the right AlterConfigs on the cluster.' : errorText(error)
    reporter.warn(`${cost}: ${why}`)
  }
}
