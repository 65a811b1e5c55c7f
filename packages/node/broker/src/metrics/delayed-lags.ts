// Counts the lag of this coordinator's groups on topics with delayed delivery, where offsets do not measure it. Each
// scrape asks each leader of such partitions, and sends no request if the groups read no such topic.
import type { GroupCoordinator } from '@odradek/coordinator'
import { CONFIG_RESOURCE_TOPIC, type MetadataImage } from '@odradek/metadata'
import {
  ErrorCode,
  ListOffsetsRequest,
  ListOffsetsResponse,
  ListOffsetsTimestamp,
  readUnreadReport,
  splitUnreadQueries,
  unreadQueryField
} from '@odradek/protocol'
import type { World } from '@odradek/world'
import type { Peers } from '../cluster/broker-peers.ts'
import type { Queues } from '../queue/queues.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

interface Sources {
  readonly world: World
  readonly nodeId: number
  readonly image: MetadataImage
  readonly groups: GroupCoordinator
  readonly replicas: ReplicaManager
  readonly queues: Queues
}

/** Returns NaN for an unknown lag, and undefined where Kafka's formula applies. */
export type CountedLags = (topic: string, partition: number, offset: number) => number | undefined

interface Counted {
  readonly topic: string
  readonly partition: number
  /** By committed offset. */
  readonly lags: Map<number, number | undefined>
}

const TIMEOUT_MS = 2000
const PARTITIONS_AT_ONCE = 64

export async function countDelayedLags(broker: Sources, peers: Peers): Promise<CountedLags> {
  const byTopic = await collectOffsets(broker)
  const all = [...byTopic.values()].flatMap((partitions) => [...(partitions?.values() ?? [])])
  const byLeader = Map.groupBy(all, ({ topic, partition }) => broker.image.partition(topic, partition)?.leader ?? -1)

  await Promise.all(
    Array.from(byLeader, ([leader, own]) =>
      leader === broker.nodeId
        ? countLocally(broker, own)
        : Promise.all(splitUnreadQueries(own).map((part) => askLeader(broker.world, peers.get(leader), part)))
    )
  )
  return (topic, partition, offset) => {
    const partitions = byTopic.get(topic)
    if (partitions === undefined) return undefined
    // An offset that was committed during the scrape has at most the lag of an earlier one.
    const lags = partitions.get(partition)?.lags ?? new Map<number, number>()
    const counted = lags.has(offset) ? offset : Math.max(...lags.keys().filter((earlier) => earlier < offset))
    return lags.has(counted) ? lags.get(counted) : Number.NaN
  }
}

/** A topic without delayed delivery maps to undefined. */
async function collectOffsets({
  groups,
  image,
  world
}: Sources): Promise<Map<string, Map<number, Counted> | undefined>> {
  const pause = world.scheduler.slices('metrics')
  const byTopic = new Map<string, Map<number, Counted> | undefined>()
  for (const committed of groups.committedOffsets()) {
    for (const { topic, partition, offset } of committed) {
      if (!byTopic.has(topic)) {
        const isDelayed = image.configs(CONFIG_RESOURCE_TOPIC, topic).has('odradek.deliver.at.enable')
        byTopic.set(topic, isDelayed ? new Map() : undefined)
      }
      const partitions = byTopic.get(topic)
      if (partitions === undefined) continue

      const counted = partitions.getOrInsertComputed(partition, () => ({ topic, partition, lags: new Map() }))
      counted.lags.set(offset, Number.NaN)
    }
    await pause()
  }
  return byTopic
}

async function countLocally({ replicas, queues: { unread }, world }: Sources, all: readonly Counted[]): Promise<void> {
  const { deadlineMs } = unread
  const pause = world.scheduler.slices('metrics')
  const count = async ({ topic, partition, lags }: Counted): Promise<void> => {
    const replica = replicas.get(topic, partition)
    if (replica === undefined) return
    for (const offset of lags.keys())
      lags.set(offset, (await unread.count(replica, { offset, deadlineMs })) ?? Number.NaN)
  }
  for (let at = 0; at < all.length; at += PARTITIONS_AT_ONCE) {
    await Promise.all(all.slice(at, at + PARTITIONS_AT_ONCE).map(count))
    await pause()
  }
}

async function askLeader(world: World, peer: ReturnType<Peers['get']>, all: readonly Counted[]): Promise<void> {
  const byTopic = Map.groupBy(all, ({ topic }) => topic)
  const topics = Array.from(byTopic, ([name, own]) => ({
    name,
    partitions: own.map(({ partition, lags }) => ({
      partitionIndex: partition,
      timestamp: ListOffsetsTimestamp.LATEST,
      unknownTaggedFields: [
        unreadQueryField({ readers: Array.from(lags.keys(), (offset) => ({ offset })), includeWaits: false })
      ]
    }))
  }))

  const late = new AbortController()
  const timer = world.timers.schedule(TIMEOUT_MS, () => late.abort())
  const response = await peer
    ?.request(ListOffsetsRequest, ListOffsetsResponse, { replicaId: -1, topics }, { signal: late.signal })
    .catch(() => undefined)
  timer.cancel()

  for (const { name, partitions } of response?.topics ?? []) {
    const asked = new Map(byTopic.get(name)?.map(({ partition, lags }) => [partition, lags]))
    for (const result of partitions) {
      const lags = asked.get(result.partitionIndex)
      if (lags === undefined || result.errorCode !== ErrorCode.NONE) continue

      // Apache Kafka and earlier releases send no report.
      const report = readUnreadReport(result)
      for (const [index, offset] of [...lags.keys()].entries())
        lags.set(offset, report && (report.readers.at(index)?.count ?? Number.NaN))
    }
  }
}
