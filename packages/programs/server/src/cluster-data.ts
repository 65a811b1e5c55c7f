// The data directory of `odradek start --brokers N`, with one subdirectory per node. A node's subdirectory is formatted
// only if it does not exist, because an empty directory may be the mount point of a missing disk.
import { existsSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { OdradekError } from '@odradek/base'
import { controllersFor, parseProperties } from '@odradek/config'
import { isHalfFormatted } from '@odradek/metadata'
import { isSystemEntry } from '@odradek/world'
import { makeFolder, nodeDisk } from '@odradek/world/node'

/**
 * Checks that the directory is new, or holds a cluster with the same controllers and at most `brokers` brokers. Returns
 * the stored cluster id, if any.
 */
export async function checkClusterData(path: string, brokers: number): Promise<string | undefined> {
  makeFolder(path, 0o700)
  const names = readdirSync(path).filter((name) => !isSystemEntry(name))
  const ids = names.flatMap((name) => /^node-(\d+)$/.exec(name)?.[1] ?? []).map(Number)
  if (names.length > 0 && ids.length === 0) {
    const what = existsSync(join(path, 'meta.properties'))
      ? 'is the data directory of a single broker'
      : 'holds other files'
    throw new OdradekError('DATA_DIR_FOREIGN', `${path} ${what}; choose a new directory for the cluster with --data`)
  }
  const folder = (id: number): string => join(path, `node-${id}`)
  const formatted = ids.filter((id) => existsSync(join(folder(id), 'meta.properties')))
  if (formatted.length === 0) return undefined
  const clusterId = parseProperties(readFileSync(join(folder(formatted[0]), 'meta.properties'))).get('cluster.id')
  // An interrupted first startup has formatted only some nodes, and none of them has used its directory.
  const unused = await Promise.all(formatted.map((id) => isHalfFormatted(nodeDisk, folder(id))))
  if (!unused.includes(false)) return clusterId
  const found = Math.max(...ids, ...formatted.map((id) => voterCount(folder(id))))
  if (found > brokers || controllersFor(found) !== controllersFor(brokers))
    throw new OdradekError(
      'DATA_DIR_FOREIGN',
      `${path} holds a cluster of ${found} brokers: start it with --brokers ${found}${found < 3 ? '' : ' or more'}, or choose a new directory with --data`
    )
  const controllers = controllersFor(brokers)
  // A majority of empty controllers would elect an empty leader, and the other controllers would drop their metadata.
  if (formatted.filter((id) => id <= controllers).length <= controllers / 2)
    throw new OdradekError(
      'STORAGE_NOT_FORMATTED',
      `${path} has lost the folders of most of its controllers (${controllers === 1 ? 'node-1' : `node-1 to node-${controllers}`}): mount or restore them, or choose a new directory with --data`
    )
  const empty = ids.find((id) => !formatted.includes(id))
  if (empty === undefined) return clusterId
  throw new OdradekError(
    'STORAGE_NOT_FORMATTED',
    `No meta.properties in ${folder(empty)}, while the other nodes belong to a cluster. If its disk is not mounted, mount it and start again. ` +
      'If its files are lost, remove that folder: the broker then copies its partitions from the others.'
  )
}

/** Reads the voter count from a node's quorum state, because the last controller's directory may be missing. */
function voterCount(folder: string): number {
  const file = join(folder, '__cluster_metadata-0', 'quorum-state')
  return existsSync(file) ? readFileSync(file, 'utf8').split('"voterId"').length - 1 : 0
}
