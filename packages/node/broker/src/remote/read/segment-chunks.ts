// Reads remote segments in chunks of whole batches. Each is one ranged request, and every batch is checked before any
// of its chunk is served. Chunks get smaller when many partitions are read, so that each reader's chunk stays in the
// cache until it has been sent.
import { FairShare } from '@odradek/base'
import { type IndexType, isRemoteNotFound, type RemoteSegment } from '@odradek/remote'
import { type AbortedTxn, parseProducerSnapshot } from '@odradek/storage'
import type { RemoteServices } from '../remote-services.ts'
import {
  type Chunk,
  type ChunkLayout,
  checkChunk,
  chunkExtent,
  damaged,
  divide,
  ENTRY_BYTES,
  type Extent
} from './chunk-layout.ts'
import { ChunkMemory } from './chunk-memory.ts'
import { fetchRemoteIndex } from './fetch-index.ts'
import { RemoteCache } from './remote-cache.ts'
import { indexParsers } from './remote-indexes.ts'

const CHUNK_BYTES_MAX = 2 * 1024 * 1024
/** A small cache has smaller chunks. */
const CHUNKS_IN_CACHE = 64
const INDEX_CACHE_BYTES_MAX = 32 * 1024 * 1024
const UNITS_IN_CHUNK = 8
const NO_INDEX = Buffer.alloc(0)
const CHUNK_IDLE_MS = 60_000

export interface Access {
  /** If false, a cache miss returns undefined instead of loading from the store. */
  readonly mayLoad: boolean
  readonly isNarrow: boolean
}

export class SegmentChunks {
  readonly records: RemoteCache
  readonly indexes: RemoteCache
  readonly chunkBytesMax: number
  readonly unitBytes: number
  readonly memory = new ChunkMemory()
  /** Limits the pending reads. With many more, their chunks would evict each other before they are sent. */
  readonly #pending = new FairShare(() => CHUNKS_IN_CACHE / 2)
  #pendingCount = 0
  readonly #services: RemoteServices
  /** The time of the last fetch of each partition. */
  readonly #readers = new Map<object, number>()

  constructor(services: RemoteServices) {
    const { world, config } = services
    const cacheBytes = config.get('odradek.remote.cache.bytes')
    this.#services = services
    this.chunkBytesMax = Math.min(CHUNK_BYTES_MAX, cacheBytes / CHUNKS_IN_CACHE)
    this.unitBytes = this.chunkBytesMax / UNITS_IN_CHUNK
    this.records = new RemoteCache(
      world.clock,
      () => cacheBytes,
      (chunk) => this.memory.release((chunk as Chunk).bytes)
    )
    this.indexes = new RemoteCache(world.clock, () =>
      Math.min(INDEX_CACHE_BYTES_MAX, config.get('remote.log.index.file.cache.total.size.bytes'))
    )
  }

  /**
   * Registers a read that waits for the store. Returns the function that unregisters it, or undefined if too many reads
   * are pending.
   */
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

  onFetch(reader: object): void {
    this.#readers.set(reader, this.#services.world.clock.monotonicMs())
  }

