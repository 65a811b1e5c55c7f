// Removes the backups that `planPrune` does not keep, and the chunks that only they refer to. It needs no cluster.
//
// The `.done` objects are deleted first. After a crash, every listed backup is therefore complete, and the next run
// collects the remaining garbage. Chunks are deleted only under the write lease, and only while no reader has a lease.
import { assert, atMost } from '@odradek/base'
import { type Archive, type ListedBackup, manifestName, seriesFolder, topicFolder } from '../archive/archive.ts'
import { hasReaders, Lease } from '../archive/leases.ts'
import { offsetCount, savedLogs } from '../archive/manifest.ts'
import { isDiskFull } from '../archive/objects.ts'
import { findMissingRanges, NeededRanges, overlaps } from '../archive/ranges.ts'
import { type Backup, type Catalog, loadCatalog } from '../catalog/catalog.ts'
import { backupRefusal } from '../findings/backup-refusal.ts'
import type { Job } from '../job.ts'
import { report } from '../steps.ts'
import { checkKeep, type Keep, type Policy, type PruneDecision, planPrune } from './plan.ts'

type Location = Pick<Job, 'archive' | 'reporter'>

interface PruneJob extends Location {
  /** Undefined in a dry run. */
  readonly lease: Lease | undefined
  /** Until a release has been published to the cluster, the `.hold` object of a removed backup must remain. */
  readonly hasPublishedHolds?: boolean
}

interface PruneResult {
  readonly decisions: readonly PruneDecision[]
  /** The numbers of the backups that were removed, or that a dry run would remove. */
  readonly pruned: readonly number[]
  /** A running restore or verification has prevented some or all deletions. */
  readonly isDeferred: boolean
}

const DELETE_CONCURRENCY = 8

export async function prune(
  { archive, reporter }: Location,
  { keep, topics, isDryRun }: { keep: Keep; topics?: readonly string[]; isDryRun?: boolean }
): Promise<PruneResult> {
  checkKeep(keep)
  await archive.requireBackups(() => {})
  const policy = { ...keep, topics, nowMs: archive.world.clock.now() }

  let removedEarly: readonly PruneDecision[] = []
  const takeLease = () => Lease.take(archive.world, archive.objects, 'write')
  const retryWithSpace = async (error: unknown): Promise<Lease> => {
    if (!isDiskFull(error)) throw error
    removedEarly = await freeSpaceForLease(archive, policy)
    return await takeLease()
  }
  await using lease = isDryRun ? undefined : await takeLease().catch(retryWithSpace)

  const result = await applyPolicy({ archive, reporter, lease }, await loadCatalog(archive), policy)
  const pruned = [...removedEarly.map(({ backup }) => backup.number), ...result.pruned]
  return { ...result, pruned, decisions: [...removedEarly, ...result.decisions] }
}

/**
 * Removes expired manifests from a disk that has no room even for an empty file. This is safe without a lease, because
 * a running backup extends or holds only the last copy of a topic, and no chunk is deleted.
 */
async function freeSpaceForLease(archive: Archive, policy: Policy): Promise<PruneDecision[]> {
  if (await hasReaders(archive.world, archive.objects)) return []

  const expired = planPrune(await loadCatalog(archive), policy).filter(({ keep }) => !keep)
  for (const { backup } of expired) {
    for (const suffix of ['done', 'json']) await archive.objects.delete(`${manifestName(backup)}.${suffix}`)
  }
  return expired
}

