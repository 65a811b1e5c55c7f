// Decides the history fields of a new backup, which `Catalog.lineage` and `Catalog.metadataLineage` read back.
import type { Manifest, SavedPartition } from '../archive/manifest.ts'
import type { Catalog, Lineage, PartitionId } from './catalog.ts'

/** The parts of the cluster's metadata that reveal a rollback or a quorum recovery. */
export interface ClusterHistory {
  /** Increases with each quorum recovery. Undefined if the brokers do not report it. */
  readonly generation: number | undefined
  /** The time of each location's newest backup. A rollback of the metadata removes it. */
  readonly backupTimestamps: readonly number[]
}

/** The last successful copy of a partition, which an incremental backup extends. */
export interface Base {
  readonly saved: SavedPartition
  readonly timeMs: number
  /** The metadata is proven not to have been rolled back past this copy, so no leader epoch has been reused. */
  readonly hasUniqueEpochs: boolean
}

/** What a backup has observed about a partition since its base. */
export interface LogEvidence {
  /** `continues` if the log still has the last batch of the base, `diverged` if it has different records. */
  readonly records: Lineage
  readonly logStartOffset: number
  /** The leader epoch before the partition was read. */
  readonly leaderEpoch: number | undefined
  readonly hasLeaderChangedDuringCopy: boolean
  /** Where the epoch of the base's last batch ends in the leader's log, or -1. */
  readonly epochEndOffset: number
}

/** The position of a new backup in the history of its location. */
export class NextBackup {
  readonly number: number
  readonly previous: Manifest | undefined
  /** The timestamp of the previous backup, if the cluster still has it. */
  readonly previousTimestamp: number | undefined
  /** The cluster has missed a quorum recovery that the previous backup has seen. */
  readonly isClusterSuperseded: boolean
  readonly #catalog: Catalog
  readonly #fields: Pick<Manifest, 'generation' | 'metadataSince' | 'continuesSince'>

  constructor(catalog: Catalog, cluster: ClusterHistory) {
    const previous = catalog.backups.at(-1)?.manifest
    const previousGeneration = previous?.generation ?? 0
    const generation = cluster.generation ?? previousGeneration
    this.#catalog = catalog
    this.previous = previous
    this.number = Math.max(previous?.number ?? 0, catalog.damaged.at(-1)?.number ?? 0) + 1
    this.previousTimestamp = cluster.backupTimestamps.find((timeMs) => timeMs === previous?.markMs)
    this.isClusterSuperseded = generation < previousGeneration

    const wasRecovered = previous !== undefined && previousGeneration < generation
    const wasRolledBack = previous?.markMs !== this.previousTimestamp
    const isProven = previous !== undefined && this.previousTimestamp === previous.timeMs
    this.#fields = {
      generation: generation > 0 ? generation : undefined,
      metadataSince: wasRecovered || wasRolledBack ? this.number : previous?.metadataSince,
      continuesSince: isProven ? (previous.continuesSince ?? previous.number) : undefined
    }
  }

  /** If the cluster has not stored this backup's timestamp, the next backup looks for the previous one. */
  manifestFields(storedTimestamp?: number) {
    return { number: this.number, ...this.#fields, markMs: storedTimestamp ?? this.previousTimestamp }
  }

  findBase({ topicId, partition }: PartitionId): Base | undefined {
    const catalog = this.#catalog
    const manifest = catalog.backups.findLast((each) => catalog.findTopic(each.manifest, topicId))?.manifest
    const copy = manifest && catalog.findTopic(manifest, topicId)?.partitions.at(partition)
    if (manifest === undefined || copy === undefined) return undefined

    const { failure, ...saved } = copy
    const timeMs = failure === undefined ? manifest.timeMs : failure.lastGoodMs
    if (timeMs === undefined) return undefined

    const copiedBy = catalog.backups.findLast((each) => each.manifest.timeMs === timeMs)?.number ?? 0
    const hasUniqueEpochs = (this.#fields.continuesSince ?? Infinity) <= copiedBy
    return { saved: { provenSince: manifest.number, ...saved }, timeMs, hasUniqueEpochs }
  }

  partitionFields(base: Base | undefined, evidence: LogEvidence) {
    const lineage = base === undefined ? 'unknown' : decideLogLineage(base, evidence)
    return {
      provenSince: lineage === 'continues' ? base?.saved.provenSince : this.number,
      divergedAt: lineage === 'diverged' ? this.number : base?.saved.divergedAt,
      listedEpoch: evidence.leaderEpoch
    }
  }
}

/** The epoch whose end offset would reveal a truncation. Undefined if the leader has not changed since the base. */
export function findEpochToCheck({ saved }: Base, leaderEpoch: number | undefined): number | undefined {
  return saved.leaderEpoch < 0 || saved.listedEpoch === leaderEpoch ? undefined : saved.leaderEpoch
}

/** Uses the records as evidence, and falls back to leader epochs if retention or compaction has removed them. */
function decideLogLineage({ saved, hasUniqueEpochs }: Base, evidence: LogEvidence): Lineage {
  const { records, epochEndOffset, leaderEpoch } = evidence
  if (records === 'diverged' || (epochEndOffset >= 0 && epochEndOffset < saved.endOffset)) return 'diverged'
  if (records === 'continues' || saved.endOffset === 0) return 'continues'
  if (!hasUniqueEpochs || evidence.hasLeaderChangedDuringCopy) return 'unknown'

  // Only a new leader can truncate a log.
  if (leaderEpoch !== undefined && leaderEpoch === saved.listedEpoch) return 'continues'
  // A leader reports its log start offset for an epoch that ended earlier, which proves nothing.
  return epochEndOffset > evidence.logStartOffset ? 'continues' : 'unknown'
}
