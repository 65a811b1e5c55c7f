// Finds the backups that have what the cluster has lost. They are held, so that --keep does not take that last copy.
//
// What somebody has deleted ages out. A loss shows in two ways: a log has other records than its copy, or the metadata
// has gone back, and then nothing that is missing counts as deleted.
import { recordBackup } from '@odradek/operations/last-backup'
import type { ListedBackup } from '../archive/archive.ts'
import { COORDINATOR_TOPICS, type Manifest, mayLackTopic, type SavedTopic } from '../archive/manifest.ts'
import type { BackupJob } from '../job.ts'
import type { EarlierBackups } from './earlier-backups.ts'
import { isGood } from './omissions.ts'
import { whyUnwanted } from './topics.ts'

export interface Loss {
  readonly backup: ListedBackup
  readonly topics: readonly string[]
}

interface Present {
  readonly manifest: Manifest
  /** The topics of which a log has other records than its last copy. */
  readonly divergedIds: ReadonlySet<string>
}

const PROBE_TIMEOUT_MS = 10_000

export async function findLosses(job: BackupJob, earlier: EarlierBackups, present: Present): Promise<Loss[]> {
  const { topics, leftOut } = present.manifest
  const choice = { topics: leftOut?.selection, excluded: leftOut?.exclusions }
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))

  // A later run judges the topics that this one has left out.
  const judged = new Set([...COORDINATOR_TOPICS, ...(leftOut?.topics.map(({ name }) => name) ?? [])])
  const isOpen = ({ name }: { name: string }): boolean => !judged.has(name) && whyUnwanted(name, choice) === undefined

  const losses: Loss[] = []
  let sought: readonly { name: string }[] | undefined
  for await (const { listed, manifest } of earlier.newestFirst()) {
    const lastCopies = manifest.topics.filter(isOpen)
    for (const { name } of lastCopies) judged.add(name)

    const doubtful = lastCopies.filter((old) => !isContinued(old, byId.get(old.topicId), job.number))
    const hasGoneBack = doubtful.length > 0 && (await hasGoneBackSince(job, manifest, present))
    const lost = doubtful.filter(({ topicId }) => hasGoneBack || present.divergedIds.has(topicId))
    if (lost.length > 0) losses.push({ backup: listed, topics: lost.map(({ name }) => name) })

    sought ??= manifest.leftOut?.topics ?? []
    sought = sought.filter((topic) => isOpen(topic) && mayLackTopic(manifest.leftOut, topic.name))
    if (sought.length === 0) break
  }
  return losses
}

function isContinued(old: SavedTopic, topic: SavedTopic | undefined, number: number): boolean {
  if (topic === undefined || topic.partitions.length < old.partitions.length) return false

  return old.partitions.every(({ endOffset }, index) => {
    const { failure, provenSince } = topic.partitions[index]
    return endOffset === 0 || (failure === undefined && provenSince !== number)
  })
}

/** True after a recovery of the quorum, and after a return to older files. */
async function hasGoneBackSince({ admin, lastBackupMs }: BackupJob, old: Manifest, { manifest }: Present) {
  if ((old.generation ?? 0) < (manifest.generation ?? 0)) return true
  if (!isGood(old) || old.timeMs <= (lastBackupMs ?? 0)) return false

  // The cluster has forgotten that backup, unless it could never be told.
  return await recordBackup(admin, old.timeMs, { timeoutMs: PROBE_TIMEOUT_MS, validateOnly: true }).catch(() => false)
}
