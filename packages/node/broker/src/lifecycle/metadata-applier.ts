// Applies metadata to this broker: opens and closes logs, starts leader epochs, changes configs and moves coordinators.
// Images are applied sequentially, and requests are served from `image`. While a log is still opening, its partition
// returns NOT_LEADER_OR_FOLLOWER, and clients retry.
//
// A partition whose log cannot be opened returns KAFKA_STORAGE_ERROR, and the rest of the broker keeps running.
import { OdradekError, type Uuid } from '@odradek/base'
import type { BrokerConfig, TopicConfig } from '@odradek/config'
import type { GroupCoordinator, ShareCoordinator, TransactionCoordinator } from '@odradek/coordinator'
import {
  CONFIG_RESOURCE_TOPIC,
  type MetadataDelta,
  MetadataImage,
  type PartitionRegistration,
  type TopicImage
} from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { isDiskFull, logConfigFrom } from '@odradek/storage'
import type { World } from '@odradek/world'
import { GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC } from '../cluster/internal-topics.ts'
import { Partition, type PartitionHost } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'
import { isThrottled } from '../replica/replication-quota.ts'
import { hasChangedConfigs } from './dynamic-settings.ts'
import { type PartitionLogs, topicConfigFrom } from './partition-logs.ts'
import { reportUnsafeTopics } from './unsafe-topics.ts'

export interface MetadataApplierOptions {
  readonly world: World
  readonly config: BrokerConfig
  readonly nodeId: number
  readonly logs: PartitionLogs
  readonly replicas: ReplicaManager
  readonly host: PartitionHost
  readonly groups: GroupCoordinator
  readonly transactions: TransactionCoordinator
  readonly sharing: ShareCoordinator
  readonly imageListeners?: Iterable<(delta: MetadataDelta) => void>
}

const LOGGER = 'kafka.server.metadata.BrokerMetadataPublisher'
/** The number of logs that are opened concurrently. */
const OPENING_MAX = 64
/** The number of partitions that one log line names. */
const NAMED_MAX = 10

export class MetadataApplier {
  readonly #options: MetadataApplierOptions
  #image = MetadataImage.EMPTY
  #appliedOffset = MetadataImage.EMPTY.provenance.offset
  /** False until the existing metadata of the cluster is applied. */
  #isLoaded = false
  /** Partitions of this broker whose log could not be opened, by topic id. */
  readonly #unopened = new Map<Uuid, Set<number>>()
  /** Partitions whose log has just failed to open, by cause, for one log line each. */
  readonly #failures = new Map<string, string[]>()
  /** The newest image, until it is applied. */
  #last: { readonly partitions: number; readonly inForce: Promise<void>; readonly done: Promise<void> } | undefined

  constructor(options: MetadataApplierOptions) {
    this.#options = options
  }

  get image(): MetadataImage {
    return this.#image
  }

  /** Everything up to this offset of the metadata log is applied, including the opening of logs. */
  get appliedOffset(): number {
    return this.#appliedOffset
  }

  /**
   * Resolves once all images so far are applied. If an image has more than `logsAwaitedMax` new partitions, waits only
   * until that image is visible to requests, not until its logs are open.
   */
  async whenApplied(logsAwaitedMax = Number.POSITIVE_INFINITY): Promise<void> {
    const last = this.#last
    await (last !== undefined && last.partitions > logsAwaitedMax ? last.inForce : last?.done)
  }

