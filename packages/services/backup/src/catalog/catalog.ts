// The finished backups of a location, and how they relate to each other.
//
// Only this folder interprets format versions and the history fields of a manifest. `loadCatalog` does all the I/O, so
// a planner that takes a `Catalog` is a pure function.
import { atMost, errorText } from '@odradek/base'
import type { Archive, ListedBackup } from '../archive/archive.ts'
import type { Manifest, SavedLog, SavedPartition, SavedTopic } from '../archive/manifest.ts'
import { hasCode } from '../steps.ts'
import { userTopics } from './coverage.ts'

export type Lineage = 'continues' | 'diverged' | 'unknown'
export type PartitionId = Pick<SavedLog, 'topicId' | 'partition'>

export interface Backup extends ListedBackup {
  readonly manifest: Manifest
  /** The topics for which the backup is held, or was held before its release. */
  readonly lostTopics: readonly string[]
}

/** A finished backup whose manifest is missing or corrupt. */
export interface DamagedBackup extends ListedBackup {
  readonly problem: string
}

const READ_CONCURRENCY = 8

/** Reads the manifests, newest first. With `until`, it omits the backups before the newest one that matches. */
export async function loadCatalog(
  archive: Archive,
  { until }: { until?: (manifest: Manifest) => boolean } = {}
): Promise<Catalog> {
  const { finished, unfinished } = await archive.list()
  const backups: Backup[] = []
  const damaged: DamagedBackup[] = []
  let hasEnough = false

  await atMost(until === undefined ? READ_CONCURRENCY : 1, finished.toReversed(), async (listed) => {
    if (hasEnough) return
    try {
      const manifest = await archive.readManifest(listed)
      const lostTopics = listed.isHeld || listed.isReleased ? await archive.readLostTopics(listed) : []
      backups.push({ ...listed, manifest, lostTopics })
      hasEnough = until?.(manifest) ?? false
    } catch (error) {
      if (!hasCode(error, 'BACKUP_DAMAGED')) throw error
      damaged.push({ ...listed, problem: errorText(error) })
    }
  })
  return new Catalog(backups, damaged, unfinished)
}

export class Catalog {
  /** Oldest first, as is `damaged`. */
  readonly backups: readonly Backup[]
  readonly damaged: readonly DamagedBackup[]
  /** The number of a backup that is still running or was interrupted. */
  readonly unfinished: number | undefined
  readonly #topicsById = new Map<Manifest, Map<string, SavedTopic>>()

  constructor(backups: readonly Backup[], damaged: readonly DamagedBackup[] = [], unfinished?: number) {
    this.backups = backups.toSorted((a, b) => a.number - b.number)
    this.damaged = damaged.toSorted((a, b) => a.number - b.number)
    this.unfinished = unfinished
  }

  /** Whether the log that `later` copied is the log that `earlier` copied, with records appended. */
  lineage(partition: PartitionId, earlier: Manifest, later: Manifest): Lineage {
    const old = this.#findPartition(earlier, partition)
    const copy = this.#findPartition(later, partition)
    if (old === undefined || this.findTopic(later, partition.topicId) === undefined) return 'unknown'
    // No request removes a partition from a topic.
    if (copy === undefined) return 'diverged'
    if (old.endOffset === 0) return 'continues'

    const hasShrunk = copy.failure === undefined && copy.endOffset < old.endOffset
    if (hasShrunk || (copy.divergedAt ?? 0) > earlier.number) return 'diverged'
    // Version 1 recorded no proof, but started a new series when it noticed a truncation.
    const isProven = copy.provenSince === undefined ? copy.series === old.series : copy.provenSince <= earlier.number
    return isProven ? 'continues' : 'unknown'
  }

  /** Like `lineage`, for the cluster's metadata, which diverges in a rollback or a quorum recovery. */
  metadataLineage(earlier: Manifest, later: Manifest): Lineage {
    if ((later.metadataSince ?? 0) > earlier.number) return 'diverged'
    return this.includesMetadata(earlier, later) ? 'continues' : 'unknown'
  }

  /** Whether the metadata of `later` provably includes every change up to `earlier`, even after a quorum recovery. */
  includesMetadata(earlier: Manifest, later: Manifest): boolean {
    return (later.continuesSince ?? Infinity) <= earlier.number
  }

  /** False if `later` has an independent copy of the common offsets, in which case the two copies can be compared. */
  sharesChunks(partition: PartitionId, earlier: Manifest, later: Manifest): boolean {
    const old = this.#findPartition(earlier, partition)
    return old !== undefined && old.series === this.#findPartition(later, partition)?.series
  }

  /** The topics of `old` that no `later` backup contains or proves to be deleted. They may have been lost. */
  findVanished(old: Manifest, later: readonly Manifest[]): string[] {
    const accountsFor = (manifest: Manifest, { name, topicId }: SavedTopic): boolean => {
      if (this.findTopic(manifest, topicId) !== undefined) return true
      const isLeftOut = manifest.leftOut?.topics.some((at) => at.name === name && (at.topicId ?? topicId) === topicId)
      return !isLeftOut && this.metadataLineage(old, manifest) === 'continues'
    }
    return userTopics(old).flatMap((topic) => (later.some((each) => accountsFor(each, topic)) ? [] : topic.name))
  }

  findTopic(manifest: Manifest, topicId: string): SavedTopic | undefined {
    const byId = this.#topicsById.getOrInsertComputed(
      manifest,
      () => new Map(manifest.topics.map((topic) => [topic.topicId, topic]))
    )
    return byId.get(topicId)
  }

  #findPartition(manifest: Manifest, { topicId, partition }: PartitionId): SavedPartition | undefined {
    return this.findTopic(manifest, topicId)?.partitions.at(partition)
  }
}

/** A backup of release 0.4 lacks inherited settings, share group state and the list of omitted topics. */
export const isLegacyBackup = ({ version }: Manifest): boolean => version === 1
