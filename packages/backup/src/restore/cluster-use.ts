// Finds out whether a cluster is in use, which means that it has had the saved settings, ACLs and quotas, or was backed
// up with its own. It may have removed some on purpose, so only other clusters get them unasked.
import { recordBackup } from '@odradek/operations/last-backup'
import { CommandSetting } from '@odradek/protocol'
import type { Manifest } from '../archive/manifest.ts'
import { SERVICE_TOPICS } from '../backup/cluster-status.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import type { Brokers } from './brokers.ts'

export interface ClusterUse {
  /** What shows that the cluster is in use, as the end of a sentence. Undefined for any other. */
  readonly sign: string | undefined
  /** The topics that this restore does not write. */
  readonly others: readonly string[]
  /** It is not in use, and has no topics but those of earlier pieces of its restore. */
  readonly isNew: boolean
}

interface Restoring {
  readonly base: Manifest
  readonly brokers: Brokers
  /** The topics that this restore writes. */
  readonly restored: readonly string[]
  /** Also those that it leaves out because they exist. */
  readonly chosen: readonly string[]
}

export async function readClusterUse(job: Job, { base, brokers, restored, chosen }: Restoring): Promise<ClusterUse> {
  const expected = new Set([...restored, ...SERVICE_TOPICS])
  const others = [...(await job.admin.listTopics()).keys()].filter((name) => !expected.has(name))
  const inUse = (sign: string): ClusterUse => ({ sign, others, isNew: false })

  const state = brokers.get(CommandSetting.RESTORE_STATE)
  if (state === 'used') return inUse('it has been backed up or restored before')
  if (isOriginal(base, brokers)) return inUse('the backup was made of it')

  const saved = new Set([...chosen, ...base.topics.map(({ name }) => name)])
  const isEarlierPiece = (name: string): boolean => state === 'restoring' && saved.has(name)
  return { sign: undefined, others, isNew: others.every(isEarlierPiece) }
}

/** Whether the cluster has a topic of the backup, or was backed up by then. */
function isOriginal(base: Manifest, brokers: Brokers): boolean {
  const marks = brokers.get(CommandSetting.BACKUP_MARKS)?.match(/\d+/g) ?? []
  return brokers.hasTopicOf(base) || marks.some((timeMs) => Number(timeMs) <= base.timeMs)
}

/** A restore of single topics needs no AlterConfigs on the cluster. Without it, they count as the cluster's own. */
export async function recordRestoreState({ admin }: Job, value: 'restoring' | 'used'): Promise<void> {
  try {
    await recordBackup(admin, { name: CommandSetting.RESTORE_STATE, op: 'SET', value }, { timeoutMs: 60_000 })
  } catch (error) {
    if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
  }
}
