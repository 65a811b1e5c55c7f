// The parts of broker 1 without a server: logs on a memory disk, virtual time, and metadata that the test writes.
import assert from 'node:assert/strict'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { developmentProperties, loadBrokerConfig, resolveTopicConfig } from '@odradek/config'
import {
  CONFIG_RESOURCE_TOPIC,
  MetadataDelta,
  MetadataImage,
  type MetadataRecord,
  metadataRecord,
  type PartitionRegistration
} from '@odradek/metadata'
import { encodeBatch } from '@odradek/protocol'
import { LogManager, logConfigFrom, writeMetaProperties } from '@odradek/storage'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import type { World } from '@odradek/world'
import { createMemoryDisk } from '@odradek/world/node'
import { topicConfigFrom } from '../../src/lifecycle/partition-logs.ts'
import { RefusedBatches } from '../../src/produce/refused-batches.ts'
import { Partition, type PartitionHost } from '../../src/replica/partition.ts'
import { ReplicaManager } from '../../src/replica/replica-manager.ts'
import { TestHost, written } from './partitions.ts'

export const idFor = (name: string): string => `${name.slice(0, 21).padEnd(21, '0')}A`
export const TOPIC_ID = idFor('events')
/** The first directory of each broker. */
export const directoryOf = (brokerId: number): string => idFor(`disk${brokerId}`)
export const SECOND_DIRECTORY = idFor('second')
/** Levels of metadata.version. */
export const WITH_DIRECTORIES = 25
export const WITHOUT_DIRECTORIES = 7

/** Deferred work runs by itself, so that a test can await its logs. Timers run only in `advance`. */
export class NodeWorld extends VirtualWorld {
  readonly disk = createMemoryDisk()
  readonly halts: string[] = []
  readonly halt = (reason: string): void => void this.halts.push(reason)
  #deferredCount = 0

  constructor() {
    super()
    this.timers.defer = (callback) => {
      this.#deferredCount++
      setImmediate(() => {
        this.#deferredCount--
        callback()
      })
    }
  }

  override async settle(): Promise<void> {
    do await nextTurn()
    while (this.#deferredCount > 0)
  }
}

export const createWorld = () => new NodeWorld() as NodeWorld & World

export function configWith(overrides: Record<string, string> = {}) {
  return loadBrokerConfig({ properties: developmentProperties({ port: 0, dataDir: '/data' }), overrides }).config
}

export const versionRecord = (featureLevel: number) =>
  metadataRecord('FeatureLevelRecord', 0, { name: 'metadata.version', featureLevel })
export const topicRecord = (name = 'events', topicId = idFor(name)) =>
  metadataRecord('TopicRecord', 0, { name, topicId })
export const removeTopicRecord = (topicId = TOPIC_ID) => metadataRecord('RemoveTopicRecord', 0, { topicId })
export const configRecord = (
  name: string,
  value: string,
  resourceName = 'events',
  resourceType = CONFIG_RESOURCE_TOPIC
) => metadataRecord('ConfigRecord', 0, { resourceType, resourceName, name, value })

export function brokerRecord(brokerId: number, fields: object = {}): MetadataRecord {
  const endPoints = [{ name: 'PLAINTEXT', host: `broker-${brokerId}`, port: 9092 }]
  return metadataRecord('RegisterBrokerRecord', 3, {
    brokerId,
    brokerEpoch: 200,
    fenced: false,
    endPoints,
    logDirs: [directoryOf(brokerId)],
    ...fields
  })
}

export type Placement = Partial<PartitionRegistration> & { readonly topicId?: string; readonly partitionId?: number }

/** By default events-0, which broker 1 leads in epoch 3, with brokers 2 and 3 in sync. */
export function partitionRecord({ replicas = [1, 2, 3], elr = [], ...fields }: Placement = {}): MetadataRecord {
  return metadataRecord('PartitionRecord', 2, {
    topicId: TOPIC_ID,
    partitionId: 0,
    partitionEpoch: 0,
    leader: 1,
    leaderEpoch: 3,
    replicas,
    isr: replicas,
    directories: replicas.map(directoryOf),
    eligibleLeaderReplicas: elr,
    ...fields
  })
}

export const batchAt = (baseOffset: number, partitionLeaderEpoch = 3, count = 1): Buffer =>
  encodeBatch({
    baseOffset,
    partitionLeaderEpoch,
    timestamp: 1,
    records: Array.from({ length: count }, (_, at) => ({ key: `k${baseOffset + at}`, value: 'v' }))
  })

export class VirtualNode {
  readonly world = createWorld()
  readonly nodeId = 1
  readonly peerSecurity = undefined
  readonly config
  readonly host = new TestHost(1)
  pinnedBytes = 0
  readonly replicas = new ReplicaManager(this.world, {
    pin: (bytes) => {
      this.pinnedBytes += bytes
    },
    unpin: (bytes) => {
      this.pinnedBytes -= bytes
    }
  })
  readonly refusedBatches = new RefusedBatches()
  image = MetadataImage.EMPTY
  logs!: LogManager

