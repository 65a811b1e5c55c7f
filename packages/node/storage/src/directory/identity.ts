// The identity of the directories of a node: their lock, and their meta.properties.
import { OdradekError, randomUuid, type Uuid } from '@odradek/base'
import { readMetaProperties, writeMetaProperties } from './directory-files.ts'
import { LOCK_FILE, META_PROPERTIES } from './layout.ts'
import type { LogDirectory } from './log-directory.ts'

/** Undefined when the directory has gone offline. */
export async function lockDirectory(directory: LogDirectory): Promise<{ release(): Promise<void> } | undefined> {
  const { disk } = directory.node.world
  try {
    await disk.mkdir(directory.path)
    return await disk.lock(`${directory.path}/${LOCK_FILE}`)
  } catch (error) {
    if ((error as { code?: string }).code === 'EBUSY') {
      throw new OdradekError(
        'STORAGE_LOCKED',
        `${directory.path} is used by another process; stop it, or specify another directory in log.dirs`,
        { cause: error }
      )
    }
    directory.fail(error, 'opening')
    return undefined
  }
}

/**
 * Checks that meta.properties matches this cluster and node. Assigns an id to a directory without one, because Kafka
 * wrote none before 3.7. The broker has already rejected unformatted directories.
 */
export async function readIdentity(
  directory: LogDirectory,
  { clusterId, nodeId }: { clusterId: string; nodeId: number }
): Promise<void> {
  const { path } = directory
  const { disk, random, logger } = directory.node.world
  const meta = await readMetaProperties(disk, path)
  // Kafka on ZooKeeper may have left out the cluster id.
  if (meta !== undefined && ((meta.clusterId || clusterId) !== clusterId || meta.nodeId !== nodeId)) {
    const message = `${path} belongs to node ${meta.nodeId} of cluster ${meta.clusterId}, not to node ${nodeId} of cluster ${clusterId}`
    throw new OdradekError('STORAGE_WRONG_NODE', `${message}; correct node.id or log.dirs`)
  }
  directory.directoryId = meta?.directoryId
  if (directory.directoryId !== undefined) return
  directory.directoryId = randomUuid((size) => random.bytes(size))
  const what = `${path} has no directory.id in ${META_PROPERTIES} and is treated as a new directory`
  logger.log(
    'WARN',
    'kafka.log.LogManager',
    `${what}; if it held logs before, stop the node and restore the missing files`
  )
  // A new directory itself must survive a power loss. A parent that this process may not open is the responsibility of
  // its owner.
  await disk.syncDir(path.slice(0, path.lastIndexOf('/')) || '/').catch(() => undefined)
  await writeMetaProperties(disk, path, { clusterId, nodeId, directoryId: directory.directoryId })
}

/** Directory ids must be unique, because the controller identifies directories by them. */
export function checkIdentities(directories: readonly LogDirectory[]): void {
  const paths = new Map<Uuid, string>()
  for (const { path, directoryId } of directories) {
    const other = directoryId === undefined ? undefined : paths.get(directoryId)
    if (other !== undefined) {
      const both = `${other} and ${path} have the same directory.id in ${META_PROPERTIES}`
      throw new OdradekError(
        'STORAGE_DUPLICATE_DIRECTORY',
        `${both}: one is a copy of the other; take the copy out of log.dirs`
      )
    }
    if (directoryId !== undefined) paths.set(directoryId, path)
  }
}
