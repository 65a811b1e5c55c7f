// Reads a log's start and end offsets from checkpoint files. The segments are not enough: the first segment may hold
// deleted records, and nothing in the segments shows that a later one is missing.
//
// A live log's bounds are in its log directory's checkpoints. A stray partition directory has separate checkpoints,
// because the log directory's entries may belong to a new topic with the same name.

import { basename, dirname } from 'node:path'
import type { OffsetSpan } from '@odradek/base'
import type { Disk } from '@odradek/world'
import { formatOffsetCheckpoint, parseOffsetCheckpoint } from './checkpoints.ts'
import {
  HIGH_WATERMARK_CHECKPOINT,
  LOG_START_OFFSET_CHECKPOINT,
  parsePartitionDirectory,
  RECOVERY_POINT_CHECKPOINT,
  type TopicPartition
} from './layout.ts'
import { LOG_START_OFFSET_COPY } from './own-files.ts'

/** Each offset is undefined if no file records it. After a crash, the log may extend beyond `endOffset`. */
export interface LogBounds {
  readonly startOffset?: number | undefined
  readonly endOffset?: number | undefined
}

export async function writeStrayBounds(
  disk: Disk,
  folder: string,
  { startOffset, endOffset, ...topicPartition }: TopicPartition & OffsetSpan
): Promise<void> {
  const write = (name: string, offset: number) =>
    disk.writeFileAtomic(`${folder}/${name}`, formatOffsetCheckpoint([{ ...topicPartition, offset }]))

  await write(LOG_START_OFFSET_CHECKPOINT, startOffset)
  await write(RECOVERY_POINT_CHECKPOINT, endOffset)
}

export async function readLogBounds(disk: Disk, folder: string): Promise<LogBounds> {
  const named = parsePartitionDirectory(basename(folder))
  if (named === undefined || !(await disk.exists(folder))) return {}
  const isLive = named.kind === 'live'

  /** Undefined if the file is missing or damaged. */
  const readOffsets = async (name: string): Promise<number[] | undefined> => {
    const path = `${isLive ? dirname(folder) : folder}/${name}`
    const entries = await disk
      .readFile(path)
      .then((bytes) => parseOffsetCheckpoint(bytes, path))
      .catch(() => undefined)

    // The name of a stray folder may have only the beginning of a long topic name.
    const own = entries?.filter(
      ({ topic, partition }) => !isLive || (topic === named.topic && partition === named.partition)
    )
    return own?.map(({ offset }) => offset)
  }

  const starts = (await readOffsets(LOG_START_OFFSET_CHECKPOINT)) ?? (await readOffsets(LOG_START_OFFSET_COPY))
  const ends = [await readOffsets(RECOVERY_POINT_CHECKPOINT), await readOffsets(HIGH_WATERMARK_CHECKPOINT)].flatMap(
    (offsets) => offsets ?? []
  )
  if (ends.length === 0) return { startOffset: starts?.at(0) }

  // A log that begins at 0 has no entry among the start offsets.
  return { startOffset: starts && (starts.at(0) ?? 0), endOffset: Math.max(...ends) }
}
