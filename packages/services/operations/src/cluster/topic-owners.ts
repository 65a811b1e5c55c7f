// Connect, Streams, MirrorMaker and registries keep their state in ordinary topics, which can be recognized only by
// name or by a key. This heuristic can be wrong, and such topics are also deleted on purpose, so the console asks for
// confirmation instead of rejecting a change.
import { findJobsTopic, SCHEMAS_TOPIC } from '@odradek/base'
import { KEEP_RECORDS } from '@odradek/queue/internal'
import { readAll } from '../records/read.ts'
import type { Clients } from './clients.ts'
import type { TopicView } from './topics.ts'

const CONNECT = 'the configurations, offsets or status of Kafka Connect'
const NAMES = [
  [/^mm2-.+\.internal$|\.checkpoints\.internal$/, 'the progress of MirrorMaker'],
  [/(^|[-_.])connect[-_.](.+[-_.])?(configs?|offsets?|status(es)?)$/, CONNECT],
  [/.\.set-aside$/, 'the unfinished jobs of workers'],
  [/.-odradek-topology$/, 'the topology description of a Streams application'],
  [/.-changelog$/, 'a state store of a Streams application'],
  [
    /.-(repartition|subscription-(registration|response)(-\d+)?-topic)$/i,
    'unprocessed records of a Streams application'
  ]
] as const
const KEYS = [
  [/^\{.*"keytype":/, 'the state of a schema registry'],
  [/^(session-key$|(connector|commit|target-state|status-(connector|task|topic))-.|task-.+-\d+$)/, CONNECT],
  [/^\["[^"]+",\{/, CONNECT]
] as const
const KEY_BYTES_MAX = 1024

export const contentByName = (topic: string): string | undefined => NAMES.find(([name]) => name.test(topic))?.[1]

/** The partition count and settings that a topic's owner requires. */
export interface OwnerRequirements {
  readonly owner: string
  readonly partitions?: number | undefined
  readonly configs: Readonly<Record<string, string>>
  /** Settings of a new topic that its declaration may override. */
  readonly defaults?: Readonly<Record<string, string>>
  /** The owner is only inferred from a name that an ordinary topic may also have. */
  readonly isGuess?: boolean
}

const COMPACT = { 'cleanup.policy': 'compact' }
/** The names in the examples of Apache Kafka, Strimzi and Confluent. */
const COMMON_CONNECT_TOPICS = /^_*(docker-)?connect-(cluster-)?(configs?|offsets|status)$/

/** `queue` is the queue that owns the topic, which cannot be determined from the name alone. */
export function findOwnerRequirements(
  topic: string,
  { queue }: { readonly queue?: string | undefined }
): OwnerRequirements | undefined {
  if (queue !== undefined) {
    const owner = `the queue ${queue}`
    if (topic === `${queue}.jobs`) return { owner, configs: KEEP_RECORDS }
    return { owner, partitions: 1, configs: { 'cleanup.policy': 'delete' }, defaults: KEEP_RECORDS }
  }
  if (topic === SCHEMAS_TOPIC) return { owner: 'the schema registry', partitions: 1, configs: COMPACT }

  const jobsTopic = findJobsTopic(topic)
  if (jobsTopic !== undefined) return { owner: `a worker of ${jobsTopic}`, partitions: 1, configs: COMPACT }
  if (contentByName(topic) !== CONNECT) return undefined

  const partitions = /configs?$/.test(topic) ? 1 : undefined
  return { owner: 'Kafka Connect', partitions, configs: COMPACT, isGuess: !COMMON_CONNECT_TOPICS.test(topic) }
}

/** Describes the state that another program probably keeps in the topic. Undefined if there is no sign of any. */
export async function likelyContent(
  clients: Clients,
  { name, partitions, configs }: TopicView,
  signal: AbortSignal
): Promise<string | undefined> {
  const byName = contentByName(name)
  const isCompacted = configs.some((one) => one.name === 'cleanup.policy' && one.value === 'compact')
  const filled = partitions.find(({ start, end }) => start !== undefined && end !== undefined && end > start)
  if (byName !== undefined || !isCompacted || filled === undefined) return byName
  try {
    for await (const { key } of readAll(
      clients,
      { topic: name, partition: filled.partition, from: 'oldest' },
      signal
    )) {
      const text = key === null ? '' : Buffer.from(key.subarray(0, KEY_BYTES_MAX)).toString()
      return KEYS.find(([pattern]) => pattern.test(text))?.[1]
    }
  } catch {
    // A user may have permission to change a topic but not to read it.
  }
  return undefined
}
