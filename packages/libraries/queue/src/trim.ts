// Deletes records only from the same topic whose offsets were read. Kafka's DeleteRecords identifies a topic by name,
// so a delayed or retried request could otherwise delete the jobs of a recreated topic.
import type { CallOptions, PartitionBacklog, RecordsToDelete } from '@odradek/client'
import { deleteRecordsChecked, describeTopics } from '@odradek/client/internal'
import { explainDenial, type QueueContext } from './context.ts'

type DeleteRecords = (deletions: readonly RecordsToDelete[]) => Promise<unknown>

/**
 * A trim makes the broker copy the delayed jobs in the deleted range to the end of the log. It is worthwhile if it frees
 * at least as many bytes as it copies. The copies alone never satisfy that, so an idle queue is not rewritten repeatedly.
 */
export function shouldTrim(backlog: PartitionBacklog): boolean {
  const { logStartOffset, startOffset, bytesToMove = 0, bytesBeforeStart = 0 } = backlog
  return startOffset > logStartOffset && bytesBeforeStart - bytesToMove >= bytesToMove
}

/** Call it before reading the offsets. Resolves to the function that deletes. */
export async function beginTrim(context: QueueContext, topic: string, options: CallOptions): Promise<DeleteRecords> {
  const { cluster } = context
  const described = await explainDenial(
    context,
    `Read on the topic ${topic}`,
    describeTopics(cluster, [topic], options)
  )
  const [{ topicId }] = described.values()

  return (deletions) => {
    const deleting = deleteRecordsChecked(context.trimCluster, deletions, topicId, { ...options, cancelDelayed: false })
    return explainDenial(context, `Delete on the topic ${topic}`, deleting)
  }
}
