// The requests of a consumer to one broker of a simulated cluster, and the settings that make tiered storage quick.
import assert from 'node:assert/strict'
import { tierProperties } from '@odradek/config'
import {
  ErrorCode,
  FetchRequest,
  FetchResponse,
  iterateBatches,
  ListOffsetsRequest,
  ListOffsetsResponse
} from '@odradek/protocol'
import type { SimClient } from '@odradek/testkit/client'
import type { History, WrittenBatch } from './history.ts'

export const TIERED_SETTINGS = {
  ...tierProperties('/unused'),
  'rlmm.config.remote.log.metadata.topic.num.partitions': '1',
  'rlmm.config.remote.log.metadata.topic.replication.factor': '3',
  'remote.log.manager.task.interval.ms': '400',
  'remote.log.manager.task.retry.backoff.ms': '100',
  'remote.log.manager.task.retry.backoff.max.ms': '1000',
  'log.retention.check.interval.ms': '400',
  'log.initial.task.delay.ms': '0',
  'log.segment.delete.delay.ms': '100',
  'log.index.interval.bytes': '0',
  // Chunks have 512 bytes.
  'odradek.remote.cache.bytes': '32768'
}

export interface Fetched {
  readonly errorCode: number
  readonly logStartOffset: number
  /** Each batch, and whether a read_committed consumer drops it. */
  readonly batches: ReadonlyMap<WrittenBatch, boolean>
}

export interface WantedRecords {
  readonly topic: string
  readonly fetchOffset: number
  readonly isCommitted?: boolean
  readonly maxBytes?: number
}

/** Asserts that the batches were written, and continue one another from the fetch offset on. */
export async function fetchBatches(client: SimClient, history: History, wanted: WantedRecords): Promise<Fetched> {
  const { topic, fetchOffset, isCommitted = false, maxBytes = 1 << 20 } = wanted
  const { responses } = await client.request(FetchRequest, FetchResponse, 12, {
    maxWaitMs: 0,
    minBytes: 1,
    isolationLevel: Number(isCommitted),
    topics: [{ topic, partitions: [{ partition: 0, fetchOffset, partitionMaxBytes: maxBytes }] }]
  })
  const { errorCode, records, abortedTransactions, logStartOffset, lastStableOffset } = responses[0].partitions[0]
  const batches = new Map<WrittenBatch, boolean>()
  const waiting = (abortedTransactions ?? []).toSorted((a, b) => a.firstOffset - b.firstOffset)
  const aborting = new Set<number>()
  let previous: WrittenBatch | undefined
  for (const read of iterateBatches(records ?? Buffer.alloc(0))) {
    const batch = history.find(read.partitionLeaderEpoch, read.nextOffset)
    assert.ok(read.isValid() && batch?.crc === read.crc, `S3: the batch at offset ${read.baseOffset} was never written`)
    if (previous === undefined) assert.ok(batch.baseOffset <= fetchOffset && fetchOffset < batch.nextOffset, 'R2')
    else assert.equal(batch.previous ?? previous, previous, `S3: offset ${batch.baseOffset} follows another batch`)
    assert.ok(!isCommitted || batch.nextOffset <= lastStableOffset, 'R1')
    assert.ok(previous === undefined || (records?.length ?? 0) <= maxBytes, 'the response exceeds its limit')
    previous = batch
    while (waiting[0]?.firstOffset < batch.nextOffset) aborting.add(waiting.splice(0, 1)[0].producerId)
    if (batch.kind === 'abort') aborting.delete(batch.producerId)
    batches.set(batch, batch.kind === 'transactional' && aborting.has(batch.producerId))
  }
  return { errorCode, logStartOffset, batches }
}

/** Reads with read_committed up to `endOffset`, from a broker and a store without faults. */
export async function fetchAll(
  client: SimClient,
  history: History,
  wanted: WantedRecords & { readonly spoiledCopies?: number },
  endOffset: number
) {
  const all = new Map<WrittenBatch, boolean>()
  for (let { fetchOffset } = wanted, emptyCount = 0; fetchOffset < endOffset;) {
    const { errorCode, batches } = await fetchBatches(client, history, { ...wanted, fetchOffset, isCommitted: true })
    // A read that failed earlier is reported once.
    assert.ok(errorCode === ErrorCode.NONE || errorCode === ErrorCode.KAFKA_STORAGE_ERROR, `error ${errorCode}`)
    emptyCount = batches.size === 0 ? emptyCount + 1 : 0
    // Each spoiled copy that the broker does not know yet costs a load and a retriable error.
    assert.ok(emptyCount < 5 + 2 * (wanted.spoiledCopies ?? 0), `S1: offset ${fetchOffset} cannot be read`)
    for (const [batch, isAborted] of batches) {
      all.set(batch, isAborted)
      fetchOffset = batch.nextOffset
    }
  }
  return all
}

export async function listOffset(client: SimClient, topic: string, timestamp: number, timeoutMs = 0) {
  const { topics } = await client.request(ListOffsetsRequest, ListOffsetsResponse, 11, {
    replicaId: -1,
    timeoutMs,
    topics: [{ name: topic, partitions: [{ partitionIndex: 0, timestamp }] }]
  })
  return topics[0].partitions[0]
}