  constructor(overrides?: Record<string, string>) {
    this.config = configWith(overrides)
    this.publish(versionRecord(WITH_DIRECTORIES), ...[1, 2, 3].map((id) => brokerRecord(id)), topicRecord())
  }

  static async open(overrides?: Record<string, string>): Promise<VirtualNode> {
    const node = new VirtualNode(overrides)
    const { world, config, nodeId } = node
    for (const [index, path] of config.logDirs.entries()) {
      await world.disk.mkdir(path)
      await writeMetaProperties(world.disk, path, {
        clusterId: 'test',
        nodeId,
        directoryId: index === 0 ? directoryOf(1) : SECOND_DIRECTORY
      })
    }
    const configFor = () => logConfigFrom(resolveTopicConfig(config, new Map()), config)
    node.logs = await LogManager.open({ world, logDirs: config.logDirs, nodeId, clusterId: 'test', configFor })
    return node
  }

  publish(...records: MetadataRecord[]): MetadataDelta {
    const delta = new MetadataDelta(this.image)
    for (const record of records) delta.replay(record)
    this.image = delta.apply({ offset: this.image.provenance.offset + 1, epoch: 0, timestampMs: 0 })
    return delta
  }

  /** Changes a partition of `events` in the metadata, and in its replica if there is one. */
  place(placement: Placement = {}): PartitionRegistration {
    const index = placement.partitionId ?? 0
    if (index > 0 && this.image.partition('events', index - 1) === undefined) this.place({ partitionId: index - 1 })
    const partitionEpoch = (this.image.partition('events', index)?.partitionEpoch ?? -1) + 1
    this.publish(partitionRecord({ partitionEpoch, ...placement }))
    const state = this.image.partition('events', index) ?? assert.fail()
    this.replicas.get('events', index)?.setState(state)
    return state
  }

  createLog({
    topic = 'events',
    partition = 0,
    topicId = idFor(topic),
    directory = '/data'
  }: {
    topic?: string
    partition?: number
    topicId?: string
    directory?: string
  } = {}) {
    const config = logConfigFrom(topicConfigFrom(this.config, this.image, topic), this.config)
    return this.logs.create({ topic, partition }, { topicId, config, directory })
  }

  /** A replica of `events` whose log has `records` committed batches of epoch 3. */
  async addReplica(
    { records = 0, ...placement }: Placement & { records?: number } = {},
    host: PartitionHost = this.host
  ): Promise<Partition> {
    const state = this.place(placement)
    const log = await this.createLog({ partition: placement.partitionId })
    for (let offset = 0; offset < records; offset++)
      log.append(batchAt(offset), { origin: 'replication', now: 1, leaderEpoch: 3 })
    const partition = new Partition({
      ...log.topicPartition,
      topicId: TOPIC_ID,
      log,
      state,
      minInsyncReplicas: 1,
      host
    })
    await written(partition, records)
    log.updateHighWatermark(records)
    this.replicas.add(partition)
    return partition
  }

  /** Sets the dynamic settings of the cluster. */
  reconfigure(settings: Record<string, string>): void {
    this.config.reconfigure({ perBroker: new Map(), clusterWide: new Map(Object.entries(settings)) })
  }
}

/** Shows how a promise has ended so far. */
export function watch<T>(promise: T | Promise<T>): { isDone: boolean; value?: T; error?: Error & { code?: string } } {
  const outcome = { isDone: false }
  Promise.resolve(promise).then(
    (value) => Object.assign(outcome, { isDone: true, value }),
    (error) => Object.assign(outcome, { isDone: true, error })
  )
  return outcome
}

export const fail = (): Promise<never> => Promise.reject(new Error('planned'))
export const never = (): Promise<never> => new Promise(() => undefined)
