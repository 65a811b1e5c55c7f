// The state of one shard of the group coordinator, as its handlers see it. The replayed state (`groups`, `offsets`) is
// rolled back if an append fails. The membership of active classic groups exists only in memory.
//
// A classic group exists if and only if it is in `groups`. Its ClassicGroup is created from the record on first use,
// and dropped when it holds no more information than the record. In Apache Kafka: GroupMetadataManager.
import { assert, shorten, type Uuid } from '@odradek/base'
import { CONFIG_RESOURCE_GROUP, type MetadataImage } from '@odradek/metadata'
import { ErrorCode } from '@odradek/protocol'
import { ClassicGroup } from '../classic/classic-group.ts'
import { OffsetStore } from '../offsets/offset-store.ts'
import type { ShardEnvironment } from '../runtime/shard.ts'
import { type NodeMemory, ShardMemory } from '../runtime/state-memory.ts'
import type { ShareStateStore } from '../share-state/share-coordinator.ts'
import { StreamsSoftStates } from '../streams/soft-state.ts'
import type { AssignedGroup } from './assigned-group.ts'
import {
  ALL_METADATA_BYTES_MAX,
  type ConsumerGroupSettings,
  type GroupCoordinatorConfig,
  METADATA_RESERVE_BYTES,
  type ShareGroupSettings,
  type StreamsGroupSettings
} from './config.ts'
import type { GroupRequestContext } from './context.ts'
import type { Group } from './group.ts'
import { GroupStore, type StoredGroup } from './group-store.ts'
import { GroupMetadataCache } from './metadata-cache.ts'
import type { GroupMetrics } from './metrics.ts'
import type { GroupRecord } from './records.ts'
import { groupMetadataRecord } from './records.ts'
import { clientError } from './result.ts'

/** The parts that all shards of a coordinator share. */
export interface GroupShardParts {
  readonly config: GroupCoordinatorConfig
  readonly metrics: GroupMetrics
  readonly image: () => MetadataImage
  readonly shareState: ShareStateStore
  /** The memory of members of consumer, share and streams groups in all shards. */
  readonly memberBytes: () => number
  readonly nodeMemory?: NodeMemory
}

/**
 * The type-specific operations that GroupState needs. They are injected, because their implementations import
 * GroupState.
 */
export interface GroupTypes {
  view(state: GroupState, group: { groupId: string; stored: StoredGroup; offset: number | undefined }): Group
  /** Runs for a classic group with members that is restored from its record. */
  startSessions(state: GroupState, group: ClassicGroup): void
}

export class GroupState {
  readonly config: GroupCoordinatorConfig
  readonly environment: ShardEnvironment<GroupRecord>
  readonly metrics: GroupMetrics
  readonly groups: GroupStore
  readonly offsets: OffsetStore
  readonly memory: ShardMemory
  readonly #nodeMemory: NodeMemory | undefined
  /** The member epochs of each consumer group that is being downgraded, for the classic group that replaces it. */
  readonly downgrading = new Map<string, ReadonlyMap<string, number>>()
  /** The topics of each share group with members, as they were when it subscribed (share/initialize.ts). */
  readonly shareFirstTopics = new Map<string, ReadonlyMap<string, Uuid | undefined>>()
  readonly #classicGroups = new Map<string, ClassicGroup>()
  readonly #types: GroupTypes
  /** The metadata that this node has applied. */
  readonly image: () => MetadataImage
  readonly metadataCache = new GroupMetadataCache()
  readonly streams: StreamsSoftStates
  readonly shareState: ShareStateStore
  readonly #memberBytes: () => number

  constructor(
    environment: ShardEnvironment<GroupRecord>,
    { config, metrics, image, shareState, memberBytes, nodeMemory }: GroupShardParts,
    types: GroupTypes
  ) {
    this.image = image
    this.shareState = shareState
    this.#memberBytes = memberBytes
    this.#types = types
    this.environment = environment
    this.config = config
    this.metrics = metrics
    this.groups = new GroupStore(environment.registry, environment.toMonotonicMs)
    this.memory = new ShardMemory(environment.registry)
    this.#nodeMemory = nodeMemory
    this.streams = new StreamsSoftStates({
      owner: (groupId) => this.memory.owner(groupId),
      hasRoomFor: (groupId) => this.hasRoomFor(groupId),
      count: (owner, change) => nodeMemory?.addUnlogged(owner, change)
    })
    this.offsets = new OffsetStore(environment.registry, (groupId, bytes) => this.memory.add(groupId, bytes))
  }

  /** Makes the sender of a request the owner of the group that its records create. */
  actingFor({ owner = '' }: Pick<GroupRequestContext, 'owner'>): this {
    this.memory.sender = owner
    return this
  }

  /** Returns whether the group may be created or may grow. */
  hasRoomFor(groupId: string): boolean {
    this.memory.claim(groupId)
    return this.#nodeMemory?.hasRoom(this.memory, groupId) ?? true
  }

