// Checks at startup that all of the node's directories are formatted. An unmounted disk looks like a new disk, so only
// the operator can tell which it is. The messages give the format command that is safe for this node: a member of an
// existing cluster is never advised to create a new cluster.
import { isLoopback, OdradekError } from '@odradek/base'
import type { BrokerConfig, HostPort } from '@odradek/config'
import { METADATA_TOPIC, parsePartitionDirectory, partitionName, readMetaProperties } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { readBootstrapRecords } from './bootstrap.ts'
import { metadataIsMissing, storageDirectories } from './format.ts'

/** True when the settings name no other node. `hostname` is the name of this machine. */
export function isSingleNode(config: BrokerConfig, hostname?: string): boolean {
  if (!config.isController || !config.isBroker || config.get('controller.quorum.auto.join.enable')) return false
  if (config.quorumVoters.length > 0) return config.quorumVoters.every(({ id }) => id === config.nodeId)
  const listeners = [...config.controllerListeners, ...config.advertisedControllerListeners]
  const servers = config.quorumBootstrapServers
  // Nodes on one machine can share a port if each listens on its own loopback address. If `localhost` is the
  // only server, it means this node, whichever address that listens on.
  const isOwnLoopback = (host: string): boolean =>
    isLoopback(host) &&
    ((servers.length === 1 && isLocalhost(host)) ||
      config.controllerListeners.some((own) => !isOtherLoopback(own.host, host)))
  // No other node can name a listener on port 0.
  const isThisNode = ({ host, port }: HostPort): boolean =>
    listeners.some(
      (own) => [port, 0].includes(own.port) && (own.host === host || host === hostname || isOwnLoopback(host))
    )
  return servers.every(isThisNode)
}

const isLocalhost = (host: string): boolean => isLoopback(host) && (host === '127.0.0.1' || !host.startsWith('127.'))

/** True if `host` is a loopback address, but a different one than `loopback`. */
const isOtherLoopback = (host: string, loopback: string): boolean =>
  isLoopback(host) && host !== loopback && !(isLocalhost(host) && isLocalhost(loopback))

/** Returns the cluster id of the node's directories, and rejects when one of them is not formatted. Writes nothing. */
export async function readClusterId(disk: Disk, config: BrokerConfig): Promise<string> {
  const { metadataLogDir } = config
  // An unreadable file still exists, so the advice to format the directory would be wrong.
  const meta = await readMetaProperties(disk, metadataLogDir)
  const unformatted: string[] = []
  for (const directory of storageDirectories(config).filter((path) => path !== metadataLogDir)) {
    // A directory that cannot be read goes offline when the logs are opened.
    const other = await readMetaProperties(disk, directory).catch(() => null)
    if (other === undefined) unformatted.push(directory)
    else if (other !== null && meta === undefined) throw metadataIsMissing(metadataLogDir, directory)
  }
  if (meta === undefined) throw nodeIsNotFormatted(config)
  if (unformatted.length === 0) return meta.clusterId
  throw new OdradekError(
    'STORAGE_NOT_FORMATTED',
    `No meta.properties in ${unformatted.join(', ')}, while ${metadataLogDir} belongs to a cluster. ` +
      'If a disk is not mounted, mount it and start again. ' +
      `If it is a new disk, format it with kafka-storage format --ignore-formatted${joinOption(config)} --cluster-id=${meta.clusterId} -c FILE`
  )
}

/**
 * Rejects when a single node has run before and its metadata is gone, because no controller can ever send it. Writes
 * nothing.
 */
export async function checkMetadataFolder(disk: Disk, config: BrokerConfig): Promise<void> {
  if (!isSingleNode(config)) return
  const name = partitionName(METADATA_TOPIC, 0)
  const list = (path: string): Promise<string[]> => disk.readdir(path).catch(() => [])
  const directories = storageDirectories(config)
  // The error for a metadata log in the wrong directory comes when the logs are opened.
  for (const directory of directories) {
    if (!(await disk.exists(`${directory}/${name}`).catch(() => true))) continue
    const files = await disk.readdir(`${directory}/${name}`).catch(() => undefined)
    if (files === undefined || files.some((file) => /\.(log|checkpoint)$/.test(file))) return
  }
  // With static voters the first start creates the folder after the lock. Otherwise formatting has created it.
  const isStatic = config.quorumVoters.length > 0
  const showsEarlierStart = (file: string): boolean =>
    (file === '.lock' && !isStatic) || (file !== name && parsePartitionDirectory(file) !== undefined)
  if (!(await Promise.all(directories.map(list))).flat().some(showsEarlierStart)) return
  // A migration from ZooKeeper leaves logs before the first start, and their topics among the first records.
  const first = isStatic ? await readBootstrapRecords(disk, config.metadataLogDir) : []
  if (first.some(({ type }) => type === 'TopicRecord')) return
  throw new OdradekError(
    'STORAGE_METADATA_MISSING',
    `${config.metadataLogDir}/${name} is missing or empty, and no other node has the metadata: the topics, settings and ACLs. Nothing was changed. ` +
      'Restore that folder from a backup, or correct metadata.log.dir. ' +
      `If it is lost, move ${directories.join(', ')} away and format the node again to start an empty cluster; kafka-dump-log prints the records of the old logs`
  )
}

function nodeIsNotFormatted(config: BrokerConfig): OdradekError {
  const missing = `No meta.properties in ${storageDirectories(config).join(', ')}`
  const mount = 'If the node has run before, its disk may not be mounted: mount it and start again.'
  if (isSingleNode(config)) {
    const option = config.quorumVoters.length > 0 ? '' : ' --standalone'
    return new OdradekError(
      'STORAGE_NOT_FORMATTED',
      `${missing}: format the directory first, with kafka-storage format${option} -t $(kafka-storage random-uuid) -c FILE. ${mount}`
    )
  }
  const isFounder = config.isController && config.quorumVoters.length === 0
  const founding = isFounder ? ', and its first controllers need --standalone or --initial-controllers instead' : ''
  return new OdradekError(
    'STORAGE_NOT_FORMATTED',
    `${missing}, and the settings describe a node of a cluster. ${mount} ` +
      `If the disk is new, format the directory first, with kafka-storage format${joinOption(config)} -t CLUSTER_ID -c FILE, ` +
      `where CLUSTER_ID is the cluster.id in meta.properties of another node. A new cluster gets its id from kafka-storage random-uuid${founding}.`
  )
}

/** Without static voters, the format command needs an option that says how the quorum begins. */
function joinOption(config: BrokerConfig): string {
  return config.quorumVoters.length > 0 ? '' : ' --no-initial-controllers'
}
