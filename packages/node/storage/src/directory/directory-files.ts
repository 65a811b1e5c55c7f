// The directory-wide files of a log directory: checkpoints, meta.properties and the clean shutdown marker.

import type { Uuid } from '@odradek/base'
import type { Disk } from '@odradek/world'
import type { LogStateView } from '../log/log-state.ts'
import type { MetaProperties, OffsetEntry } from './checkpoints.ts'
import {
  formatCleanShutdown,
  formatMetaProperties,
  formatOffsetCheckpoint,
  parseCleanShutdown,
  parseMetaProperties,
  parseOffsetCheckpoint
} from './checkpoints.ts'
import {
  CLEAN_SHUTDOWN_FILE,
  CLEANER_CHECKPOINT,
  DELETE_SUFFIX,
  FUTURE_SUFFIX,
  HIGH_WATERMARK_CHECKPOINT,
  LOG_START_OFFSET_CHECKPOINT,
  META_PROPERTIES,
  METADATA_TOPIC,
  partitionName,
  RECOVERY_POINT_CHECKPOINT,
  type TopicPartition
} from './layout.ts'
import { LOG_START_OFFSET_COPY } from './own-files.ts'
import type { StorageNode } from './storage-node.ts'

const LOGGER = 'kafka.server.LogDirFailureChannel'

/** The fields of a log that are written to checkpoints. */
export interface CheckpointedLog {
  readonly topicPartition: TopicPartition
  readonly name: string
  readonly path: string
  readonly state: LogStateView
  readonly logStartOffset: number
  readonly logEndOffset: number
  readonly highWatermark: number
}

/** The part of `LogDirectory` that its checkpoints are written from. */
interface CheckpointedDirectory {
  readonly path: string
  readonly node: StorageNode
  readonly logs: ReadonlySet<CheckpointedLog>
  readonly inTransit: ReadonlyMap<CheckpointedLog, unknown>
  readonly startOffsetsOfCopies: Map<string, OffsetEntry>
  readonly departed: Map<string, Set<string>>
  forgetting: Promise<void> | undefined
  onDeparted(name: string): void
  failUnlessFull(error: unknown, what: string): void
}

export async function readMetaProperties(disk: Disk, directory: string): Promise<MetaProperties | undefined> {
  const path = `${directory}/${META_PROPERTIES}`
  return (await disk.exists(path)) ? parseMetaProperties(await disk.readFile(path), path) : undefined
}

export async function writeMetaProperties(
  disk: Disk,
  directory: string,
  meta: { clusterId: string; nodeId: number; directoryId: Uuid }
): Promise<void> {
  await disk.writeFileAtomic(`${directory}/${META_PROPERTIES}`, formatMetaProperties(meta))
}

/** Returns whether the last shutdown was clean, and removes the marker so that a later crash is detected. */
export async function takeCleanShutdown(
  disk: Disk,
  directory: string
): Promise<{ wasClean: boolean; brokerEpoch: number | undefined }> {
  const path = `${directory}/${CLEAN_SHUTDOWN_FILE}`
  if (!(await disk.exists(path))) return { wasClean: false, brokerEpoch: undefined }
  const brokerEpoch = parseCleanShutdown(await disk.readFile(path))
  await disk.unlink(path)
  await disk.syncDir(directory)
  return { wasClean: true, brokerEpoch }
}

export async function writeCleanShutdown(disk: Disk, directory: string, brokerEpoch: number): Promise<void> {
  await disk.writeFileAtomic(`${directory}/${CLEAN_SHUTDOWN_FILE}`, formatCleanShutdown(brokerEpoch))
}

export interface DirectoryCheckpoints {
  recoveryPoints: Map<string, number>
  logStartOffsets: Map<string, number>
  highWatermarks: Map<string, number>
  /** Offsets where the cleaner continues. */
  cleanerOffsets: Map<string, number>
}

