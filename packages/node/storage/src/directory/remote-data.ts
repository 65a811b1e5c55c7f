// Looks for signs that logs have records in a remote store of Apache Kafka, without changing a file. Opening such a log
// would raise its start offset to its first local segment, and Apache Kafka deletes the remote segments below the start
// offset.

import type { Disk } from '@odradek/world'
import { readCheckpointOffsets } from './directory-files.ts'
import {
  LOG_START_OFFSET_CHECKPOINT,
  LOG_SUFFIX,
  parsePartitionDirectory,
  parseSegmentFile,
  partitionName
} from './layout.ts'

/** Apache Kafka creates this folder in a log directory when tiered storage is on. */
const REMOTE_INDEX_CACHE = 'remote-log-index-cache'

/**
 * The first log of `topics` that may have remote records. `isClusterTiered`: the metadata shows that tiered storage is
 * in use.
 */
export async function findRemoteData(
  disk: Disk,
  logDirs: readonly string[],
  topics: ReadonlySet<string>,
  isClusterTiered: boolean
): Promise<{ path: string; evidence: string } | undefined> {
  // A directory that cannot be read goes offline, and its logs are not opened.
  const listings = await Promise.all(logDirs.map((path) => disk.readdir(path).catch((): string[] => [])))
  const hasIndexCache = listings.some((names) => names.includes(REMOTE_INDEX_CACHE))
  for (const [index, directory] of logDirs.entries()) {
    // Without a readable checkpoint every log counts as starting at 0.
    const startOffsets = await readCheckpointOffsets(disk, `${directory}/${LOG_START_OFFSET_CHECKPOINT}`)
    for (const name of listings[index]) {
      const folder = parsePartitionDirectory(name)
      if (folder === undefined || !topics.has(folder.topic) || !['live', 'future'].includes(folder.kind)) continue
      const path = `${directory}/${name}`
      const startOffset = startOffsets.get(partitionName(folder.topic, folder.partition)) ?? 0
      const files = (await disk.readdir(path)).map(parseSegmentFile)
      const localStartOffset = files.find((file) => file?.suffix === LOG_SUFFIX)?.baseOffset ?? 0
      if (localStartOffset > startOffset)
        return { path, evidence: `its offsets ${startOffset} to ${localStartOffset - 1} are not on this disk` }
      if (isClusterTiered || hasIndexCache) return { path, evidence: 'its cluster has a remote store' }
    }
  }
  return undefined
}
