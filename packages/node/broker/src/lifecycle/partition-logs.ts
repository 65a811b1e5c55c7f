// Manages the logs of this broker's replicas. A log is opened or created in its assigned directory, deleted with its
// topic, and renamed as a stray if no topic in the cluster owns it. No log is marked as a stray until it is certain
// that the metadata belongs to these logs.
import { OdradekError, type Uuid } from '@odradek/base'
import {
  type BrokerConfig,
  hasRemoteStorage,
  requiredTopicConfigs,
  resolveTopicConfig,
  type TopicConfig
} from '@odradek/config'
import {
  CONFIG_RESOURCE_TOPIC,
  DIRECTORY_LOST,
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  hasOnlineDirectory,
  imageGeneration,
  isActive,
  isTiered,
  type MetadataImage,
  type MetadataNode,
  NO_LEADER,
  type PartitionRegistration,
  predatesRecovery,
  replicaDirectory,
  type TopicImage
} from '@odradek/metadata'
import {
  assignTopicId,
  type FindOwner,
  type LogConfig,
  type LogManager,
  logConfigFrom,
  type PartitionLog,
  partitionName,
  RECREATED_LOG_FILE
} from '@odradek/storage'
import type { World } from '@odradek/world'
import { chooseDurability, type DurabilityContext } from '../replica/durability.ts'
import { DIRECTORY_DAMAGED } from './lost-replicas.ts'

export interface PartitionLogsOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly nodeId: number
  readonly logs: LogManager
  readonly metadata: Pick<MetadataNode, 'readDeletedTopics'>
  /** Called if a log's directory must be reported to the controller. */
  readonly onMisplaced: () => void
  /** Undefined on a broker without a remote store. */
  readonly remote?: () =>
    | { secureRemoved(log: PartitionLog, ending: AbortSignal, onSecured: () => void): void }
    | undefined
}

export interface ReplicaChange {
  readonly image: MetadataImage
  readonly topic: TopicImage
  readonly index: number
  readonly registration: PartitionRegistration
  readonly config: TopicConfig
  /**
   * True if the replica may have existed before: its log is not created again while it may be in an offline directory.
   */
  readonly mayExist: boolean
}

const LOGGER = 'kafka.log.LogManager'

/** The settings that the logs of a topic get. */
export function topicConfigFrom(config: BrokerConfig, image: MetadataImage, topic: string): TopicConfig {
  const overrides = image.configs(CONFIG_RESOURCE_TOPIC, topic)
  const required = requiredTopicConfigs(config, topic)
  return resolveTopicConfig(config, required.size === 0 ? overrides : new Map([...overrides, ...required]))
}

/** Undefined when the metadata does not know the directory of the replica. */
function assignedDirectory(registration: PartitionRegistration, brokerId: number): Uuid | undefined {
  const assigned = replicaDirectory(registration, brokerId)
  const isUnknown =
    assigned === DIRECTORY_UNASSIGNED || assigned === DIRECTORY_MIGRATING || assigned === DIRECTORY_DAMAGED
  return isUnknown ? undefined : assigned
}

/**
 * Returns the callbacks that `LogManager.load` needs: the configs of existing topics, and which of a partition's logs
 * is current.
 */
export function logOwnersFrom(
  node: DurabilityContext,
  image: MetadataImage
): [(topic: string) => LogConfig | undefined, FindOwner] {
  const { config } = node
  // Recovery rewrites the unsynced end of a log that syncs. `open` then gives each partition its own durability.
  const syncing = new Set<string>()
  for (const { name, partitions } of image.topics()) {
    for (const [, registration] of partitions.entries()) {
      const isLocal = registration.replicas.includes(config.nodeId)
      if (isLocal && chooseDurability(node, image, registration.isr) === 'sync') syncing.add(name)
    }
  }

  return [
    (topic) => {
      if (image.topic(topic) === undefined) return undefined
      const logConfig = logConfigFrom(topicConfigFrom(config, image, topic), config)
      return syncing.has(topic) ? { ...logConfig, durability: 'sync' } : logConfig
    },
    ({ topic, partition }) => {
      const known = image.topic(topic)
      const registration = known?.partitions.get(partition)
      if (known === undefined || registration === undefined) return undefined
      const { replicas } = registration
      const replicaCount = replicas.includes(config.nodeId) ? replicas.length : 0
      const directoryId = assignedDirectory(registration, config.nodeId)
      return { topicId: known.id, directoryId, isWithdrawn: directoryId === DIRECTORY_LOST, replicaCount }
    }
  ]
}

