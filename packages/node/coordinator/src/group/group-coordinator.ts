// The group coordinator of a node: groups of all types and their committed offsets, stored in `__consumer_offsets`. It
// converts request data to response data of the same version, without access to sockets or the authorizer. Topics in
// requests have both a name and an id (zero if unknown). A response that does not have to wait is a plain value instead
// of a promise. The transaction coordinator uses the methods for transactional commits.

import { coordinatorPartition, GROUP_METADATA_TOPIC } from '@odradek/base'
import { MetadataImage } from '@odradek/metadata'
import type {
  ConsumerGroupHeartbeatRequest,
  ConsumerGroupHeartbeatResponse,
  HeartbeatRequest,
  HeartbeatResponse,
  JoinGroupRequest,
  JoinGroupResponse,
  LeaveGroupRequest,
  LeaveGroupResponse,
  ListGroupsRequest,
  ListGroupsResponse,
  OffsetCommitRequest,
  OffsetCommitResponse,
  OffsetDeleteRequest,
  OffsetDeleteResponse,
  StreamsGroupHeartbeatRequest,
  SyncGroupRequest,
  SyncGroupResponse,
  TxnOffsetCommitRequest,
  TxnOffsetCommitResponse
} from '@odradek/protocol'
import {
  ErrorCode,
  HeartbeatResponse as HeartbeatResponseCodec,
  JoinGroupResponse as JoinGroupResponseCodec,
  LeaveGroupResponse as LeaveGroupResponseCodec,
  ListGroupsResponse as ListGroupsResponseCodec,
  OffsetDeleteResponse as OffsetDeleteResponseCodec,
  SyncGroupResponse as SyncGroupResponseCodec
} from '@odradek/protocol'
import type { ClassicGroupState } from '../classic/classic-group.ts'
import { heartbeat } from '../classic/heartbeat.ts'
import { joinGroup } from '../classic/join.ts'
import { leaveGroup } from '../classic/leave.ts'
import { syncGroup } from '../classic/sync.ts'
import { consumerGroupError, type DescribedConsumerGroup, describeConsumerGroup } from '../consumer/describe.ts'
import { consumerGroupHeartbeat, refused } from '../consumer/heartbeat.ts'
import { BulkDeletions } from '../offsets/bulk-deletions.ts'
import { commitError, commitOffsets, commitTransactionalOffsets, transactionalCommitError } from '../offsets/commit.ts'
import type { DeletedTopic } from '../offsets/delete.ts'
import { deleteOffsets } from '../offsets/delete.ts'
import { renewFetchedOffsets } from '../offsets/expiration.ts'
import { withExpiryTimes } from '../offsets/expiry-times.ts'
import { fetchError, fetchOffsets } from '../offsets/fetch.ts'
import { type GroupOffset, listOffsets } from '../offsets/list.ts'
import { ProgressTimes } from '../offsets/progress-times.ts'
import type { EndTransactionMarker } from '../runtime/end-transaction-marker.ts'
import type { LoadError } from '../runtime/loader.ts'
import type { CoordinatorLog } from '../runtime/log.ts'
import type { RuntimeMetrics } from '../runtime/metrics.ts'
import { CoordinatorRuntime } from '../runtime/runtime.ts'
import type { CoordinatorWorld } from '../runtime/shard.ts'
import { NodeMemory } from '../runtime/state-memory.ts'
import type { CountLag } from '../share/lag.ts'
import { type EndOffset, ShareGroups } from '../share/share-groups.ts'
import { NO_SHARE_STATE, type ShareStateStore } from '../share-state/share-coordinator.ts'
import { type DescribedStreamsGroup, describeStreamsGroup, streamsGroupError } from '../streams/describe.ts'
import { refusedStreams, type StreamsHeartbeat, streamsGroupHeartbeat } from '../streams/heartbeat.ts'
import type {
  DeletableGroupResult,
  DescribedGroup,
  OffsetFetchRequestGroup,
  OffsetFetchResponseGroup
} from '../types.ts'
import type { GroupCoordinatorConfig } from './config.ts'
import type { GroupRequestContext } from './context.ts'
import { countMembers, describedError, describeGroup, estimateDescription, listGroups } from './describe.ts'
import { GroupShard } from './group-shard.ts'
import type { GroupMetrics } from './metrics.ts'
import { createGroupMetrics } from './metrics.ts'
import type { GroupRecord } from './records.ts'
import { groupRecordSerde } from './records.ts'
import { Reply } from './reply.ts'
import { clientError, commitErrorCode } from './result.ts'

