// State is only correct together with the offsets of the input that it contains. Odradek's brokers keep those offsets
// as long as the state, but Apache Kafka expires them. An application that finds state without offsets refuses to run,
// unless its input has no record that the state can contain, as with a new or recreated topic.
import { shellWord } from '@odradek/base'
import { type CallOptions, KafkaError, type TopicPartition } from '@odradek/client'
import { ErrorCode } from '@odradek/protocol'
import { readGroups } from '../assignment/topics-plan.ts'
import { failOnInvalidTimestamp } from '../dsl/repartition.ts'
import { qualifiedTopicName, sourceFor } from '../processor/task.ts'
import type { TaskId } from '../processor/task-id.ts'
import type { TaskChangelog } from '../restore/task-changelog.ts'
import { type ExpiryHost, hasRecentRecord, hasRecordSince } from '../retention/expired-state.ts'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import { type ClusterHost, ClusterState } from './cluster-state.ts'
import { describeTopologyState } from './describe-state.ts'

/**
 * With at_least_once, a crash before the first commit also leaves state without offsets, but that state is recent. A
 * thread commits its start offset before it processes older records.
 */
export const RECENT_MS = 86_400_000

const CAUSE = 'Apache Kafka deletes the offsets of a stopped application after offsets.retention.minutes'
const RECREATED =
  'Deleting a topic also deletes its offsets: if an input was recreated and has only new records, use --to start for it'
const REBUILD = 'To rebuild the state from the retained input, run kafka-streams-application-reset'

type Host = ExpiryHost & { readonly topology: TopologyBuilder }

/**
 * Checks the whole application before any task starts, because a task without state would already write its input to
 * the repartition topics again. `counts` has the partition counts of all topics.
 */
export async function requireCommittedOffsets(
  host: ClusterHost & Host,
  counts: ReadonlyMap<string, number>
): Promise<void> {
  const { admin, options, topology } = host
  const cluster = new ClusterState(host)
  const { applicationId } = cluster
  const hasOffsets = async (): Promise<boolean> => {
    const [{ offsets }] = (await admin.listConsumerGroupOffsets([applicationId])).values()
    return offsets.size > 0
  }
  if (topology.stores.size === 0) return
  if (await hasOffsets()) return

  const { stores, repartitions } = describeTopologyState(topology, options)
  const names = new Set(stores.map(({ changelog }) => changelog))
  const changelogs = [...cluster.withinApplication(counts)].filter(([name]) => names.has(name))
  const { isRunning, empty } = await cluster.readActivity(new Map(changelogs))
  const written = changelogs.filter(([name]) => !empty.has(name))
  // Another instance may have made its first commit in the meantime.
  if (isRunning || written.length === 0 || (await hasOffsets())) return

  const listPartitions = (topic: string): TopicPartition[] =>
    Array.from({ length: counts.get(topic) ?? 0 }, (_, partition) => ({ topic, partition }))
  const partitions = written.flatMap(([name]) => listPartitions(cluster.fullName(name)))
  const isExactlyOnce = options.settings['processing.guarantee'] === 'exactly_once_v2'
  if (!isExactlyOnce && (await hasRecentRecord(host, partitions, RECENT_MS, {}))) return

  const sources = readGroups(topology, applicationId, [...counts.keys()]).flatMap((group) => [...group.sources])
  if (!(await mayContainInput(host, { changelogs: partitions, inputs: sources.flatMap(listPartitions) }, {}))) return
  throw refusal(
    applicationId,
    `The application ${applicationId} has state in ${written.map(([name]) => name).join(', ')}`,
    repartitions.map(({ name }) => cluster.fullName(name))
  )
}

interface RestoredTask {
  readonly id: TaskId
  readonly partitions: readonly TopicPartition[]
  readonly changelogs: readonly TaskChangelog[]
}

/** Call it for a restored task that has no committed offsets. */
export async function checkTaskWithoutOffsets(
  host: Host,
  { id, partitions, changelogs }: RestoredTask,
  options: CallOptions
): Promise<void> {
  const { settings } = host.options
  const written = changelogs.filter(({ isSource, position }) => !isSource && position > 0)
  if (written.length === 0 || (await hasRecentRecord(host, written, RECENT_MS, options))) return
  if (!(await mayContainInput(host, { changelogs: written, inputs: partitions }, options))) return

  const subject = `Task ${id} has state in ${written.map(({ store }) => store.name).join(', ')}`
  const topics = partitions.map(({ topic }) => topic)
  throw refusal(settings['application.id'], subject, topics)
}

/**
 * A changelog record has the timestamp of the input that caused it, so state contains no input that is later than all its
 * records. A custom timestamp extractor breaks that link.
 */
async function mayContainInput(
  host: Host,
  { changelogs, inputs }: Record<'changelogs' | 'inputs', readonly TopicPartition[]>,
  options: CallOptions
): Promise<boolean> {
  const { topology, admin } = host
  const { settings, timestampExtractor = failOnInvalidTimestamp } = host.options
  const queries = inputs.map(({ topic, partition }) => ({ topic, partition, spec: { timestamp: 0 } }))
  const firstRecords = [...(await admin.listOffsets(queries, options)).values()].filter(({ offset }) => offset >= 0)
  if (firstRecords.length === 0) return false

  const sources = [...topology.nodes.values()].filter((node) => node.kind === 'source')
  const qualify = (name: string) => qualifiedTopicName(topology, settings['application.id'], name)
  const hasExtractor = ({ topic }: TopicPartition): boolean =>
    (sourceFor(sources, topic, qualify)?.timestampExtractor ?? timestampExtractor) !== failOnInvalidTimestamp
  if (firstRecords.some(hasExtractor)) return true

  return await hasRecordSince(host, changelogs, Math.min(...firstRecords.map(({ timestamp }) => timestamp)), options)
}

/** `topics` are inputs that the user may not think of, such as repartition topics. */
function refusal(applicationId: string, subject: string, topics: readonly string[]): KafkaError {
  const including = topics.length === 0 ? '' : `, including ${topics.join(', ')},`
  const command = `odradek group reset ${shellWord(applicationId)} -t TOPIC --to @TIME`
  return new KafkaError(ErrorCode.UNKNOWN_SERVER_ERROR, {
    code: 'ILLEGAL_STATE',
    retriable: false,
    message: `${subject}, but no committed offsets, so its input would be applied twice. ${CAUSE}. To keep the state, set the offsets of each input topic${including} to the time of the stop, or earlier if the application had lag: ${command}. ${RECREATED}. ${REBUILD}`,
    reason: 'STATE_WITHOUT_OFFSETS',
    details: { applicationId }
  })
}
