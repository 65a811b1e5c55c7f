// The status that backups store in the cluster's dynamic settings, for the next backup, the doctor and the metrics.
//
// Each location adds and removes only its own list entries, so jobs with different locations can run concurrently.
import { errorText, isInternalTopic, LAST_APPLIED_TOPIC, REMOTE_LOG_METADATA_TOPIC, SCHEMAS_TOPIC } from '@odradek/base'
import { recordStatus, type StatusChange } from '@odradek/operations/last-backup'
import { CommandSetting } from '@odradek/protocol'
import type { Manifest } from '../archive/manifest.ts'
import type { BackupJob, Job } from '../job.ts'
import { hasCode, report } from '../steps.ts'

export interface ClusterStatus {
  readonly lastBackupMs: number | undefined
  /** The time of each location's newest backup. */
  readonly backupTimestamps: readonly number[]
  readonly holds: readonly string[]
  /** No backup has seen the cluster with topics, and no restore has written to it. */
  readonly isNew: boolean
}

const { BACKUP_INTERVAL, BACKUP_MARKS, HELD_BACKUPS, LAST_BACKUP, RESTORE_STATE } = CommandSetting
const TIMEOUT = { timeoutMs: 10_000 }
/** Interrupted backups and abandoned locations leave their timestamps behind. */
const TIMESTAMPS_MAX = 100

/** Tiered storage and the schema registry create these topics even in an unused cluster. */
export const SERVICE_TOPICS = [LAST_APPLIED_TOPIC, REMOTE_LOG_METADATA_TOPIC, SCHEMAS_TOPIC]

/** Returns false if the cluster did not store the timestamp. */
export function addTimestamp({ admin }: Job, timeMs: number): Promise<boolean> {
  return recordStatus(admin, { name: BACKUP_MARKS, op: 'APPEND', value: String(timeMs) }, TIMEOUT).catch(() => false)
}

/** A rejected change is at most a warning, because the backup is already stored. */
export async function publishStatus(
  { admin, archive, next, reporter }: BackupJob,
  { timeMs, topics }: Manifest,
  { status, hasTimestamp, isComplete }: { status: ClusterStatus; hasTimestamp: boolean; isComplete: boolean }
): Promise<void> {
  const { backupTimestamps, holds, lastBackupMs = timeMs } = status
  const surplus = backupTimestamps.toSorted((a, b) => a - b).slice(0, -TIMESTAMPS_MAX)
  const outdated = backupTimestamps.filter((each) => each === next.previousTimestamp || surplus.includes(each))
  // Use the earlier time, because a schedule may write to two locations in a row, or to a new location each time.
  const intervalMs = timeMs - Math.min(next.previous?.timeMs ?? timeMs, lastBackupMs)
  // A restore must not mistake the cluster for a new one after all its topics are deleted.
  const isUsed = topics.some(({ name }) => !isInternalTopic(name) && !SERVICE_TOPICS.includes(name))
  const { held, released } = await archive.listHolds()

  const changes: StatusChange[] = [
    { name: BACKUP_MARKS, op: 'SUBTRACT', value: hasTimestamp ? outdated.join() : '' },
    { name: BACKUP_INTERVAL, op: 'SET', value: isComplete && intervalMs > 0 ? String(intervalMs) : '' },
    { name: LAST_BACKUP, op: 'SET', value: isComplete ? String(timeMs) : '' },
    { name: RESTORE_STATE, op: 'SET', value: status.isNew && isUsed ? 'used' : '' },
    { name: HELD_BACKUPS, op: 'APPEND', value: held.filter((name) => !holds.includes(name)).join() },
    { name: HELD_BACKUPS, op: 'SUBTRACT', value: released.filter((name) => holds.includes(name)).join() }
  ]

  let failure: unknown
  for (const change of changes.filter(({ value }) => value !== '')) {
    await recordStatus(admin, change, TIMEOUT).catch((error: unknown) => {
      if (change.name === LAST_BACKUP || change.name === HELD_BACKUPS) failure = error
    })
  }
  if (failure === undefined) return

  const isDenied = hasCode(failure, 'CLUSTER_AUTHORIZATION_FAILED')
  report(reporter, [{ code: 'STATUS_NOT_PUBLISHED', isDenied, problem: errorText(failure) }])
}
