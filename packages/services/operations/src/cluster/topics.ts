// Reads the paginated topic list, and the partitions and settings of one topic.
import { topicPartitionKey } from '@odradek/base'
import type { NewTopic, Topic } from '@odradek/client'
import { BRIEFLY } from '../briefly.ts'
import { type Paging, paginate, sorted } from '../paging.ts'
import { readClusterMetric } from './broker-metrics.ts'
import type { TopicSummary } from './catalog.ts'
import type { Clients, Partition } from './clients.ts'
import { listGroupOffsets, type OnOmitted, readLags } from './groups.ts'
import { readPartitions, waitForTopicChange } from './partitions.ts'
import { type Setting, toSettings } from './settings.ts'
import { readTieredPartitions } from './tiers.ts'

export interface TopicRow extends TopicSummary {
  /** The size of one replica of each partition. */
  readonly bytes: number | undefined
  /** The end offset minus the start offset. Undefined if a partition does not respond. */
  readonly records: number | undefined
}

export interface TopicList extends Paging {
  readonly topics: readonly TopicRow[]
  readonly listedAtMs: number | undefined
}

export interface TopicPartitionRow {
  readonly partition: number
  readonly leader: number | undefined
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
  readonly start: number | undefined
  readonly end: number | undefined
  /** On the broker's disk. */
  readonly bytes: number | undefined
  /** Only for tiered topics. */
  readonly remoteBytes?: number | undefined
  /** Why uploads to the remote store, or deletions from it, are failing. */
  readonly heldUp?: string | undefined
}

export interface TopicView {
  readonly name: string
  readonly partitions: readonly TopicPartitionRow[]
  readonly configs: readonly Setting[]
}

export interface TopicQuery {
  readonly search: string
  readonly page: number
  /** Includes Kafka's internal topics, whose names begin with two underscores. */
  readonly hasInternal: boolean
  readonly isFresh: boolean
  /** The field to sort by. A leading minus sorts in descending order. Default: the name. */
  readonly sort?: string | undefined
}

type SummaryPage = Paging & { readonly items: readonly TopicSummary[]; readonly listedAtMs?: number }

/** The longest name of a topic. */
const NAME_LENGTH_MAX = 249
/** Each broker gets the whole list of partitions. A longer list costs more than asking each for all its replicas. */
const NAMED_PARTITIONS_MAX = 5000
const SORTED = ['name', 'partitions', 'replicas', 'records', 'bytes'] as const

/** An Odradek broker paginates the list itself. Other clusters have to be listed in full. */
async function listTopicSummaries(
  { catalog, admin }: Clients,
  { search, page, hasInternal, isFresh, sort }: TopicQuery
): Promise<SummaryPage> {
  const wanted = search
    .trim()
    .toLowerCase()
    .slice(0, NAME_LENGTH_MAX + 1)
  // An Odradek broker reports itself as the controller, so this broker has just responded.
  const { controller } = await admin.describeCluster()
  const byBroker = await readClusterMetric<SummaryPage>(
    admin,
    controller && sort === undefined ? [controller.id] : [],
    `topics:${page}:${hasInternal}:${wanted}`
  )
  const [cut] = byBroker.values()
  if (cut !== undefined) return cut
  const { topics: all, listedAtMs } = await catalog.read({ isFresh })
  const found = all.filter(({ name }) => name.toLowerCase().includes(wanted) && (hasInternal || !name.startsWith('__')))
  if (sort === undefined) return { ...paginate(found, page), listedAtMs }
  // Sorting by records or size needs that value for all topics.
  const wants = { records: sort.endsWith('records'), bytes: sort.endsWith('bytes') }
  const rows: Partial<TopicRow>[] = wants.records || wants.bytes ? await withSizes(admin, found, wants) : found
  const columns = Object.fromEntries(SORTED.map((name) => [name, (row: Partial<TopicRow>) => row[name]]))
  return { ...paginate(sorted(rows, sort, columns) as TopicSummary[], page), listedAtMs }
}

export async function listTopics(clients: Clients, query: TopicQuery): Promise<TopicList> {
  const { items, listedAtMs, ...paging } = await listTopicSummaries(clients, query)
  return { topics: await withSizes(clients.admin, items), ...paging, listedAtMs }
}

async function withSizes(
  admin: Clients['admin'],
  items: readonly TopicSummary[],
  wants = { records: true, bytes: true }
): Promise<TopicRow[]> {
  const listPartitions = ({ name, partitions }: TopicSummary): Partition[] =>
    Array.from({ length: partitions }, (_, partition) => ({ topic: name, partition }))
  const online = items.filter(({ offline }) => offline === 0).flatMap(listPartitions)
  const [{ starts, ends }, sizes] = await Promise.all([
    listLogOffsets(admin, wants.records ? online : []),
    wants.bytes ? describeSizes(admin, online) : new Map<string, number>()
  ])
  return items.map((topic) => {
    const keys = listPartitions(topic).map(topicPartitionKey)
    const [start, end, bytes] = [starts, ends, sizes].map((values) => sumKnown(keys.map((key) => values.get(key))))
    return { ...topic, bytes, records: start === undefined || end === undefined ? undefined : end - start }
  })
}

