// A backup of a running cluster, using only standard Kafka requests: read, plan, store, and then prune.
import { BufferPool, errorText, formatAddress } from '@odradek/base'
import { readGeneration } from '@odradek/operations/generation'
import { listQueueNames } from '@odradek/operations/queues'
import { queueLayout } from '@odradek/queue/internal'
import { Lease } from '../archive/leases.ts'
import { COORDINATOR_TOPICS, FORMAT_VERSION, type Manifest } from '../archive/manifest.ts'
import { isDiskFull } from '../archive/objects.ts'
import { Catalog, loadCatalog } from '../catalog/catalog.ts'
import { coversChoice, isComplete, type TopicChoice } from '../catalog/coverage.ts'
import { NextBackup } from '../catalog/history.ts'
import { backupRefusal } from '../findings/backup-refusal.ts'
import { describeFinding, hasSeverity } from '../findings/findings.ts'
import type { BackupJob, Job } from '../job.ts'
import { checkKeep, type Keep } from '../prune/plan.ts'
import { applyPolicy, prune } from '../prune/prune.ts'
import { report } from '../steps.ts'
import { ClusterCopy, type TopicSummary } from './cluster-copy.ts'
import { readSettings } from './cluster-settings.ts'
import { addTimestamp, publishStatus } from './cluster-status.ts'
import { type Hold, planBackup } from './plan.ts'
import { findUnfinishedRestores } from './topics.ts'

export interface BackupOptions extends TopicChoice {
  /** Default: no backup is pruned. */
  readonly keep?: Keep
  /** Copies everything again instead of extending an earlier backup. */
  readonly isFull?: boolean
  readonly isDryRun?: boolean
}

interface BackupResult {
  readonly number: number
  readonly topics: readonly TopicSummary[]
  /** The bytes that this run has copied. */
  readonly bytes: number
  /** Descriptions of data that is missing from the backup. Any problem makes the backup partial. */
  readonly problems: readonly string[]
  /** The numbers of the backups that were removed, or that a dry run would remove. */
  readonly pruned: readonly number[]
}

const POOL_BYTES = 48 * 1024 * 1024

/** If the disk is full, this applies `keep` to the existing backups, and tries once more. */
export async function backUp(job: Job, options: BackupOptions = {}): Promise<BackupResult> {
  const { keep, topics } = options
  if (keep !== undefined) checkKeep(keep)

  for (let pruned: readonly number[] = []; ;) {
    try {
      const result = await attempt(job, options)
      return { ...result, pruned: [...pruned, ...result.pruned] }
    } catch (error) {
      if (!isDiskFull(error)) throw error
      const refusal = backupRefusal({ code: 'LOCATION_FULL', location: job.archive.location }, error)
      if (keep === undefined || pruned.length > 0) throw refusal

      // The attempt may have failed before it checked that the location belongs to this cluster.
      const { next } = await readState(job, options)
      if (next.previous !== undefined && (await mayPrune(job))) pruned = (await prune(job, { keep, topics })).pruned
      if (pruned.length === 0) throw refusal
      report(job.reporter, [{ code: 'PRUNED_FOR_SPACE', backups: pruned }])
    }
  }
}

