// Removes old backups, and the chunks that only they need.
//
// A backup goes only in favour of later ones that replace it: they lack nothing that it has, unless the cluster is
// proven to have deleted it. Its `.done` object goes first, so after a crash each listed backup is whole, and the rest
// is garbage that the next run finds again.

import { assert, atMost, errorText, OdradekError } from '@odradek/base'
import { configResourceKey } from '@odradek/client/admin'
import { isRestoreMark } from '@odradek/protocol'
import { type ListedBackup, manifestName } from '../archive/archive.ts'
import type { Lease } from '../archive/leases.ts'
import {
  COORDINATOR_TOPICS,
  type LeftOut,
  type Manifest,
  mayLackTopic,
  type SavedTopic,
  savedLogs
} from '../archive/manifest.ts'
import { findMissingRanges, NeededRanges } from '../archive/ranges.ts'
import type { Job } from '../job.ts'
import { hasCode } from '../steps.ts'
import { whyUnwanted } from './topics.ts'

/** With both, a backup stays when either keeps it. */
export interface Keep {
  /** A backup stays until this many later ones replace it. */
  readonly count?: number
  /** A backup stays until it is older than this, and a later one replaces it. */
  readonly ageMs?: number
}

type PruningJob = Job & { readonly lease: Lease }

interface Plan {
  /** Oldest first. */
  readonly removed: readonly ListedBackup[]
  readonly needed: NeededRanges
}

/** What a backup has and lacks. */
interface Coverage {
  readonly names: ReadonlySet<string>
  readonly topicIds: ReadonlySet<string>
  readonly continuesSince: number | undefined
  readonly leftOut: LeftOut | undefined
  readonly failed: readonly { readonly topic: string; readonly partition: number }[]
}

const DELETIONS_AT_ONCE = 8

export function checkKeep({ count, ageMs }: Keep): void {
  const limits = [count, ageMs].filter((limit) => limit !== undefined)
  if (limits.length === 0 || !limits.every((limit) => Number.isSafeInteger(limit) && limit > 0))
    throw new OdradekError('USAGE', '--keep needs a number of backups or an age above 0, such as 7 or 30d.')
}

export function findCoverage({ leftOut, topics, continuesSince }: Manifest): Coverage {
  const failed = topics.flatMap(savedLogs).filter(({ failure }) => failure !== undefined)
  const topicIds = new Set(topics.map(({ topicId }) => topicId))
  return { names: new Set(topics.map(({ name }) => name)), topicIds, continuesSince, leftOut, failed }
}

/** The topics of which `old` has the last copy, and which no later backup proves to be deleted. They may be lost. */
export function findVanished(old: Manifest, later: readonly Coverage[]): string[] {
  const isAccountedFor = (
    { name, topicId }: SavedTopic,
    { topicIds, leftOut, continuesSince = Infinity }: Coverage
  ) => {
    const isLeftOut = leftOut?.topics.some((topic) => topic.name === name && (topic.topicId ?? topicId) === topicId)
    return topicIds.has(topicId) || (!isLeftOut && continuesSince <= old.number)
  }

  const ofUsers = old.topics.filter(({ name }) => !COORDINATOR_TOPICS.includes(name))
  return ofUsers.filter((topic) => !later.some((coverage) => isAccountedFor(topic, coverage))).map(({ name }) => name)
}

function replaces(later: Coverage, old: Manifest): boolean {
  // A deleted topic ages out only through backups that would have copied it.
  const choice = { topics: later.leftOut?.selection, excluded: later.leftOut?.exclusions }
  const isUnwanted = (name: string) => !COORDINATOR_TOPICS.includes(name) && whyUnwanted(name, choice) !== undefined
  const absent = old.topics.filter(({ name }) => !later.names.has(name))
  const lacksTopic = absent.some(({ name }) => isUnwanted(name) || mayLackTopic(later.leftOut, name))

  const lacksPartition = later.failed.some(({ topic, partition }) => {
    const saved = old.topics.find(({ name }) => name === topic)?.partitions.at(partition)
    return saved !== undefined && saved.failure === undefined
  })
  const lacksGroup = later.leftOut?.groups.some(({ group }) => !old.leftOut?.groups.some((at) => at.group === group))
  const wantedAll = old.leftOut !== undefined && old.leftOut.selection === undefined
  const isOnlySelection = later.leftOut?.selection !== undefined && wantedAll
  return !lacksTopic && !lacksPartition && !lacksGroup && !isOnlySelection
}

/** A half restored topic needs its backup to go on, also when this run has not wanted that topic. */
async function findHalfRestored({ admin }: Job, { leftOut }: Manifest): Promise<{ name: string } | undefined> {
  const topics = leftOut?.topics ?? []
  const known = topics.find(({ reason }) => reason === 'beingRestored')
  if (known !== undefined || topics.length === 0) return known

  const resources = topics.map(({ name }) => ({ type: 'TOPIC' as const, name }))
  const { values, errors } = await admin.describeConfigs(resources).outcomes()
  for (const error of errors.values()) {
    if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION' && error.code !== 'TOPIC_AUTHORIZATION_FAILED') throw error
  }

  return resources.find((resource) => {
    const retention = values.get(configResourceKey(resource))?.entries.get('retention.ms')
    return isRestoreMark(Number(retention?.value))
  })
}

