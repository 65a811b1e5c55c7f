// Deletes records only from the topic whose offsets were read. Kafka's DeleteRecords names a topic without its id, so a
// late or repeated request would delete the jobs of a new topic with the same name.
import { ErrorCode } from '@odradek/protocol'
import { deleteRecordsChecked, type RecordsToDelete } from '../admin/offsets.ts'
import { describeTopics } from '../admin/topics.ts'
import { illegalState } from '../errors.ts'
import type { CallOptions } from '../types.ts'
import { hasErrorCode, needing, type QueueContext } from './context.ts'

type DeleteRecords = (deletions: readonly RecordsToDelete[]) => Promise<unknown>

/** Call it before reading the offsets. Resolves to the function that deletes. */
export async function beginTrim(context: QueueContext, topic: string, options: CallOptions): Promise<DeleteRecords> {
  const { cluster } = context
  const idBefore = await needing(context, `Read on the topic ${topic}`, readTopicId(context, topic, options))

  async function requireSameTopic(signal: AbortSignal): Promise<void> {
    const id = await readTopicId(context, topic, { signal }).catch((error) => {
      if (!hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) throw error
    })
    if (id !== idBefore) throw illegalState(`The topic ${topic} was deleted during the trim`)
  }

  return (deletions) => {
    const deleting = deleteRecordsChecked(cluster, deletions, { topicId: idBefore, check: requireSameTopic }, options)
    return needing(context, `Delete on the topic ${topic}`, deleting)
  }
}

async function readTopicId({ cluster }: QueueContext, topic: string, options: CallOptions): Promise<string> {
  const [{ topicId }] = (await describeTopics(cluster, [topic], options)).values()
  return topicId
}
