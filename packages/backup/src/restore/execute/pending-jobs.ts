// Appends pending jobs after the restored records, where copying their original records is not enough. The appended
// batches depend only on the plan, so a second run writes the same offsets.

import { findJobsTopic, SET_ASIDE_STATE_HEADER, type Uuid } from '@odradek/base'
import { readRetryState } from '@odradek/client/admin'
import { decodeRecords, encodeBatch, type KafkaRecord, RecordBatch } from '@odradek/protocol'
import { coversTopic } from '../../catalog/coverage.ts'
import type { Job } from '../../job.ts'
import { appendBatches, type LogName } from '../../leaders.ts'
import { leftOutTopics } from '../plan/history.ts'
import type { PlannedTopic } from '../plan/plan.ts'
import { ANY_SIZE, type Selection } from '../plan/selection.ts'
import { HELD, readPendingDelays } from '../read/delayed-records.ts'
import { heldJobId } from '../read/job-forms.ts'
import { isObsolete, type JobState, readParkedJobs } from '../read/parked-jobs.ts'
import { readPieces } from '../read/pieces.ts'
import { restorePartition } from './partition.ts'

/**
 * A parked job stores the ids of the jobs topic and of the parking topic, and workers discard the job if only the jobs
 * topic's id differs. A restore changes both ids, so it writes each job again with the new ids.
 */
export async function rewriteParkedJobs(job: Job, topics: readonly PlannedTopic[], newIds: ReadonlyMap<string, Uuid>) {
  for (const { name, source, selections } of topics) {
    const jobsName = findJobsTopic(name)
    if (jobsName === undefined || name !== source.topic.name) continue

    const { manifest } = source
    const asideTopicId = newIds.get(name)!
    const jobsTopic = topics.find((topic) => topic.name === jobsName)
    const saved =
      jobsTopic?.source.topic ?? [...manifest.topics, ...leftOutTopics(manifest)].find((each) => each.name === jobsName)
    const ids = { parked: source.topic.topicId, jobs: saved?.topicId }
    const isIdKnown = ids.jobs !== undefined || coversTopic(manifest, jobsName)

    const renew = (state: JobState): JobState | undefined => {
      if (isIdKnown && isObsolete(state, ids)) return { ...state, asideTopicId }
      // A partial restore may end before the job's offset. A new job would reuse it, and a worker would confuse the
      // two.
      const hasOffset = state.offset < (jobsTopic?.selections[state.partition]?.log.endOffset ?? 0)
      return hasOffset ? { ...state, asideTopicId, topicId: newIds.get(jobsName)! } : undefined
    }

    const [selection] = selections
    const chunks = readPieces(job.archive, selection.log.pieces)
    const jobs = await readParkedJobs(chunks, ({ offset }, batch) => offset < selection.keptBelow(batch))
    await appendAgain(job, { topic: name, partition: 0, topicId: asideTopicId, selection }, (record) => {
      const old = jobs.get(record.offset)
      const state = old && renew(old)
      const header = state && { key: SET_ASIDE_STATE_HEADER, value: Buffer.from(JSON.stringify(state)) }
      return header && { ...record, headers: record.headers.with(0, header) }
    })
  }
}

/** Writes the delayed records that were pending at the requested time, and returns the new end offset. */
export async function rewriteDelayedRecords(job: Job, at: LogName & { selection: Selection }, asOfMs: number) {
  const { log, jobs } = at.selection
  const pending = await readPendingDelays(readPieces(job.archive, log.pieces), at.selection, asOfMs)
  if (pending.size === 0) return log.endOffset

  const unwritten = new Set(pending.values())
  return await appendAgain(job, at, (record) => {
    const groupHash = pending.get(record.offset) ?? ''
    if (record.value === null || !unwritten.delete(groupHash)) return undefined

    const held = new RecordBatch(record.value, HELD.records)
    const records = decodeRecords(held, ANY_SIZE).filter(
      (each) =>
        (readRetryState(each.headers)?.attempts ?? 0) > (jobs.supersededAttempts.get(heldJobId(groupHash, each)) ?? -1)
    )
    if (records.length === 0) return undefined

    const bytes = records.length === held.count ? held.bytes() : encodeBatch({ records, compression: held.compression })
    const value = Buffer.concat([record.value.subarray(0, HELD.records), bytes])
      .fill(0xff, HELD.nextCrc, HELD.dueMs)
      .fill(0xff, HELD.producerId, HELD.records)
    return { ...record, value }
  })
}

async function appendAgain(
  { archive, cluster }: Job,
  at: LogName & { selection: Selection },
  rewrite: (record: KafkaRecord) => KafkaRecord | undefined
): Promise<number> {
  const { pieces, endOffset } = at.selection.log
  let baseOffset = endOffset
  const encode = (batch: RecordBatch): RecordBatch[] =>
    decodeRecords(batch)
      .flatMap((record) => rewrite(record) ?? [])
      .map(({ key, value, timestamp, headers }) => {
        const { compression, isControl } = batch
        const records = [{ key, value, timestamp, headers }]
        return new RecordBatch(encodeBatch({ baseOffset: baseOffset++, records, compression, isControl }), 0)
      })

  async function* read(): AsyncGenerator<RecordBatch[]> {
    for await (const batches of readPieces(archive, pieces)) yield batches.flatMap(encode)
  }
  const append = (records: Buffer) => appendBatches(cluster, at, records)
  await restorePartition({
    chunks: read(),
    selection: { keptBelow: () => Infinity },
    fromOffset: endOffset,
    endOffset,
    append
  })
  return baseOffset
}
