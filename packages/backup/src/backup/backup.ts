// A backup of a running cluster, through requests that any Kafka answers: the lease, the copy, the manifest, pruning.
import { BufferPool, errorText, OdradekError } from '@odradek/base'
import { recordBackup } from '@odradek/operations/last-backup'
import { Lease } from '../archive/leases.ts'
import { COORDINATOR_TOPICS, FORMAT_VERSION, type Manifest } from '../archive/manifest.ts'
import type { BackupJob, Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import { ClusterCopy, type TopicSummary } from './cluster-copy.ts'
import { readSettings } from './cluster-settings.ts'
import { EarlierBackups } from './earlier-backups.ts'
import { listProblems, listWarnings } from './omissions.ts'
import { checkKeep, type Keep, planPruning, prune } from './prune.ts'
import type { TopicChoice } from './topics.ts'

export interface BackupOptions extends TopicChoice {
  /** Default: no backup is pruned. */
  readonly keep?: Keep
  /** Copies all again, and relies on no earlier backup. */
  readonly isFull?: boolean
  readonly isDryRun?: boolean
}

interface BackupResult {
  readonly number: number
  readonly topics: readonly TopicSummary[]
  /** What this run has copied. */
  readonly bytes: number
  /** What the backup should have and lacks. With any of them it is partial, and the command fails. */
  readonly problems: readonly string[]
  /** The numbers of the backups that were removed, or that a dry run would remove. */
  readonly pruned: readonly number[]
}

const POOL_BYTES = 48 * 1024 * 1024
const RECORD_TIMEOUT_MS = 10_000

export async function backUp(given: Job, options: BackupOptions = {}): Promise<BackupResult> {
  const { archive, cluster, reporter } = given
  const { keep, isDryRun = false, isFull = false } = options
  if (keep !== undefined) checkKeep(keep)

  await using lease = isDryRun ? undefined : await Lease.take(cluster.world, archive.objects, 'write')
  const earlier = new EarlierBackups(given, (await archive.list()).finished)
  const number = earlier.nextNumber
  const clusterId = await checkCluster(given, earlier)
  const { settings, lastBackupMs } = await readSettings(given)

  const job: BackupJob = { ...given, number, lastBackupMs, lease, isFull, buffers: new BufferPool(POOL_BYTES) }
  const copy = new ClusterCopy(job, options, earlier)
  const content = isDryRun ? await copy.plan() : await copy.run()
  const manifest: Manifest = { version: FORMAT_VERSION, number, clusterId, ...content, settings }
  for (const warning of listWarnings(content.leftOut)) reporter.warn(warning)
  const problems = listProblems(manifest)
  const topics = copy.summary.filter(({ topic }) => !COORDINATOR_TOPICS.includes(topic))
  const result = { number, topics, bytes: copy.bytes, problems }

  if (lease === undefined) {
    const plan = keep && (await planPruning(job, manifest, keep))
    return { ...result, pruned: plan?.removed.map((listed) => listed.number) ?? [] }
  }

  await lease.renew()
  await archive.finish(manifest)
  if (problems.length === 0 && options.topics === undefined) await tellCluster(job, manifest)
  return { ...result, pruned: keep === undefined ? [] : await prune({ ...job, lease }, manifest, keep) }
}

/** Returns the cluster's id, unless the location belongs to another cluster. */
async function checkCluster({ admin, archive }: Job, earlier: EarlierBackups): Promise<string> {
  const { clusterId } = await admin.describeCluster()
  const ownerId = (await earlier.readNewest())?.clusterId ?? clusterId
  if (ownerId === clusterId) return clusterId

  const owner = `${archive.location} has the backups of cluster ${ownerId}, and this is ${clusterId}`
  throw new OdradekError('BACKUP_REFUSED', `${owner}. Give each cluster its own location.`)
}

/** A failure is only a warning: the backup is good, and the cluster takes its last one for older than it is. */
async function tellCluster({ admin, reporter }: Job, { timeMs }: Manifest): Promise<void> {
  try {
    await recordBackup(admin, timeMs, { timeoutMs: RECORD_TIMEOUT_MS })
  } catch (error) {
    const isRefused = hasCode(error, 'CLUSTER_AUTHORIZATION_FAILED')
    const why = isRefused ? 'that needs the right AlterConfigs on the cluster.' : errorText(error)
    reporter.warn(`The doctor and the brokers' metrics do not learn of this backup: ${why}`)
  }
}
