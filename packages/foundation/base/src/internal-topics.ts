// The names of the topics and groups in which Kafka keeps its own state.

export const GROUP_METADATA_TOPIC = '__consumer_offsets'
export const TRANSACTION_STATE_TOPIC = '__transaction_state'
export const SHARE_STATE_TOPIC = '__share_group_state'
/** Clients do not see it as internal, because brokers of Apache Kafka write to it as ordinary producers. */
export const REMOTE_LOG_METADATA_TOPIC = '__remote_log_metadata'
export const METADATA_TOPIC = '__cluster_metadata'

/** The metadata log does not count, because clients never see it as a topic. */
export function isInternalTopic(name: string): boolean {
  return name === GROUP_METADATA_TOPIC || name === TRANSACTION_STATE_TOPIC || name === SHARE_STATE_TOPIC
}

/** True for topics whose broker state is lost if their records are deleted or their partition count changes. */
export function holdsBrokerState(name: string): boolean {
  return isInternalTopic(name) || name === REMOTE_LOG_METADATA_TOPIC
}

export const SCHEMAS_TOPIC = '_schemas'

/** The records of `odradek apply --last-applied`. They describe one cluster, so they are not copied to another. */
export const LAST_APPLIED_TOPIC = '__odradek_last_applied'

/** The topic in which share group workers park unfinished jobs of `topic` that the broker considers finished. */
export function setAsideTopic(topic: string): string {
  return `${topic}.set-aside`
}

/** The reverse of `setAsideTopic`. Undefined for other names. */
export function findJobsTopic(name: string): string | undefined {
  return /^(.+)\.set-aside$/.exec(name)?.[1]
}

/**
 * The group whose offsets are the progress of replaying the dead letters in `topic` to `groupId`, or to all groups. A
 * topic name has no colon, so two pairs of topic and group cannot share an id.
 */
export function replayProgressGroup(topic: string, groupId?: string): string {
  return groupId === undefined ? `odradek-console-replay-${topic}` : `odradek-replay:${topic}:${groupId}`
}

export function isReplayProgressGroup(id: string): boolean {
  return /^odradek-(replay:|console-replay-)/.test(id)
}

/** The topic in which a stateful Streams application of Odradek describes its state. */
export function streamsDescriptionTopic(applicationId: string): string {
  return `${applicationId}-odradek-topology`
}

/** The first header of a parked job. It contains JSON with the job's origin and owner. */
export const SET_ASIDE_STATE_HEADER = 'aside.state'

/**
 * The sentinel retention.ms that identifies a topic created by the built-in registry. Any Kafka accepts the value, and
 * compaction ignores it. An ordinary topic might use the largest safe integer, so topics with other names get a value
 * that nobody would choose.
 */
export function registryRetentionMs(name: string): string {
  return name === SCHEMAS_TOPIC ? '9007199254740991' : '9007199254708081'
}

/** False for the topic of another registry, which is an ordinary topic, as in Apache Kafka. */
export function isOwnedByRegistry(name: string, configs: ReadonlyMap<string, string>): boolean {
  return configs.get('retention.ms') === registryRetentionMs(name)
}

/**
 * The sentinel retention.ms of a changelog that a Streams application expires by stream time: 1,000 years and 1 ms. An
 * administrator who wants to keep expired windows sets -1 instead.
 */
export const CHANGELOG_SENTINEL_MS = '31536000000001'
/** What Redpanda makes of that sentinel, because it stores durations as 64-bit nanoseconds: about 292 years. */
const CLAMPED_SENTINEL_MS = '9223372036854'
const COMPACT_SENTINEL_DIGITS = '4321'

/**
 * The sentinel for clusters that limit retention.ms, for use with `cleanup.policy=compact`, under which brokers ignore
 * it. It is slightly above `retentionMs`, so it stays a safe value if someone changes only the policy.
 */
export function compactSentinelMs(retentionMs: number): string {
  return `${Math.max(1, Math.ceil(retentionMs / 10_000))}${COMPACT_SENTINEL_DIGITS}`
}

/** True if the settings of a changelog leave the deletion of its expired windows to its Streams application. */
export function hasChangelogSentinel(configs: Readonly<Record<string, string | null | undefined>>): boolean {
  const policy = configs['cleanup.policy'] ?? ''
  const retentionMs = configs['retention.ms'] ?? ''
  if (policy === 'compact') return retentionMs.endsWith(COMPACT_SENTINEL_DIGITS)
  return policy.includes('compact') && isChangelogSentinelMs(retentionMs)
}

/** True if this `retention.ms` is `CHANGELOG_SENTINEL_MS`, as any broker reports it. */
export function isChangelogSentinelMs(retentionMs: string | undefined): boolean {
  return retentionMs === CHANGELOG_SENTINEL_MS || retentionMs === CLAMPED_SENTINEL_MS
}
