// Topic changes that can lose records. Each can report in advance how many records it would lose, and none is allowed
// on the topics that hold the cluster's state.
import { isInternalTopic, REMOTE_LOG_METADATA_TOPIC, readTopicDurationMs, topicPartitionKey } from '@odradek/base'
import type { ConfigEntry } from '@odradek/client'
import { findDifferences, ownSettings } from '@odradek/client/internal'
import { topicConfigDefinitions } from '@odradek/config'
import { BRIEFLY } from '../briefly.ts'
import { requireDeletableTopics } from '../permissions.ts'
import { type Extent, readExtents } from '../records/extents.ts'
import { Refusal } from '../refusal.ts'
import { parseSettingValue, wholeNumber } from '../typed-values.ts'
import type { Clients } from './clients.ts'
import { readPartitions, waitForTopicChange } from './partitions.ts'
import { untilPropagated } from './propagation.ts'
import { sumKnown, type TopicPartitionRow } from './topics.ts'

/** Describes the contents of a protected topic. Undefined for other topics. */
export function guardedContent(topic: string): string | undefined {
  if (topic === '_schemas') return 'the state of the schema registry'
  if (topic === REMOTE_LOG_METADATA_TOPIC) return 'the index of tiered storage'
  return isInternalTopic(topic) ? 'the state of groups or transactions' : undefined
}

function refuseInternal(topic: string, change: string): void {
  const content = guardedContent(topic)
  if (content !== undefined)
    throw new Refusal(
      'PROTECTED',
      `${topic} holds ${content}, which is lost if it ${change}: the console does not allow this change`
    )
}

export async function deleteTopic(clients: Clients, name: string): Promise<void> {
  refuseInternal(name, 'is deleted')
  await clients.admin.deleteTopics([name])
  await waitForTopicChange(clients, name, (partitions) => partitions === 0)
}

/** Deletes nothing if one of the topics is internal, or the user may not delete it. */
export async function deleteTopics(clients: Clients, names: readonly string[]): Promise<void> {
  for (const name of names) refuseInternal(name, 'is deleted')
  await requireDeletableTopics(clients.admin, names)
  for (const name of names) await deleteTopic(clients, name)
}

export async function growTopic(clients: Clients, name: string, count: string): Promise<void> {
  refuseInternal(name, 'gets more partitions')
  const totalCount = wholeNumber(count, 'count', { least: 1 })
  if (totalCount === undefined) throw new Refusal('USAGE', 'Give the new number of partitions as count')
  await clients.admin.createPartitions({ [name]: { totalCount } })
  await waitForTopicChange(clients, name, (partitions) => partitions >= totalCount)
}

/** Deletes the topic's current records. Its settings and the committed offsets are kept. */
export async function emptyTopic(
  { admin }: Clients,
  topic: string,
  partitions: readonly Pick<TopicPartitionRow, 'partition' | 'end'>[]
): Promise<void> {
  refuseInternal(topic, 'is emptied')
  await admin.deleteRecords(partitions.map(({ partition, end = -1 }) => ({ topic, partition, beforeOffset: end })))
}

export interface SettingChange {
  readonly topic: string
  readonly name: string
  /** May include a unit. null resets the setting to its default. */
  readonly value: string | null
}

/** Turning it off deletes the records in tiered storage. */
export const REMOTE_STORAGE = 'remote.storage.enable'
const DELETE_ON_DISABLE = 'remote.log.delete.on.disable'
const DELAYS = 'odradek.deliver.at.enable'
export const RETENTION = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const
export type Retention = Record<(typeof RETENTION)[number], string>

export async function changeSetting(clients: Clients, { topic, name, value }: SettingChange): Promise<void> {
  const { admin } = clients
  if (RETENTION.includes(name as keyof Retention)) refuseInternal(topic, `gets another ${name}`)
  await refuseIgnoredReset(admin, topic, { [name]: value })

  const op = value === null ? { name, op: 'DELETE' as const } : { name, value: parseSettingValue(name, value) }
  await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops: [op] }])
  await untilPropagated(clients, async () => {
    const [described] = (await admin.describeConfigs([{ type: 'TOPIC', name: topic }])).values()
    return !(name in findOverrideDifferences({ [name]: op.value ?? null }, ownSettings(described)))
  })
}

/** Throws for a reset of tiered storage that the controller would accept and ignore. */
export async function refuseIgnoredReset(
  admin: Clients['admin'],
  topic: string,
  changes: Readonly<Record<string, string | null>>
): Promise<void> {
  if (changes[REMOTE_STORAGE] !== null) return

  const [{ entries }] = (await admin.describeConfigs([{ type: 'TOPIC', name: topic }])).values()
  const cause = explainIgnoredTieringReset(entries, changes)
  if (cause !== undefined) throw new Refusal('CONFLICT', `${topic} ${cause}`)
}

