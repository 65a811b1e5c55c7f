// Retires a log's directory by renaming it. The longer name may need a new block, which fails on a full disk.

import { type OffsetSpan, randomUuid } from '@odradek/base'
import { isFileInUse } from '@odradek/world'
import { type DirectoryCheckpoints, writeCleanerOffsets, writeLogStartOffsets } from '../directory/directory-files.ts'
import { isDiskFull } from '../directory/disk-full.ts'
import { LOG_SUFFIX, renamedDirectory, type TopicPartition } from '../directory/layout.ts'
import { writeStrayBounds } from '../directory/log-bounds.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { MOVED_FILE } from '../directory/own-files.ts'
import type { PartitionLog } from '../log/partition-log.ts'

export interface LogFolder {
  readonly directory: LogDirectory
  readonly path: string
  readonly topicPartition: TopicPartition
}

/** A new, unique path for a folder of the partition that is not its live one. */
export function copyFolderPath(
  { node, path }: LogDirectory,
  { topic, partition }: TopicPartition,
  kind: 'delete' | 'future' | 'stray'
): string {
  const unique = randomUuid((size) => node.world.random.bytes(size))
  return `${path}/${renamedDirectory(topic, partition, unique, kind)}`
}

/**
 * For a log that has taken over the files in a `-future` folder: retires the folder that it has left, and gives its name
 * to the new one. Returns the path of the retired folder if that still exists.
 */
export async function takeOverFolder(
  log: PartitionLog,
  left: Omit<LogFolder, 'topicPartition'>
): Promise<string | undefined> {
  const { disk } = log.node.world
  // The copy becomes the log once the old directory is gone, so checkpoint its start and cleaner offsets first.
  await Promise.all([writeLogStartOffsets(log.directory), writeCleanerOffsets(log.directory)]).catch((error: unknown) =>
    log.directory.failUnlessFull(error, 'writing the checkpoints')
  )

  const old = { ...left, topicPartition: log.topicPartition }
  let retired: string | undefined
  try {
    const target = await renameAway(old, 'delete')
    if (target === undefined) {
      await disk.writeFileAtomic(`${log.path}/${MOVED_FILE}`, Buffer.from(`${log.topicId} ${log.state.syncedOffset}`))
      await removeInPlace(old)
    }
    // Makes the removal durable before the new folder gets the name, because the name must never exist twice.
    await disk.syncDir(left.directory.path)
    retired = target
  } catch (error) {
    left.directory.fail(error, `renaming ${left.path}`)
  }

  await log.directory.folders.moveIn(log.name, (path) => log.moveFolder(path))
  await disk.syncDir(log.directory.path)
  return retired
}

/** Returns the new path, or undefined if the rename is temporarily impossible on a healthy disk. */
export async function renameAway(
  { directory, path, topicPartition }: LogFolder,
  kind: 'delete' | 'stray'
): Promise<string | undefined> {
  const { files } = directory.node
  const target = copyFolderPath(directory, topicPartition, kind)
  try {
    await files.rename(path, target)
    return target
  } catch (error) {
    // A reader that stays in the folder prevents its rename on Windows, but often not its removal.
    if (isDiskFull(error) || isFileInUse(error)) return undefined
    throw error
  }
}

/**
 * Stores the offsets that a salvage needs when a log becomes a stray. The log may have been opened with a narrower
 * range than it had: without its topic's settings it begins at its first local segment even if the remote store has
 * earlier records, and its last segment may be missing.
 */
export class StrayBounds {
  readonly #narrowed = new WeakMap<PartitionLog, { opened: OffsetSpan; stored: OffsetSpan }>()

  onLoaded(log: PartitionLog, { logStartOffsets, recoveryPoints }: DirectoryCheckpoints): void {
    const opened = { startOffset: log.logStartOffset, endOffset: log.logEndOffset }
    const beginsAtSegment = log.logStartOffset === log.state.segments.at(0)?.baseOffset
    const stored = {
      startOffset: beginsAtSegment
        ? Math.min(opened.startOffset, logStartOffsets.get(log.name) ?? 0)
        : opened.startOffset,
      endOffset: Math.max(opened.endOffset, recoveryPoints.get(log.name) ?? 0)
    }

    const isNarrowed = stored.startOffset < opened.startOffset || stored.endOffset > opened.endOffset
    if (isNarrowed) this.#narrowed.set(log, { opened, stored })
  }

  /** Writes nothing to a full disk. A salvage then asks for the start offset. */
  async write(log: PartitionLog): Promise<void> {
    const { logStartOffset, logEndOffset, topicPartition, path, node } = log
    const loaded = this.#narrowed.get(log)
    const startOffset = loaded?.opened.startOffset === logStartOffset ? loaded.stored.startOffset : logStartOffset
    const endOffset = loaded?.opened.endOffset === logEndOffset ? loaded.stored.endOffset : logEndOffset

    try {
      await writeStrayBounds(node.world.disk, path, { ...topicPartition, startOffset, endOffset })
    } catch (error) {
      if (!isDiskFull(error)) throw error
    }
  }
}

/** The newest segment goes first, so that a crash leaves a shorter log and no hole. */
export async function removeInPlace({ directory, path }: LogFolder): Promise<void> {
  const { disk } = directory.node.world
  for (const name of (await disk.readdir(path)).toReversed()) {
    if (name.endsWith(LOG_SUFFIX)) await disk.unlink(`${path}/${name}`)
  }
  await disk.syncDir(path)
  await disk.removeTree(path)
}
