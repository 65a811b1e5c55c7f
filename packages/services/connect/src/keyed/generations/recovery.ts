// Finds where a sink can resume after bad or lost records: at the start of the topic's newest generation, if the
// topic still has all of it. Generation ids never decrease within a partition, so a binary search finds that start.

import { topicPartitionKey } from '@odradek/base'
import { type Consumer, type ConsumerRecord, KafkaError, type TopicPartition } from '@odradek/client'
import { readRanges } from '@odradek/client/internal'
import { RetriableError } from '../../connector.ts'
import { readGeneration } from './headers.ts'

const NO_GENERATION = -1
/** A longer series of records without a generation counts as older than the newest generation. */
const FOREIGN_RECORDS_MAX = 16

export interface PartitionSurvey {
  readonly start: number
  readonly end: number
  /** The offset after the last record that precedes the newest generation, or `start` if there is none. */
  readonly from: number
  /** The newest generation's first record here. `opening` is the truncate before its snapshot. */
  readonly first?: 'opening' | 'loading' | 'complete' | undefined
  readonly firstOffset?: number | undefined
  /** That record, and the one after an opening truncate, which a transform may drop. */
  readonly samples?: readonly ConsumerRecord[]
}

export interface TopicSurvey {
  /** The newest generation's id, or -1. */
  readonly newest: number
  readonly partitions: readonly PartitionSurvey[]
}

/** The topic at the time of a loss. A generation that begins later has no record before `ends`. */
export type LossNote = { readonly atMs: number; readonly newest: number; readonly ends: readonly number[] }

type Log = { start: number; end: number; read(offset: number): Promise<ConsumerRecord | undefined> }

type ReadOptions = { readonly signal?: AbortSignal }

/** The offsets to resume at, by partition. `positions` are the sink's committed offsets. */
export function findRecoveryOffsets(
  { newest, partitions }: TopicSurvey,
  { positions, note }: { positions: readonly number[]; note?: LossNote | undefined }
): number[] | undefined {
  const hasOpening = partitions.some(({ first }) => first === 'opening')
  const hasSnapshot = hasOpening || partitions.some(({ first }) => first === 'loading')
  const isAfterNote = note !== undefined && newest > note.newest && (hasOpening || newest > note.atMs)

  const isIntact = ({ start, from, first }: PartitionSurvey, partition: number): boolean =>
    start === 0 || from > start || first === 'opening' || (isAfterNote && start <= (note.ends[partition] ?? 0))
  const isUnread = ({ firstOffset = Number.POSITIVE_INFINITY }: PartitionSurvey, partition: number): boolean =>
    firstOffset >= (positions[partition] ?? 0)
  const canResume = hasSnapshot && partitions.every(isIntact) && partitions.every(isUnread)
  return canResume ? partitions.map(({ from }) => from) : undefined
}

/** `partitions` are all of one topic, in order. Reassigns the consumer. */
export async function surveyTopic(
  reader: Consumer,
  partitions: readonly TopicPartition[],
  options: ReadOptions
): Promise<TopicSurvey> {
  const starts = await reader.beginningOffsets(partitions, { signal: options.signal })
  const ends = await reader.endOffsets(partitions, { signal: options.signal })
  const logs = partitions.map((partition) => {
    const [start = 0, end = 0] = [starts, ends].map((offsets) => offsets.get(topicPartitionKey(partition)))
    return { start, end, read: (offset: number) => readFirst(reader, { ...partition, offset, end }, options) }
  })

  let newest = NO_GENERATION
  for (const log of logs) newest = Math.max(newest, generationId(await findLast(log, () => true)))

  const surveys: PartitionSurvey[] = []
  for (const log of logs) {
    const { start, end, read } = log
    const older = newest === NO_GENERATION ? undefined : await findLastOlder(log, newest)
    const from = older === undefined ? start : older.offset + 1
    const first = await read(from)
    const second = first && classify(first) === 'opening' ? await read(first.offset + 1) : undefined
    const samples = [first, second].filter((record) => record !== undefined)
    surveys.push({ start, end, from, first: classify(first), firstOffset: first?.offset, samples })
  }
  reader.assign([])
  return { newest, partitions: surveys }
}

const generationId = (record: ConsumerRecord | undefined): number =>
  (record && readGeneration(record))?.id ?? NO_GENERATION

/** In a topic with keys, a record without a key is a truncate. */
function classify(record: ConsumerRecord | undefined): PartitionSurvey['first'] {
  const generation = record && readGeneration(record)
  if (generation === undefined) return undefined
  if (generation.isComplete) return 'complete'
  return record?.rawKey === null ? 'opening' : 'loading'
}

/**
 * The last record before the generation. Another producer's record has no generation, and may lie within this one. The
 * search then continues before it, because the snapshot's earlier rows would otherwise be skipped.
 */
async function findLastOlder(log: Log, id: number): Promise<ConsumerRecord | undefined> {
  for (let { end } = log; ;) {
    const older = await findLast({ ...log, end }, (record) => generationId(record) < id)
    let before = older
    for (let count = 0; before && generationId(before) === NO_GENERATION && count < FOREIGN_RECORDS_MAX; count++)
      before = await findLast({ ...log, end: before.offset }, () => true)

    if (before === undefined || generationId(before) < id) return older
    end = before.offset
  }
}

/** The last matching record, where all matching records precede the others. */
async function findLast(
  { start, end, read }: Log,
  matches: (record: ConsumerRecord) => boolean
): Promise<ConsumerRecord | undefined> {
  let found: ConsumerRecord | undefined
  let [low, high] = [start, end]
  for (let probe = high - 1; low < high; probe = Math.floor((low + high) / 2)) {
    const record = await read(probe)
    if (record !== undefined && record.offset < end && matches(record)) [found, low] = [record, record.offset + 1]
    else high = probe
  }
  return found
}

/** The first record in the range from `offset` to `end`. Reassigns the consumer. */
export async function readFirst(
  reader: Consumer,
  { offset, end, ...partition }: TopicPartition & { offset: number; end: number },
  { signal }: ReadOptions
): Promise<ConsumerRecord | undefined> {
  try {
    for await (const [record] of readRanges(reader, [{ ...partition, start: offset, end }], { signal })) {
      if (record !== undefined) return record
    }
    return undefined
  } catch (cause) {
    const isTimeout = cause instanceof KafkaError && cause.code === 'REQUEST_TIMED_OUT'
    throw isTimeout ? new RetriableError(cause.message, { cause }) : cause
  }
}