export class PartitionLogs {
  readonly #options: PartitionLogsOptions
  /**
   * Partitions whose log could not be created, for example on a full disk. They have no records here, whatever the
   * metadata says.
   */
  readonly #uncreated = new Set<string>()
  /**
   * Tiered logs that were created in place of missing ones, until they have their marker file
   * (remote/resume-leader.ts).
   */
  readonly #unmarked = new Set<string>()
  /** The tiered logs of removed replicas, by name, while their copies are checked. */
  readonly #leaving = new Map<string, AbortController>()
  /** Read only when a log has no topic. */
  #deletedTopics: Promise<ReadonlySet<Uuid>> | undefined

  constructor(options: PartitionLogsOptions) {
    this.#options = options
  }

  /** The log of a local replica, in any role. */
  async open(change: ReplicaChange): Promise<PartitionLog> {
    this.#endLeave(change.topic.name, change.index)
    const log = await this.#open(change)
    const key = `${change.topic.id}-${change.index}`
    if (this.#unmarked.has(key))
      await this.#options.world.disk.writeFileAtomic(`${log.path}/${RECREATED_LOG_FILE}`, Buffer.alloc(0))
    this.#unmarked.delete(key)
    this.checkDirectory(change, log)
    return log
  }

  /**
   * Called for every change of a local replica, because a withdrawal may be applied long after its directory has
   * recovered.
   */
  checkDirectory({ image, registration }: Pick<ReplicaChange, 'image' | 'registration'>, log: PartitionLog): void {
    const { nodeId, onMisplaced } = this.#options
    // A withdrawal and its reversal can arrive in one delta, in which case Apache Kafka's controller has elected no
    // leader.
    const isPassedOver =
      registration.leader === NO_LEADER &&
      [...registration.isr, ...registration.elr].includes(nodeId) &&
      isActive(image.brokers.get(nodeId))
    if (isPassedOver || replicaDirectory(registration, nodeId) !== log.directory.directoryId) onMisplaced()
  }

  async #open(change: ReplicaChange): Promise<PartitionLog> {
    const { image, topic, index, registration, config, mayExist } = change
    const { logs, nodeId } = this.#options
    const topicPartition = { topic: topic.name, partition: index }
    const durability = chooseDurability(this.#options, image, registration.isr)
    const logConfig = { ...logConfigFrom(config, this.#options.config), durability }

    const existing = logs.get(topicPartition)
    const isOfThisTopic = existing !== undefined && (existing.topicId === undefined || existing.topicId === topic.id)
    if (isOfThisTopic) {
      existing.updateConfig(logConfig)
      if (existing.topicId === undefined) await this.#adopt(existing, change)
      return existing
    }

    // Any other log belongs to a deleted topic of the same name, whose deletion this broker has missed.
    if (existing !== undefined) await this.#handleStray(existing)

    if (isTiered(image, topic.name) && !hasRemoteStorage(this.#options.config))
      throw new OdradekError(
        'STORAGE_UNSUPPORTED',
        'the topic has tiered storage, and this broker has no remote store; give it the remote.log.storage.* settings of the other brokers'
      )

    const key = `${topic.id}-${index}`
    if (mayExist && !this.#uncreated.has(key)) this.#checkThatLogIsNew(change)
    if (mayExist && logConfig.tier !== undefined) this.#unmarked.add(key)
    this.#uncreated.add(key)

    const assigned = replicaDirectory(registration, nodeId)
    for (;;) {
      const live = logs.liveDirectories
      const directory = live.find(({ directoryId }) => directoryId === assigned)?.path
      try {
        const log = await logs.create(topicPartition, { topicId: topic.id, config: logConfig, directory })
        this.#uncreated.delete(key)
        return log
      } catch (error) {
        // The creation may be the first write to a broken disk. Retry only if the failure took a directory offline.
        if (logs.liveDirectories.length === live.length) throw error
      }
    }
  }

  /**
   * A power failure before the first flush can leave records without a partition.metadata file. They may belong to a
   * deleted topic with the same name and leader epochs, so a replica that no election depends on replicates the log
   * again.
   */
  async #adopt(log: PartitionLog, { topic, registration }: ReplicaChange): Promise<void> {
    const { nodeId, world } = this.#options
    const { leader, isr, elr } = registration
    const isSpare = leader !== NO_LEADER && ![...isr, ...elr].includes(nodeId)
    if (isSpare && log.state.recoveryPoint === 0 && log.logEndOffset > 0) {
      world.logger.log('INFO', LOGGER, `The log ${log.path} has no topic id, and is copied again from broker ${leader}`)
      await log.truncateFullyAndStartAt(0)
    }
    await assignTopicId(log, topic.id)
  }

  /** Throws when an empty log could be mistaken for the partition. */
  #checkThatLogIsNew({ image, registration }: ReplicaChange): void {
    const { config, logs, nodeId } = this.#options
    // The log would exist twice when the directory returns.
    if (this.#mayBeOffline(registration))
      throw new OdradekError('STORAGE_NO_DIRECTORY', 'the log may be in a directory of log.dirs that is offline')

    const assigned = assignedDirectory(registration, nodeId)
    if (assigned === undefined || logs.liveDirectories.some(({ directoryId }) => directoryId === assigned)) return
    // The controller cannot elect the new log until it is assigned to its directory, so the log waits for a leader to
    // replicate from.
    if (registration.leader !== NO_LEADER && registration.leader !== nodeId) return

    const mayHaveRecords = (id: number): boolean => {
      const [broker, directory] = [image.brokers.get(id), replicaDirectory(registration, id) ?? DIRECTORY_LOST]
      if (id === nodeId || broker === undefined) return false
      return hasOnlineDirectory(broker, directory) || (directory === DIRECTORY_LOST && broker.fenced)
    }
    const hasOthers = registration.replicas.some(mayHaveRecords)
    if (!hasOthers && config.get('odradek.lost.directory.ids').includes(assigned)) return

    const missing = `the log was in the directory with the id ${assigned}, which is not in log.dirs. Bring that disk back and restart`
    throw new OdradekError(
      'STORAGE_NO_DIRECTORY',
      hasOthers
        ? `${missing}, or wait until another replica leads: the log is then copied from it. kafka-leader-election --election-type unclean elects one that is not in sync`
        : `${missing}. No other replica has the records: if the disk is lost, delete the topic and restore it from a backup, or restart with odradek.lost.directory.ids=${assigned}, and the log starts again empty`
    )
  }

  /**
   * A replica that was added while this broker was stopped belongs to no offline directory, and no election relies on
   * its records.
   */
  #mayBeOffline(registration: PartitionRegistration): boolean {
    const { logs, nodeId } = this.#options
    if (!logs.directories().some(({ isOffline }) => isOffline)) return false
    const { isr, elr, lastKnownElr } = registration
    if ([...isr, ...elr, ...lastKnownElr].includes(nodeId)) return true
    const assigned = replicaDirectory(registration, nodeId)
    return (
      assigned !== DIRECTORY_UNASSIGNED && !logs.liveDirectories.some(({ directoryId }) => directoryId === assigned)
    )
  }

  /** True for a log whose assignment to this broker may have been lost with the quorum. It is kept as a stray. */
  mayBeForgotten({ image, topic, index }: Pick<ReplicaChange, 'image' | 'topic' | 'index'>): boolean {
    const log = this.#options.logs.get({ topic: topic.name, partition: index })
    return log !== undefined && predatesRecovery(image, log.latestEpoch)
  }

  /** Removes a replica after a reassignment. A tiered replica may hold the last copy of a lost remote segment. */
  remove({ name, id }: TopicImage, partition: number): void {
    const log = this.#options.logs.get({ topic: name, partition })
    // Every change of another broker's partition comes here.
    if (log === undefined && this.#leaving.size === 0) return
    const remote = this.#options.remote?.()
    if (remote === undefined || log?.config.tier === undefined || log.topicId !== id) this.delete(name, partition)
    else if (!this.#leaving.has(log.name)) {
      const ending = new AbortController()
      this.#leaving.set(log.name, ending)
      remote.secureRemoved(log, ending.signal, () => this.delete(name, partition))
    }
  }

  #endLeave(topic: string, partition: number): void {
    this.#leaving.get(partitionName(topic, partition))?.abort()
    this.#leaving.delete(partitionName(topic, partition))
  }

  /** Deletes files in the background; a new log of the same name waits for that. */
  delete(topic: string, partition: number): void {
    const { logs, world } = this.#options
    this.#endLeave(topic, partition)
    logs
      .delete({ topic, partition })
      .catch((error) =>
        world.logger.log('ERROR', LOGGER, `The log of ${topic}-${partition} could not be deleted`, error)
      )
  }

  /**
   * Deletes or renames the logs that no topic in the cluster owns. `image` must contain all topics, so a broker calls
   * this only after it has caught up with the controller.
   */
  async handleStrays(image: MetadataImage): Promise<void> {
    const { logs, nodeId } = this.#options
    const duplicates = logs.duplicates()
    const strays = [...logs.logs()].filter((log) => {
      if (this.#leaving.has(log.name)) return false
      const { topic, partition } = log.topicPartition
      const known = image.topic(topic)
      const isOurs = known?.partitions.get(partition)?.replicas.includes(nodeId) === true
      return !isOurs || (log.topicId !== undefined && log.topicId !== known?.id)
    })
    if (duplicates.length + strays.length > 0) await this.#checkThatMetadataIsTheirs(image, [...duplicates, ...strays])
    for (const log of duplicates)
      await this.#keepAsStray(log, `is not the one that its partition uses (${logs.get(log.topicPartition)?.path})`)
    for (const log of strays) await this.#handleStray(log)
  }

  /**
   * Metadata that has never contained a topic cannot belong to these logs. Either the metadata directory was lost, or
   * the settings point to a different directory.
   */
  async #checkThatMetadataIsTheirs(image: MetadataImage, strays: readonly PartitionLog[]): Promise<void> {
    const { config } = this.#options
    if (imageGeneration(image) > 0) return
    if (!image.topics().next().done || (await this.#readDeletedTopics()).size > 0) return
    const [{ path }] = strays
    const what = strays.length === 1 ? path : `${path} and ${strays.length - 1} more`
    throw new OdradekError(
      'STORAGE_METADATA_MISSING',
      `The metadata in ${config.metadataLogDir} has never had a topic, while log.dirs hold logs of topics (${what}): ` +
        'name the directory with the __cluster_metadata-0 of these logs first in log.dirs, or in metadata.log.dir; ' +
        'if it is lost, move the folders of these logs out of log.dirs to start an empty cluster'
    )
  }

  /** Deletes a log whose topic is known to be deleted (a stop interrupted the deletion), and keeps any other. */
  async #handleStray(log: PartitionLog): Promise<void> {
    const { logs, world } = this.#options
    const { topicId } = log
    if (topicId === undefined || !(await this.#readDeletedTopics()).has(topicId)) {
      await this.#keepAsStray(log, 'belongs to no topic of this cluster')
      return
    }
    world.logger.log(
      'INFO',
      LOGGER,
      `The topic of the log ${log.path} was deleted before the node stopped; its files are deleted`
    )
    await logs.retire(log, 'delete')
  }

  #readDeletedTopics(): Promise<ReadonlySet<Uuid>> {
    this.#deletedTopics ??= this.#options.metadata.readDeletedTopics()
    return this.#deletedTopics
  }

  async #keepAsStray(log: PartitionLog, why: string): Promise<void> {
    const { logs, world } = this.#options
    const { name, path } = log
    const stray = await logs.retire(log, 'stray')
    const toGetItBack = `stop the node, rename that folder to ${name}, replacing any folder of this name, and start with the metadata of its topic, or copy its records with odradek topic salvage`
    world.logger.log('WARN', LOGGER, `The log ${path} ${why} and is kept as ${stray}; to restore it, ${toGetItBack}`)
  }
}