/**
 * By partition name. A damaged checkpoint counts as empty: recovery then scans more, and start offsets come from their
 * copy.
 */
export async function readCheckpoints(directory: CheckpointedDirectory): Promise<DirectoryCheckpoints> {
  return {
    recoveryPoints: await readCheckpoint(directory, RECOVERY_POINT_CHECKPOINT),
    logStartOffsets: await readCheckpoint(directory, LOG_START_OFFSET_CHECKPOINT),
    highWatermarks: await readCheckpoint(directory, HIGH_WATERMARK_CHECKPOINT),
    cleanerOffsets: await readCheckpoint(directory, CLEANER_CHECKPOINT)
  }
}

export function namesIn(checkpoints: DirectoryCheckpoints): Set<string> {
  return new Set(
    Object.values(checkpoints as unknown as Record<string, Map<string, number>>).flatMap((offsets) => [
      ...offsets.keys()
    ])
  )
}

/** Reads the backup copy of the start offsets. If the checkpoint is intact and empty, the copy is stale and removed. */
export async function readCopiedStarts(directory: CheckpointedDirectory): Promise<Map<string, number> | undefined> {
  const { disk } = directory.node.world
  if (!(await disk.exists(`${directory.path}/${LOG_START_OFFSET_COPY}`))) return undefined
  const path = `${directory.path}/${LOG_START_OFFSET_CHECKPOINT}`
  const isIntact = (await disk.exists(path)) && /^0\s+0\s*$/.test(String(await disk.readFile(path)))
  if (!isIntact) return readCheckpoint(directory, LOG_START_OFFSET_COPY)
  await disk.unlink(`${directory.path}/${LOG_START_OFFSET_COPY}`)
  return undefined
}

async function readCheckpoint(directory: CheckpointedDirectory, name: string): Promise<Map<string, number>> {
  const { disk, logger } = directory.node.world
  const path = `${directory.path}/${name}`
  const offsets = new Map<string, number>()
  if (!(await disk.exists(path))) return offsets
  try {
    for (const { topic, partition, offset } of parseOffsetCheckpoint(await disk.readFile(path), path))
      offsets.set(partitionName(topic, partition), offset)
  } catch (error) {
    if ((error as { code?: string }).code !== 'STORAGE_CHECKPOINT_MALFORMED') throw error
    // The high watermarks are saved without a sync, and replication finds them again.
    const level = name === HIGH_WATERMARK_CHECKPOINT ? 'INFO' : 'WARN'
    logger.log(level, LOGGER, `${path} is damaged and not used`, error)
  }
  return offsets
}

export async function writeCheckpoint(
  directory: CheckpointedDirectory,
  name: string,
  entries: Iterable<OffsetEntry>,
  sync: boolean
): Promise<void> {
  const gone = [...directory.departed.keys()]
  await directory.node.world.disk.writeFileAtomic(`${directory.path}/${name}`, formatOffsetCheckpoint(entries), {
    sync
  })
  for (const partition of gone) {
    const files = directory.departed.get(partition)
    files?.delete(name)
    if (files?.size === 0) directory.departed.delete(partition)
  }
}

/**
 * Removes the checkpoints of an earlier log of the same name. Its start offset or recovery point would make the next
 * recovery drop records of the new log, or trust records that must be scanned.
 */
export async function forgetDeparted(directory: CheckpointedDirectory, name: string): Promise<void> {
  if (directory.startOffsetsOfCopies.delete(name)) directory.onDeparted(name)
  while (directory.departed.has(name)) {
    directory.forgetting ??= writeAllCheckpoints(directory).finally(() => {
      directory.forgetting = undefined
    })
    await directory.forgetting
  }
}

/**
 * An interrupted truncation or a damaged segment can leave a checkpoint beyond the end of its log, where it would apply
 * to the next records. This writes the checkpoints again in that case. All logs of the directory must be open.
 */