/** Undefined when nothing may be pruned now. `newest` is the backup of this run. A dry run names what it would hold. */
export async function planPruning(
  job: Job,
  newest: Manifest,
  keep: Keep & { held?: readonly number[] }
): Promise<Plan | undefined> {
  const { archive, reporter } = job
  const restoring = await findHalfRestored(job, newest)
  if (restoring !== undefined) {
    reporter.warn(`Nothing is pruned until the restore of ${restoring.name} is finished, or that topic is deleted.`)
    return undefined
  }

  const { count = 1, ageMs = -Infinity } = keep
  const needed = new NeededRanges()
  const kept: Coverage[] = []
  const retain = (manifest: Manifest): void => {
    needed.add(manifest)
    kept.push(findCoverage(manifest))
  }
  retain(newest)

  const removed: ListedBackup[] = []
  const overdue: number[] = []
  const older = (await archive.list()).finished.filter(({ number }) => number < newest.number)
  for (const listed of older.toReversed()) {
    const manifest = await archive.readManifest(listed).catch((error: unknown) => explainDamage(error, listed))
    // A job with --topic often runs beside one for the whole cluster, whose backups have their own --keep.
    const isOfOtherJob = newest.leftOut?.selection !== undefined && !replaces(kept[0], manifest)
    const isDue = !isOfOtherJob && kept.length >= count && newest.timeMs - manifest.timeMs > ageMs
    const isHeld = listed.isHeld || keep.held?.includes(listed.number)
    const isReplaced = isDue && kept.filter((later) => replaces(later, manifest)).length >= count
    const vanished = isReplaced ? findVanished(manifest, kept) : []
    if (isReplaced && !isHeld && vanished.length === 0) {
      removed.unshift(listed)
      continue
    }

    if (isDue && (isHeld || isReplaced)) {
      const why = isHeld
        ? 'it has what the cluster has lost'
        : `nothing proves that ${vanished.join(', ')} was deleted, and not lost`
      const advice = `When you have restored that, or do not need it, delete ${manifestName(listed)}.done`
      reporter.warn(`Backup ${listed.number} stays, because ${why}. ${advice}.`)
    } else if (isDue) {
      overdue.unshift(listed.number)
    }
    retain(manifest)
  }

  if (overdue.length > 0)
    reporter.warn(`These backups stay, because later ones leave out something that they have: ${overdue.join(', ')}.`)
  return { removed, needed }
}

/** Nobody knows which chunks a damaged manifest needs, and its owner may have a copy of it. */
function explainDamage(error: unknown, listed: ListedBackup): never {
  if (!hasCode(error, 'BACKUP_DAMAGED')) throw error
  const advice = `Put it back, or give that backup up by deleting ${manifestName(listed)}.done`
  throw new OdradekError('BACKUP_DAMAGED', `${errorText(error)}. ${advice}.`)
}

/** Returns the numbers of the backups that it has removed. */
export async function prune(job: PruningJob, newest: Manifest, keep: Keep): Promise<number[]> {
  const { lease, reporter } = job
  try {
    const plan = await planPruning(job, newest, keep)
    if (plan === undefined) return []
    if (await lease.hasReaders()) {
      reporter.warn(
        'Nothing is pruned, because a restore or a verification is running, or was killed a short time ago.'
      )
      return []
    }

    for (const listed of plan.removed) await remove(job, `${manifestName(listed)}.done`)
    // A reader that has begun meanwhile may have listed them. One that begins after this look cannot.
    if (!(await lease.hasReaders())) {
      await removeManifests(job, newest)
      await removeChunks(job, plan.needed)
    }
    return plan.removed.map(({ number }) => number)
  } catch (cause) {
    const message = `Backup ${newest.number} is stored, but pruning has failed: ${errorText(cause)}`
    throw new OdradekError('BACKUP_REFUSED', message, { cause })
  }
}

async function remove({ archive, lease }: PruningJob, key: string): Promise<void> {
  await lease.confirm()
  await archive.objects.delete(key)
}

/** Removes what is left of removed and interrupted backups. */
async function removeManifests(job: PruningJob, newest: Manifest): Promise<void> {
  const { finished } = await job.archive.list()
  await job.lease.confirm()
  const latest = finished.filter(({ number }) => number >= newest.number)
  assert(latest.length === 1, 'the location lists this backup as its newest, so the plan knows all that are kept')

  const inUse = new Set(finished.map(manifestName).flatMap((name) => [`${name}.json`, `${name}.hold`]))
  for (const name of await job.archive.objects.list('backups')) {
    const key = `backups/${name}`
    if (/^\d{8}(\.begun|-[0-9a-f]{64}\.(json|hold))$/.test(name) && !inUse.has(key)) await remove(job, key)
  }
}

async function removeChunks(job: PruningJob, needed: NeededRanges): Promise<void> {
  const { archive, lease } = job
  const removeFolder = async (folder: string): Promise<void> => {
    await lease.confirm()
    await archive.objects.removeIfEmpty(folder)
  }

  for (const topicFolder of await archive.objects.listFolders('topics', /^[0-9a-f]{32}$/)) {
    const folders = await archive.objects.listFolders(topicFolder, /^\d+-\d+$/)
    await atMost(DELETIONS_AT_ONCE, folders, async (folder) => {
      const chunks = await archive.listChunksIn(folder)
      for (const chunk of chunks) {
        const isReplaced = chunk.isDamaged && findMissingRanges(chunks, chunk).length === 0
        if (needed.needs(folder, chunk) && !isReplaced) continue
        await remove(job, chunk.key)
        if (chunk.isDamaged) await remove(job, `${chunk.key}.damaged`)
      }
      await removeFolder(folder)
    })
    await removeFolder(topicFolder)
  }
}
