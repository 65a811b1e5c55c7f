// Changes of a topic that can lose records. Each can say beforehand how many, and none touches the topics in which the
// cluster keeps its state.
import { isInternalTopic, REMOTE_LOG_METADATA_TOPIC, topicPartitionKey } from '@odradek/base'
import type { ConfigEntry } from '@odradek/client'
import { Refusal } from '../refusal.ts'
import { parseSettingValue, wholeNumber } from '../typed-values.ts'
import { BRIEFLY, type Clients } from './clients.ts'
import { readPartitions, untilShown } from './partitions.ts'
import { untilPropagated } from './propagation.ts'
import { readTopic, sumKnown, type TopicPartitionRow } from './topics.ts'

/** What a guarded topic holds; undefined for other topics. */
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
      `${topic} holds ${content}, which is lost if it ${change}: the console does not do that`
    )
}

export async function deleteTopic(clients: Clients, name: string): Promise<void> {
  refuseInternal(name, 'is deleted')
  await clients.admin.deleteTopics([name])
  await untilShown(clients, name, (partitions) => partitions === 0)
}

export async function growTopic(clients: Clients, name: string, count: string): Promise<void> {
  refuseInternal(name, 'gets more partitions')
  const totalCount = wholeNumber(count, 'count', { least: 1 })
  if (totalCount === undefined) throw new Refusal('USAGE', 'Give the new number of partitions as count')
  await clients.admin.createPartitions({ [name]: { totalCount } })
  await untilShown(clients, name, (partitions) => partitions >= totalCount)
}

/** Deletes the records that the topic has now. Its settings and the offsets of its groups stay. */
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
  /** With units or without; null returns to the default. */
  readonly value: string | null
}

/** Turning it off deletes the records in tiered storage. */
const REMOTE_STORAGE = 'remote.storage.enable'
const RETENTION = ['cleanup.policy', 'retention.ms', 'retention.bytes'] as const
type Retention = Record<(typeof RETENTION)[number], string>

export async function changeSetting(clients: Clients, { topic, name, value }: SettingChange): Promise<void> {
  const { admin } = clients
  if (RETENTION.includes(name as keyof Retention)) refuseInternal(topic, `gets another ${name}`)
  const op = value === null ? { name, op: 'DELETE' as const } : { name, value: parseSettingValue(name, value) }
  await admin.incrementalAlterConfigs([{ type: 'TOPIC', name: topic, ops: [op] }])
  await untilPropagated(clients, async () => {
    const entry = (await admin.describeConfigs([{ type: 'TOPIC', name: topic }]))
      .get(`TOPIC:${topic}`)
      ?.entries.get(name)
    const own = entry?.source === 'DYNAMIC_TOPIC_CONFIG' ? entry.value : undefined
    return op.value === undefined
      ? own === undefined
      : own !== undefined && (own === null || isSameValue(own, op.value))
  })
}

/** A broker shows a value in its own spelling. */
function isSameValue(shown: string, given: string): boolean {
  const plain = (text: string): string => text.replaceAll(' ', '').toLowerCase()
  return plain(shown) === plain(given) || Number(shown) === Number(given)
}

export interface Loss {
  /**
   * The records that the new retention releases for deletion and the present one does not. Unknown when a partition
   * does not respond.
   */
  readonly deleted: number | undefined
  /** The records among which compaction will keep only the last one of each key. */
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
  const [{ partitions }, described] = await Promise.all([
    readTopic(clients, topic),
    clients.admin.describeConfigs([{ type: 'TOPIC', name: topic }], { includeSynonyms: true })
  ])
  const entries = described.get(`TOPIC:${topic}`)?.entries
  const before = Object.fromEntries(RETENTION.map((one) => [one, entries?.get(one)?.value ?? ''])) as Retention
  const after = {
    ...before,
    [name]: value === null ? inheritedValue(name, entries?.get(name)) : parseSettingValue(name, value)
  }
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

/** The records that no broker has on its disk. */
async function countRemoteOnly({ admin }: Clients, topic: string): Promise<number | undefined> {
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

const DEFAULTS: Readonly<Record<string, string>> = {
  'cleanup.policy': 'delete',
  'retention.ms': '604800000',
  'retention.bytes': '-1'
}

/** The broker's setting may have another unit. */
function inheritedValue(name: string, entry: ConfigEntry | undefined): string {
  const inherited = entry?.synonyms.find(({ source, value }) => source !== 'DYNAMIC_TOPIC_CONFIG' && value !== null)
  if (inherited?.value == null) return DEFAULTS[name]
  const factor = inherited.name.endsWith('.hours')
    ? 3_600_000
    : inherited.name.endsWith('.minutes')
      ? 60_000
      : undefined
  return factor === undefined ? inherited.value : String(Number(inherited.value) * factor)
}

/** The number of records beyond a retention, or NaN. By size it is an estimate, because records differ in size. */
async function expired(
  { admin, world }: Clients,
  { topic, partitions, retention }: { topic: string; partitions: readonly TopicPartitionRow[]; retention: Retention }
): Promise<number> {
  if (!retention['cleanup.policy'].includes('delete')) return 0
  const ms = Number(retention['retention.ms'])
  const bytesMax = Number(retention['retention.bytes'])
  const timestamp = world.clock.now() - ms
  const wanted =
    ms >= 0 && timestamp > 0 ? partitions.map(({ partition }) => ({ topic, partition, spec: { timestamp } })) : []
  const { values } = await admin.listOffsets(wanted).outcomes()
  return partitions.reduce((sum, { partition, start = Number.NaN, end = Number.NaN, bytes }) => {
    const young =
      wanted.length === 0 ? start : (values.get(topicPartitionKey({ topic, partition }))?.offset ?? Number.NaN)
    // Without the permission to see sizes, any record may be too much.
    const share = !(bytesMax >= 0) ? 0 : bytes === undefined ? 1 : Math.max(0, 1 - bytesMax / Math.max(1, bytes))
    return sum + Math.max((young < 0 ? end : young) - start, Math.ceil(share * (end - start)))
  }, 0)
}
