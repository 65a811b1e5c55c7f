// Tells a new cluster from one in use. Only a new one gets the saved settings, ACLs and quotas unasked: one in use may
// have removed them on purpose. A cluster that is restored in pieces stays new until it has got them.
import { recordBackup } from '@odradek/operations/last-backup'
import { CommandSetting } from '@odradek/protocol'
import type { Manifest } from '../archive/manifest.ts'
import { SERVICE_TOPICS } from '../backup/cluster-traces.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import type { Brokers } from './brokers.ts'

export interface ClusterUse {
  /** What shows that the cluster is in use, as the end of a sentence. Undefined for a new one. */
  readonly sign: string | undefined
  /** The topics that this restore does not write. In a new cluster, those of earlier pieces. */
  readonly others: readonly string[]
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
  const inUse = (sign: string): ClusterUse => ({ sign, others })

  const state = brokers.get(CommandSetting.RESTORE_STATE)
  if (state === 'used') return inUse('it has been backed up or restored before')
  if (isOriginal(base, brokers)) return inUse('the backup was made of it')

  const saved = new Set([...chosen, ...base.topics.map(({ name }) => name)])
  const isEarlierPiece = (name: string): boolean => state === 'restoring' && saved.has(name)
  const own = others.find((name) => !isEarlierPiece(name))
  return own === undefined ? { sign: undefined, others } : inUse(`it has the topic ${own}`)
}

/** Whether the cluster has a topic of the backup, or was backed up by then. */
function isOriginal(base: Manifest, brokers: Brokers): boolean {
  const marks = brokers.get(CommandSetting.BACKUP_MARKS)?.match(/\d+/g) ?? []
  return brokers.hasTopicOf(base) || marks.some((timeMs) => Number(timeMs) <= base.timeMs)
}

/** A restore of single topics needs no AlterConfigs on the cluster. Without it, the next piece finds a cluster in use. */
export async function recordRestoreState({ admin }: Job, value: 'restoring' | 'used'): Promise<void> {
  try {
    await recordBackup(admin, { name: CommandSetting.RESTORE_STATE, op: 'SET', value }, { timeoutMs: 60_000 })
  } catch (error) {
    if (!hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')) throw error
  }
}
