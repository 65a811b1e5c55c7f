// Finds the backups that have what the cluster has lost. They are held, so that --keep does not take that last copy.
//
// What somebody has deleted ages out. A loss shows when a log has other records than its copy, when a topic has fewer
// partitions or is deleted while it cannot be read, and when the metadata has gone back: then nothing counts as
// deleted.
import type { ListedBackup } from '../archive/archive.ts'
import { COORDINATOR_TOPICS, type Manifest, mayLackTopic, type SavedTopic } from '../archive/manifest.ts'
import type { EarlierBackups } from './earlier-backups.ts'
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

export async function findLosses(earlier: EarlierBackups, present: Present): Promise<Loss[]> {
  const { number, topics, leftOut, metadataSince = 0 } = present.manifest
  const byId = new Map(topics.map((topic) => [topic.topicId, topic]))

  // A later run judges the topics that this one has left out.
  const judged = new Set([...COORDINATOR_TOPICS, ...(leftOut?.topics.map(({ name }) => name) ?? [])])
  const isOpen = (name: string): boolean => !judged.has(name) && wants(present.manifest, name)

  const losses: Loss[] = []
  /** The ids of topics whose last copy lacks a partition. Their last whole copy is judged too. */
  const failedIds = new Set<string>()
  const isLost = (old: SavedTopic, backupNumber: number): boolean => {
    const topic = byId.get(old.topicId)
    if (isContinued(old, topic, number)) return false

    const wasGivenUp = topic === undefined && failedIds.has(old.topicId)
    // No request takes a partition from a topic.
    const hasShrunk = topic !== undefined && topic.partitions.length < old.partitions.length
    return backupNumber < metadataSince || present.divergedIds.has(old.topicId) || wasGivenUp || hasShrunk
  }

  let sought = topics.map(({ name }) => name)
  // A backup with --topic or --exclude does not show which other topics have vanished before it.
  let needsWhole = leftOut?.selection === undefined
  for await (const { listed, manifest } of earlier.newestFirst()) {
    const open = manifest.topics.filter(({ name }) => isOpen(name))
    const lastCopies = open.filter((old) => isWhole(old) || (!failedIds.has(old.topicId) && !isUnread(old)))
    for (const old of open) {
      if (isWhole(old)) judged.add(old.name)
      else failedIds.add(old.topicId)
    }

    const lost = lastCopies.filter((old) => isLost(old, manifest.number))
    if (lost.length > 0) losses.push({ backup: listed, topics: lost.map(({ name }) => name) })

    // A topic that a backup names as left out may have vanished since.
    const named = needsWhole ? (manifest.leftOut?.topics ?? []) : []
    const unseen = sought.filter((name) => mayLackTopic(manifest.leftOut, name) || !wants(manifest, name))
    sought = [...new Set([...unseen, ...[...named, ...open].map(({ name }) => name)])].filter(isOpen)
    needsWhole &&= wantsLess(manifest, present.manifest)
    if (sought.length === 0 && !needsWhole) break
  }
  return losses
}

function wants({ leftOut }: Manifest, name: string): boolean {
  return whyUnwanted(name, { topics: leftOut?.selection, excluded: leftOut?.exclusions }) === undefined
}

/** Whether `old` may have passed over a topic that the backup of the whole cluster would copy. */
function wantsLess({ leftOut: old }: Manifest, { leftOut: whole }: Manifest): boolean {
  const excludesMore = old?.exclusions.some((pattern) => !whole?.exclusions.includes(pattern)) ?? false
  return old?.selection !== undefined || excludesMore
}

const isWhole = ({ partitions }: SavedTopic): boolean => partitions.every(({ failure }) => failure === undefined)
const isUnread = ({ partitions }: SavedTopic): boolean => partitions.every(({ failure }) => failure !== undefined)

function isContinued(old: SavedTopic, topic: SavedTopic | undefined, number: number): boolean {
  if (topic === undefined || topic.partitions.length < old.partitions.length) return false

  return old.partitions.every(({ endOffset }, index) => {
    const { failure, provenSince } = topic.partitions[index]
    return endOffset === 0 || (failure === undefined && provenSince !== number)
  })
}

/** What is known of the metadata since the `previous` backup: that it has gone back, that it continues, or nothing. */
export function traceMetadata(
  previous: Manifest | undefined,
  { number, generation = 0, marks }: { number: number; generation: number | undefined; marks: readonly number[] }
): Pick<Manifest, 'metadataSince' | 'continuesSince'> {
  if (previous === undefined) return {}

  const wasRecovered = (previous.generation ?? 0) < generation
  const hasLostMark = previous.markMs !== undefined && !marks.includes(previous.markMs)
  if (wasRecovered || hasLostMark) return { metadataSince: number }

  const isProven = previous.markMs === previous.timeMs
  const continuesSince = isProven ? (previous.continuesSince ?? previous.number) : undefined
  return { metadataSince: previous.metadataSince, continuesSince }
}
