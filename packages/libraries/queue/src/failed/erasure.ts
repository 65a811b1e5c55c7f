// Erases removed jobs. Only the start of a log can be deleted, so the dead letters of older jobs that stay failed are
// first copied to its end. A copy has the job's id, time and position in the list, so an interrupted call changes nothing.

import { readTopicDurationMs } from '@odradek/base'
import type { ConsumerRecord, Producer } from '@odradek/client'
import { describeConfigs, unlessAborted } from '@odradek/client/internal'
import { ErrorCode, type FailedJobIndex, toMovedHeaders } from '@odradek/protocol'
import { hasErrorCode, type QueueContext } from '../context.ts'
import type { LogRange } from '../progress.ts'
import { beginTrim } from '../trim.ts'
import { readLetters } from './failed-log.ts'
import { measureRecord, type Pacing } from './pacing.ts'

export interface Move {
  /** Holds the queue's transactional id since before `index` was read, so no other call has resolved these jobs. */
  readonly producer: Producer
  readonly pacing: Pacing
  readonly ranges: readonly LogRange[]
  readonly index: FailedJobIndex
  /** The jobs that were removed after `index` was read. */
  readonly removed: ReadonlySet<string>
  readonly signal: AbortSignal
}

/** Resolves to true if it has moved any. */
export async function moveOlderFailedJobs(context: QueueContext, move: Move): Promise<boolean> {
  const { producer, pacing, ranges, index, removed, signal } = move
  const [{ topic, partition, logStartOffset }] = ranges
  const older = index.listBeforeResolved(removed)
  if (older.length === 0 || ranges.length > 1 || (await hasRetention(context, signal))) return false

  // This deletes nothing. It fails without the permission, before useless copies are written.
  const deleteRecords = await beginTrim(context, topic, { signal })
  await deleteRecords([{ topic, partition, beforeOffset: logStartOffset }])

  const measure = (letter: ConsumerRecord) => measureRecord(toCopy(letter))
  for await (const chunk of pacing.inChunks(readLetters(context, older, signal), measure)) {
    const copies = chunk.map(toCopy)
    await pacing.time(async () => {
      const committing = producer.transaction((tx) => tx.sendBatch(topic, copies, { signal }), { signal })
      await unlessAborted(committing, signal)
    })
  }
  return true
}

function toCopy(letter: ConsumerRecord) {
  const { partition, timestamp, rawKey, rawValue } = letter
  return { partition, timestamp, key: rawKey, value: rawValue, headers: toMovedHeaders(letter) }
}

/** A retention erases the removed jobs too. Copies would outlive it, because a segment expires with its newest record. */
async function hasRetention({ cluster, layout }: QueueContext, signal: AbortSignal): Promise<boolean> {
  try {
    const resource = { type: 'TOPIC', name: layout.failedTopic } as const
    const [{ entries }] = (await describeConfigs(cluster, [resource], { names: ['retention.ms'], signal })).values()
    return readTopicDurationMs(entries.get('retention.ms')?.value, Infinity) < Infinity
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.TOPIC_AUTHORIZATION_FAILED)) return false
    throw error
  }
}
