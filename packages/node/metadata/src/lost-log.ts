// Distinguishes a controller whose metadata folder was deleted from a new controller. Topic logs also count as evidence
// of an earlier run.
import type { BrokerConfig } from '@odradek/config'
import { LOST_LOG_FILE, METADATA_TOPIC, type PartitionLog, parsePartitionDirectory } from '@odradek/storage'
import { isSingleNode } from './formatted-directories.ts'
import { detectLostLog } from './voter-files.ts'

export { onLogCopied } from './voter-files.ts'

const LOGGER = 'org.apache.kafka.raft.KafkaRaftClient'

/** `isMigrated`: logs from ZooKeeper's time exist before the first start. */
export async function hasLostLog(
  log: PartitionLog,
  config: BrokerConfig,
  { isEmpty, isMigrated }: { isEmpty: boolean; isMigrated: boolean }
): Promise<boolean> {
  if (!config.isController || isSingleNode(config)) return false
  if (!(await detectLostLog(log, isEmpty, async () => !isMigrated && hasTopicLogs(log, config)))) return false
  log.node.world.logger.log(
    'WARN',
    LOGGER,
    `This controller has run before, and ${log.path} was gone. It does not vote until it has copied the log from a leader, so start the other controllers. ` +
      `If a majority of them is permanently lost, run "odradek cluster recover" on a node that has the metadata. ` +
      `If none has it, delete ${log.path}/${LOST_LOG_FILE} and start again, which can lose topics, settings and ACLs`
  )
  return true
}

async function hasTopicLogs({ node }: PartitionLog, config: BrokerConfig): Promise<boolean> {
  const names = await Promise.all(config.logDirs.map((path) => node.world.disk.readdir(path).catch(() => [])))
  return names.flat().some((name) => (parsePartitionDirectory(name)?.topic ?? METADATA_TOPIC) !== METADATA_TOPIC)
}
