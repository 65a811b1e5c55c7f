// Reads the failed-jobs topic (its format is in protocol/src/queues/failed-jobs.ts). A first pass indexes the ids, and a second
// one reads only the range with the wanted jobs. Most calls ask the leader instead (selection.ts).

import type { ConsumerRecord } from '@odradek/client'
import { CAUSE_HEADER, readRanges, STACK_HEADER } from '@odradek/client/internal'
import {
  classifyFailedRecord,
  DELIVER_AT_HEADER,
  FailedJobIndex,
  type FailedLetter,
  type JobFilter,
  matchesJobFilter,
  parseFailedJob,
  parseOccurrenceMs,
  RESOLUTION_HEADER,
  readFailedJobName
} from '@odradek/protocol'
import { explainDenial, type QueueContext } from '../context.ts'
import type { FailedJob, RawJob } from '../jobs.ts'
import { LINEAGE_REPORT_HEADER, type Lineage, parseLineage } from '../lineage.ts'
import { type LogRange, readLogRanges } from '../progress.ts'
import { TRANSACTION_TIMEOUT_MS_MAX } from './pacing.ts'

export interface FailedRecord extends RawJob, Pick<FailedJob<unknown>, 'id' | 'error' | 'attempts' | 'failedAt'> {
  readonly lineage: Lineage | undefined
}

/** A failed job with the position at which its dead letter was first written. */
export interface FailedJobSummary extends Pick<FailedRecord, 'id' | 'error' | 'failedAt'> {
  readonly partition: number
  readonly offset: number
}

export const SCAN_FAILED = Symbol.for('odradek.scanFailed')

/** Outlasts the open transaction of a crashed caller. The timeout of a call usually ends the wait sooner. */
const STALL_MS_MAX = TRANSACTION_TIMEOUT_MS_MAX + 60_000

export function createResolutionRecord(id: string, key: string | null = null) {
  return { partition: 0, key, value: null, headers: { [RESOLUTION_HEADER]: id } }
}

export function readFailedRanges(context: QueueContext, signal: AbortSignal): Promise<LogRange[]> {
  const { failedTopic } = context.layout
  return explainDenial(context, `Read on the topic ${failedTopic}`, readLogRanges(context, failedTopic, { signal }))
}

/** Leaves out the dead letters that do not match the filter. */
export async function indexFailedJobs(
  context: QueueContext,
  ranges: readonly LogRange[],
  { filter, signal }: { readonly filter?: JobFilter | undefined; readonly signal: AbortSignal }
): Promise<FailedJobIndex> {
  const isWanted = (record: ConsumerRecord) =>
    filter === undefined ||
    classifyFailedRecord(record) !== 'letter' ||
    matchesJobFilter(readFailedJobName(record), filter)

  const index = new FailedJobIndex()
  for await (const records of readRecords(context, ranges, signal)) {
    for (const record of records.filter(isWanted)) index.add(record)
  }
  return index
}

type Entries = FailedLetter[]

/** Yields the jobs of index entries, in the same order. Those deleted in the meantime are skipped. */
export async function* readFailedRecords(
  context: QueueContext,
  entries: Entries,
  signal: AbortSignal
): AsyncGenerator<FailedRecord> {
  for await (const letter of readLetters(context, entries, signal)) yield parseFailedRecord(letter)
}

/** Like `readFailedRecords`, but yields the records as they are stored. */
export async function* readLetters(
  context: QueueContext,
  entries: Entries,
  signal: AbortSignal
): AsyncGenerator<ConsumerRecord> {
  const topic = context.layout.failedTopic
  for (const run of splitIntoRuns(entries)) {
    const ids = new Map(run.map(({ offset, id }) => [offset, id]))
    const [{ partition, offset }] = run
    const range = { topic, partition, logStartOffset: offset, endOffset: run[run.length - 1].offset + 1 }

    for await (const records of readRecords(context, [range], signal)) {
      yield* records.filter((record) => ids.has(record.offset) && parseFailedJob(record).id === ids.get(record.offset))
    }
  }
}

/** Each run has ascending offsets of one partition. */
function splitIntoRuns(entries: Entries): Entries[] {
  const runs: Entries[] = []
  for (const [at, entry] of entries.entries()) {
    const continues = at > 0 && entries[at - 1].partition === entry.partition && entries[at - 1].offset < entry.offset
    if (continues) runs[runs.length - 1].push(entry)
    else runs.push([entry])
  }
  return runs
}

/** Yields all dead letters that the topic still has, including those of jobs that were retried or removed. */
export async function* readDeadLetters(context: QueueContext, signal: AbortSignal): AsyncGenerator<FailedRecord> {
  const { failedTopic } = context.layout
  const ranges = await readLogRanges(context, failedTopic, { signal })
  for await (const records of readRecords(context, ranges, signal)) yield* records.map(parseFailedRecord)
}

/** Keeps only the index in memory. */
export async function scanFailedJobs(
  context: QueueContext,
  visit: (job: FailedJobSummary) => void,
  { filter, signal }: { readonly filter: JobFilter | undefined; readonly signal: AbortSignal }
): Promise<void> {
  const ranges = await readFailedRanges(context, signal)
  const index = await indexFailedJobs(context, ranges, { filter, signal })
  for await (const records of readRecords(context, ranges, signal)) {
    for (const record of records) {
      const { id, error, failedAt } = parseFailedRecord(record)
      if (!index.isFailedAt(id, record)) continue
      visit({ id, error, failedAt, partition: record.partition, offset: parseFailedJob(record).firstOffset })
    }
  }
}

/** Yields the committed records of the ranges. It waits for open transactions, which may resolve jobs. */
async function* readRecords(
  context: QueueContext,
  ranges: readonly LogRange[],
  signal: AbortSignal
): AsyncGenerator<ConsumerRecord[]> {
  await using consumer = context.clients.consumer({
    isolationLevel: 'read_committed',
    autoOffsetReset: 'earliest',
    allowAutoCreateTopics: false
  })

  for (const { topic, partition, logStartOffset: start, endOffset: end } of ranges) {
    try {
      yield* readRanges(consumer, [{ topic, partition, start, end }], { signal, timeoutMs: STALL_MS_MAX })
    } catch (error) {
      await explainDenial(context, `Read on the topic ${topic}`, Promise.reject(error))
    }
  }
}

export function readError(readReport: (name: string) => string | undefined) {
  return {
    name: readReport('dlq.error.name') ?? 'Error',
    message: readReport('dlq.error.message') ?? 'The dead letter has no error'
  }
}

export function parseFailedRecord(
  record: Pick<ConsumerRecord, 'partition' | 'offset' | 'timestamp' | 'headers' | 'rawKey' | 'rawValue'>
): FailedRecord {
  const { partition, offset, rawValue: value } = record
  const stored = { partition, offset, value, timestamp: record.timestamp, headers: record.headers }
  const { id, timestamp, headers, readReport } = parseFailedJob(stored)
  const stack = readReport(STACK_HEADER)
  const cause = readReport(CAUSE_HEADER)

  return {
    id,
    key: record.rawKey,
    value,
    headers: headers.filter(({ key }) => key !== DELIVER_AT_HEADER),
    timestamp: parseOccurrenceMs(readReport(LINEAGE_REPORT_HEADER)) ?? timestamp,
    lineage: parseLineage(readReport(LINEAGE_REPORT_HEADER), timestamp),
    error: {
      ...readError(readReport),
      ...(stack !== undefined && { stack }),
      ...(cause !== undefined && { cause })
    },
    attempts: Number(readReport('dlq.attempts') ?? 1),
    failedAt: record.timestamp
  }
}