  /** Half of the cache is for the chunks that are being sent. */
  get #chunkBytes(): number {
    if (this.#services.storage.hasLargeChunks) return this.chunkBytesMax
    const cacheBytes = this.#services.config.get('odradek.remote.cache.bytes')
    return Math.min(this.chunkBytesMax, cacheBytes / 2 / this.#readers.size)
  }

  trim(): void {
    const ttlMs = this.#services.config.get('remote.log.index.file.cache.ttl.ms')
    this.records.trim(CHUNK_IDLE_MS)
    this.memory.clear()
    const idleMs = this.#services.world.clock.monotonicMs() - CHUNK_IDLE_MS
    for (const [reader, fetchMs] of this.#readers) {
      if (fetchMs < idleMs) this.#readers.delete(reader)
    }
    if (ttlMs >= 0) this.indexes.trim(ttlMs)
  }

  /**
   * A segment that fits into one chunk needs no index. `isNarrow` is set for a corrupt segment, so that the corruption
   * affects only the unit that contains it.
   */
  layout(segment: RemoteSegment, { mayLoad, isNarrow }: Access): ChunkLayout | Promise<ChunkLayout> | undefined {
    const key = `${segment.segmentId} ${isNarrow ? 'units' : 'layout'}`
    if (!mayLoad && this.indexes.peek(key) === undefined) return undefined
    return this.indexes.get(key, async () => {
      // The other partitions of the same fetch count as readers too.
      await undefined
      const isSmall = !isNarrow && segment.sizeInBytes <= this.#chunkBytes
      return divide(segment, isSmall ? NO_INDEX : await this.fetchIndex(segment, 'offset'), this.unitBytes)
    })
  }

  /**
   * The extent of the chunk that contains `unit`. This is a cached or loading chunk, or else a new chunk that ends at
   * the next such chunk.
   */
  extent(segment: RemoteSegment, layout: ChunkLayout, unit: number, { isNarrow }: Access): Extent {
    const present = (at: number): Extent | undefined => {
      const known = layout.extents.get(at)
      return known && this.records.has(chunkKey(segment, known)) ? known : undefined
    }
    return (
      present(unit) ?? chunkExtent(layout, unit, isNarrow ? 0 : this.#chunkBytes, (at) => present(at) !== undefined)
    )
  }

  chunk(segment: RemoteSegment, layout: ChunkLayout, extent: Extent, { mayLoad }: Access) {
    const key = chunkKey(segment, extent)
    if (!mayLoad && this.records.peek(key) === undefined) return undefined
    return this.records.get(key, () => this.#load(segment, layout, extent))
  }

  onSent(segment: RemoteSegment, extent: Extent): void {
    this.records.markSpent(chunkKey(segment, extent))
  }

  /** Returns false if the read-ahead budget is used up. */
  readAhead(segment: RemoteSegment, layout: ChunkLayout, extent: Extent): boolean {
    return this.records.readAhead(chunkKey(segment, extent), extent.length, () => this.#load(segment, layout, extent))
  }

  /** For checks, which count neither for the quota nor for the metrics of consumers. The caller releases the memory. */
  readUncached(segment: RemoteSegment, layout: ChunkLayout, extent: Extent): Promise<Chunk> {
    return this.#services.limits.checks.run(() => this.#read(segment, layout, extent, (fetch) => fetch()))
  }

  /** The aborted transactions whose markers are in the segment. */
  async abortedTxns(segment: RemoteSegment): Promise<readonly AbortedTxn[]> {
    if (segment.isTxnIndexEmpty) return []
    const { txns } = await this.indexes.get(`${segment.segmentId} transactions`, async () => {
      const bytes = await this.fetchIndex(segment, 'transaction')
      return { txns: indexParsers.transaction(segment, bytes), sizeInBytes: ENTRY_BYTES + 2 * bytes.length }
    })
    return txns
  }

  /**
   * The first offset of the transactions that are open at the end of the segment, or 0 if the store has no usable
   * producer snapshot.
   */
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
      return { times: indexParsers.timestamp(segment, bytes), sizeInBytes: ENTRY_BYTES + bytes.length }
    })
    return Math.max(times.lookup(timestamp - 1), segment.startOffset)
  }

  fetchIndex(segment: RemoteSegment, type: IndexType): Promise<Buffer> {
    return this.#services.limits.reads.run(() => fetchRemoteIndex(this.#services, segment, type))
  }

  async #load(segment: RemoteSegment, layout: ChunkLayout, extent: Extent): Promise<Chunk> {
    const { world, limits, traffic, closing } = this.#services
    const { topic } = segment.topicIdPartition
    const metered = async (fetch: () => Promise<Buffer>): Promise<Buffer> => {
      await limits.fetchQuota.take(extent.length, closing)
      const beganMs = world.clock.monotonicMs()
      const bytes = await limits.reads.run(fetch)
      traffic.reads.count++
      traffic.reads.totalMs += world.clock.monotonicMs() - beganMs
      traffic.add(topic, 'fetchBytes', bytes.length)
      return bytes
    }
    for (let unit = extent.first; unit < extent.end; unit++) layout.extents.set(unit, extent)
    const chunk = await traffic.count(topic, 'fetch', () => this.#read(segment, layout, extent, metered))
    if (extent.end < layout.offsets.length) layout.knownStarts.set(chunk.nextOffsets.at(-1) ?? -1, extent.end)
    return chunk
  }

  async #read(
    segment: RemoteSegment,
    layout: ChunkLayout,
    extent: Extent,
    run: (fetch: () => Promise<Buffer>) => Promise<Buffer>
  ): Promise<Chunk> {
    const { storage, closing } = this.#services
    const range = { position: extent.position, length: extent.length, allocate: this.memory.allocate }
    const fetch = () => run(() => storage.fetchSegment(segment, range, closing))
    const { chunk, isRegular } = checkChunk(segment, layout, extent, await fetch())
    // The CRC does not cover offsets or leader epochs. A topic that was once compacted has gaps, and a second read
    // distinguishes them from corruption.
    if (!isRegular && !chunk.bytes.equals(await fetch())) throw damaged(segment, 'two reads return different bytes')
    return chunk
  }
}

function chunkKey({ segmentId }: RemoteSegment, { position, length }: Extent): string {
  return `${segmentId} ${position} ${length}`
}