/**
 * Returns the part of the message that follows the topic name. Apache Kafka rejects such a reset, but a controller with
 * odradek.remote.new.topics.enable accepts and ignores it.
 */
export function explainIgnoredTieringReset(
  entries: ReadonlyMap<string, ConfigEntry>,
  changes: Readonly<Record<string, string | null>>
): string | undefined {
  const isReset = changes[REMOTE_STORAGE] === null && entries.get(REMOTE_STORAGE)?.value?.toLowerCase() === 'true'
  if (!isReset || valueAfter(DELETE_ON_DISABLE, entries, changes).toLowerCase() === 'true') return undefined
  return `is tiered, and a reset of ${REMOTE_STORAGE} needs ${DELETE_ON_DISABLE}=true, which deletes its remote records`
}

/** The wanted settings that differ from the topic's overrides. The controller stores a reset of DELAYS as `false`. */
export function findOverrideDifferences(
  wanted: Readonly<Record<string, string | null>>,
  own: ReadonlyMap<string, ConfigEntry>
): Record<string, string | null> {
  const differences = findDifferences(wanted, own)
  if (wanted[DELAYS] === null && own.get(DELAYS)?.value?.toLowerCase() === 'false') delete differences[DELAYS]
  return differences
}

export interface Loss {
  /**
   * The number of records that expire under the new retention but not under the current one. Undefined if a partition
   * does not respond.
   */
  readonly deleted: number | undefined
  /** The number of records that become subject to compaction. */
  readonly compacted: number
}

export async function lossBySetting(clients: Clients, { topic, name, value }: SettingChange): Promise<Loss> {
  if (name === REMOTE_STORAGE && value?.trim().toLowerCase() !== 'true') {
    const described = await clients.admin.describeConfigs([{ type: 'TOPIC', name: topic }])
    const isTiered = described.get(`TOPIC:${topic}`)?.entries.get(name)?.value?.toLowerCase() === 'true'
    return { deleted: isTiered ? await countRemoteOnly(clients, topic) : 0, compacted: 0 }
  }
  if (!RETENTION.includes(name as keyof Retention)) return { deleted: 0, compacted: 0 }
  refuseInternal(topic, `gets another ${name}`)

  const state = { name: topic, partitions: await readPartitions(clients.admin, topic) }
  const [partitions, described] = await Promise.all([
    readExtents(clients, state, { withSizes: true }),
    clients.admin.describeConfigs([{ type: 'TOPIC', name: topic }], { includeSynonyms: true })
  ])
  const entries = described.get(`TOPIC:${topic}`)?.entries ?? new Map()
  const changes = { [name]: value === null ? null : parseSettingValue(name, value) }
  if (needsDefaultRetention(entries, changes)) {
    const inherited = await readDefaultRetention(clients.admin).catch(() => undefined)
    if (inherited === undefined) return { deleted: undefined, compacted: 0 }
    changes[name] = inherited
  }
  const isTiered = entries.get(REMOTE_STORAGE)?.value === 'true'
  return await lossByRetention(clients, { topic, partitions, isTiered, ...compareRetentions(entries, changes) })
}

/** The retention before and after all changes. A cleanup policy and a limit may lose records only in combination. */
export function compareRetentions(
  entries: ReadonlyMap<string, ConfigEntry>,
  changes: Readonly<Record<string, string | null>>
): { before: Retention; after: Retention } {
  const read = (value: (name: string) => string) =>
    Object.fromEntries(RETENTION.map((name) => [name, value(name)])) as Retention
  return {
    before: read((name) => valueAfter(name, entries, {})),
    after: read((name) => valueAfter(name, entries, changes))
  }
}

/** The value that applies after the changes. `entries` must include synonyms. */
export function valueAfter(
  name: string,
  entries: ReadonlyMap<string, ConfigEntry>,
  changes: Readonly<Record<string, string | null>>
): string {
  if (changes[name] === null)
    return findInherited(entries.get(name)) ?? String(topicConfigDefinitions.get(name)?.default ?? '')
  return changes[name] ?? entries.get(name)?.value ?? ''
}

export async function lossByRetention(
  clients: Pick<Clients, 'admin' | 'world'>,
  change: { topic: string; partitions: readonly Extent[]; before: Retention; after: Retention; isTiered: boolean }
): Promise<Loss> {
  const { topic, partitions, before, after, isTiered } = change

  // The sizes cover only the brokers' disks, but retention.bytes also counts tiered records.
  const limitsSize = Number(after['retention.bytes']) >= 0 && after['retention.bytes'] !== before['retention.bytes']
  if (isTiered && limitsSize && (await countRemoteOnly(clients, topic)) !== 0)
    return { deleted: undefined, compacted: 0 }

  const [now, then] = await Promise.all(
    [before, after].map((retention) => expired(clients, { topic, partitions, retention }))
  )
  const isCompacted = (retention: Retention) => retention['cleanup.policy'].includes('compact')
  return {
    deleted: Number.isNaN(then - now) ? undefined : Math.max(0, then - now),
    compacted:
      isCompacted(after) && !isCompacted(before)
        ? partitions.reduce((sum, { start = 0, end = 0 }) => sum + end - start, 0)
        : 0
  }
}

