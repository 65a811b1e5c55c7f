// Reads remote segments in chunks of whole batches. The offset index divides a segment, so that each chunk is one ranged request, can be
// read beside its neighbours, and is the same for all consumers. Every batch is checked before any of its chunk is served.
import { FairShare } from '@odradek/base'
import { batchSizeAt, RecordDecodeError, readBatchHeader } from '@odradek/protocol'
import { epochRange, type IndexType, isRemoteNotFound, type RemoteSegment, remoteCorrupt } from '@odradek/remote'
import { type AbortedTxn, parseAbortedTxns, parseProducerSnapshot, TimeIndex } from '@odradek/storage'
import { ChunkMemory } from './chunk-memory.ts'
import { RemoteCache, type Sized } from './remote-cache.ts'
import type { RemoteServices } from './remote-services.ts'

export interface Chunk extends Sized {
  /** Valid only in the turn of the look-up, unless `memory` holds them. */
  readonly bytes: Buffer
  /** For each batch: the offset after it, and the position after it. */
  readonly nextOffsets: readonly number[]
  readonly endPositions: readonly number[]
  readonly baseOffset: number
  readonly hasTransactions: boolean
}

/** Chunk `i` begins at `positions[i]`, with a batch that begins at or before `offsets[i]`. */
export interface ChunkLayout extends Sized {
  readonly offsets: readonly number[]
  readonly positions: readonly number[]
}

const CHUNK_BYTES_MAX = 2 * 1024 * 1024
/** A small cache has smaller chunks. */
const CHUNKS_IN_CACHE = 64
const INDEX_CACHE_BYTES_MAX = 32 * 1024 * 1024
const OFFSET_ENTRY_BYTES = 8
/** The memory of a cached object without its lists. */
export const ENTRY_BYTES = 256
const CHUNK_IDLE_MS = 60_000

export class SegmentChunks {
  readonly records: RemoteCache
  readonly indexes: RemoteCache
  readonly memory = new ChunkMemory()
  /** The chunks of many more reads would evict each other before they are sent. */
  readonly #pending = new FairShare(() => CHUNKS_IN_CACHE / 2)
  #pendingCount = 0
  readonly #services: RemoteServices
  readonly #chunkBytes: number

  constructor(services: RemoteServices) {
    const { world, config } = services
    const cacheBytes = config.get('odradek.remote.cache.bytes')
    this.#services = services
    this.#chunkBytes = Math.min(CHUNK_BYTES_MAX, cacheBytes / CHUNKS_IN_CACHE)
    this.records = new RemoteCache(
      world.clock,
      () => cacheBytes,
      (chunk) => this.memory.release((chunk as Chunk).bytes)
    )
    this.indexes = new RemoteCache(world.clock, () =>
      Math.min(INDEX_CACHE_BYTES_MAX, config.get('remote.log.index.file.cache.total.size.bytes'))
    )
  }

