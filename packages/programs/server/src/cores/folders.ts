// Checks, formats and removes the log directories of a node's additional cores.
import { accessSync, constants, existsSync, statSync } from 'node:fs'
import { readdir, rm } from 'node:fs/promises'
import { dirname } from 'node:path'
import { OdradekError } from '@odradek/base'
import { BrokerConfig } from '@odradek/config'
import { formatStorage, isHalfFormatted, storageDirectories } from '@odradek/metadata'
import { coreBrokerId } from '@odradek/placement'
import { parsePartitionDirectory, readMetaProperties } from '@odradek/storage'
import type { Disk, World } from '@odradek/world'
import { corePath, markerPath } from './markers.ts'

/** Resolves to null if the directory is unreadable. Its broker will take it offline. */
const readMeta = (disk: Disk, path: string) => readMetaProperties(disk, path).catch(() => null)

/** Writes nothing. */
export async function checkCoreFolders(disk: Disk, node: BrokerConfig, core: number): Promise<void> {
  const directories = storageDirectories(node)
  const brokerId = coreBrokerId({ nodeId: node.nodeId, core })
  for (const directory of directories) {
    const path = corePath(directory, core)
    const foreign = (what: string) => new OdradekError('DATA_DIR_FOREIGN', `Core ${core} needs ${path}, which ${what}`)
    if (directories.includes(path)) throw foreign('is a directory of the node itself: rename that directory')
    const [own, meta] = await Promise.all([readMeta(disk, directory), readMeta(disk, path)])
    if (own === null || meta === null) continue
    if (meta !== undefined) {
      if (own === undefined)
        throw foreign(
          `has data, while ${directory} is not formatted: mount or format the unformatted directory, or move the data elsewhere`
        )
      if (meta.clusterId !== own.clusterId || meta.nodeId !== brokerId)
        throw foreign(`belongs to broker ${meta.nodeId} of cluster ${meta.clusterId}: move it away`)
    } else if (existsSync(markerPath(directory, core)))
      throw new OdradekError(
        'STORAGE_NOT_FORMATTED',
        `No meta.properties in ${path}, where broker ${brokerId} has kept its logs: mount or restore that folder. ` +
          `If it is lost, remove ${markerPath(directory, core)}; partitions without another replica are then lost too`
      )
    else if (!existsSync(path)) checkSiblingCreatable(directory, path)
    else if (!(await isHalfFormatted(disk, path))) throw foreign('holds other files: move them away')
  }
}

/** Records stored outside a container's volume would be lost with the container. */
function checkSiblingCreatable(directory: string, path: string): void {
  if (!existsSync(directory)) return
  const refused = (why: string) =>
    new OdradekError(
      'STORAGE_NO_DIRECTORY',
      `An additional core needs the folder ${path}, which ${why}. Move the content of ${directory} to ${directory}/logs ` +
        `and update the settings to that path, or create ${path} yourself on a persistent disk`
    )
  if (statSync(directory).dev !== statSync(dirname(path)).dev) throw refused(`would not be on the disk of ${directory}`)
  try {
    accessSync(dirname(path), constants.W_OK)
  } catch {
    throw refused('this user cannot create')
  }
}

/** Write the marker after the directory, so that an interrupted startup is not mistaken for a lost disk. */
export async function formatCoreFolders(world: World, node: BrokerConfig, core: number): Promise<void> {
  for (const directory of storageDirectories(node)) {
    const own = await readMeta(world.disk, directory)
    if (!own?.clusterId || existsSync(markerPath(directory, core))) continue
    const path = corePath(directory, core)
    const id = String(coreBrokerId({ nodeId: node.nodeId, core }))
    const config = new BrokerConfig(
      new Map(Object.entries({ 'process.roles': 'broker', 'node.id': id, 'log.dirs': path }))
    )
    await formatStorage(world, { config, clusterId: own.clusterId, ignoreFormatted: true })
    await world.disk.writeFileAtomic(
      markerPath(directory, core),
      Buffer.from(`Broker ${id} keeps its logs in ${path}\n`)
    )
  }
}

/** Call after the core's broker has been unregistered. Returns the directories that were not removed. */
export async function removeCoreFolders(disk: Disk, node: BrokerConfig, core: number): Promise<string[]> {
  const kept: string[] = []
  for (const directory of storageDirectories(node)) {
    const path = corePath(directory, core)
    try {
      await rm(markerPath(directory, core), { force: true })
      await disk.syncDir(directory)
      // A stray log was not reassigned, and only the operator knows whether it is needed.
      if ((await readdir(path)).some((name) => parsePartitionDirectory(name)?.kind === 'stray')) kept.push(path)
      else await rm(path, { recursive: true })
    } catch {
      kept.push(path)
    }
  }
  return kept
}
