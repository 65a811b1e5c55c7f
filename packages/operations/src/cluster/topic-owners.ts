// Connect, Streams, MirrorMaker and registries keep their state in ordinary topics, which only a name or a key gives
// away. A guess may be wrong, and such topics are deleted on purpose too, so the pages ask and do not refuse.
import { readAll } from '../records/read.ts'
import type { Clients } from './clients.ts'
import type { TopicView } from './topics.ts'

const CONNECT = 'the configurations, offsets or status of Kafka Connect'
const NAMES = [
  [/^mm2-.+\.internal$|\.checkpoints\.internal$/, 'the progress of MirrorMaker'],
  [/(^|[-_.])connect[-_.](.+[-_.])?(configs?|offsets?|status(es)?)$/, CONNECT],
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

/** What the topic probably holds for another program; undefined if nothing points to one. */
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
    // A user may be allowed to change a topic and not to read it.
  }
  return undefined
}