export interface GroupCoordinatorOptions {
  readonly world: CoordinatorWorld
  readonly config: GroupCoordinatorConfig
  readonly log: CoordinatorLog
  /** The number of partitions of `__consumer_offsets`, or offsets.topic.num.partitions before the topic exists. */
  readonly partitions: () => number
  /** The metadata that this node has applied, for the assignments of consumer groups. Default: none. */
  readonly image?: () => MetadataImage
  /** The storage for the state of share groups. Default: none. */
  readonly shareState?: ShareStateStore
  readonly endOffset?: EndOffset
  readonly countLag?: CountLag
}

/** Null protocol names were not in the protocol before this version. */
const NULLABLE_PROTOCOL_NAME_VERSION = 7
const PROTOCOL_FIELDS_VERSION = 5
const MANY_MEMBERS_VERSION = 3
/** The runtime rejects requests for this partition with NOT_COORDINATOR, which every client retries. */
const NO_PARTITION = -1

export class GroupCoordinator {
  readonly metrics: GroupMetrics = createGroupMetrics()
  readonly share: ShareGroups
  readonly #config: GroupCoordinatorConfig
  readonly #partitions: () => number
  readonly #progress = new ProgressTimes()
  readonly #runtime: CoordinatorRuntime<GroupShard, GroupRecord>
  readonly #deletions: BulkDeletions

