// Deletes records only from the topic whose offsets were read. Kafka's DeleteRecords names a topic without its id, so a
// late or repeated request would delete the jobs of a new topic with the same name.
import { deleteRecordsChecked, type RecordsToDelete } from '../admin/offsets.ts'
import { describeTopics } from '../admin/topics.ts'
import type { CallOptions } from '../types.ts'
import { needing, type QueueContext } from './context.ts'

type DeleteRecords = (deletions: readonly RecordsToDelete[]) => Promise<unknown>

/** Call it before reading the offsets. Resolves to the function that deletes. */
export async function beginTrim(context: QueueContext, topic: string, options: CallOptions): Promise<DeleteRecords> {
  const { cluster } = context
  const described = await needing(context, `Read on the topic ${topic}`, describeTopics(cluster, [topic], options))
  const [{ topicId }] = described.values()

  return (deletions) => {
    const deleting = deleteRecordsChecked(cluster, deletions, topicId, { ...options, cancelDelayed: false })
    return needing(context, `Delete on the topic ${topic}`, deleting)
  }
}
