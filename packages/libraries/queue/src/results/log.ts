// Reads the results topic page by page. A consumer would prefetch, and a seek would wait for its long poll.
import type { BufferPool } from '@odradek/base'
import type { TopicPartition } from '@odradek/client'
import {
  askLeaders,
  type Cluster,
  describeTopics,
  drive,
  errorForCode,
  leaderRetries,
  listOffsets,
  toLeaders
} from '@odradek/client/internal'
import {
  BACKLOG_LIMIT_MAX,
  type BacklogQuery,
  BatchLayout,
  decodeRecord,
  decodeRecords,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  iterateBatches,
  type KafkaRecord,
  type RecordBatch,
  RecordReader
} from '@odradek/protocol'
import { hasErrorCode, REQUEST_BYTES_MAX } from '../context.ts'
import { readTicketOffset } from './records.ts'

export interface Page {
  readonly records: readonly KafkaRecord[]
  readonly nextOffset: number
}

interface PageQuery {
  readonly offset: number
  readonly maxWaitMs: number
  readonly buffers: BufferPool
  /** Selects records by their ticket's offset, when the response has arrived. */
  readonly isWanted: (ticketOffset: number) => boolean
}

export interface LogEnd {
  readonly topicId: string
  readonly offset: number
}

const PAGE_BYTES = 256 * 1024
/** The last version of Fetch that identifies a topic by its name. */
const BY_NAME_VERSION = 12

export async function readOffset(cluster: Cluster, topic: string, spec: 'earliest' | 'latest', partition = 0) {
  const [{ offset }] = (await listOffsets(cluster, [{ topic, partition, spec }])).values()
  return offset
}

/** Undefined if the topic does not exist. */
export async function findTopic(cluster: Cluster, topic: string) {
  try {
    const [{ topicId, partitions }] = (await describeTopics(cluster, [topic])).values()
    return { topicId: String(topicId), partitions: partitions.map(({ partition }) => ({ topic, partition })) }
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)) return undefined
    throw error
  }
}

export async function readLogEnd(cluster: Cluster, topic: string): Promise<LogEnd | undefined> {
  const found = await findTopic(cluster, topic)
  return found && { topicId: found.topicId, offset: await readOffset(cluster, topic, 'latest') }
}

/** Undefined unless all leaders search by ticket. Apache Kafka and 0.11 do not, nor does a leader without its index. */
export async function findTickets(
  cluster: Cluster,
  partitions: readonly TopicPartition[],
  query: Pick<BacklogQuery, 'groupId' | 'tickets' | 'fromOffset'>
) {
  try {
    const isQueue = query.groupId !== ''
    const reports = await askLeaders(cluster, partitions, { ...query, limit: 0, isQueue, findsTickets: true }, {})
    return reports.values().every(({ ticketsEnd = -1 }) => ticketsEnd >= 0) ? [...reports.values()] : undefined
  } catch (error) {
    if (hasErrorCode(error, ErrorCode.UNSUPPORTED_VERSION)) return undefined
    throw error
  }
}

/** Undefined if the offset is outside the log. */
export async function fetchPage(
  cluster: Cluster,
  topic: string,
  { offset, maxWaitMs, buffers, isWanted }: PageQuery
): Promise<Page | undefined> {
  const topics = [{ topic, partitions: [{ partition: 0, fetchOffset: offset, partitionMaxBytes: PAGE_BYTES }] }]
  const body = { maxWaitMs, minBytes: 1, maxBytes: PAGE_BYTES, topics }
  let release: (() => void) | undefined
  const onBorrowed = (own: () => void) => {
    release = own
  }
  const fetching = drive<Buffer | undefined>(cluster, {
    what: 'Reading job results',
    keys: [topic],
    route: toLeaders(cluster, new Map([[topic, { topic, partition: 0 }]])),
    retryOn: leaderRetries,
    unknownTopicMs: 0,
    onRetry: () => cluster.invalidate(topic),
    async send({ target }, signal) {
      const options = { signal, maxVersion: BY_NAME_VERSION, waitMs: maxWaitMs, buffers, onBorrowed }
      const response = await cluster.attempt(target, FetchRequest, FetchResponse, body, options)
      const { errorCode = response.errorCode, records } = response.responses.at(0)?.partitions.at(0) ?? {}
      if (errorCode === ErrorCode.OFFSET_OUT_OF_RANGE) return [[topic, undefined]]
      return [[topic, errorForCode(errorCode) ?? records ?? Buffer.alloc(0)]]
    }
  })
  const [bytes] = (await fetching).values()
  if (bytes === undefined) return undefined

  const batches = iterateBatches(bytes)
  for (const batch of batches) batch.ensureValid()
  const records = batches
    .flatMap((batch) => decodeWanted(batch, isWanted))
    .filter((record) => record.offset >= offset)
    .map(copyRecord)
  release?.()
  return { records, nextOffset: Math.max(offset, batches.at(-1)?.nextOffset ?? 0) }
}

function copyRecord({ key, value, headers, ...rest }: KafkaRecord): KafkaRecord {
  const copy = (bytes: Buffer | null) => bytes && Buffer.from(bytes)
  return {
    ...rest,
    key: copy(key),
    value: copy(value),
    headers: headers.map((header) => ({ key: header.key, value: copy(header.value) }))
  }
}

/** Allocates nothing for other records, because even a string for each of a million keys would grow the heap. */
function decodeWanted(batch: RecordBatch, isWanted: PageQuery['isWanted']): KafkaRecord[] {
  if (batch.isControl) return []
  if (batch.isCompressed) return decodeRecords(batch, { outputBytesMax: REQUEST_BYTES_MAX })

  const records: KafkaRecord[] = []
  const reader = new RecordReader(batch.buffer, batch.position + BatchLayout.records, batch.end)
  for (let count = 0; count < batch.count; count++) {
    reader.next()
    const ticketOffset = readTicketOffset(batch.buffer, reader.keyStart, reader.keyLength)
    if (isWanted(ticketOffset ?? batch.baseOffset + reader.offsetDelta)) records.push(decodeRecord(batch, reader))
  }
  return records
}

/** Concurrent callers share calls of `read`, which returns a value for each key. */
export function batchCalls<K, V>(read: (keys: K[]) => Promise<readonly V[]>): (key: K) => Promise<V> {
  let keys: K[] = []
  const readAll = shareCalls(async () => {
    const own = keys
    keys = []
    const values: V[] = []
    for (let at = 0; at < own.length; at += BACKLOG_LIMIT_MAX) {
      values.push(...(await read(own.slice(at, at + BACKLOG_LIMIT_MAX))))
    }
    return values
  })
  return async (key) => {
    const at = keys.push(key) - 1
    return (await readAll())[at]
  }
}

/** Concurrent callers share a call of `read`, which always starts after theirs. */
export function shareCalls<T>(read: () => Promise<T>): () => Promise<T> {
  let running: Promise<unknown> = Promise.resolve()
  let next: Promise<T> | undefined
  return () => {
    if (next !== undefined) return next

    next = running.then(() => {
      next = undefined
      return read()
    })
    running = next.then(
      () => {},
      () => {}
    )
    return next
  }
}