/** `catalog` must have all backups of the location, and must have been loaded under the job's lease. */
export async function applyPolicy(job: PruneJob, catalog: Catalog, policy: Policy): Promise<PruneResult> {
  const { archive, reporter, lease } = job
  const { location } = archive
  // The chunks that a damaged manifest refers to are unknown, and the operator may have an intact copy of the manifest.
  const damaged = catalog.damaged.find(({ isReleased }) => !isReleased)
  if (damaged) {
    throw backupRefusal({ code: 'PRUNE_NEEDS_MANIFEST', location, backup: damaged.number, problem: damaged.problem })
  }

  const decisions = planPrune(catalog, policy)
  for (const { backup, keep, reasons } of decisions) {
    if (!keep || !reasons.every(isProtection)) continue
    report(reporter, [{ code: 'KEPT_PAST_POLICY', location, backup: backup.number, isHeld: reasons.includes('held') }])
  }

  const retained = decisions.filter(({ keep }) => keep).map(({ backup }) => backup)
  const expired = [...catalog.damaged, ...decisions.filter(({ keep }) => !keep).map(({ backup }) => backup)]
  const pruned = expired.map(({ number }) => number).sort((a, b) => a - b)
  if (lease === undefined) return { decisions, pruned, isDeferred: false }

  const mustDefer = async (): Promise<boolean> => {
    const isInUse = await hasReaders(archive.world, archive.objects)
    if (isInUse) report(reporter, [{ code: 'PRUNE_DEFERRED' }])
    return isInUse
  }
  if (await mustDefer()) return { decisions, pruned: [], isDeferred: true }
  for (const backup of expired) await remove(job, `${manifestName(backup)}.done`)

  // A reader that started meanwhile may have listed the expired backups. One that starts after this check cannot.
  if (await mustDefer()) return { decisions, pruned, isDeferred: true }
  await removeManifests(job, retained)
  await removeChunks(job, retained)
  await lease.removeExpired()
  return { decisions, pruned, isDeferred: false }
}

const isProtection = (reason: string): boolean => reason === 'held' || reason === 'last-copy'

/** Lets the retention policy remove a backup that is held, is a last copy, or has a damaged manifest. */
export async function release({ archive }: Location, number: number): Promise<void> {
  const catalog = await loadCatalog(archive)
  const releasable = planPrune(catalog, { nowMs: 0 })
    .filter(({ backup, reasons }) => backup.isReleased || reasons.some(isProtection))
    .map(({ backup }) => backup)

  const backup = [...releasable, ...catalog.damaged].find((each) => each.number === number)
  if (backup === undefined)
    throw backupRefusal({ code: 'NOTHING_TO_RELEASE', location: archive.location, backup: number })
  await archive.release(backup)
}

async function remove({ archive, lease }: PruneJob, key: string): Promise<void> {
  assert(lease !== undefined, 'a dry run deletes nothing')
  await lease.confirm()
  await archive.objects.delete(key)
}

/** Removes the remains of expired and interrupted backups. */
async function removeManifests(job: PruneJob, retained: readonly ListedBackup[]): Promise<void> {
  const inUse = new Set(retained.map(manifestName))
  const { finished } = await job.archive.list()
  await job.lease?.confirm()
  const unplanned = finished.filter((backup) => !inUse.has(manifestName(backup)))
  assert(unplanned.length === 0, 'the plan retains every backup that the location still lists')

  for (const name of await job.archive.objects.list('backups')) {
    const [, stem, suffix] = /^(\d{8}(?:-[0-9a-f]{64})?)\.(begun|json|hold|released)$/.exec(name) ?? []
    if (stem === undefined || inUse.has(`backups/${stem}`)) continue
    if (suffix !== 'hold' || job.hasPublishedHolds) await remove(job, `backups/${name}`)
  }
}

async function removeChunks(job: PruneJob, retained: readonly Backup[]): Promise<void> {
  const { archive, lease } = job
  const needed = new NeededRanges()
  for (const { manifest } of retained) needed.add(manifest)
  const topics = Map.groupBy(
    retained.flatMap(({ manifest }) => manifest.topics),
    ({ topicId }) => topicFolder(topicId)
  )

  const removeFolder = async (folder: string): Promise<void> => {
    await lease?.confirm()
    await archive.objects.removeIfEmpty(folder)
  }

  for (const parent of await archive.objects.listFolders('topics', /^[0-9a-f]{32}$/)) {
    // The assertion below checks the manifests themselves, independently of the merged ranges.
    const references = Map.groupBy(topics.get(parent)?.flatMap(savedLogs) ?? [], seriesFolder)
    await atMost(DELETE_CONCURRENCY, await archive.objects.listFolders(parent, /^\d+-\d+$/), async (folder) => {
      const chunks = await archive.listChunksIn(folder)
      for (const chunk of chunks) {
        const wasRecopied = chunk.isDamaged && findMissingRanges(chunks, chunk).length === 0
        if (needed.needs(folder, chunk) && !wasRecopied) continue

        const isReferenced = references.get(folder)?.some((log) => offsetCount(log) > 0 && overlaps(log, chunk))
        assert(wasRecopied || !isReferenced, 'no retained backup refers to a deleted chunk')
        await remove(job, chunk.key)
        if (chunk.isDamaged) await remove(job, `${chunk.key}.damaged`)
      }
      await removeFolder(folder)
    })
    await removeFolder(parent)
  }
}
