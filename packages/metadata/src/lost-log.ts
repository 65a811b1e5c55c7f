// Tells a controller whose metadata folder was deleted from a new one. The evidence must lie outside that folder: a file
// beside it, or the logs of topics. A file inside keeps the finding over restarts until the log is copied. Apache Kafka
// ignores both files.
import type { BrokerConfig } from '@odradek/config'
import { METADATA_TOPIC, type PartitionLog, parsePartitionDirectory } from '@odradek/storage'
import { isSingleNode } from './formatted-directories.ts'

/** Not hidden, because a shell's `*` would leave it behind, and no voter of the next cluster would vote. */
const HAS_RUN = 'odradek-controller'
/** Written by every start, so that a folder which is merely still empty does not count as lost. */
const IS_KNOWN = 'committed-offset'
const IS_COPYING = 'odradek-lost-log'
const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'
const EMPTY = Buffer.alloc(0)

/** `isMigrated`: logs from ZooKeeper's time exist before the first start. */
export async function hasLostLog(
  log: PartitionLog,
  config: BrokerConfig,
  { isEmpty, isMigrated }: { isEmpty: boolean; isMigrated: boolean }
): Promise<boolean> {
  if (!config.isController || isSingleNode(config)) return false
  const { disk, logger } = log.node.world
  const names = await disk.readdir(log.path)
  const hasRun = await disk.exists(`${config.metadataLogDir}/${HAS_RUN}`)
  const isNewFolder = isEmpty && !names.includes(IS_KNOWN)
  const isLost = isNewFolder && (hasRun || (!isMigrated && (await hasTopicLogs(log, config))))
  if (isLost) await disk.writeFileAtomic(`${log.path}/${IS_COPYING}`, EMPTY)
  if (isNewFolder) await disk.writeFileAtomic(`${log.path}/${IS_KNOWN}`, EMPTY)
  if (!hasRun) {
    await disk.syncDir(config.metadataLogDir)
    await disk
      .writeFileAtomic(`${config.metadataLogDir}/${HAS_RUN}`, EMPTY)
      .catch((error: unknown) => log.directory.failUnlessFull(error, `writing ${HAS_RUN}`))
  }
  if (!isLost && !names.includes(IS_COPYING)) return false
  logger.log(
    'WARN',
    LOGGER,
    `This controller has run before, and ${log.path} was gone. It does not vote until it has copied the log from a leader, so start the other controllers. ` +
      `If a majority of them is lost for good, delete ${log.path}/${IS_COPYING} and start again, which can lose topics, settings and ACLs`
  )
  return true
}

export async function onLogCopied({ node, path, directory }: PartitionLog): Promise<void> {
  const { disk, logger } = node.world
  try {
    await disk.removeTree(`${path}/${IS_COPYING}`)
    await disk.syncDir(path)
    logger.log('INFO', LOGGER, 'This controller has the metadata log again, and takes part in elections')
  } catch (error) {
    directory.failUnlessFull(error, `removing ${path}/${IS_COPYING}`)
  }
}

async function hasTopicLogs({ node }: PartitionLog, config: BrokerConfig): Promise<boolean> {
  const names = await Promise.all(config.logDirs.map((path) => node.world.disk.readdir(path).catch(() => [])))
  return names.flat().some((name) => (parsePartitionDirectory(name)?.topic ?? METADATA_TOPIC) !== METADATA_TOPIC)
}
