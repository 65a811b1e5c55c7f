// Detects a reversed flow, which would append replicated records to the topics that they originally came from. The
// evidence is in this flow's source cluster: the earlier flow in the opposite direction stored positions there that
// carry the id of the original topic. Deleting the original topic therefore resolves the finding, but renaming the
// clusters does not.

import { topicPartitionKey } from '@odradek/base'
import { LogReader } from './log-reader.ts'
import { type ClusterPair, resolveClientSettings } from './pair.ts'
import { isOtherTopic, parseTopicId } from './topic-ids.ts'
import { readSourceOffsets, type SourceOffset } from './worker-state.ts'

const OFFSETS_TOPIC = /^mm2-offsets\..*\.internal$/
/** The longest delay for a standby that restarts while its source cluster is unavailable. */
const RESTART_TIMEOUT_MS = 3000

export const reversalAdvice = (source: string): string =>
  `To migrate back, first delete these topics in the target cluster. To copy only new records, set ${source}.consumer.auto.offset.reset=latest.`

/**
 * Returns the affected topics that this flow has not started to replicate. A position in a deleted topic does not
 * count.
 */
export async function findNewlyReversedTopics(pair: ClusterPair, own: readonly SourceOffset[]): Promise<string[]> {
  await using source = pair.admin(pair.sourceKafka)
  const topics = await source.listTopics(own.length > 0 ? { timeoutMs: RESTART_TIMEOUT_MS } : {})
  const current = own.filter(
    ({ topic, stored }) => !isOtherTopic(parseTopicId(stored.topicId), parseTopicId(topics.get(topic)?.topicId))
  )
  const started = new Set(current.map(({ topic }) => topic))
  return (await findReversedTopics(pair, current)).filter((topic) => !started.has(topic))
}

/** Returns the affected topics. `own` are the positions that this flow has stored. */
export async function findReversedTopics(pair: ClusterPair, own: readonly SourceOffset[]): Promise<string[]> {
  if (resolveClientSettings(pair.settings, 'source', 'consumer')['auto.offset.reset']?.trim() === 'latest') return []

  await using target = pair.admin(pair.targetKafka)
  const isSelected = pair.topicFilter()
  const originals = new Map(
    [...(await target.listTopics())].filter(([topic]) => isSelected(topic) && pair.copyName(topic) === topic)
  )
  if (originals.size === 0) return []

  await using source = pair.admin(pair.sourceKafka)
  const sourceTopics = await source.listTopics()
  const reader = new LogReader(pair, pair.sourceKafka, 'read_committed')
  const started = new Set(own.map(({ topic }) => topic))

  const isReversed = async ({ cluster, topic, partition, stored }: SourceOffset): Promise<boolean> => {
    const wasCopiedWithPrefix = sourceTopics.has(`${cluster}.${topic}`)
    if (!originals.has(topic) || !sourceTopics.has(topic) || wasCopiedWithPrefix) return false

    const readOffset = async (spec: 'earliest' | 'latest'): Promise<number> =>
      (await target.listOffsets([{ topic, partition, spec }])).get(topicPartitionKey({ topic, partition }))!.offset
    // Java's positions have no topic id. Until this flow writes to the topic, it counts as the original if its log
    // reaches the position.
    const isOriginal =
      parseTopicId(stored.topicId) === undefined
        ? cluster === pair.target && !started.has(topic) && (await readOffset('latest')) > stored.offset
        : stored.topicId === originals.get(topic)?.topicId
    // Records that have expired in the original cannot be duplicated there.
    return isOriginal && (await readOffset('earliest')) <= stored.offset
  }

  const reversed = new Set<string>()
  const customTopic = (
    pair.settings['source.cluster.offset.storage.topic'] ?? pair.settings['offset.storage.topic']
  )?.trim()
  for (const name of sourceTopics.keys()) {
    if (!OFFSETS_TOPIC.test(name) && name !== customTopic) continue
    for (const position of await readSourceOffsets(reader, name)) {
      if (!reversed.has(position.topic) && (await isReversed(position))) reversed.add(position.topic)
    }
  }
  return [...reversed].sort()
}
