// Deletes the dead letters of resolved jobs where the leader does not (broker/src/queue/backlog/failed-cleanups.ts).
// Only the start of a log can be deleted, so to erase a removed job, the dead letters of older jobs that stay failed
// are first copied to the end of their partition. A copy has the job's id, time and position in the list, so an
// interruption changes no job, and the next erasure continues from there.

import { readTopicDurationMs } from '@odradek/base'
import type { ConsumerRecord, Producer } from '@odradek/client'
import { describeConfigs, unlessAborted } from '@odradek/client/internal'
import { ErrorCode, type FailedJobIndex, toMovedHeaders } from '@odradek/protocol'
import { hasErrorCode, type QueueContext } from '../context.ts'
import type { LogRange } from '../progress.ts'
import { beginTrim } from '../trim.ts'
import { repeatIfFenced, withTransactionalId } from './exclusive.ts'
import { indexFailedJobs, readFailedRanges, readLetters } from './failed-log.ts'
import { measureRecord, Pacing } from './pacing.ts'

interface IndexedPartition extends LogRange {
  readonly index: FailedJobIndex
}

/** Makes the dead letters of all resolved jobs unreadable, unless a retention does that. */
export async function eraseResolvedJobs(context: QueueContext, signal: AbortSignal): Promise<void> {
  if (!(await hasRetention(context, signal))) {
    const pacing = new Pacing(context.cluster.world.clock)
    const move = (producer: Producer) => moveOlderFailedJobs(context, { producer, pacing, signal })
    await repeatIfFenced(context, signal, () => withTransactionalId(context, { pacing, signal }, move))
  }
  await trimResolvedJobs(context, signal)
}

/** Deletes what it can without copying. */
export async function trimResolvedJobs(context: QueueContext, signal: AbortSignal): Promise<void> {
  const deleteRecords = await beginTrim(context, context.layout.failedTopic, { signal })
  const partitions = await indexPartitions(context, signal)

  // The first partition has the resolution records, so it comes last: they must outlast their dead letters.
  for (const { topic, partition, logStartOffset, endOffset, index } of partitions.toReversed()) {
    const beforeOffset = index.findFirstNeededOffset(endOffset, listOthers(partitions, partition))
    if (beforeOffset <= logStartOffset) continue

    await deleteRecords([{ topic, partition, beforeOffset }])
    index.forgetBefore(beforeOffset)
  }
}

/** The producer holds the queue's transactional id, so no other call resolves a job between its read and its copy. */
async function moveOlderFailedJobs(
  context: QueueContext,
  { producer, pacing, signal }: { readonly producer: Producer; readonly pacing: Pacing; readonly signal: AbortSignal }
): Promise<void> {
  const partitions = await indexPartitions(context, signal)
  const older = partitions.flatMap(({ partition, index }) =>
    index.listBeforeResolved(listOthers(partitions, partition))
  )
  if (older.length === 0) return

  // This deletes nothing. It fails without the permission, before useless copies are written.
  const [{ topic, partition, logStartOffset }] = partitions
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
}

async function indexPartitions(context: QueueContext, signal: AbortSignal): Promise<IndexedPartition[]> {
  const read = async () => (await readFailedRanges(context, signal)).sort((a, b) => a.partition - b.partition)
  const [first, ...others] = await read()
  // The other ends are read later, so that they include the dead letter of each resolution record in the first range.
  const ranges = others.length === 0 ? [first] : (await read()).with(0, first)

  const partitions: IndexedPartition[] = []
  for (const range of ranges) partitions.push({ ...range, index: await indexFailedJobs(context, [range], { signal }) })
  return partitions
}

function listOthers(partitions: readonly IndexedPartition[], own: number): FailedJobIndex[] {
  return partitions.filter(({ partition }) => partition !== own).map(({ index }) => index)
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
