// Reads the content of a topic's log with plain requests of an old version, independently of the client under test.
import {
  decodeControlRecords,
  decodeRecords,
  ErrorCode,
  FetchRequest,
  FetchResponse,
  iterateBatches,
  ListOffsetsRequest,
  ListOffsetsResponse,
  type RecordBatch
} from '@odradek/protocol'
import { ClientConnection } from '@odradek/transport'
import type { World } from '@odradek/world'

const FETCH_VERSION = 11
const LIST_OFFSETS_VERSION = 5

export interface ReadLogOptions {
  readonly world: World
  readonly host: string
  readonly port: number
  readonly topic: string
  /** The number of partitions, or a list of those that this broker leads. */
  readonly partitions: number | readonly number[]
  /** Excludes the records of aborted transactions. Default false. */
  readonly isReadCommitted?: boolean
}

export interface ReadRecord {
  readonly topic: string
  readonly partition: number
  readonly offset: number
  readonly key: Buffer | null
  readonly value: Buffer | null
}

export interface ReadBatch {
  readonly offset: number
  readonly producerId: number
  readonly producerEpoch: number
  readonly sequence: number
  /** The type of a control batch, such as COMMIT. */
  readonly marker: string | undefined
  /** The values as text; a control batch has none. */
  readonly values: readonly string[]
}

type Visit = (batch: RecordBatch, position: { partition: number; fetchOffset: number }) => void

/** Reads all records, partition by partition. */
export async function readLog(options: ReadLogOptions): Promise<ReadRecord[]> {
  const { topic } = options
  const records: ReadRecord[] = []
  await visitLog(options, (batch, { partition, fetchOffset }) => {
    if (batch.isControl) return
    for (const { offset, key, value } of decodeRecords(batch)) {
      if (offset >= fetchOffset) records.push({ topic, partition, offset, key, value })
    }
  })
  return records
}

/** Reads all batches of one partition, including markers and the batches of open and aborted transactions. */
export async function readBatches(
  options: Pick<ReadLogOptions, 'world' | 'host' | 'port' | 'topic'> & { readonly partition: number }
): Promise<ReadBatch[]> {
  const batches: ReadBatch[] = []
  await visitLog({ ...options, partitions: [options.partition] }, (batch) => {
    const { baseOffset: offset, producerId, producerEpoch, baseSequence: sequence, isControl } = batch
    const marker = isControl ? (decodeControlRecords(batch)[0]?.record.type ?? 'UNKNOWN') : undefined
    const values = isControl ? [] : decodeRecords(batch).map(({ value }) => String(value))
    batches.push({ offset, producerId, producerEpoch, sequence, marker, values })
  })
  return batches
}

async function visitLog(options: ReadLogOptions, visit: Visit): Promise<void> {
  const { world, host, port, partitions } = options
  const connection = await ClientConnection.connect({ world, host, port, clientId: 'read-log' })
  try {
    for (const partition of typeof partitions === 'number' ? Array(partitions).keys() : partitions)
      await visitPartition(connection, options, partition, visit)
  } finally {
    connection.close()
  }
}

async function visitPartition(
  connection: ClientConnection,
  options: ReadLogOptions,
  partition: number,
  visit: Visit
): Promise<void> {
  const { topic } = options
  const isolationLevel = options.isReadCommitted === true ? 1 : 0
  const end = await listOffset(connection, options, partition, -1)
  for (let fetchOffset = await listOffset(connection, options, partition, -2); fetchOffset < end;) {
    const partitions = [{ partition, fetchOffset, partitionMaxBytes: 1 << 20 }]
    const body = {
      replicaId: -1,
      maxWaitMs: 100,
      minBytes: 1,
      maxBytes: 1 << 20,
      isolationLevel,
      topics: [{ topic, partitions }]
    }
    const response = await connection.send(FetchRequest, FetchResponse, body, { version: FETCH_VERSION })
    const [found] = response.responses[0].partitions
    if (found.errorCode !== ErrorCode.NONE)
      throw new Error(`reading ${topic}-${partition} at ${fetchOffset}: error ${found.errorCode}`)
    const next = walk(found, fetchOffset, (batch) => visit(batch, { partition, fetchOffset }))
    if (next === fetchOffset)
      throw new Error(`${topic}-${partition} has nothing at ${fetchOffset}, and its end is ${end}`)
    fetchOffset = next
  }
}

type Fetched = FetchResponse['responses'][number]['partitions'][number]

/** Visits the batches that the response does not list as aborted, and returns the next offset to fetch. */
function walk(fetched: Fetched, fetchOffset: number, visit: (batch: RecordBatch) => void): number {
  const aborted = fetched.abortedTransactions ?? []
  const ended = new Map<number, number>()
  let next = fetchOffset
  for (const batch of iterateBatches(fetched.records ?? Buffer.alloc(0))) {
    if (!batch.isValid()) throw new Error(`the batch at ${batch.baseOffset} is damaged`)
    const isAborted =
      batch.isTransactional &&
      aborted.some(
        ({ producerId, firstOffset }) =>
          producerId === batch.producerId &&
          firstOffset <= batch.lastOffset &&
          firstOffset > (ended.get(producerId) ?? -1)
      )
    if (batch.isControl) ended.set(batch.producerId, batch.lastOffset)
    if (batch.isControl || !isAborted) visit(batch)
    next = Math.max(next, batch.nextOffset)
  }
  return next
}

async function listOffset(
  connection: ClientConnection,
  options: ReadLogOptions,
  partition: number,
  timestamp: number
): Promise<number> {
  const { topic } = options
  const topics = [{ name: topic, partitions: [{ partitionIndex: partition, timestamp }] }]
  const isolationLevel = options.isReadCommitted === true ? 1 : 0
  const response = await connection.send(
    ListOffsetsRequest,
    ListOffsetsResponse,
    { replicaId: -1, isolationLevel, topics },
    { version: LIST_OFFSETS_VERSION }
  )
  const [found] = response.topics[0].partitions
  if (found.errorCode !== ErrorCode.NONE)
    throw new Error(`the offsets of ${topic}-${partition}: error ${found.errorCode}`)
  return found.offset
}
