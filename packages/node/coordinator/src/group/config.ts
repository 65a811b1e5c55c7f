import type { MetadataImage } from '@odradek/metadata'
import type { RuntimeConfig } from '../runtime/partition-coordinator.ts'

/** Kafka's settings for classic groups and offsets, with units in their names. */
export interface GroupCoordinatorConfig {
  /** group.min.session.timeout.ms */
  readonly minSessionTimeoutMs: number
  /** group.max.session.timeout.ms */
  readonly maxSessionTimeoutMs: number
  /** group.initial.rebalance.delay.ms */
  readonly initialRebalanceDelayMs: number
  /** group.max.size */
  readonly groupMembersMax: number
  /** offset.metadata.max.bytes; counted in UTF-16 units as Kafka does. */
  readonly offsetMetadataMax: number
  /** offsets.retention.minutes */
  readonly offsetsRetentionMs: number
  /**
   * The longest time for which a topic can have a record, which may be Infinity. The topic's offsets are kept as long.
   * Undefined if offsets.retention.minutes is set, because that setting then decides alone.
   */
  readonly recordLifetimeMs?: (image: MetadataImage, topic: string) => number | undefined
  /** offsets.retention.check.interval.ms */
  readonly offsetsRetentionCheckIntervalMs: number
  readonly consumer: ConsumerGroupConfig
  readonly share: ShareGroupConfig
  /**
   * A group's effective setting: its group-level override, clamped to the broker's bounds, or else the broker's value.
   */
  readonly ownSetting: (own: ReadonlyMap<string, string>, name: OwnGroupSetting) => number
  readonly ownRackAwareTags: (own: ReadonlyMap<string, string>) => readonly string[]
  readonly streams: StreamsGroupConfig
  readonly runtime: RuntimeConfig
  /** The memory for groups and their offsets. Default: no limit. */
  readonly stateBytesMax?: () => number
}

export type OwnGroupSetting =
  | `${'consumer' | 'share' | 'streams'}.${'session.timeout' | 'heartbeat.interval' | 'assignment.interval'}.ms`
  | 'streams.initial.rebalance.delay.ms'
  | 'streams.num.standby.replicas'

/** The settings of consumer groups (KIP-848): group.consumer.*; a group may override some. */
export interface ConsumerGroupConfig extends ConsumerGroupSettings {
  /** group.consumer.max.size */
  readonly membersMax: number
  /** group.consumer.migration.policy: whether an active classic group may become a consumer group, and back. */
  readonly canUpgrade: boolean
  readonly canDowngrade: boolean
  /** group.consumer.regex.refresh.interval.ms */
  readonly regexRefreshMs: number
}

export interface ConsumerGroupSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The shortest time between two target assignments of a group. */
  readonly assignmentIntervalMs: number
  /** The assignor names. The first is used for groups whose members request no assignor. */
  readonly assignors: readonly string[]
}

/** The settings of share groups (KIP-932): group.share.*; a group may override some. */
export interface ShareGroupConfig extends ShareGroupSettings {
  /** group.share.max.size */
  readonly membersMax: number
  /** group.share.initialize.retry.interval.ms */
  readonly initializeRetryMs: number
}

export interface ShareGroupSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The shortest time between two target assignments of a group. */
  readonly assignmentIntervalMs: number
}

/** The settings of streams groups (KIP-1071): group.streams.*; a group may override some. */
export interface StreamsGroupConfig extends StreamsGroupSettings {
  /** group.streams.max.size */
  readonly membersMax: number
}

export interface StreamsGroupSettings {
  readonly sessionTimeoutMs: number
  readonly heartbeatIntervalMs: number
  /** The shortest time between two target assignments of a group. */
  readonly assignmentIntervalMs: number
  /** How long an empty group waits for more members after the first member joins. */
  readonly initialDelayMs: number
  /** The number of standby replicas of each task's state. */
  readonly standbyReplicas: number
  /** The client tags that each member should have. As in Apache Kafka, the sticky assignor does not use them. */
  readonly rackAwareTags: readonly string[]
}

/** How long a new member's JoinGroup may be parked in a rebalance before it fails. The same constant as in Kafka. */
export const NEW_MEMBER_JOIN_TIMEOUT_MS = 5 * 60 * 1000

/**
 * Odradek's own limits, far above what a working group needs. A group whose subscriptions exceed max.message.bytes can
 * never be stored, so larger subscriptions can only be an attack. Exceeding a per-group limit returns
 * GROUP_MAX_SIZE_REACHED. Exceeding the limit that all groups share returns COORDINATOR_NOT_AVAILABLE, which clients
 * retry.
 */
export const GROUP_METADATA_BYTES_MAX = 64 * 1024 * 1024
export const ALL_METADATA_BYTES_MAX = 256 * 1024 * 1024
export const METADATA_RESERVE_BYTES = 64 * 1024 * 1024
export const PENDING_MEMBERS_MAX = 10_000