async function attempt(given: Job, options: BackupOptions): Promise<BackupResult> {
  const { archive, admin, reporter } = given
  const { isDryRun = false, isFull = false } = options
  await using lease = isDryRun ? undefined : await Lease.take(archive.world, archive.objects, 'write')

  // Read. Chunks are stored as they arrive, but belong to no backup until the manifest is stored.
  const { catalog, next, clusterId, settings, status } = await readState(given, options)
  const job: BackupJob = { ...given, next, lease, isFull, buffers: new BufferPool(POOL_BYTES) }
  const copy = new ClusterCopy(job, options)
  const content = isDryRun ? await copy.preview() : await copy.run()
  const manifest: Manifest = { version: FORMAT_VERSION, clusterId, ...next.manifestFields(), ...content, settings }
  const { outcomes } = copy
  // The queue list only suppresses a finding, so a failure to list the queues must not fail the backup.
  const queues = outcomes.some((at) => at.missedOffsets > 0) ? await listQueueNames(admin).catch(() => []) : []
  const queueTopics = queues.map(queueLayout).flatMap(({ topic, failedTopic }) => [topic, failedTopic])

  const { holds, findings } = planBackup(catalog, { manifest, outcomes, queueTopics })
  report(reporter, findings)

  if (lease !== undefined) {
    // Store the timestamp and the holds before the manifest. Otherwise, after a crash, the next backup would mistake
    // the missing timestamp for a rollback, or compare the cluster with this backup and detect no loss.
    const hasTimestamp = await addTimestamp(job, manifest.timeMs)
    await lease.renew()
    for (const { backup, topics } of holds) await archive.hold(backup, topics)
    await archive.finish({ ...manifest, ...next.manifestFields(hasTimestamp ? manifest.timeMs : undefined) })
    await publishStatus(job, manifest, { status, hasTimestamp, isComplete: isComplete(manifest) })
  }

  return {
    number: next.number,
    topics: copy.summary.filter(({ topic }) => !COORDINATOR_TOPICS.includes(topic)),
    bytes: copy.bytes,
    problems: findings.filter((finding) => hasSeverity(finding, 'gap')).map(describeFinding),
    pruned: await pruneAfterBackup(job, options, { manifest, holds })
  }
}

/** Throws unless the location belongs to this cluster. */
async function readState(job: Job, choice: TopicChoice) {
  const { admin, archive } = job
  const catalog = await loadCatalog(archive, { until: (manifest) => coversChoice(manifest, choice) })
  const { clusterId, nodes } = await admin.describeCluster()
  const ownerId = catalog.backups.at(-1)?.manifest.clusterId ?? clusterId
  if (ownerId !== clusterId) {
    throw backupRefusal({ code: 'LOCATION_OF_OTHER_CLUSTER', location: archive.location, ownerId, clusterId })
  }

  const brokerIds = nodes.map(({ id }) => id)
  const generation = await readGeneration(admin, brokerIds)
  const { settings, status } = await readSettings(job)
  const next = new NextBackup(catalog, { generation, backupTimestamps: status.backupTimestamps })
  if (next.isClusterSuperseded) throw backupRefusal({ code: 'SOURCE_SUPERSEDED', brokers: nodes.map(formatAddress) })
  return { catalog, next, clusterId, settings, status }
}

/** An interrupted restore has no lease, but needs its backup to resume. */
async function mayPrune(job: Job): Promise<boolean> {
  const topics = await findUnfinishedRestores(job)
  if (topics.length > 0) report(job.reporter, [{ code: 'PRUNE_AWAITS_RESTORE', topics }])
  return topics.length === 0
}

async function pruneAfterBackup(
  job: BackupJob,
  { keep, topics }: BackupOptions,
  { manifest, holds }: { manifest: Manifest; holds: readonly Hold[] }
): Promise<readonly number[]> {
  const { number, timeMs } = manifest
  const { lease } = job
  if (keep === undefined) return []

  try {
    if (!(await mayPrune(job))) return []
    let catalog = await loadCatalog(job.archive)
    if (lease === undefined) {
      // A dry run has stored neither its manifest nor its holds.
      const held = holds.map(({ backup }) => backup.number)
      const backups = catalog.backups.map((each) => (held.includes(each.number) ? { ...each, isHeld: true } : each))
      catalog = new Catalog([...backups, { number, sha256: '', manifest, lostTopics: [] }], catalog.damaged)
    }
    return (await applyPolicy({ ...job, hasPublishedHolds: true }, catalog, { ...keep, topics, nowMs: timeMs })).pruned
  } catch (cause) {
    if (lease === undefined) throw cause
    throw backupRefusal({ code: 'PRUNE_FAILED', backup: number, problem: errorText(cause) }, cause)
  }
}
