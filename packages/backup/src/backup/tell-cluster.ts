// What a backup leaves in the cluster's metadata: the time of the last good one, and a mark for each location.
//
// A mark is the time of the location's newest backup. A cluster that lacks it has returned to older metadata. Each
// location adds and removes only its own, so jobs that run side by side do not disturb each other.
import { errorText } from '@odradek/base'
import { BACKUP_MARKS_SETTING, LAST_BACKUP_SETTING, recordBackup } from '@odradek/operations/last-backup'
import type { Manifest } from '../archive/manifest.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'

const BRIEFLY = { timeoutMs: 10_000 }
/** Interrupted runs and abandoned locations leave their marks behind. */
const MARKS_MAX = 100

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

/** A failure is only a warning: the backup is good, and the cluster takes its last one for older than it is. */
export async function reportGoodBackup({ admin, reporter }: Job, { timeMs }: Manifest): Promise<void> {
  try {
    await recordBackup(admin, { name: LAST_BACKUP_SETTING, op: 'SET', value: String(timeMs) }, BRIEFLY)
  } catch (error) {
    const isRefused = hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')
    const why = isRefused ? 'that needs the right AlterConfigs on the cluster.' : errorText(error)
    reporter.warn(`The doctor and the brokers' metrics do not learn of this backup: ${why}`)
  }
}
