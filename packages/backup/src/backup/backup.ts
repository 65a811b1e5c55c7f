// A backup of a running cluster, through requests that any Kafka answers: the lease, the copy, the manifest, pruning.
import { BufferPool, formatAddress, OdradekError } from '@odradek/base'
import { readGeneration } from '@odradek/operations/generation'
import { Lease } from '../archive/leases.ts'
import { COORDINATOR_TOPICS, FORMAT_VERSION, type Manifest } from '../archive/manifest.ts'
import type { BackupJob, Job } from '../job.ts'
import { ClusterCopy, type TopicSummary } from './cluster-copy.ts'
import { readSettings } from './cluster-settings.ts'
import { addMark, removeMarks, reportGoodBackup, reportHolds, reportUse } from './cluster-traces.ts'
import { EarlierBackups } from './earlier-backups.ts'
import { findLosses, type Loss, traceMetadata } from './losses.ts'
import { isGood, listProblems, listWarnings } from './omissions.ts'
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

export async function backUp(given: Job, options: BackupOptions = {}): Promise<BackupResult> {
  const { archive, cluster } = given
  const { keep, isDryRun = false, isFull = false } = options
  if (keep !== undefined) checkKeep(keep)

  // Find out where the location and the cluster stand.
  await using lease = isDryRun ? undefined : await Lease.take(cluster.world, archive.objects, 'write')
  const earlier = new EarlierBackups(given, (await archive.list()).finished)
  const number = earlier.nextNumber
  const previous = await earlier.readNewest()
  const { clusterId, generation } = await checkCluster(given, previous)
  const { settings, lastBackupMs, marks, holds, isNew } = await readSettings(given)
  const identity = { clusterId, generation, ...traceMetadata(previous, { number, generation, marks }) }

  // Copy the records, and compare them with what the earlier backups have.
  const job: BackupJob = { ...given, number, lastBackupMs, lease, isFull, buffers: new BufferPool(POOL_BYTES) }
  const copy = new ClusterCopy(job, options, earlier)
  const content = isDryRun ? await copy.plan() : await copy.run()
  const manifest: Manifest = { version: FORMAT_VERSION, number, ...identity, ...content, settings }
  for (const warning of listWarnings(content.leftOut)) job.reporter.warn(warning)

  const losses = await findLosses(earlier, { manifest, divergedIds: copy.divergedIds })
  for (const loss of losses) job.reporter.warn(describeLoss(loss))

  const topics = copy.summary.filter(({ topic }) => !COORDINATOR_TOPICS.includes(topic))
  const result = { number, topics, bytes: copy.bytes, problems: listProblems(manifest) }
  if (lease === undefined) return { ...result, pruned: await previewPruning(job, manifest, { keep, losses }) }

  await store({ ...job, lease }, manifest, { previous, marks, losses })
  if (isGood(manifest)) await reportGoodBackup(job, manifest, previous)
  if (isNew) await reportUse(job, manifest)
  await reportHolds(job, holds)
  return { ...result, pruned: keep === undefined ? [] : await prune({ ...job, lease }, manifest, keep) }
}

function describeLoss({ backup, topics }: Loss): string {
  return `The cluster may have lost records of ${topics.join(', ')}. Backup ${backup.number} has them, and is held.`
}

/** The numbers of the backups that a real run would remove. */
async function previewPruning(
  job: Job,
  manifest: Manifest,
  { keep, losses }: { keep: Keep | undefined; losses: readonly Loss[] }
): Promise<number[]> {
  if (keep === undefined) return []

  const plan = await planPruning(job, manifest, { ...keep, held: losses.map(({ backup }) => backup.number) })
  return plan?.removed.map(({ number }) => number) ?? []
}

/**
 * Finishes the backup. Its mark is added before that, and the previous one removed after it, so that no crash leaves
 * the cluster without the mark which the next run looks for.
 */
async function store(
  job: Job & { readonly lease: Lease },
  manifest: Manifest,
  { previous, marks, losses }: { previous: Manifest | undefined; marks: readonly number[]; losses: readonly Loss[] }
): Promise<void> {
  const { archive, lease } = job
  const isMarked = await addMark(job, manifest.timeMs)
  // A cluster that does not take the new mark keeps the previous one, which then stands for this backup.
  const markMs = isMarked ? manifest.timeMs : marks.find((timeMs) => timeMs === previous?.markMs)

  // The holds come first, because the next run compares the cluster with this backup, and sees no loss.
  await lease.renew()
  for (const { backup, topics } of losses) await archive.hold(backup, topics)
  await archive.finish({ ...manifest, markMs })

  if (isMarked) await removeMarks(job, marks, previous)
}

/** Returns who the cluster is, unless the location belongs to another one. */
async function checkCluster({ admin, archive }: Job, newest: Manifest | undefined) {
  const { clusterId, nodes } = await admin.describeCluster()
  if (newest !== undefined && newest.clusterId !== clusterId) {
    const owner = `${archive.location} has the backups of cluster ${newest.clusterId}, and this is ${clusterId}`
    throw new OdradekError('BACKUP_REFUSED', `${owner}. Give each cluster its own location.`)
  }

  const brokerIds = nodes.map(({ id }) => id)
  const generation = (await readGeneration(admin, brokerIds)) ?? newest?.generation ?? 0
  if (generation < (newest?.generation ?? 0)) {
    const problem = `Backup ${newest?.number} is from after a recovery of the quorum that ${nodes.map(formatAddress).join(', ')} have missed`
    const advice =
      'If they are old nodes that have returned, stop them. If they are all that is left, use a new location'
    throw new OdradekError('BACKUP_REFUSED', `${problem}.\n${advice}.`)
  }
  return { clusterId, generation: generation > 0 ? generation : undefined }
}