  onImage(delta: MetadataDelta, image: MetadataImage): void {
    const { promise: inForce, resolve: resolveInForce } = Promise.withResolvers<void>()
    let partitions = 0
    for (const { changedPartitions } of delta.changedTopics.values()) partitions += changedPartitions.size
    const done = (this.#last?.done ?? Promise.resolve())
      .then(() => this.#apply(delta, image, resolveInForce))
      .catch((error) => this.#options.world.halt('an image of the metadata could not be applied', error))
      .finally(() => {
        resolveInForce()
        if (this.#last === change) this.#last = undefined
      })
    const change = { partitions, inForce, done }
    this.#last = change
  }

  /** Retries logs that could not be opened, for example because a directory was full. */
  openAgain(): void {
    if (this.#unopened.size === 0) return
    this.#enqueue(() => this.#openAgain(), 'logs could not be opened again')
  }

  /** Applies the broker's current settings to all logs. */
  reconfigureLogs(): void {
    this.#enqueue(() => {
      const topics = new Set(Array.from(this.#options.replicas.partitions(), ({ topic }) => topic))
      for (const name of topics) this.#reconfigureTopic(this.#image, name)
    }, 'the logs could not be reconfigured')
  }

  /** Runs `step` after the images so far, and before the next one. */
  #enqueue(step: () => void | Promise<void>, failure: string): void {
    const done = (this.#last?.done ?? Promise.resolve())
      .then(step)
      .catch((error) => this.#options.world.halt(failure, error))
      .finally(() => {
        if (this.#last === change) this.#last = undefined
      })
    const change = { partitions: 0, inForce: Promise.resolve(), done }
    this.#last = change
  }

  async #openAgain(): Promise<void> {
    const image = this.#image
    const unopened = [...this.#unopened]
    this.#unopened.clear()
    const opening: (() => Promise<void>)[] = []
    for (const [id, indexes] of unopened) this.#applyPartitions({ image, previous: image, id, indexes }, opening)
    await inParallel(opening)
    this.#reportFailures()
    for (const [id, indexes] of unopened) this.#electCoordinators(image, id, indexes)
  }

  async #apply(delta: MetadataDelta, image: MetadataImage, resolveInForce: () => void): Promise<void> {
    const { config, replicas, world } = this.#options
    reportUnsafeTopics({ config, replicas, logger: world.logger }, delta, image)
    this.#applyConfigs(delta, image)

    // a deleted topic is removed after clients no longer see it, and before a new one with its name is created
    const deleted = [...delta.deletedTopics.values()]
    for (const topic of deleted) {
      if (image.topic(topic.name) !== undefined) this.#deleteTopic(topic)
    }

    const previous = this.#image
    // Switch the image first. Waiting requests complete while their partition changes, and must report its new leader.
    this.#image = image
    const opening: (() => Promise<void>)[] = []
    for (const { id, changedPartitions: indexes } of delta.changedTopics.values())
      this.#applyPartitions({ image, previous, id, indexes }, opening)
    for (const listener of this.#options.imageListeners ?? []) listener(delta)
    resolveInForce()

    await inParallel(opening)
    this.#reportFailures()
    this.#appliedOffset = image.provenance.offset
    this.#isLoaded = true

    await this.#deleteTopics(deleted.filter(({ name }) => image.topic(name) === undefined))
    this.#electGroups(delta, image)
    this.#forgetOffsets(delta)
    this.#options.sharing.onMetadata(delta, image)
  }

  // ---- settings

  #applyConfigs(delta: MetadataDelta, image: MetadataImage): void {
    const { nodeId, replicas } = this.#options
    const topics = new Set<string>()
    for (const { type, name } of delta.changedConfigs.values()) {
      if (type === CONFIG_RESOURCE_TOPIC) topics.add(name)
    }
    if (hasChangedConfigs(nodeId, delta)) {
      for (const { topic } of replicas.partitions()) topics.add(topic)
    }
    for (const name of topics) this.#reconfigureTopic(image, name)
  }

  #reconfigureTopic(image: MetadataImage, name: string): void {
    const topic = this.#options.replicas.topic(name)
    if (topic === undefined) return
    const config = this.#topicConfig(image, name)
    const logConfig = logConfigFrom(config, this.#options.config)
    for (const partition of topic.partitions) {
      if (partition === undefined) continue
      partition.reconfigure(logConfig, config.get('min.insync.replicas'))
      partition.throttles = this.#replicationThrottles(config, partition.partition)
    }
  }

  #replicationThrottles(config: TopicConfig, index: number): Partition['throttles'] {
    const { nodeId } = this.#options
    return {
      asLeader: isThrottled(config.get('leader.replication.throttled.replicas'), index, nodeId),
      asFollower: isThrottled(config.get('follower.replication.throttled.replicas'), index, nodeId)
    }
  }

  #topicConfig(image: MetadataImage, name: string): TopicConfig {
    return topicConfigFrom(this.#options.config, image, name)
  }

  // ---- partitions

  #applyPartitions(
    {
      image,
      previous,
      id,
      indexes
    }: { image: MetadataImage; previous: MetadataImage; id: Uuid; indexes: Iterable<number> },
    opening: (() => Promise<void>)[]
  ): void {
    const topic = image.topicById(id)
    if (topic === undefined) return
    const { logs, nodeId, replicas } = this.#options
    // In a large cluster most changes are of other brokers' partitions, which need no configuration.
    let config: TopicConfig | undefined
    for (const index of indexes) {
      const registration = topic.partitions.get(index)
      if (registration === undefined) continue
      const existing = replicas.get(topic.name, index)
      if (!registration.replicas.includes(nodeId)) {
        if (existing !== undefined) replicas.remove(existing, ErrorCode.NOT_LEADER_OR_FOLLOWER)
        replicas.forgetOffline(topic.name, index)
        if (existing !== undefined || !logs.mayBeForgotten({ image, topic, index })) logs.remove(topic, index)
      } else if (existing === undefined) {
        config ??= this.#topicConfig(image, topic.name)
        const change = { image, topic, index, registration, config, previous }
        opening.push(() => this.#open(change))
      } else {
        existing.setState(registration)
        logs.checkDirectory({ image, registration }, existing.log)
      }
    }
  }

  async #open(change: PartitionChange): Promise<void> {
    const { topic, index, registration, config, previous } = change
    const { logs, nodeId, replicas } = this.#options
    const wasHere = previous.topicById(topic.id)?.partitions.get(index)?.replicas.includes(nodeId) === true

    try {
      const log = await logs.open({ ...change, mayExist: wasHere || !this.#isLoaded })
      // A partition is notified only of directory failures that happen after its creation.
      if (log.directory.isOffline)
        throw new OdradekError('STORAGE_NO_DIRECTORY', `${log.directory.path} has gone offline`)

      const minInsyncReplicas = config.get('min.insync.replicas')
      const partition = new Partition({
        topic: topic.name,
        partition: index,
        topicId: topic.id,
        log,
        state: registration,
        minInsyncReplicas,
        host: this.#options.host,
        onLateLeader: () => this.#electCoordinators(this.#image, topic.id, [index]),
        // Elections wait until the image's logs are open. A resignation cannot, because the follower fetches meanwhile.
        onResigned: () => this.#coordinatorForTopic(topic.name)?.onResignation(index)
      })
      partition.throttles = this.#replicationThrottles(config, index)
      replicas.add(partition)
    } catch (error) {
      this.#recordFailure(topic.name, index, error)
      replicas.setOffline(topic.name, index, ErrorCode.KAFKA_STORAGE_ERROR)
      const indexes = this.#unopened.get(topic.id)
      if (indexes === undefined) this.#unopened.set(topic.id, new Set([index]))
      else indexes.add(index)
    }
  }

  /** Every change to a partition retries opening its log, but only the first failure is logged. */
  #recordFailure(topic: string, index: number, error: unknown): void {
    const { replicas, world } = this.#options
    if (replicas.missingCode(topic, index) === ErrorCode.KAFKA_STORAGE_ERROR) return
    const cause = isDiskFull(error) ? 'the disk is full' : error instanceof OdradekError ? error.message : undefined
    if (cause === undefined)
      world.logger.log('ERROR', LOGGER, `The log of ${topic}-${index} could not be opened`, error)
    else if (this.#failures.has(cause)) this.#failures.get(cause)?.push(`${topic}-${index}`)
    else this.#failures.set(cause, [`${topic}-${index}`])
  }

  #reportFailures(): void {
    for (const [cause, names] of this.#failures) {
      const more = names.length > NAMED_MAX ? ` and ${names.length - NAMED_MAX} more` : ''
      const named = names.slice(0, NAMED_MAX).join(', ')
      this.#options.world.logger.log('ERROR', LOGGER, `The log of ${named}${more} could not be opened: ${cause}`)
    }
    this.#failures.clear()
  }

  async #deleteTopics(topics: readonly TopicImage[]): Promise<void> {
    const pause = this.#options.world.scheduler.slices('metadata')
    for (const topic of topics) {
      this.#deleteTopic(topic)
      await pause()
    }
  }

  #deleteTopic(topic: TopicImage): void {
    const { logs, replicas } = this.#options
    this.#unopened.delete(topic.id)
    for (const [index] of topic.partitions.entries()) {
      const partition = replicas.get(topic.name, index)
      if (partition !== undefined) replicas.remove(partition)
      replicas.forgetOffline(topic.name, index)
      logs.delete(topic.name, index)
    }
  }

  // ---- groups

  #electGroups(delta: MetadataDelta, image: MetadataImage): void {
    for (const { name, partitions } of delta.deletedTopics.values()) {
      const coordinator = this.#coordinatorForTopic(name)
      if (coordinator !== undefined) {
        for (const [index] of partitions.entries()) coordinator.onResignation(index)
      }
    }
    for (const { id, name, changedPartitions } of delta.changedTopics.values()) {
      if (this.#coordinatorForTopic(name) !== undefined) this.#electCoordinators(image, id, changedPartitions)
    }
  }

  /** The coordinator that stores its records in the topic. */
  #coordinatorForTopic(topic: string): Pick<GroupCoordinator, 'onElection' | 'onResignation'> | undefined {
    if (topic === GROUP_METADATA_TOPIC) return this.#options.groups
    if (topic === SHARE_STATE_TOPIC) return this.#options.sharing
    return topic === TRANSACTION_STATE_TOPIC ? this.#options.transactions : undefined
  }

  #electCoordinators(image: MetadataImage, topicId: Uuid, indexes: Iterable<number>): void {
    const { replicas } = this.#options
    const topic = image.topicById(topicId)
    const coordinator = topic && this.#coordinatorForTopic(topic.name)
    if (topic === undefined || coordinator === undefined) return
    for (const index of indexes) {
      const registration = topic.partitions.get(index)
      if (registration === undefined) continue
      const isLed = replicas.get(topic.name, index)?.isLeader === true
      if (isLed) coordinator.onElection(index, registration.leaderEpoch)
      else coordinator.onResignation(index, registration.leaderEpoch)
    }
  }

  #forgetOffsets(delta: MetadataDelta): void {
    const deleted = Array.from(delta.deletedTopics.values(), ({ id, name }) => ({ topicId: id, name }))
    if (deleted.length === 0) return
    const { groups, world } = this.#options
    groups
      .onTopicsDeleted(deleted)
      .catch((error) => world.logger.log('ERROR', LOGGER, 'Offsets of deleted topics could not be deleted', error))
  }
}

interface PartitionChange {
  readonly image: MetadataImage
  readonly topic: TopicImage
  readonly index: number
  readonly registration: PartitionRegistration
  readonly config: TopicConfig
  /** The image before the change. */
  readonly previous: MetadataImage
}

async function inParallel(tasks: readonly (() => Promise<void>)[]): Promise<void> {
  let next = 0
  const run = async (): Promise<void> => {
    while (next < tasks.length) await tasks[next++]()
  }
  await Promise.all(Array.from({ length: Math.min(OPENING_MAX, tasks.length) }, run))
}
