// The log directories of a broker that uses ZooKeeper for discovery. They are ordinary node directories, with an
// additional membership file next to the metadata log.
import { isUuid, type Uuid } from '@odradek/base'
import type { BrokerConfig } from '@odradek/config'
import { metadataIsMissing, storageDirectories } from '@odradek/metadata'
import {
  METADATA_TOPIC,
  type MetaProperties,
  parsePartitionDirectory,
  partitionName,
  readMetaProperties,
  ZOOKEEPER_MEMBER_FILE
} from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { parseJsonObject } from '../znodes.ts'
import { MIGRATION_ADVICE, refused } from './broker-registry.ts'

export interface Member {
  /** A random id that distinguishes this directory from an earlier one at the same path. */
  readonly token: Uuid
  /** Persisted, because voters find each other by the addresses in the metadata log. */
  readonly quorumPort: number
  /** The quorum bootstrap servers, used while the metadata log is empty. */
  readonly peers: readonly string[]
  /** True once the directories are formatted. */
  readonly hasJoined: boolean
  /** The directories at the last startup. If one of them is empty, it is an unmounted disk, not a new directory. */
  readonly directories?: readonly string[]
}

export interface LocalDirectories {
  /** Undefined for new directories. */
  readonly meta: MetaProperties | undefined
  readonly member: Member | undefined
}

/** Rejects if the directories belong to another kind of node, or are incomplete. Writes nothing. */
export async function readLocalDirectories(disk: Disk, config: BrokerConfig): Promise<LocalDirectories> {
  const { metadataLogDir } = config
  const member = await readMember(disk, metadataLogDir)
  const formatted = new Map<string, MetaProperties>()
  for (const directory of storageDirectories(config)) {
    const meta = await readMetaProperties(disk, directory)
    if (meta?.version === 0)
      throw refused(`${directory} is a log directory of Apache Kafka on ZooKeeper. ${MIGRATION_ADVICE}`)
    if (meta !== undefined) formatted.set(directory, meta)
    else if (
      (directory === metadataLogDir && member?.hasJoined) ||
      (await hasLogs(disk, directory, member !== undefined))
    )
      throw refused(
        `${directory} was used by a broker but has no meta.properties: restore that file, or empty the directory.`
      )
    else if (member?.directories?.includes(directory))
      throw refused(
        `${directory} was used at the last startup and is empty: mount its disk. ` +
          `If the disk was replaced, remove its path from ${metadataLogDir}/${ZOOKEEPER_MEMBER_FILE}.`
      )
  }
  const [first] = formatted.keys()
  if (first === undefined || member !== undefined) return { meta: formatted.get(first), member }
  if (!formatted.has(metadataLogDir)) throw metadataIsMissing(metadataLogDir, first)
  throw refused(
    `${metadataLogDir} has no ${ZOOKEEPER_MEMBER_FILE}, so it belongs to a node without ZooKeeper: start it with a file that sets process.roles. ` +
      'If the order of log.dirs has changed, restore it.'
  )
}

export async function writeMember(disk: Disk, { metadataLogDir }: BrokerConfig, member: Member): Promise<void> {
  await disk.writeFileAtomic(`${metadataLogDir}/${ZOOKEEPER_MEMBER_FILE}`, Buffer.from(`${JSON.stringify(member)}\n`))
}

/** Ignores the metadata log's directory if `isBegun`, because an interrupted format leaves it behind. */
async function hasLogs(disk: Disk, directory: string, isBegun: boolean): Promise<boolean> {
  const names = (await disk.exists(directory)) ? await disk.readdir(directory) : []
  return names.some((name) =>
    name === partitionName(METADATA_TOPIC, 0) ? !isBegun : parsePartitionDirectory(name) !== undefined
  )
}

async function readMember(disk: Disk, directory: string): Promise<Member | undefined> {
  const path = `${directory}/${ZOOKEEPER_MEMBER_FILE}`
  if (!(await disk.exists(path))) return undefined
  const {
    token,
    quorumPort,
    peers,
    hasJoined,
    directories = []
  } = parseJsonObject((await disk.readFile(path)).toString().trim())
  if (
    typeof token === 'string' &&
    isUuid(token) &&
    typeof quorumPort === 'number' &&
    Array.isArray(peers) &&
    Array.isArray(directories) &&
    typeof hasJoined === 'boolean'
  )
    return { token, quorumPort, peers: peers.map(String), hasJoined, directories: directories.map(String) }
  throw refused(`${path} is damaged: restore it from a backup.`)
}
