// A group coordinator over a log in memory in virtual time, and helpers for its requests:
//   const m1 = group.join('m1'); await bench.advance(3000); await m1.expect({ errorCode: 0, generationId: 1 })
import assert from 'node:assert/strict'
import { randomUuid } from '@odradek/base'
import { CONFIG_RESOURCE_GROUP, MetadataDelta, MetadataImage, metadataRecord } from '@odradek/metadata'
import {
  HeartbeatRequest,
  type HeartbeatResponse,
  type Input,
  JoinGroupRequest,
  type JoinGroupResponse,
  LeaveGroupRequest,
  type LeaveGroupResponse,
  OffsetCommitRequest,
  type OffsetCommitResponse,
  OffsetDeleteRequest,
  type OffsetDeleteResponse,
  SyncGroupRequest,
  type SyncGroupResponse
} from '@odradek/protocol'
import { assertFields } from '@odradek/testkit/assert-fields'
import { VirtualWorld } from '@odradek/testkit/virtual-world'
import {
  GroupCoordinator,
  type GroupCoordinatorConfig,
  type OffsetFetchResponseGroup,
  ShareCoordinator
} from '../../src/index.ts'
import { MemoryLog } from './memory-log.ts'

export const defaultConfig: GroupCoordinatorConfig = {
  minSessionTimeoutMs: 6000,
  maxSessionTimeoutMs: 1_800_000,
  initialRebalanceDelayMs: 3000,
  groupMembersMax: 2 ** 31 - 1,
  offsetMetadataMax: 4096,
  offsetsRetentionMs: 7 * 24 * 3_600_000,
  offsetsRetentionCheckIntervalMs: 600_000,
  consumer: {
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 5_000,
    assignmentIntervalMs: 0,
    assignors: ['uniform', 'range'],
    membersMax: 2 ** 31 - 1,
    regexRefreshMs: 600_000,
    canUpgrade: true,
    canDowngrade: true
  },
  share: {
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 5_000,
    assignmentIntervalMs: 0,
    membersMax: 200,
    initializeRetryMs: 30_000
  },
  ownSetting: (own, name) =>
    Number(own.get(name) ?? (name.includes('session') ? 45_000 : name.includes('heartbeat') ? 5_000 : 0)),
  ownRackAwareTags: (own) => own.get('streams.rack.aware.assignment.tags')?.split(',') ?? [],
  streams: {
    sessionTimeoutMs: 45_000,
    heartbeatIntervalMs: 5_000,
    assignmentIntervalMs: 0,
    initialDelayMs: 0,
    standbyReplicas: 0,
    rackAwareTags: [],
    membersMax: 2 ** 31 - 1
  },
  runtime: {
    appendLingerMs: -1,
    writeTimeoutMs: 5000,
    compression: 'none',
    loadBufferBytes: 5_242_880,
    maxPendingWrites: 100_000
  }
}

export const TOPIC_ID = 'F5GTd7pDRPy_ISKOvyk1DA'

/** A response that may still be on its way. */
export class Reply<T extends object> {
  readonly #bench: GroupBench
  #value: T | undefined
  #then: ((value: T) => void) | undefined

  constructor(bench: GroupBench, response: T | Promise<T>) {
    this.#bench = bench
    if (response instanceof Promise) {
      response.then((value) => {
        this.#value = value
        this.#then?.(value)
      })
    } else {
      this.#value = response
    }
  }

  /** It has come, and has these fields. */
  async expect(fields: Partial<T>): Promise<T> {
    const value = await this.value()
    assertFields(value, fields)
    return value
  }