export async function lowerCheckpoints(directory: CheckpointedDirectory, found: DirectoryCheckpoints): Promise<void> {
  const isBeyondEnd = ({ name, logEndOffset }: CheckpointedLog): boolean =>
    [found.recoveryPoints, found.highWatermarks, found.cleanerOffsets].some(
      (offsets) => (offsets.get(name) ?? 0) > logEndOffset
    )
  if (!checkpointed(directory).some(isBeyondEnd)) return
  await writeAllCheckpoints(directory).catch((error: unknown) =>
    directory.failUnlessFull(error, 'writing the checkpoints')
  )
}

async function writeAllCheckpoints(directory: CheckpointedDirectory): Promise<void> {
  await Promise.all(
    [writeRecoveryPoints, writeLogStartOffsets, writeHighWatermarks, writeCleanerOffsets].map((write) =>
      write(directory)
    )
  )
}

/**
 * False for the metadata log, because raft tracks its offsets and it is always recovered, and for the copies that are
 * to replace a log.
 */
export function isCheckpointed({ topicPartition, path }: CheckpointedLog): boolean {
  return topicPartition.topic !== METADATA_TOPIC && !path.endsWith(FUTURE_SUFFIX) && !path.endsWith(DELETE_SUFFIX)
}

function checkpointed(directory: CheckpointedDirectory): CheckpointedLog[] {
  return [...directory.logs].filter(isCheckpointed)
}

function checkpointedOrInTransit(directory: CheckpointedDirectory): CheckpointedLog[] {
  return [...new Set([...checkpointed(directory), ...directory.inTransit.keys()])]
}

export async function writeRecoveryPoints(directory: CheckpointedDirectory): Promise<void> {
  const entries = checkpointed(directory).map((log) => ({ ...log.topicPartition, offset: log.state.recoveryPoint }))
  await writeCheckpoint(directory, RECOVERY_POINT_CHECKPOINT, entries, true)
}

/**
 * A start offset is written even if the first segment has it as its name, because a crash may undo the deletion of
 * earlier segments.
 */
export async function writeLogStartOffsets(directory: CheckpointedDirectory): Promise<void> {
  const moved = checkpointedOrInTransit(directory).filter((log) => log.logStartOffset > 0)
  const entries = moved.map((log) => ({ ...log.topicPartition, offset: log.logStartOffset }))
  const ofCopies = directory.startOffsetsOfCopies.values()
  await writeCheckpoint(directory, LOG_START_OFFSET_CHECKPOINT, [...entries, ...ofCopies], true)
  if (entries.length > 0) await writeCheckpoint(directory, LOG_START_OFFSET_COPY, entries, false)
}

/** Without a sync, a power loss may leave an earlier or an empty file. That is safe only if no offset has fallen. */
export async function writeHighWatermarks(directory: CheckpointedDirectory, { sync = true } = {}): Promise<void> {
  const entries = checkpointed(directory).map((log) => ({ ...log.topicPartition, offset: log.highWatermark }))
  await writeCheckpoint(directory, HIGH_WATERMARK_CHECKPOINT, entries, sync)
}

export async function writeCleanerOffsets(directory: CheckpointedDirectory): Promise<void> {
  const cleaned = checkpointedOrInTransit(directory).filter((log) => log.state.cleanedOffset > 0)
  const entries = cleaned.map((log) => ({ ...log.topicPartition, offset: log.state.cleanedOffset }))
  await writeCheckpoint(directory, CLEANER_CHECKPOINT, entries, true)
}

/** The offsets by partition name; none if the file cannot be read. */
export async function readCheckpointOffsets(disk: Disk, path: string): Promise<Map<string, number>> {
  const entries = await disk
    .readFile(path)
    .then((bytes) => parseOffsetCheckpoint(bytes, path))
    .catch(() => [])
  return new Map(entries.map(({ topic, partition, offset }) => [partitionName(topic, partition), offset]))
}
