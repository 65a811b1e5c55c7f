// Formats the log directories at first startup, like `kafka-storage format --standalone`. An unmounted or replaced disk
// looks like a new one, so in any other case an unformatted directory is left alone, and the broker refuses to start.
import { hostname } from 'node:os'
import { randomUuid } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { formatStorage, isHalfFormatted, isSingleNode, storageDirectories } from '@odradek/metadata'
import { parsePartitionDirectory, readMetaProperties } from '@odradek/storage'
import type { Disk, World } from '@odradek/world'

/**
 * Pass `newClusterId` only if the caller generated the settings and knows that this node is new to that cluster.
 * Without it, only a single-node cluster is formatted, with a random id.
 */
export async function formatNewDirectories(world: World, config: BrokerConfig, newClusterId?: string): Promise<void> {
  const directories = storageDirectories(config)
  // A directory that cannot be read is not new.
  const known = await Promise.all(directories.map((path) => readMetaProperties(world.disk, path).catch(() => null)))
  if (known.includes(null) || !known.includes(undefined)) return
  if (newClusterId === undefined && !isSingleNode(config, hostname())) return
  for (const [index, path] of directories.entries()) {
    if (await wasUsed(world.disk, path, known[index] !== undefined)) return
  }
  const clusterId =
    known.find((meta) => meta !== undefined)?.clusterId ??
    newClusterId ??
    randomUuid((size) => world.random.bytes(size))
  const standalone = config.isController && config.quorumVoters.length === 0
  await formatStorage(world, { config, clusterId, ignoreFormatted: true, standalone })
}

/** Returns false for a directory left behind by an interrupted format. */
async function wasUsed(disk: Disk, path: string, isFormatted: boolean): Promise<boolean> {
  if (!(await disk.exists(path)) || (await isHalfFormatted(disk, path))) return false
  return isFormatted || (await disk.readdir(path)).some((name) => parsePartitionDirectory(name) !== undefined)
}
