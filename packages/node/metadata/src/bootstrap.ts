// bootstrap.checkpoint: the records that a new cluster begins with, in the form of a snapshot, one in each log
// directory.
import { OdradekError } from '@odradek/base'
import {
  featureDefinitions,
  latestProductionMetadataVersion,
  METADATA_VERSION_FEATURE,
  type MetadataVersionLevel
} from '@odradek/protocol'
import { BOOTSTRAP_SNAPSHOT_ID, decodeSnapshot, SnapshotBatches, snapshotFileName } from '@odradek/raft'
import { METADATA_TOPIC, partitionName } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { KRAFT_VERSION_FEATURE } from './features.ts'
import { decodeMetadataRecord, encodeMetadataRecord, type MetadataRecord, metadataRecord } from './records.ts'

export const BOOTSTRAP_FILE = 'bootstrap.checkpoint'

export function bootstrapPath(directory: string): string {
  return `${directory}/${BOOTSTRAP_FILE}`
}

/**
 * The feature levels of a new cluster at `metadataVersion`: the requested ones, and the defaults of all others.
 * kraft.version is not included, because the quorum stores it.
 */
export function bootstrapFeatureLevels(
  metadataVersion: MetadataVersionLevel,
  asked: ReadonlyMap<string, number> = new Map()
): Map<string, number> {
  const levels = new Map([[METADATA_VERSION_FEATURE, metadataVersion.level]])
  for (const { name } of featureDefinitions) {
    if (name !== KRAFT_VERSION_FEATURE) levels.set(name, asked.get(name) ?? metadataVersion.defaults[name])
  }
  return levels
}

/** metadata.version first; features at level 0 have no record. */
export function bootstrapFeatureRecords(levels: ReadonlyMap<string, number>): MetadataRecord[] {
  const names = [...levels.keys()]
    .filter((name) => name !== METADATA_VERSION_FEATURE && name !== KRAFT_VERSION_FEATURE)
    .sort()
  return [METADATA_VERSION_FEATURE, ...names]
    .filter((name) => (levels.get(name) ?? 0) > 0)
    .map((name) => metadataRecord('FeatureLevelRecord', 0, { name, featureLevel: levels.get(name) ?? 0 }))
}

/** The metadata of a whole cluster needs several batches, because readers limit their size. */
const RECORDS_PER_BATCH = 1024

export function encodeBootstrapFile(records: readonly MetadataRecord[], now: number): Buffer {
  const batches = new SnapshotBatches(BOOTSTRAP_SNAPSHOT_ID, now)
  const header = batches.header({ lastContainedLogTimestamp: 0, membership: undefined })
  const bodies: Buffer[] = []
  for (let at = 0; at < records.length; at += RECORDS_PER_BATCH)
    bodies.push(batches.records(records.slice(at, at + RECORDS_PER_BATCH).map(encodeMetadataRecord)))
  return Buffer.concat([header, ...bodies, batches.footer()])
}

/**
 * Reads the bootstrap records. Kafka 4.4 stores them in the snapshot at offset 0, and earlier releases in
 * bootstrap.checkpoint. If neither exists, the defaults apply.
 */
export async function readBootstrapRecords(disk: Disk, directory: string): Promise<readonly MetadataRecord[]> {
  const snapshot = `${directory}/${partitionName(METADATA_TOPIC, 0)}/${snapshotFileName(BOOTSTRAP_SNAPSHOT_ID)}`
  const records = (await disk.exists(snapshot)) ? await readRecords(disk, snapshot) : []
  if (records.length > 0) return records
  const path = bootstrapPath(directory)
  if (await disk.exists(path)) return readRecords(disk, path)
  return bootstrapFeatureRecords(bootstrapFeatureLevels(latestProductionMetadataVersion))
}

async function readRecords(disk: Disk, path: string): Promise<readonly MetadataRecord[]> {
  const bytes = await disk.readFile(path)
  try {
    return decodeSnapshot(bytes, path).records.map(decodeMetadataRecord)
  } catch (cause) {
    throw new OdradekError(
      'METADATA_LOG_INVALID',
      `${path} is damaged: format the directory again, or restore the file.`,
      { cause }
    )
  }
}