  constructor(options: GroupCoordinatorOptions) {
    const { world, config, log, partitions, image = () => MetadataImage.EMPTY, shareState = NO_SHARE_STATE } = options
    this.#config = config
    this.#partitions = partitions

    const shards = () => this.#runtime.shards().map(({ state }) => state.memory)
    const nodeMemory = new NodeMemory({ world, subject: 'groups', bytesMax: config.stateBytesMax, shards })
    this.#runtime = new CoordinatorRuntime<GroupShard, GroupRecord>({
      world,
      topic: GROUP_METADATA_TOPIC,
      log,
      serde: groupRecordSerde,
      config: config.runtime,
      createShard: (environment) =>
        new GroupShard(environment, {
          config,
          metrics: this.metrics,
          image,
          shareState,
          nodeMemory,
          memberBytes: () => this.#memberBytes()
        })
    })

    this.#deletions = new BulkDeletions(this.#runtime, world.scheduler)
    this.share = new ShareGroups({
      runtime: this.#runtime,
      scheduler: world.scheduler,
      partitionFor: (groupId) => this.partitionFor(groupId),
      image,
      store: shareState,
      countLag: options.countLag,
      endOffset: options.endOffset ?? (async () => ({ errorCode: ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, offset: -1 }))
    })
  }

  get runtimeMetrics(): Readonly<RuntimeMetrics> {
    return this.#runtime.metrics
  }

  /** The partition of `__consumer_offsets` whose leader coordinates the group. */
  partitionFor(groupId: string): number {
    return coordinatorPartition(groupId, this.#partitions())
  }

  /** The partition for a request that joins the group or uses its offsets. */
  #route(groupId: string): number {
    return this.#deletions.isDeleting(groupId) ? NO_PARTITION : this.partitionFor(groupId)
  }

  /** This node became leader of a partition of `__consumer_offsets`. */
  onElection(partition: number, leaderEpoch: number, onLoaded?: (error?: LoadError) => void): void {
    this.#runtime.load(partition, leaderEpoch, onLoaded)
  }

  /** This node no longer leads the partition, as of `leaderEpoch`; without an epoch the partition was deleted. */
  onResignation(partition: number, leaderEpoch?: number): void {
    this.#runtime.unload(partition, leaderEpoch)
  }

  close(): void {
    this.#runtime.close()
  }

  /** 0 when this node serves the partition's groups, otherwise the error code for requests. */
  availability(partition: number): number {
    return this.#runtime.availability(partition)
  }

  joinGroup(context: GroupRequestContext, request: JoinGroupRequest): JoinGroupResponse | Promise<JoinGroupResponse> {
    const { groupId, memberId, sessionTimeoutMs } = request
    const reply = new Reply<JoinGroupResponse>()
    const respond = (response: JoinGroupResponse): void => {
      if (context.apiVersion < NULLABLE_PROTOCOL_NAME_VERSION) response.protocolName ??= ''
      reply.send(response)
    }
    const refuse = (errorCode: number, refusedMemberId = ''): void =>
      respond(JoinGroupResponseCodec.create({ errorCode, memberId: refusedMemberId, protocolName: null }))

    const { minSessionTimeoutMs, maxSessionTimeoutMs } = this.#config
    if (groupId === '') {
      refuse(ErrorCode.INVALID_GROUP_ID, memberId)
    } else if (sessionTimeoutMs < minSessionTimeoutMs || sessionTimeoutMs > maxSessionTimeoutMs) {
      refuse(ErrorCode.INVALID_SESSION_TIMEOUT, memberId)
    } else {
      // In version 0 the session timeout is also the rebalance timeout.
      const joining = context.apiVersion === 0 ? { ...request, rebalanceTimeoutMs: sessionTimeoutMs } : request
      void this.#runtime.write(
        'JoinGroup',
        this.#route(groupId),
        ({ state }) => {
          this.#progress.onJoin(state, request.groupId)
          return joinGroup(state.actingFor(context), context, joining, respond)
        },
        (errorCode) => refuse(clientError(errorCode))
      )
    }
    return reply.get()
  }

  syncGroup(context: GroupRequestContext, request: SyncGroupRequest): SyncGroupResponse | Promise<SyncGroupResponse> {
    const reply = new Reply<SyncGroupResponse>()
    const refuse = (errorCode: number): void => reply.send(SyncGroupResponseCodec.create({ errorCode }))

    const lacksProtocol = request.protocolType === null || request.protocolName === null
    if (context.apiVersion >= PROTOCOL_FIELDS_VERSION && lacksProtocol) {
      refuse(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    } else if (request.groupId === '') {
      refuse(ErrorCode.INVALID_GROUP_ID)
    } else {
      void this.#runtime.write(
        'SyncGroup',
        this.partitionFor(request.groupId),
        ({ state }) => syncGroup(state, request, reply.send),
        // Clients do not expect COORDINATOR_LOAD_IN_PROGRESS here, and an unfinished rebalance is lost with its
        // coordinator.
        (errorCode) =>
          refuse(
            errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS
              ? ErrorCode.REBALANCE_IN_PROGRESS
              : clientError(errorCode)
          )
      )
    }
    return reply.get()
  }

  heartbeat(_context: GroupRequestContext, request: HeartbeatRequest): HeartbeatResponse | Promise<HeartbeatResponse> {
    if (request.groupId === '') return HeartbeatResponseCodec.create({ errorCode: ErrorCode.INVALID_GROUP_ID })
    return this.#runtime.write(
      'Heartbeat',
      this.partitionFor(request.groupId),
      ({ state }) => heartbeat(state, request),
      // A heartbeat succeeds while the coordinator is still loading.
      (errorCode) =>
        HeartbeatResponseCodec.create({
          errorCode: errorCode === ErrorCode.COORDINATOR_LOAD_IN_PROGRESS ? ErrorCode.NONE : clientError(errorCode)
        })
    )
  }

  leaveGroup(
    context: GroupRequestContext,
    request: LeaveGroupRequest
  ): LeaveGroupResponse | Promise<LeaveGroupResponse> {
    if (request.groupId === '') return LeaveGroupResponseCodec.create({ errorCode: ErrorCode.INVALID_GROUP_ID })
    const isSingle = context.apiVersion < MANY_MEMBERS_VERSION
    const leaving = isSingle
      ? { ...request, members: [{ memberId: request.memberId, groupInstanceId: null, reason: null }] }
      : request
    const response = this.#runtime.write(
      'LeaveGroup',
      this.partitionFor(request.groupId),
      ({ state }) => leaveGroup(state, leaving),
      (errorCode) => LeaveGroupResponseCodec.create({ errorCode: clientError(errorCode) })
    )
    // A single-member request reports its error at the top level.
    const shape = (left: LeaveGroupResponse): LeaveGroupResponse =>
      isSingle
        ? LeaveGroupResponseCodec.create({
            errorCode: left.errorCode || (left.members[0]?.errorCode ?? ErrorCode.NONE)
          })
        : left
    return response instanceof Promise ? response.then(shape) : shape(response)
  }

  consumerGroupHeartbeat(
    context: GroupRequestContext,
    request: ConsumerGroupHeartbeatRequest
  ): ConsumerGroupHeartbeatResponse | Promise<ConsumerGroupHeartbeatResponse> {
    return this.#runtime.write(
      'ConsumerGroupHeartbeat',
      this.#route(request.groupId),
      ({ state }) => {
        if (request.memberEpoch === 0) this.#progress.onJoin(state, request.groupId)
        return consumerGroupHeartbeat(state.actingFor(context), context, request)
      },
      (errorCode) => refused({ errorCode: clientError(errorCode), errorMessage: null })
    )
  }

  describeConsumerGroups(groupIds: readonly string[]): DescribedConsumerGroup[] {
    return groupIds.map((groupId) =>
      this.#runtime.read(
        this.partitionFor(groupId),
        ({ state }, committedOffset) => describeConsumerGroup(state, groupId, committedOffset),
        (errorCode) => consumerGroupError(groupId, clientError(errorCode), null)
      )
    )
  }

  streamsGroupHeartbeat(
    context: GroupRequestContext,
    request: StreamsGroupHeartbeatRequest
  ): StreamsHeartbeat | Promise<StreamsHeartbeat> {
    return this.#runtime.write(
      'StreamsGroupHeartbeat',
      this.#route(request.groupId),
      ({ state }) => {
        if (request.memberEpoch === 0) this.#progress.onJoin(state, request.groupId)
        return streamsGroupHeartbeat(state.actingFor(context), context, request)
      },
      (errorCode) => refusedStreams({ errorCode: clientError(errorCode), errorMessage: null })
    )
  }

  describeStreamsGroups(groupIds: readonly string[]): DescribedStreamsGroup[] {
    return groupIds.map((groupId) =>
      this.#runtime.read(
        this.partitionFor(groupId),
        ({ state }, committedOffset) => describeStreamsGroup(state, groupId, committedOffset),
        (errorCode) => streamsGroupError(groupId, clientError(errorCode), null)
      )
    )
  }

  commitOffsets(
    context: GroupRequestContext,
    request: OffsetCommitRequest
  ): OffsetCommitResponse | Promise<OffsetCommitResponse> {
    return this.#runtime.write(
      'OffsetCommit',
      this.#route(request.groupId),
      ({ state }) => commitOffsets(state.actingFor(context), context.apiVersion, request),
      (errorCode) => commitError(request, commitErrorCode(errorCode))
    )
  }

  /** The offsets become valid when `completeTransaction` reports a commit. */
  commitTransactionalOffsets(
    context: GroupRequestContext,
    request: TxnOffsetCommitRequest
  ): TxnOffsetCommitResponse | Promise<TxnOffsetCommitResponse> {
    if (request.groupId === '') return transactionalCommitError(request, ErrorCode.INVALID_GROUP_ID)
    return this.#runtime.writeTransactional(
      'TxnOffsetCommit',
      this.#route(request.groupId),
      request,
      ({ state }) => commitTransactionalOffsets(state.actingFor(context), request, context.apiVersion),
      (errorCode) => transactionalCommitError(request, commitErrorCode(errorCode))
    )
  }

  /**
   * Writes the marker of a producer's transaction into a partition of `__consumer_offsets`, and returns the log's error
   * code.
   */
  completeTransaction(partition: number, marker: EndTransactionMarker): number | Promise<number> {
    return this.#runtime.completeTransaction(partition, marker)
  }

  /**
   * Topics are identified by name. With `requireStable`, the response waits for earlier writes, and flags partitions
   * that have open transactions.
   */
  fetchOffsets(
    context: GroupRequestContext,
    request: OffsetFetchRequestGroup,
    requireStable: boolean
  ): OffsetFetchResponseGroup | Promise<OffsetFetchResponseGroup> {
    const partition = this.#route(request.groupId)
    const fail = (errorCode: number): OffsetFetchResponseGroup => {
      const code = clientError(errorCode)
      // Consumers before 3.9 do not retry COORDINATOR_NOT_AVAILABLE here.
      return fetchError(
        request,
        code === ErrorCode.COORDINATOR_NOT_AVAILABLE ? ErrorCode.NOT_COORDINATOR : code,
        context.apiVersion
      )
    }
    const fetch = ({ state }: GroupShard, committedOffset?: number): OffsetFetchResponseGroup => {
      renewFetchedOffsets(state, request)
      const response = withExpiryTimes(state, request, fetchOffsets(state, request, committedOffset))
      return this.#progress.addTo(response, state, request)
    }
    return requireStable
      ? this.#runtime.write('OffsetFetch', partition, (shard) => ({ records: [], response: fetch(shard) }), fail)
      : this.#runtime.read(partition, fetch, fail)
  }

  deleteOffsets(
    _context: GroupRequestContext,
    request: OffsetDeleteRequest
  ): OffsetDeleteResponse | Promise<OffsetDeleteResponse> {
    if (request.groupId === '') return OffsetDeleteResponseCodec.create({ errorCode: ErrorCode.INVALID_GROUP_ID })
    return this.#runtime.write(
      'OffsetDelete',
      this.partitionFor(request.groupId),
      ({ state }) => deleteOffsets(state, request),
      (errorCode) => OffsetDeleteResponseCodec.create({ errorCode: clientError(errorCode) })
    )
  }

  listGroups(_context: GroupRequestContext, request: ListGroupsRequest): ListGroupsResponse {
    const filters = {
      states: new Set(request.statesFilter.map((name) => name.toLowerCase().trim())),
      types: new Set(request.typesFilter.map((name) => name.toLowerCase()))
    }
    const response = ListGroupsResponseCodec.create({})
    for (const partition of this.#runtime.partitions()) {
      this.#runtime.read<void>(
        partition,
        ({ state }, committedOffset) => {
          for (const group of listGroups(state, filters, committedOffset)) response.groups.push(group)
        },
        (errorCode) => {
          if (errorCode !== ErrorCode.NOT_COORDINATOR) response.errorCode = clientError(errorCode)
        }
      )
    }
    return response.errorCode === ErrorCode.NONE
      ? response
      : ListGroupsResponseCodec.create({ errorCode: response.errorCode })
  }

  describeGroups(context: GroupRequestContext, groupIds: readonly string[]): DescribedGroup[] {
    return groupIds.map((groupId) =>
      this.#runtime.read(
        this.partitionFor(groupId),
        ({ state }, committedOffset) => describeGroup(state, groupId, context.apiVersion, committedOffset),
        (errorCode) => describedError(groupId, clientError(errorCode))
      )
    )
  }

  async deleteGroups(_context: GroupRequestContext, groupIds: readonly string[]): Promise<DeletableGroupResult[]> {
    const kept: DeletableGroupResult[] = []
    for (const groupId of new Set(groupIds.filter((id) => this.#isShareGroup(id)))) {
      const errorCode = await this.share.deleteProgress(groupId)
      if (errorCode !== ErrorCode.NONE) kept.push({ groupId, errorCode })
    }
    const keptIds = new Set(kept.map(({ groupId }) => groupId))
    const rest = groupIds.filter((id) => !keptIds.has(id))
    const byPartition = Map.groupBy(new Set(rest), (groupId) => this.partitionFor(groupId))
    const ids = [...byPartition.values()].flat()
    const errorCodes = await Promise.all(ids.map((id) => this.#deletions.deleteGroup(this.partitionFor(id), id)))
    return [...kept, ...ids.map((groupId, index) => ({ groupId, errorCode: errorCodes[index] }))]
  }

  #memberBytes(): number {
    return this.#runtime.shards().reduce((sum, { state }) => sum + state.groups.memberBytes, 0)
  }

  #isShareGroup(groupId: string): boolean {
    return this.#runtime.read<boolean>(
      this.partitionFor(groupId),
      ({ state }) => state.groups.get(groupId)?.type === 'share',
      () => false
    )
  }

  /**
   * Deletes the committed offsets and share group progress of deleted topics. Resolves when the records are committed.
   */
  async onTopicsDeleted(topics: readonly DeletedTopic[]): Promise<void> {
    if (topics.length === 0) return
    await Promise.all(this.#runtime.partitions().map((partition) => this.#deletions.deleteTopics(partition, topics)))
  }

  /** Committed offsets of all groups served here, in parts of limited size (see `listOffsets`). */
  *committedOffsets(): Generator<readonly GroupOffset[]> {
    for (const { state } of this.#runtime.shards()) yield* listOffsets(state)
  }

  /** The number of groups that are served here. */
  get groupCount(): number {
    return this.#runtime.shards().reduce((sum, { state }) => sum + state.groups.size, 0)
  }

  /** An estimate of the list elements in the descriptions of these groups. */
  estimateDescriptions(groupIds: readonly string[]): number {
    const estimate = (groupId: string): number =>
      this.#runtime.read(
        this.partitionFor(groupId),
        ({ state }) => estimateDescription(state, groupId),
        () => 0
      )
    return [...new Set(groupIds)].reduce((sum, groupId) => sum + estimate(groupId), 0)
  }

  /** The number of committed offsets of a group that is served here. */
  countOffsets(groupId: string): number {
    return this.#runtime.read(
      this.partitionFor(groupId),
      ({ state }) => state.offsets.ofGroup(groupId)?.size ?? 0,
      () => 0
    )
  }

  /** The number of members of a group that is served here, without the cost of describing them. */
  countMembers(groupId: string): number | undefined {
    return this.#runtime.read(
      this.partitionFor(groupId),
      ({ state }, committedOffset) => countMembers(state, groupId, committedOffset),
      () => undefined
    )
  }

  /** True while a partition that this node leads is not loaded, so that `committedOffsets` is incomplete. */
  get isLoading(): boolean {
    return this.#runtime.partitions().some((partition) => this.#runtime.availability(partition) !== 0)
  }

  /** The values of gauges: groups by state and committed offsets, for the partitions served here. */
  gauges(): { groups: number; offsets: number; classicGroups: Record<ClassicGroupState, number> } {
    const gauges = {
      groups: 0,
      offsets: 0,
      classicGroups: { Empty: 0, PreparingRebalance: 0, CompletingRebalance: 0, Stable: 0, Dead: 0 }
    }
    for (const partition of this.#runtime.partitions()) {
      this.#runtime.read<void>(
        partition,
        ({ state }) => {
          gauges.groups += state.groups.size
          gauges.offsets += state.offsets.size
          for (const [groupId, stored] of state.groups.entries()) {
            if (stored.type === 'classic')
              gauges.classicGroups[
                state.activeGroup(groupId)?.state ?? (stored.value.members.length === 0 ? 'Empty' : 'Stable')
              ]++
          }
        },
        () => undefined
      )
    }
    return gauges
  }
}