  /** The memory of members and pending member ids, in groups of all types and in all shards. */
  get allMetadataBytes(): number {
    return this.metrics.memberMetadataBytes + this.#memberBytes()
  }

  /**
   * The limit on `allMetadataBytes` that applies to a group. Owners that use little memory get an extra reserve, so
   * that one owner cannot lock out all others.
   */
  allMetadataBytesMax(groupId: string): number {
    const owner = this.memory.owner(groupId)
    const isSmall = owner !== '' && (this.#nodeMemory?.ownerBytes(owner) ?? Infinity) < METADATA_RESERVE_BYTES
    return ALL_METADATA_BYTES_MAX + (isSmall ? METADATA_RESERVE_BYTES : 0)
  }

  /** The error with which to reject more member metadata; undefined while there is enough memory. */
  shortage(groupId: string): { readonly errorCode: number; readonly errorMessage: string } | undefined {
    if (this.hasRoomFor(groupId) && this.allMetadataBytes <= this.allMetadataBytesMax(groupId)) return undefined
    return {
      errorCode: ErrorCode.COORDINATOR_NOT_AVAILABLE,
      errorMessage: 'The metadata of all group members has reached its memory limit.'
    }
  }

  get now(): number {
    return this.environment.now()
  }

  /** The time since the group's last target assignment. */
  assignmentAgeMs({ assignedAtMs }: Pick<AssignedGroup<unknown, unknown>, 'assignedAtMs'>): number {
    return this.environment.monotonicMs() - assignedAtMs.get()
  }

  /** The group of any type, at a committed offset if one is given. */
  group(groupId: string, offset?: number): Group | undefined {
    const stored = this.groups.get(groupId, offset)
    return stored && this.#types.view(this, { groupId, stored, offset })
  }

  /** A removed member of a consumer, share or streams group may have joined again before its removal is committed. */
  hasMember(groupId: string, memberId: string): boolean {
    const stored = this.groups.get(groupId)
    return stored !== undefined && stored.type !== 'classic' && stored.members.has(memberId)
  }

  /** The settings of the broker with the group's overrides, within the broker's bounds. */
  consumerSettings(groupId: string): ConsumerGroupSettings {
    const { consumer, ownSetting } = this.config
    const own = this.image().configs(CONFIG_RESOURCE_GROUP, groupId)
    if (own.size === 0) return consumer
    return {
      ...consumer,
      sessionTimeoutMs: ownSetting(own, 'consumer.session.timeout.ms'),
      heartbeatIntervalMs: ownSetting(own, 'consumer.heartbeat.interval.ms'),
      assignmentIntervalMs: ownSetting(own, 'consumer.assignment.interval.ms')
    }
  }

  shareSettings(groupId: string): ShareGroupSettings {
    const { share, ownSetting } = this.config
    const own = this.image().configs(CONFIG_RESOURCE_GROUP, groupId)
    if (own.size === 0) return share
    return {
      sessionTimeoutMs: ownSetting(own, 'share.session.timeout.ms'),
      heartbeatIntervalMs: ownSetting(own, 'share.heartbeat.interval.ms'),
      assignmentIntervalMs: ownSetting(own, 'share.assignment.interval.ms')
    }
  }

  streamsSettings(groupId: string): StreamsGroupSettings {
    const { streams, ownSetting, ownRackAwareTags } = this.config
    const own = this.image().configs(CONFIG_RESOURCE_GROUP, groupId)
    if (own.size === 0) return streams
    return {
      sessionTimeoutMs: ownSetting(own, 'streams.session.timeout.ms'),
      heartbeatIntervalMs: ownSetting(own, 'streams.heartbeat.interval.ms'),
      assignmentIntervalMs: ownSetting(own, 'streams.assignment.interval.ms'),
      initialDelayMs: ownSetting(own, 'streams.initial.rebalance.delay.ms'),
      standbyReplicas: ownSetting(own, 'streams.num.standby.replicas'),
      rackAwareTags: ownRackAwareTags(own)
    }
  }

  /** The in-memory membership of an active classic group, if any. */
  activeGroup(groupId: string): ClassicGroup | undefined {
    return this.#classicGroups.get(groupId)
  }

  /** Undefined when there is no group of that id or it is of another type. */
  classicGroup(groupId: string): ClassicGroup | undefined {
    const stored = this.groups.get(groupId)
    if (stored === undefined || stored.type !== 'classic') return undefined
    const active = this.#classicGroups.get(groupId)
    if (active !== undefined) return active
    const group = ClassicGroup.restore(groupId, stored.value)
    if (group.members.size > 0) {
      group.formerEpochs = this.downgrading.get(groupId)
      this.keep(group)
      this.#types.startSessions(this, group)
    }
    return group
  }

  /** Keeps the membership in memory, because it now contains more than the record. */
  keep(group: ClassicGroup): void {
    this.#classicGroups.set(group.groupId, group)
    let owner = this.memory.owner(group.groupId)
    let countedBytes = 0
    group.countMetadataWith((bytes) => {
      this.metrics.memberMetadataBytes += bytes
      this.#nodeMemory?.addUnlogged(owner, -countedBytes)
      // A group that was loaded from the log has no owner until it grows.
      if (bytes > 0) owner ||= this.memory.owner(group.groupId)
      countedBytes += bytes
      this.#nodeMemory?.addUnlogged(owner, countedBytes)
    })
  }

  /** Creates a group, and returns it with its records and a callback that discards the group if the append fails. */
  createClassicGroup(groupId: string): {
    group: ClassicGroup
    records: readonly GroupRecord[]
    onAppended: (errorCode: number) => void
  } {
    const group = new ClassicGroup(groupId, this.now)
    this.keep(group)
    const onAppended = (errorCode: number): void => {
      if (errorCode !== ErrorCode.NONE) this.#abandon(group, clientError(errorCode))
    }
    return { group, records: [groupMetadataRecord(groupId, group.toRecordValue())], onAppended }
  }

  /** False when the group was removed, or replaced by another of the same name. */
  isCurrent(group: ClassicGroup): boolean {
    return this.#classicGroups.get(group.groupId) === group
  }

  /** Drops the in-memory state and the timers of an empty group that is being deleted. */
  forget(groupId: string): void {
    const group = this.#classicGroups.get(groupId)
    if (group === undefined) return
    assert(group.members.size === 0, 'a deleted group has no members')
    for (const memberId of group.pendingJoins) this.environment.timers.cancel(sessionTimer(groupId, memberId))
    this.environment.timers.cancel(joinTimer(groupId))
    this.environment.timers.cancel(syncTimer(groupId))
    this.#drop(group)
  }

  /**
   * Discards the classic membership when the group switches to another protocol. Parked requests fail with `errorCode`.
   */
  endMembership(groupId: string, errorCode: number): void {
    const group = this.#classicGroups.get(groupId)
    if (group !== undefined) this.#abandon(group, errorCode)
  }

  /** Drops the in-memory state of an idle group, because its record contains everything. */
  deactivateIfIdle(group: ClassicGroup): void {
    if (group.isIdle && this.isCurrent(group)) this.#drop(group)
  }

  /** Fails the parked requests of all groups, because this node no longer coordinates them. */
  closeAll(errorCode: number): void {
    for (const group of [...this.#classicGroups.values()]) this.#abandon(group, errorCode)
    this.streams.taskOffsets.clear()
  }

  /** A new unique member id that begins with the client id. */
  newMemberId(prefix: string): string {
    const bytes = Buffer.from(this.environment.randomBytes(16))
    bytes[6] = (bytes[6] & 0x0f) | 0x40
    bytes[8] = (bytes[8] & 0x3f) | 0x80
    const hex = bytes.toString('hex')
    return `${shorten(prefix, MEMBER_ID_PREFIX_LENGTH_MAX)}-${hex.slice(0, 8)}-${hex.slice(8, 12)}-${hex.slice(12, 16)}-${hex.slice(16, 20)}-${hex.slice(20)}`
  }

  log(level: 'DEBUG' | 'INFO' | 'WARN', group: string, message: string): void {
    const { logger } = this.environment
    // Group and member ids come from clients: a line break in them must not forge a log line.
    if (logger.isEnabled(level, LOGGER))
      logger.log(level, LOGGER, `[group ${JSON.stringify(shorten(group))}] ${shorten(message, LOGGED_LENGTH_MAX)}`)
  }

  #abandon(group: ClassicGroup, errorCode: number): void {
    const { timers } = this.environment
    timers.cancel(joinTimer(group.groupId))
    timers.cancel(syncTimer(group.groupId))
    for (const memberId of group.pendingJoins) timers.cancel(sessionTimer(group.groupId, memberId))
    for (const member of group.members.values()) {
      timers.cancel(sessionTimer(group.groupId, member.memberId))
      group.completeJoin(member, { memberId: member.memberId, errorCode })
      group.completeSync(member, { errorCode })
    }
    group.transitionTo('Dead', this.now)
    if (this.isCurrent(group)) this.#drop(group)
  }

  #drop(group: ClassicGroup): void {
    this.#classicGroups.delete(group.groupId)
    group.countMetadataWith(undefined)
  }
}

const LOGGER = 'kafka.coordinator.group'
const LOGGED_LENGTH_MAX = 1_000
/** A member id must fit into a string of the protocol, however long the client id is. */
const MEMBER_ID_PREFIX_LENGTH_MAX = 1_000

/** The key of a member's session timer. Ids may contain any character, so the key also contains their length. */
export function sessionTimer(groupId: string, memberId: string): string {
  return `session ${groupId.length} ${groupId} ${memberId}`
}

/** The timer for members that have to revoke partitions. */
export function revocationTimer(groupId: string, memberId: string): string {
  return `revocation ${groupId.length} ${groupId} ${memberId}`
}

/** The timer for the join phase of a rebalance. */
export function joinTimer(groupId: string): string {
  return `join ${groupId}`
}

/** The timer for SyncGroup requests. */
export function syncTimer(groupId: string): string {
  return `sync ${groupId}`
}