  async value(): Promise<T> {
    await this.#bench.world.settle()
    assert.ok(this.#value !== undefined, 'the answer is still parked')
    return this.#value
  }

  async expectParked(): Promise<void> {
    await this.#bench.world.settle()
    assert.equal(this.#value, undefined, 'the answer has come already')
  }

  whenCome(then: (value: T) => void): void {
    if (this.#value !== undefined) then(this.#value)
    else this.#then = then
  }
}

export class GroupBench {
  readonly world: VirtualWorld
  config: GroupCoordinatorConfig
  readonly log: MemoryLog
  readonly partitions: number
  /** The log of the share coordinator. */
  readonly shareLog: MemoryLog
  readonly shareState: ShareCoordinator
  prunedTo = -1
  /** The end of every partition. */
  endOffset = 100
  endOffsetError = 0
  coordinator: GroupCoordinator
  epoch = 0
  image = MetadataImage.EMPTY

  private constructor(
    config: Partial<GroupCoordinatorConfig>,
    partitions: number,
    seed: number,
    log?: MemoryLog,
    world?: VirtualWorld
  ) {
    this.world = world ?? new VirtualWorld(seed)
    this.log = log ?? new MemoryLog(this.world)
    this.config = { ...defaultConfig, ...config }
    this.partitions = partitions
    this.shareLog = new MemoryLog(this.world)
    this.shareState = new ShareCoordinator({
      world: this.world,
      config: {
        updatesPerSnapshot: 3,
        coldSnapshotIntervalMs: 300_000,
        pruneIntervalMs: 300_000,
        runtime: this.config.runtime
      },
      log: this.shareLog,
      partitions: () => 1,
      image: () => this.image,
      deleteBefore: (_partition, offset) => {
        this.prunedTo = offset
      }
    })
    this.coordinator = this.#create()
  }

  static async start(
    options: {
      config?: Partial<GroupCoordinatorConfig>
      partitions?: number
      seed?: number
      log?: (log: MemoryLog) => unknown
    } = {}
  ): Promise<GroupBench> {
    const bench = new GroupBench(options.config ?? {}, options.partitions ?? 1, options.seed ?? 1)
    options.log?.(bench.log)
    await bench.elect()
    return bench
  }

  #create(): GroupCoordinator {
    const { world, config, log } = this
    const image = () => this.image
    const endOffset = async () => ({ errorCode: this.endOffsetError, offset: this.endOffset })
    return new GroupCoordinator({
      world,
      config,
      log,
      partitions: () => this.partitions,
      image,
      shareState: this.shareState,
      endOffset
    })
  }

  /** Creates topics or gives them more partitions; null deletes one. */
  setTopics(topics: Record<string, number | null>, ids: Record<string, string> = {}): void {
    const delta = new MetadataDelta(this.image)
    for (const [name, count] of Object.entries(topics)) {
      const topic = this.image.topic(name)
      const topicId = topic?.id ?? ids[name] ?? randomUuid((size) => this.world.random.bytes(size))
      if (count === null) {
        delta.replay(metadataRecord('RemoveTopicRecord', 0, { topicId }))
        continue
      }
      if (topic === undefined) delta.replay(metadataRecord('TopicRecord', 0, { name, topicId }))
      for (let partitionId = topic?.partitions.size ?? 0; partitionId < count; partitionId++)
        delta.replay(metadataRecord('PartitionRecord', 0, { topicId, partitionId, replicas: [1], isr: [1], leader: 1 }))
    }
    this.image = delta.apply({ offset: this.image.provenance.offset + 1, epoch: 1, timestampMs: 0 })
  }

  /** Settings of one group. */
  configure(groupId: string, settings: Record<string, string>): void {
    const delta = new MetadataDelta(this.image)
    for (const [name, value] of Object.entries(settings))
      delta.replay(
        metadataRecord('ConfigRecord', 0, { resourceType: CONFIG_RESOURCE_GROUP, resourceName: groupId, name, value })
      )
    this.image = delta.apply({ offset: this.image.provenance.offset + 1, epoch: 1, timestampMs: 0 })
  }

  upgradeToKafka44(): void {
    const delta = new MetadataDelta(this.image)
    delta.replay(metadataRecord('FeatureLevelRecord', 0, { name: 'metadata.version', featureLevel: 31 }))
    this.image = delta.apply({ offset: this.image.provenance.offset + 1, epoch: 1, timestampMs: 0 })
  }

  async elect(): Promise<void> {
    for (let partition = 0; partition < this.partitions; partition++) this.coordinator.onElection(partition, this.epoch)
    await this.world.advance(0)
  }

  /** The coordinator moves: the old one resigns, and another one, maybe with other settings, loads the same log. */
  async failOver(config: Partial<GroupCoordinatorConfig> = {}): Promise<void> {
    const old = this.coordinator
    this.config = { ...this.config, ...config }
    this.coordinator = this.#create()
    for (let partition = 0; partition < this.partitions; partition++) old.onResignation(partition, ++this.epoch)
    await this.elect()
  }

  async advance(ms: number): Promise<void> {
    await this.world.advance(ms)
  }

  answer<T extends object>(response: T | Promise<T>): Reply<T> {
    return new Reply(this, response)
  }

  group(groupId = 'g'): GroupDsl {
    return new GroupDsl(this, groupId)
  }

  /** The state after a successful test. */
  assertQuiet(): void {
    assert.deepEqual(this.world.errors, [])
  }
}

export type JoinOptions = Input<JoinGroupRequest> & { version?: number; clientId?: string }

export class GroupDsl {
  readonly #bench: GroupBench
  readonly groupId: string

  constructor(bench: GroupBench, groupId: string) {
    this.#bench = bench
    this.groupId = groupId
  }

  #context(version: number, clientId = 'client') {
    return { apiVersion: version, clientId, clientHost: '/127.0.0.1' }
  }

  join(memberId: string, { version = 9, clientId, ...options }: JoinOptions = {}): Reply<JoinGroupResponse> {
    const request = JoinGroupRequest.create({
      groupId: this.groupId,
      memberId,
      sessionTimeoutMs: 10_000,
      rebalanceTimeoutMs: 30_000,
      protocolType: 'consumer',
      protocols: [{ name: 'range', metadata: Buffer.from(`about ${memberId}`) }],
      ...options
    })
    return this.#bench.answer(this.#bench.coordinator.joinGroup(this.#context(version, clientId), request))
  }

  /** The requests of a client: it asks for a member id, then joins with it. */
  async enter(options: JoinOptions = {}): Promise<{ memberId: string; joined: Reply<JoinGroupResponse> }> {
    const { memberId } = await this.join('', options).expect({ errorCode: 79 })
    return { memberId, joined: this.join(memberId, options) }
  }

  sync(
    memberId: string,
    generationId: number,
    assignments: Record<string, string> = {},
    options: Input<SyncGroupRequest> & { version?: number } = {}
  ): Reply<SyncGroupResponse> {
    const { version = 5, ...fields } = options
    const request = SyncGroupRequest.create({
      groupId: this.groupId,
      memberId,
      generationId,
      protocolType: 'consumer',
      protocolName: 'range',
      assignments: Object.entries(assignments).map(([id, assignment]) => ({
        memberId: id,
        assignment: Buffer.from(assignment)
      })),
      ...fields
    })
    return this.#bench.answer(this.#bench.coordinator.syncGroup(this.#context(version), request))
  }

  heartbeat(memberId: string, generationId: number, groupInstanceId: string | null = null): Reply<HeartbeatResponse> {
    const request = HeartbeatRequest.create({ groupId: this.groupId, memberId, generationId, groupInstanceId })
    return this.#bench.answer(this.#bench.coordinator.heartbeat(this.#context(4), request))
  }

  leave(...members: { memberId?: string; groupInstanceId?: string | null }[]): Reply<LeaveGroupResponse> {
    const request = LeaveGroupRequest.create({ groupId: this.groupId, members })
    return this.#bench.answer(this.#bench.coordinator.leaveGroup(this.#context(5), request))
  }

  commit(
    offsets: Record<number, number>,
    options: Input<OffsetCommitRequest> & {
      version?: number
      topic?: string
      topicId?: string
      metadata?: string | null
    } = {}
  ): Reply<OffsetCommitResponse> {
    const { version = 9, topic = 'topic', topicId = TOPIC_ID, metadata = '', ...fields } = options
    const partitions = Object.entries(offsets).map(([partition, offset]) => ({
      partitionIndex: Number(partition),
      committedOffset: offset,
      committedMetadata: metadata
    }))
    const request = OffsetCommitRequest.create({
      groupId: this.groupId,
      topics: [{ name: topic, topicId, partitions }],
      ...fields
    })
    return this.#bench.answer(this.#bench.coordinator.commitOffsets(this.#context(version), request))
  }

  fetch(
    partitions: number[] | null,
    options: { topic?: string; topicId?: string; requireStable?: boolean; version?: number } = {}
  ): Reply<OffsetFetchResponseGroup> {
    const { topic = 'topic', topicId = TOPIC_ID, requireStable = false, version = 9 } = options
    const topics = partitions === null ? null : [{ name: topic, topicId, partitionIndexes: partitions }]
    const request = { groupId: this.groupId, memberId: null, memberEpoch: -1, topics }
    return this.#bench.answer(this.#bench.coordinator.fetchOffsets(this.#context(version), request, requireStable))
  }

  /** The committed offset of a partition of the topic, -1 without one. */
  async offset(
    partition: number,
    options: { topic?: string; topicId?: string; requireStable?: boolean } = {}
  ): Promise<number> {
    const { topics } = await this.fetch([partition], options).expect({ errorCode: 0 })
    return topics[0].partitions[0].committedOffset
  }

  deleteOffsets(topic: string, partitions: number[]): Reply<OffsetDeleteResponse> {
    const request = OffsetDeleteRequest.create({
      groupId: this.groupId,
      topics: [{ name: topic, partitions: partitions.map((partitionIndex) => ({ partitionIndex })) }]
    })
    return this.#bench.answer(this.#bench.coordinator.deleteOffsets(this.#context(0), request))
  }

  describe(version = 6) {
    return this.#bench.coordinator.describeGroups(this.#context(version), [this.groupId])[0]
  }

  get state(): string {
    return this.describe().groupState
  }

  async delete(): Promise<number> {
    const results = await this.#bench
      .answer(this.#bench.coordinator.deleteGroups(this.#context(2), [this.groupId]))
      .value()
    return results[0].errorCode
  }

  /** A stable group of so many dynamic members; the first one leads. */
  async stable(count: number, options: JoinOptions = {}): Promise<{ members: string[]; generationId: number }> {
    const entering = []
    for (let index = 0; index < count; index++) entering.push(await this.enter(options))
    await this.#bench.advance(this.#bench.config.initialRebalanceDelayMs * 2)
    const members: string[] = []
    let generationId = -1
    for (const { joined } of entering) {
      const response = await joined.expect({ errorCode: 0 })
      members.push(response.memberId)
      generationId = response.generationId
    }
    const { leader } = await entering[0].joined.value()
    const assignments = Object.fromEntries(members.map((memberId) => [memberId, `assignment of ${memberId}`]))
    const protocols = options.protocols?.[0]?.name
    const fields = protocols === undefined ? {} : { protocolName: protocols }
    const syncs = members.map((memberId) =>
      this.sync(memberId, generationId, memberId === leader ? assignments : {}, {
        ...fields,
        ...(options.protocolType === undefined ? {} : { protocolType: options.protocolType })
      })
    )
    for (const [index, sync] of syncs.entries())
      await sync.expect({ errorCode: 0, assignment: Buffer.from(`assignment of ${members[index]}`) })
    return { members, generationId }
  }
}