/** Undefined if any value is undefined. */
export const sumKnown = (values: readonly (number | undefined)[]): number | undefined =>
  values.reduce((sum, value) => (sum === undefined || value === undefined ? undefined : sum + value), 0)

/** The bytes of the largest replica of each partition. */
async function describeSizes(
  admin: Clients['admin'],
  topicPartitions: readonly Partition[]
): Promise<Map<string, number>> {
  const brokers = (await admin.describeCluster()).nodes.map(({ id }) => id)
  const filter = topicPartitions.length > NAMED_PARTITIONS_MAX ? {} : { topicPartitions }
  const { values } = await admin.describeLogDirs(brokers, { ...filter, ...BRIEFLY }).outcomes()
  const sizes = new Map<string, number>()
  for (const { replicas } of [...values.values()].flat()) {
    for (const [key, { size }] of replicas) sizes.set(key, Math.max(size, sizes.get(key) ?? 0))
  }
  return sizes
}

async function listLogOffsets(admin: Clients['admin'], partitions: readonly Partition[]) {
  const at = async (spec: 'earliest' | 'latest') => {
    const { values } = await admin
      .listOffsets(
        partitions.map(({ topic, partition }) => ({ topic, partition, spec })),
        BRIEFLY
      )
      .outcomes()
    return new Map(Array.from(values, ([key, { offset }]) => [key, offset]))
  }
  const [starts, ends] = await Promise.all([at('earliest'), at('latest')])
  return { starts, ends }
}

export async function readTopic({ admin }: Clients, name: string): Promise<TopicView> {
  const found = await readPartitions(admin, name)
  const [{ starts, ends }, sizes, described] = await Promise.all([
    listLogOffsets(
      admin,
      found.filter(({ leader }) => leader !== undefined)
    ),
    describeSizes(admin, found),
    admin.describeConfigs([{ type: 'TOPIC', name }], { includeDocumentation: true, includeSynonyms: true }).outcomes()
  ])
  const entries = described.values.get(`TOPIC:${name}`)?.entries
  const isTiered = entries?.get('remote.storage.enable')?.value === 'true'
  const tiers = isTiered ? await readTieredPartitions(admin, name, found) : undefined
  return {
    name,
    partitions: found.map((one) => ({
      partition: one.partition,
      leader: one.leader?.id,
      replicas: one.replicas.map(({ id }) => id),
      isr: one.isr.map(({ id }) => id),
      start: starts.get(topicPartitionKey(one)),
      end: ends.get(topicPartitionKey(one)),
      bytes: sizes.get(topicPartitionKey(one)),
      ...(tiers && {
        remoteBytes: tiers.get(one.partition)?.remoteBytes,
        heldUp: tiers.get(one.partition)?.heldUp?.reason
      })
    })),
    configs: toSettings(entries?.values() ?? [])
  }
}

/** The cleanup policy and retention of the topics whose settings the user may read. */
export async function readRetentions({ admin }: Clients, topics: readonly string[]): Promise<Map<string, Setting[]>> {
  const resources = topics.map((name) => ({ type: 'TOPIC' as const, name }))
  const { values } = await admin
    .describeConfigs(resources, {
      names: ['cleanup.policy', 'retention.ms', 'retention.bytes', 'odradek.deliver.at.enable'],
      ...BRIEFLY
    })
    .outcomes()
  return new Map(Array.from(values.values(), ({ name, entries }) => [name, toSettings(entries.values())]))
}

export async function createTopic(clients: Clients, topic: NewTopic | Topic): Promise<void> {
  await clients.admin.createTopics([topic])
  await waitForTopicChange(clients, topic.name, (partitions) => partitions > 0)
}

export interface Reader {
  readonly groupId: string
  readonly type: string
  readonly state: string | undefined
  /** In this topic only. */
  readonly lag: number | undefined
}

/** The groups with offsets in a topic, sorted by descending lag. */
export async function listReaders({ admin }: Clients, topic: string, onOmitted?: OnOmitted): Promise<Reader[]> {
  const partitions = await readPartitions(admin, topic)
  const online = partitions.filter(({ leader }) => leader !== undefined)
  const groups = await listGroupOffsets(admin, { onOmitted })
  const served = new Set(online.map(({ partition }) => partition))
  const positions = groups.flatMap(({ offsets }) =>
    offsets.filter((one) => one.topic === topic && served.has(one.partition))
  )
  const { lagAt } = await readLags(admin, positions, BRIEFLY)
  const readers = groups.flatMap(({ groupId, type = 'classic', groupState, offsets }) => {
    const lags = offsets.filter((one) => one.topic === topic).map(lagAt)
    return lags.length === 0 ? [] : [{ groupId, type, state: groupState, lag: sumKnown(lags) }]
  })
  return readers.sort((a, b) => (b.lag ?? 0) - (a.lag ?? 0))
}