  /** Returns the function that ends a read that waits for the store, or undefined when there is no room for it. */
  beginRead(owner: string): (() => void) | undefined {
    const isFull = this.#pendingCount >= this.#services.config.get('remote.log.reader.max.pending.tasks')
    if (isFull || !this.#pending.hasRoom(owner, 1)) return undefined
    const count = (change: number): void => {
      this.#pendingCount += change
      this.#pending.add(owner, change)
    }
    count(1)
    return () => count(-1)
  }

  trim(): void {
    const ttlMs = this.#services.config.get('remote.log.index.file.cache.ttl.ms')
    this.records.trim(CHUNK_IDLE_MS)
    this.memory.clear()
    if (ttlMs >= 0) this.indexes.trim(ttlMs)
  }

  layout(segment: RemoteSegment): ChunkLayout | Promise<ChunkLayout> {
    if (segment.sizeInBytes <= this.#chunkBytes)
      return { offsets: [segment.startOffset], positions: [0], sizeInBytes: 0 }
    return this.indexes.get(`${segment.segmentId} layout`, async () =>
      divide(segment, await this.fetchIndex(segment, 'offset'), this.#chunkBytes)
    )
  }

  cachedLayout(segment: RemoteSegment): ChunkLayout | Promise<ChunkLayout> | undefined {
    const isAtHand = segment.sizeInBytes <= this.#chunkBytes || this.indexes.peek(`${segment.segmentId} layout`)
    return isAtHand ? this.layout(segment) : undefined
  }

  chunk(segment: RemoteSegment, layout: ChunkLayout, index: number): Chunk | Promise<Chunk> {
    return this.records.get(chunkKey(segment, index), () => this.#load(segment, layout, index))
  }

  cachedChunk(segment: RemoteSegment, index: number): Chunk | undefined {
    return this.records.peek(chunkKey(segment, index))
  }

  /** False when there is no room for it. */
  readAhead(segment: RemoteSegment, layout: ChunkLayout, index: number): boolean {
    const { length } = chunkRange(segment, layout, index)
    return this.records.readAhead(chunkKey(segment, index), length, () => this.#load(segment, layout, index))
  }

  /** The aborted transactions whose markers are in the segment. */
  async abortedTxns(segment: RemoteSegment): Promise<readonly AbortedTxn[]> {
    if (segment.isTxnIndexEmpty) return []
    const { txns } = await this.indexes.get(`${segment.segmentId} transactions`, async () => {
      const bytes = await this.fetchIndex(segment, 'transaction')
      const parsed = parseAbortedTxns(bytes, segment.startOffset)
      if (parsed === undefined) throw damaged(segment, 'its transaction index is not valid')
      return { txns: parsed, sizeInBytes: ENTRY_BYTES + 2 * bytes.length }
    })
    return txns
  }

  /** The first offset of the transactions that are open at the end of the segment; 0 when the store does not tell. */
  async firstOpenOffset(segment: RemoteSegment): Promise<number> {
    const { offset } = await this.indexes.get(`${segment.segmentId} producers`, async () => {
      const producers = await this.fetchIndex(segment, 'producerSnapshot').then(parseProducerSnapshot, (error) => {
        if (!isRemoteNotFound(error)) throw error
      })
      const open = producers?.map(({ currentTxnFirstOffset }) => currentTxnFirstOffset).filter((first) => first >= 0)
      return { offset: open?.reduce((a, b) => Math.min(a, b), Infinity) ?? 0, sizeInBytes: ENTRY_BYTES }
    })
    return offset
  }

  /** No record of the segment before the returned offset has `timestamp` or a later one. */
  async searchStart(segment: RemoteSegment, timestamp: number): Promise<number> {
    if (segment.sizeInBytes <= this.#chunkBytes) return segment.startOffset
    const { times } = await this.indexes.get(`${segment.segmentId} times`, async () => {
      const bytes = await this.fetchIndex(segment, 'timestamp')
      const index = new TimeIndex(segment.startOffset)
      if (!index.load(bytes)) throw damaged(segment, 'its time index is not valid')
      return { times: index, sizeInBytes: ENTRY_BYTES + bytes.length }
    })
    return Math.max(times.lookup(timestamp - 1), segment.startOffset)
  }

  fetchIndex(segment: RemoteSegment, type: IndexType): Promise<Buffer> {
    const { storage, limits, closing } = this.#services
    return limits.reads.run(() => storage.fetchIndex(segment, type, closing))
  }

  async #load(segment: RemoteSegment, layout: ChunkLayout, index: number): Promise<Chunk> {
    const { world, storage, limits, traffic, closing } = this.#services
    const range = { ...chunkRange(segment, layout, index), allocate: this.memory.allocate }
    const { topic } = segment.topicIdPartition
    const fetch = async (): Promise<Buffer> => {
      await limits.fetchQuota.take(range.length, closing)
      const beganMs = world.clock.monotonicMs()
      const bytes = await limits.reads.run(() => storage.fetchSegment(segment, range, closing))
      traffic.reads.count++
      traffic.reads.totalMs += world.clock.monotonicMs() - beganMs
      traffic.add(topic, 'fetchBytes', bytes.length)
      if (bytes.length !== range.length) throw damaged(segment, `it has ${bytes.length} of ${range.length} bytes`)
      return bytes
    }
    return traffic.count(topic, 'fetch', async () => {
      const { chunk, isRegular } = checkChunk(segment, layout, index, await fetch())
      // No CRC covers offsets and leader epochs. A topic that was once compacted has gaps, and a second read tells them from damage.
      if (!isRegular && !chunk.bytes.equals(await fetch())) throw damaged(segment, 'two reads return different bytes')
      return chunk
    })
  }
}

function chunkKey({ segmentId }: RemoteSegment, index: number): string {
  return `${segmentId} ${index}`
}

function chunkRange(segment: RemoteSegment, { positions }: ChunkLayout, index: number) {
  return { position: positions[index], length: (positions.at(index + 1) ?? segment.sizeInBytes) - positions[index] }
}

function damaged({ segmentId, startOffset, endOffset }: RemoteSegment, problem: string): Error {
  return remoteCorrupt(
    `The remote segment ${segmentId} with offsets ${startOffset} to ${endOffset} is damaged: ${problem}`
  )
}

function divide(segment: RemoteSegment, offsetIndex: Buffer, chunkBytes: number): ChunkLayout {
  const offsets = [segment.startOffset]
  const positions = [0]
  for (let at = 0; at + OFFSET_ENTRY_BYTES <= offsetIndex.length; at += OFFSET_ENTRY_BYTES) {
    const position = offsetIndex.readInt32BE(at + 4)
    if (position - positions[positions.length - 1] < chunkBytes) continue
    const offset = segment.startOffset + offsetIndex.readInt32BE(at)
    if (position >= segment.sizeInBytes || offset <= offsets[offsets.length - 1] || offset > segment.endOffset)
      throw damaged(segment, 'its offset index is not valid')
    offsets.push(offset)
    positions.push(position)
  }
  return { offsets, positions, sizeInBytes: ENTRY_BYTES + 16 * offsets.length }
}

/** Throws for bytes that cannot be the chunk. `isRegular`: its offsets have no gaps, and its epochs are those of the metadata. */
function checkChunk(segment: RemoteSegment, { offsets, positions }: ChunkLayout, index: number, bytes: Buffer) {
  const nextOffsets: number[] = []
  const endPositions: number[] = []
  const offsetMax = offsets.at(index + 1) ?? segment.endOffset + 1
  let baseOffset = segment.endOffset + 1
  let nextOffset = segment.startOffset
  let hasTransactions = false
  let isRegular = true
  for (let at = 0; at < bytes.length; at = endPositions[endPositions.length - 1]) {
    const batch = checkedBatch(bytes, at)
    if (batch === undefined || batch.baseOffset < nextOffset || batch.nextOffset > offsetMax)
      throw damaged(segment, `the batch at byte ${positions[index] + at} is not valid`)
    if (at === 0) baseOffset = batch.baseOffset
    const epoch = epochRange(segment, batch.partitionLeaderEpoch)
    const isInEpoch =
      epoch !== undefined && batch.lastOffset >= epoch.startOffset && batch.lastOffset <= epoch.endOffset
    isRegular &&= (batch.baseOffset === nextOffset || (at === 0 && index > 0)) && isInEpoch
    hasTransactions ||= batch.isTransactional
    nextOffset = batch.nextOffset
    nextOffsets.push(nextOffset)
    endPositions.push(at + batch.sizeInBytes)
  }
  if (index > 0 && baseOffset > offsets[index]) throw damaged(segment, 'its offset index does not match its batches')
  isRegular &&= index === 0 || nextOffsets[0] === offsets[index] + 1
  const sizeInBytes = ENTRY_BYTES + bytes.length + 16 * nextOffsets.length
  return { chunk: { bytes, nextOffsets, endPositions, baseOffset, hasTransactions, sizeInBytes }, isRegular }
}

function checkedBatch(bytes: Buffer, position: number) {
  try {
    const size = batchSizeAt(bytes, position, bytes.length)
    const batch = size < 0 || position + size > bytes.length ? undefined : readBatchHeader(bytes, position)
    return batch?.isValid() ? batch : undefined
  } catch (error) {
    if (error instanceof RecordDecodeError) return undefined
    throw error
  }
}
