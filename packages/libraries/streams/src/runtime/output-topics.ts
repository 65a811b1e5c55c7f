// The topics that an application writes to and declares: each `topic()` with a config, and its dead letter topic.
import type { Admin, Topic } from '@odradek/client'
import { DECLARE, deadLetterTopic, missingTopicError, rawTopic } from '@odradek/client/internal'
import type { TopologyBuilder } from '../topology/topology-builder.ts'
import type { ReadOptions } from './options.ts'

/** An application starts without a controller. Its declarations then apply later. */
const DECLARING_MS = 2000

/** Returns the targets for the producer by name, so that it creates a topic as declared whenever that is missing. */
export function listDeclaredOutputs(topology: TopologyBuilder, { settings }: ReadOptions): Map<string, Topic> {
  const outputs = new Map<string, Topic>()
  for (const node of topology.groups().flatMap(({ nodes }) => nodes)) {
    if (node.kind !== 'sink' || typeof node.topic !== 'string') continue
    if (Object.keys(node.topicConfig ?? {}).length > 0) outputs.set(node.topic, rawTopic(node.topic, node.topicConfig))
  }

  const deadLetters = settings['errors.dead.letter.queue.topic.name']
  if (deadLetters !== '') outputs.set(deadLetters, deadLetterTopic(outputs.get(deadLetters) ?? deadLetters))
  return outputs
}

/**
 * Rejects if a missing output cannot be created, so that no record is skipped for that reason. A dead letter topic is
 * created only by its first record. `counts` has the partition count of each existing topic.
 */
export async function prepareOutputs(
  admin: Admin,
  outputs: Iterable<Topic>,
  counts: ReadonlyMap<string, number>
): Promise<void> {
  const preparing = Array.from(outputs, async (topic) => {
    const partitionCount = counts.get(topic.name)
    if (partitionCount !== undefined) return admin[DECLARE](topic, { partitionCount, timeoutMs: DECLARING_MS })
    if (Object.keys(topic.config).length === 0) return

    const [error] = (await admin.createTopics([topic], { ifNotExists: true }).outcomes()).errors.values()
    if (error !== undefined) throw missingTopicError(topic.name, error)
  })
  await Promise.all(preparing)
}