/** Counts the records that exist only in tiered storage. */
export async function countRemoteOnly({ admin }: Pick<Clients, 'admin'>, topic: string): Promise<number | undefined> {
  const partitions = (await readPartitions(admin, topic)).map(({ partition }) => ({ topic, partition }))
  const [start, localStart] = await Promise.all(
    (['earliest', 'earliestLocal'] as const).map(async (spec) => {
      const wanted = partitions.map((one) => ({ ...one, spec }))
      const { values } = await admin.listOffsets(wanted, BRIEFLY).outcomes()
      const offsets = partitions.map((one) => values.get(topicPartitionKey(one))?.offset ?? -1)
      return sumKnown(offsets.map((offset) => (offset < 0 ? undefined : offset)))
    })
  )
  return start === undefined || localStart === undefined ? undefined : Math.max(0, localStart - start)
}

/** Undefined if the entry does not contain the value. */
export function findInherited(entry: ConfigEntry | undefined): string | undefined {
  if (entry?.source !== 'DYNAMIC_TOPIC_CONFIG') return entry?.value ?? undefined
  return (
    entry.synonyms.find(({ source, value }) => source !== 'DYNAMIC_TOPIC_CONFIG' && value !== null)?.value ?? undefined
  )
}

/** In order of precedence. */
const BROKER_RETENTIONS = { 'log.retention.ms': 1, 'log.retention.minutes': 60_000, 'log.retention.hours': 3_600_000 }

/**
 * The shortest `retention.ms` that any broker gives a topic without an override. A topic's synonyms omit the value if
 * it is set in minutes or hours. Needs DescribeConfigs on the cluster.
 */
export async function readDefaultRetention(admin: Clients['admin']): Promise<string> {
  const brokers = (await admin.describeCluster()).nodes.map(({ id }) => ({ type: 'BROKER' as const, name: String(id) }))
  const described = await admin.describeConfigs(brokers, { ...BRIEFLY, names: Object.keys(BROKER_RETENTIONS) })

  const limits = Array.from(described.values(), ({ entries }) => {
    const found = Object.entries(BROKER_RETENTIONS).find(([name]) => entries.get(name)?.value != null)
    if (found === undefined) throw new Refusal('NOT_FOUND', 'A broker did not report its retention settings')

    const ms = Number(entries.get(found[0])?.value) * found[1]
    return ms < 0 ? Infinity : ms
  })
  return Number.isFinite(Math.min(...limits)) ? String(Math.min(...limits)) : '-1'
}

/** True if the changes reset `retention.ms` to a value that only `readDefaultRetention` can determine. */
export function needsDefaultRetention(
  entries: ReadonlyMap<string, ConfigEntry>,
  changes: Readonly<Record<string, string | null>>
): boolean {
  return changes['retention.ms'] === null && findInherited(entries.get('retention.ms')) === undefined
}

/** The number of records beyond a retention limit, or NaN. For a size limit, this is an estimate. */
async function expired(
  { admin, world }: Pick<Clients, 'admin' | 'world'>,
  { topic, partitions, retention }: { topic: string; partitions: readonly Extent[]; retention: Retention }
): Promise<number> {
  if (!retention['cleanup.policy'].includes('delete')) return 0
  const ms = readTopicDurationMs(retention['retention.ms'], Infinity)
  const bytesMax = Number(retention['retention.bytes'])
  const timestamp = world.clock.now() - ms
  const wanted = timestamp > 0 ? partitions.map(({ partition }) => ({ topic, partition, spec: { timestamp } })) : []
  const { values } = await admin.listOffsets(wanted, { includeUnreplicated: true }).outcomes()
  return partitions.reduce((sum, { partition, start = Number.NaN, end = Number.NaN, bytes }) => {
    const young =
      wanted.length === 0 ? start : (values.get(topicPartitionKey({ topic, partition }))?.offset ?? Number.NaN)
    // Without permission to read sizes, assume that all records exceed the limit.
    const share = !(bytesMax >= 0) ? 0 : bytes === undefined ? 1 : Math.max(0, 1 - bytesMax / Math.max(1, bytes))
    return sum + Math.max((young < 0 ? end : young) - start, Math.ceil(share * (end - start)))
  }, 0)
}
