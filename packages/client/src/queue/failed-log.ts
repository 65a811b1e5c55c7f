// Reads the topic of failed jobs. It has two kinds of record:
//
// - A dead letter is the copy of a failed job. A job has several if a worker died before it acknowledged the original.
// - A mark says that the job with an id is resolved: retried, removed, or finished by another worker after all.
//
// A job is failed while it has a dead letter and no mark. Only ids are held in memory, so jobs take a second pass.
import { DELIVER_AT_HEADER } from '@odradek/protocol'
import type { ConsumerRecord } from '../consumer/record.ts'
import { needing, type QueueContext } from './context.ts'
import { type FailedJob, jobId, type RawJob } from './jobs.ts'
import { type LogRange, readLogRanges } from './progress.ts'

export interface Letter extends RawJob, Pick<FailedJob<unknown>, 'id' | 'error' | 'attempts' | 'failedAt'> {}

export interface FailedIndex {
  readonly ranges: readonly LogRange[]
  /** The failed jobs, the oldest first. */
  readonly ids: ReadonlySet<string>
  /** In a topic with one partition, deleting the records before this offset changes no job's state. */
  readonly firstNeededOffset: number
}

const MARK_HEADER = 'queue.resolved'
/** The first of the headers that a worker appends to the job's own. */
const FIRST_REPORT_HEADER = 'dlq.original.topic'
/** Polls are short, because one that passes only the marker of a transaction returns at its time limit. */
const POLL_MS = 20

export function createMark(id: string) {
  return { partition: 0, value: null, headers: { [MARK_HEADER]: id } }
}

export async function indexFailedJobs(context: QueueContext, signal: AbortSignal): Promise<FailedIndex> {
  const { failedTopic } = context.layout
  const reading = readLogRanges(context, failedTopic, { signal })
  const ranges = await needing(context, `Read on the topic ${failedTopic}`, reading)

  const letterOffsets = new Map<string, number>()
  const markOffsets = new Map<string, number>()
  for await (const record of readRecords(context, ranges, signal)) {
    const markedId = readMark(record)
    if (markedId === undefined) letterOffsets.set(readLetter(record).id, record.offset)
    else markOffsets.set(markedId, record.offset)
  }

  const ids = new Set<string>()
  let firstNeededOffset = ranges[0].endOffset
  for (const [id, offset] of letterOffsets) {
    if (markOffsets.has(id)) continue
    ids.add(id)
    firstNeededOffset = Math.min(firstNeededOffset, offset)
  }

  // A mark stays as long as a later dead letter of its job does, or the job would count as failed again.
  for (const [id, offset] of [...markOffsets].sort(([, a], [, b]) => b - a)) {
    const isLetterKept = (letterOffsets.get(id) ?? -1) >= firstNeededOffset
    if (isLetterKept) firstNeededOffset = Math.min(firstNeededOffset, offset)
  }
  return { ranges, ids, firstNeededOffset }
}

/** Yields one dead letter for each of the ids. */
export async function* readLetters(
  context: QueueContext,
  { ranges, ids }: { readonly ranges: readonly LogRange[]; readonly ids: Iterable<string> },
  signal: AbortSignal
): AsyncGenerator<Letter> {
  const missing = new Set(ids)
  if (missing.size === 0) return

  for await (const record of readRecords(context, ranges, signal)) {
    const letter = readLetter(record)
    if (missing.delete(letter.id)) yield letter
    if (missing.size === 0) return
  }
}

/** Yields the committed records of the ranges. It waits for open transactions, whose marks decide what is failed. */
async function* readRecords(
  context: QueueContext,
  ranges: readonly LogRange[],
  signal: AbortSignal
): AsyncGenerator<ConsumerRecord> {
  const consumer = context.clients.consumer({
    isolationLevel: 'read_committed',
    autoOffsetReset: 'earliest',
    allowAutoCreateTopics: false
  })

  try {
    for (const { topic, partition, logStartOffset, endOffset } of ranges) {
      if (logStartOffset >= endOffset) continue

      consumer.assign([{ topic, partition }])
      while ((await consumer.position({ topic, partition }, { signal })) < endOffset) {
        const records = await needing(
          context,
          `Read on the topic ${topic}`,
          consumer.poll({ timeoutMs: POLL_MS, signal })
        )

        // A report that did not fit into its dead letter is a record of its own, and no job.
        yield* [...records].filter(
          (record) => record.offset < endOffset && record.headers.at(-1)?.key !== 'dlq.report.only'
        )
      }
    }
  } finally {
    await consumer.close()
  }
}

function readMark(record: ConsumerRecord): string | undefined {
  const isMark = record.rawValue === null && record.headers.length === 1
  return isMark ? record.header(MARK_HEADER)?.toString() : undefined
}

function readLetter(record: ConsumerRecord): Letter {
  const { headers, rawKey: key, rawValue: value, timestamp: failedAt } = record
  const reportStart = headers.findLastIndex((header) => header.key === FIRST_REPORT_HEADER)
  const ownHeaders = reportStart < 0 ? headers : headers.slice(0, reportStart)
  const report = new Map(headers.slice(ownHeaders.length).map((header) => [header.key, header.value?.toString()]))

  const origin = {
    partition: Number(report.get('dlq.original.partition')),
    offset: Number(report.get('dlq.original.offset')),
    timestamp: Number(report.get('dlq.original.timestamp') ?? failedAt)
  }
  // Workers in other languages may write a failed job without a report.
  const hasOrigin = Object.values(origin).every(Number.isInteger)

  return {
    id: hasOrigin ? jobId(origin) : `failed-${jobId(record)}`,
    key,
    value,
    headers: ownHeaders.filter((header) => header.key !== DELIVER_AT_HEADER),
    timestamp: origin.timestamp,
    error: {
      name: report.get('dlq.error.name') ?? 'Error',
      message: report.get('dlq.error.message') ?? 'The dead letter has no error'
    },
    attempts: Number(report.get('dlq.attempts') ?? 1),
    failedAt
  }
}
