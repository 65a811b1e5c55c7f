// Appends pending jobs after the restored records, where copying their original records is not enough. The appended
// batches depend only on the plan, so a second run writes the same offsets.

import { findJobsTopic, SET_ASIDE_STATE_HEADER, type Uuid } from '@odradek/base'
import {
  decodeRecords,
  ExtensionValue,
  encodeBatch,
  JobLabel,
  type KafkaRecord,
  RecordBatch,
  readJobPriority
} from '@odradek/protocol'
import { countRetries, readRetryState } from '@odradek/queue/internal'
import { coversTopic } from '../../catalog/coverage.ts'
import type { Job } from '../../job.ts'
import { appendBatches, type LogName } from '../../leaders.ts'
import { leftOutTopics } from '../plan/history.ts'
import type { PlannedTopic } from '../plan/plan.ts'
import { ANY_SIZE, type JobRecord, type Selection } from '../plan/selection.ts'
import { readPendingDelays } from '../read/delayed-records.ts'
import { encodeControlKey, encodeHeldValue, encodeRunningIds, HELD, readHeldBatch } from '../read/held-layout.ts'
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
  const { pending, ids, cancelled } = await readPendingDelays(readPieces(job.archive, log.pieces), at.selection, asOfMs)
  const hasIds = ids.size + jobs.withIds.length + jobs.running.size > 0
  if (pending.size === 0 && !hasIds) return log.endOffset

  const unwritten = new Set(pending.values())
  const first = hasIds ? encodeIds(at.selection, asOfMs, cancelled) : []
  return await appendAgain(job, { ...at, first }, (record) => {
    const groupHash = pending.get(record.offset) ?? ''
    if (record.value === null || !unwritten.delete(groupHash)) return undefined

    const held = readHeldBatch(record.value)
    const records = decodeRecords(held, ANY_SIZE).filter(
      (each) =>
        countRetries(readRetryState(each.headers)) > (jobs.supersededAttempts.get(heldJobId(groupHash, each)) ?? -1)
    )
    if (records.length === 0) return undefined

    const bytes = records.length === held.count ? held.bytes() : encodeBatch({ records, compression: held.compression })
    const dueMs = ids.get(record.offset)?.dueMs ?? Number(record.value.readBigInt64BE(HELD.dueMs))
    return { ...record, value: encodeHeldValue(dueMs, bytes) }
  })
}

/**
 * A list of the running ids, and then the recovered jobs with ids. The list makes pending jobs wait for the running
 * ones, and stops a leader of a release without ids.
 */
function encodeIds({ log, jobs }: Selection, timestamp: number, cancelled: ReadonlySet<number>): RecordBatch[] {
  const running = new Map(jobs.running)
  const encode = (baseOffset: number, record: JobRecord, { isControl }: { isControl: boolean }) =>
    new RecordBatch(encodeBatch({ baseOffset, records: [record], isControl }), 0)

  const recovered = jobs.withIds.map(({ id, record, dueMs }, index) => {
    const offset = log.endOffset + 1 + index
    if (dueMs === undefined) {
      running.set(id, offset)
      return encode(offset, record, { isControl: false })
    }

    const key = encodeControlKey(ExtensionValue.HELD_RECORDS)
    const value = encodeHeldValue(dueMs, encodeBatch({ records: [record] }))
    const headers = [{ key: JobLabel.ID as string, value: Buffer.from(id) }]
    const priority = readJobPriority(record.headers)
    if (priority) headers.push({ key: JobLabel.PRIORITY, value: Buffer.from(String(priority)) })
    return encode(offset, { key, value, headers, timestamp }, { isControl: true })
  })

  const list = { key: encodeControlKey(ExtensionValue.WAITING_LIST), value: encodeRunningIds(running) }
  const label = { running: [...jobs.running.values()].filter((offset) => cancelled.has(offset)), callIds: [] }
  const headers =
    label.running.length === 0 ? [] : [{ key: JobLabel.CANCELLED, value: Buffer.from(JSON.stringify(label)) }]
  return [encode(log.endOffset, { ...list, headers, timestamp }, { isControl: true }), ...recovered]
}

async function appendAgain(
  { archive, cluster }: Job,
  { first = [], ...at }: LogName & { selection: Selection; first?: RecordBatch[] },
  rewrite: (record: KafkaRecord) => KafkaRecord | undefined
): Promise<number> {
  const { pieces, endOffset } = at.selection.log
  let baseOffset = endOffset + first.length
  const encode = (batch: RecordBatch): RecordBatch[] =>
    decodeRecords(batch)
      .flatMap((record) => rewrite(record) ?? [])
      .map(({ key, value, timestamp, headers }) => {
        const { compression, isControl } = batch
        const records = [{ key, value, timestamp, headers }]
        return new RecordBatch(encodeBatch({ baseOffset: baseOffset++, records, compression, isControl }), 0)
      })

  async function* read(): AsyncGenerator<RecordBatch[]> {
    yield first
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
