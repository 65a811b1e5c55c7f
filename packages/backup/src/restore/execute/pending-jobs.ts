// Appends pending jobs after the restored records, where copying their original records is not enough. The appended
// batches depend only on the plan, so a second run writes the same offsets.
import { hash } from 'node:crypto'
import { findJobsTopic, SET_ASIDE_STATE_HEADER, type Uuid } from '@odradek/base'
import { decodeRecords, ExtensionValue, encodeBatch, type KafkaRecord, RecordBatch } from '@odradek/protocol'
import { coversTopic } from '../../catalog/coverage.ts'
import type { Job } from '../../job.ts'
import { appendBatches, type LogName } from '../../leaders.ts'
import { leftOutTopics } from '../plan/history.ts'
import type { PlannedTopic } from '../plan/plan.ts'
import type { Selection } from '../plan/selection.ts'
import { isObsolete, type JobState, readParkedJobs } from '../read/parked-jobs.ts'
import { readPieces } from '../read/pieces.ts'
import { restorePartition } from './partition.ts'

/** Byte positions in the values of delivery control records (broker/src/delivery/delivery-records.ts). */
const HELD = { nextCrc: 2, dueMs: 10, producerId: 18, records: 26 }
const DELIVERED_OFFSETS = 10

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

/**
 * Before a broker deletes the start of a log, it moves the delayed records to the end. If no backup has the deleted
 * range, the only copy of such a record may therefore be after the requested time.
 */
export async function rewriteDelayedRecords(job: Job, at: LogName & { selection: Selection }, asOfMs: number) {
  const { selection } = at
  const pending = new Map<number, string>()
  let linked: number[] = []

  const replay = (batch: RecordBatch): void => {
    // A new delayed record is restored only if the batch after it is restored.
    const isKept = batch.baseOffset < selection.keptBelow(batch)
    for (const offset of isKept ? [] : linked) pending.delete(offset)
    linked = []

    for (const { offset, key, value } of batch.isControl ? decodeRecords(batch) : []) {
      const type = key?.readInt16BE(2)
      if (value !== null && type === ExtensionValue.DELIVERED_RECORDS && isKept) {
        for (let at = DELIVERED_OFFSETS; at < value.length; at += 8) pending.delete(Number(value.readBigInt64BE(at)))
      } else if (value !== null && type === ExtensionValue.HELD_RECORDS) {
        const isMoved = value.readBigInt64BE(HELD.nextCrc) === -1n
        const existed = isKept || (isMoved && new RecordBatch(value, HELD.records).maxTimestamp <= asOfMs)
        if (existed) pending.set(offset, hash('sha256', value.subarray(HELD.records)))
        if (!isMoved) linked.push(offset)
      }
    }
  }
  for await (const batches of readPieces(job.archive, selection.log.pieces)) batches.forEach(replay)
  if (pending.size === 0) return

  const unwritten = new Set(pending.values())
  await appendAgain(job, at, (record) => {
    if (record.value === null || !unwritten.delete(pending.get(record.offset) ?? '')) return undefined
    const value = Buffer.from(record.value)
      .fill(0xff, HELD.nextCrc, HELD.dueMs)
      .fill(0xff, HELD.producerId, HELD.records)
    return { ...record, value }
  })
}

async function appendAgain(
  { archive, cluster }: Job,
  at: LogName & { selection: Selection },
  rewrite: (record: KafkaRecord) => KafkaRecord | undefined
): Promise<void> {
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
}
