// Refuses directories whose data depends on something that this release lacks, before anything is written to them, so
// that the program that wrote them finds them unchanged: unknown records and features, an unfinished migration from
// ZooKeeper, and tiered logs on a node without a remote store.
import { DecodeError, OdradekError, REMOTE_LOG_METADATA_TOPIC, type Uuid } from '@odradek/base'
import { type BrokerConfig, hasRemoteStorage } from '@odradek/config'
import { findRemoteData } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { supportedFeatures } from './features.ts'
import { CONFIG_RESOURCE_TOPIC, type MetadataImage } from './image/metadata-image.ts'
import { decodeMetadataRecord, type MetadataRecord } from './records.ts'
import { readStoredMetadata } from './stored-metadata.ts'

const REMOTE_STORAGE_ENABLE = 'remote.storage.enable'
/** MIGRATION and PRE_MIGRATION: the controllers still have to write to ZooKeeper. */
const MIGRATING_STATES = [1, 2]

const isTrue = (text: string | null | undefined): boolean => text?.trim().toLowerCase() === 'true'

/** The facts of the stored metadata that decide whether it can be used. */
class Requirements {
  readonly featureLevels = new Map<string, number>()
  readonly topicNames = new Map<Uuid, string>()
  readonly tieredTopics = new Set<string>()
  isMigrating = false

  replay({ type, data }: MetadataRecord): void {
    if (type === 'FeatureLevelRecord') this.featureLevels.set(data.name, data.featureLevel)
    else if (type === 'ZkMigrationStateRecord') this.isMigrating = MIGRATING_STATES.includes(data.zkMigrationState)
    else if (type === 'TopicRecord') this.topicNames.set(data.topicId, data.name)
    else if (type === 'RemoveTopicRecord') {
      this.tieredTopics.delete(this.topicNames.get(data.topicId) ?? '')
      this.topicNames.delete(data.topicId)
    } else if (type === 'ConfigRecord' && data.resourceType === CONFIG_RESOURCE_TOPIC) {
      if (data.name !== REMOTE_STORAGE_ENABLE) return
      if (isTrue(data.value)) this.tieredTopics.add(data.resourceName)
      else this.tieredTopics.delete(data.resourceName)
    }
  }
}

/** Rejects with STORAGE_UNSUPPORTED. Reads only. */
export async function checkStoredData(disk: Disk, config: BrokerConfig): Promise<void> {
  const metadata = `The metadata in ${config.metadataLogDir}`
  const goBack = 'run this node with the release that wrote it'
  const required = new Requirements()
  await readStoredMetadata(disk, config.metadataLogDir, (value) => {
    try {
      required.replay(decodeMetadataRecord(value))
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      throw unsupported(`${metadata} has a record of a newer release (${error.message})`, goBack)
    }
  })
  // Levels that the release has, but does not offer yet, are left to the registration with the controller.
  const supported = supportedFeatures(true)
  for (const [name, level] of required.featureLevels) {
    if (level > (supported.get(name)?.maxVersion ?? 0)) {
      throw unsupported(
        `${name} ${level} is not known: ${config.metadataLogDir} was written by a newer release`,
        goBack
      )
    }
  }
  if (required.isMigrating)
    throw unsupported(
      `${metadata} belongs to an unfinished migration from ZooKeeper`,
      'finalize the migration with Apache Kafka on this node first'
    )
  const hasRemoteLogMetadata = required.topicNames.values().some((name) => name === REMOTE_LOG_METADATA_TOPIC)
  await checkTieredLogs(disk, config, required.tieredTopics, hasRemoteLogMetadata)
}

/**
 * The same check for the metadata that a broker has fetched, which may be newer than its own copy. Call it before logs
 * are loaded.
 */
export async function checkTieredTopics(disk: Disk, config: BrokerConfig, image: MetadataImage): Promise<void> {
  const topics = new Set<string>()
  for (const { name } of image.topics()) {
    if (hasRemoteStorageEnabled(image, name)) topics.add(name)
  }
  await checkTieredLogs(disk, config, topics, image.topic(REMOTE_LOG_METADATA_TOPIC) !== undefined)
}

/** True when brokers move records of the topic to a remote store. */
export function isTiered(image: MetadataImage, topic: string): boolean {
  return image.topic(REMOTE_LOG_METADATA_TOPIC) !== undefined && hasRemoteStorageEnabled(image, topic)
}

export function hasRemoteStorageEnabled(image: MetadataImage, topic: string): boolean {
  return isTrue(image.configs(CONFIG_RESOURCE_TOPIC, topic).get(REMOTE_STORAGE_ENABLE))
}

/**
 * Earlier releases accepted `remote.storage.enable` but ignored it. Such a log still has all its records, and there is
 * no sign of a remote store.
 */
async function checkTieredLogs(
  disk: Disk,
  config: BrokerConfig,
  topics: ReadonlySet<string>,
  hasRemoteLogMetadata: boolean
): Promise<void> {
  if (topics.size === 0 || hasRemoteStorage(config)) return
  const found = await findRemoteData(disk, config.logDirs, topics, hasRemoteLogMetadata)
  if (found === undefined) return
  throw unsupported(
    `${found.path} is a log with tiered storage (${REMOTE_STORAGE_ENABLE}=true, and ${found.evidence}). This node has no remote store, ` +
      'and the remote records would be deleted if the node started without it',
    'give it the remote.log.storage.* settings of its cluster (for odradek start: --tier), or first move the replicas of tiered topics to other brokers and remove their folders here'
  )
}

function unsupported(cause: string, remedy: string): OdradekError {
  return new OdradekError('STORAGE_UNSUPPORTED', `${cause}. No log was changed: ${remedy}.`)
}
