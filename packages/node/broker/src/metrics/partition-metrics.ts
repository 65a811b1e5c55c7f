// Metrics with a line for each partition: the logs of this node, its replicas, and the topic metrics of kafka_exporter.
// Only leaders report values of a whole partition, so that the sums over a cluster are right. One broker reports
// the partitions that have no leader, from the metadata, so that alerts on their replicas keep firing.
import { METADATA_TOPIC } from '@odradek/base'
import { type MetadataImage, type MetadataNode, NO_LEADER } from '@odradek/metadata'
import { type Family, gauge, type Sample } from '../instruments/prometheus-text.ts'
import type { Partition } from '../replica/partition.ts'
import type { ReplicaManager } from '../replica/replica-manager.ts'

type Reader = (partition: Partition, image: MetadataImage) => number
type Readers = readonly (readonly [name: string, read: Reader])[]

/** Replicas that a reassignment is still copying are not missing, so that a move raises no alarm. */
export const isUnderReplicated: Reader = ({ topic, partition, isr, replicas }, image) =>
  Number(isr.length < replicas.length - (image.topic(topic)?.partitions.get(partition)?.addingReplicas.length ?? 0))

/** The logs of a node, with that of the metadata. */
export function* logSizeFamilies(replicas: ReplicaManager, metadata: MetadataNode): Generator<Family> {
  const family = (name: string, ofMetadata: number, read: (partition: Partition) => number): Family => {
    function* samples(): Generator<Sample> {
      yield { labels: { topic: METADATA_TOPIC, partition: '0' }, value: ofMetadata }
      yield* partitionSamples(replicas.partitions(), read)
    }
    return { name: `kafka_log_log_${name}`, type: 'gauge', samples: samples() }
  }
  yield family('size', metadata.log.sizeInBytes, ({ log }) => log.sizeInBytes)
  yield family('numlogsegments', metadata.log.segmentCount, ({ log }) => log.state.segments.length)
  yield family('logstartoffset', metadata.log.logStartOffset, ({ log }) => log.logStartOffset)
  yield family('logendoffset', metadata.logEndOffset, ({ log }) => log.logEndOffset)
  const limited = Iterator.from(replicas.partitions()).filter(({ log }) => log.config.retentionBytes > 0)
  const samples = partitionSamples(limited, ({ log }) =>
    Math.floor((100 * log.sizeInBytes) / log.config.retentionBytes)
  )
  yield { name: 'kafka_log_log_retentionsizein_percent', type: 'gauge', samples }
}

/** Followers report 0, as in Apache Kafka. */
const REPLICAS: Readers = [
  ['replicascount', ({ replicas }) => replicas.length],
  ['insyncreplicascount', ({ isr }) => isr.length],
  ['underreplicated', isUnderReplicated],
  ['underminisr', ({ isUnderMinIsr }) => Number(isUnderMinIsr)],
  ['atminisr', ({ isr, effectiveMinIsr }) => Number(isr.length === effectiveMinIsr)],
  ['laststableoffsetlag', ({ log }) => log.highWatermark - log.lastStableOffset]
]

/** What both a leader and the metadata know about a partition. */
interface Assignment {
  readonly topic: string
  readonly partition: number
  readonly leaderId: number
  readonly replicas: readonly number[]
  readonly isr: readonly number[]
}

/** As in kafka_exporter, a partition without a leader has none of these. */
const OF_LEADER: Readers = [
  ['current_offset', ({ highWatermark }) => highWatermark],
  ['oldest_offset', ({ log }) => log.logStartOffset],
  ['leader', ({ leaderId }) => leaderId]
]

const OF_ASSIGNMENT: Readonly<Record<string, (assignment: Assignment) => number>> = {
  replicas: ({ replicas }) => replicas.length,
  in_sync_replica: ({ isr }) => isr.length,
  under_replicated_partition: ({ isr, replicas }) => Number(isr.length < replicas.length),
  leader_is_preferred: ({ leaderId, replicas }) => Number(leaderId === replicas[0])
}

export function* partitionFamilies(
  replicas: ReplicaManager,
  image: MetadataImage,
  isClusterReporter: boolean
): Generator<Family> {
  const families = (
    prefix: string,
    readers: Readers,
    samples: (read: (partition: Partition) => number) => Iterable<Sample>
  ): Family[] =>
    readers.map(([name, read]) => ({
      name: `${prefix}_${name}`,
      type: 'gauge',
      samples: samples((partition) => read(partition, image))
    }))
  yield* families('kafka_cluster_partition', REPLICAS, (read) =>
    partitionSamples(replicas.partitions(), (partition) => (partition.isLeader ? read(partition) : 0))
  )
  yield* families('kafka_topic_partition', OF_LEADER, (read) => partitionSamples(led(replicas), read))

  const leaderless = isClusterReporter ? [...leaderlessAssignments(image)] : []
  function* reported(): Generator<Assignment> {
    yield* led(replicas)
    // A scrape takes several turns, during which this broker can become the leader.
    yield* leaderless.values().filter(({ topic, partition }) => !replicas.get(topic, partition)?.isLeader)
  }
  for (const [name, read] of Object.entries(OF_ASSIGNMENT))
    yield { name: `kafka_topic_partition_${name}`, type: 'gauge', samples: partitionSamples(reported(), read) }
  // Dashboards use this metric to list the clusters.
  yield gauge('kafka_exporter_build_info', 1)
  yield { name: 'kafka_topic_partitions', type: 'gauge', samples: partitionCounts(reported(), image) }
}

function* led(replicas: ReplicaManager): Generator<Partition> {
  for (const partition of replicas.partitions()) {
    if (partition.isLeader) yield partition
  }
}

/** Visits only the topics that have such a partition. */
function* leaderlessAssignments(image: MetadataImage): Generator<Assignment> {
  for (const id of image.leaderlessTopics.keys()) {
    const topic = image.topicById(id)
    if (topic === undefined) continue
    for (const [partition, { leader, replicas, isr }] of topic.partitions.entries()) {
      if (leader === NO_LEADER) yield { topic: topic.name, partition, leaderId: leader, replicas, isr }
    }
  }
}

function* partitionSamples<T extends Assignment>(
  partitions: Iterable<T>,
  read: (partition: T) => number
): Generator<Sample> {
  for (const partition of partitions) {
    yield { labels: { topic: partition.topic, partition: String(partition.partition) }, value: read(partition) }
  }
}

/** The broker that reports a topic's first partition also reports its number of partitions. */
function* partitionCounts(reported: Iterable<Assignment>, image: MetadataImage): Generator<Sample> {
  for (const { topic, partition } of reported) {
    if (partition === 0) yield { labels: { topic }, value: image.topic(topic)?.partitions.size ?? 0 }
  }
}
