// The layout of Aiven's plug-in, which is also the built-in one. A segment is three objects: its records, in chunks
// that may be compressed one by one; its indexes, one after the other; and a manifest, which is written last and
// deleted first.
import { crc32c, Lru, OdradekError, type Uuid } from '@odradek/base'
import type { ChunkedLayoutSettings } from '@odradek/config'
import { COMPRESSION_LEVELS, compress, decompress } from '@odradek/protocol'
import { sleep, type World } from '@odradek/world'
import {
  type ByteRange,
  clampRange,
  type IndexType,
  indexTypes,
  type LogSegmentData,
  type RemoteStorage,
  remoteCorrupt
} from '../remote-storage.ts'
import type { RemoteSegment, TopicIdPartition } from '../segment-metadata.ts'
import { checkAccess, type ObjectStore, readMark } from '../stores/object-store.ts'
import { BLOCK_BYTES, findDamagedBlock, withChecksums } from './block-checksums.ts'
import { decodeCustomMetadata, encodeCustomMetadata, type SegmentKey } from './custom-metadata.ts'
import { decodeManifest, describeSegment, encodeManifest, type Manifest } from './manifest.ts'
import { PIECE_BYTES, readPieces, segmentName, segmentsWithSuffix } from './segment-pieces.ts'

/** A segment of 1 GiB takes up to 200 KB, and each partition of a replay needs one. */
const MANIFEST_CACHE_BYTES = 32 * 1024 * 1024
/** Fetches that are smaller than a chunk would otherwise download and decompress it again and again. */
const CHUNK_CACHE_BYTES = 32 * 1024 * 1024
/** A compressed chunk is read whole. With many partitions, larger chunks would be evicted before they are sent. */
const COMPRESSED_CHUNK_BYTES_MAX = 128 * 1024
const SHORT_READ_BLOCKS = 16
const MANIFESTS_AT_ONCE = 16
/** The low byte of a batch's attributes, whose three lowest bits name the codec. */
const CODEC_POSITION = 22
/** zstd makes a chunk at most this much larger. */
const CHUNK_OVERHEAD_BYTES = 64

/** Cache keys include their manifest's `serial`, so that dropping the manifest invalidates the cached bytes. */
type LoadedManifest = Manifest & { readonly serial: number }

export class ChunkedLayout implements RemoteStorage {
  readonly location: string
  hasLargeChunks = false
  readonly #world: World
  readonly #store: ObjectStore
  readonly #settings: ChunkedLayoutSettings
  readonly #manifests = new Lru<string, LoadedManifest>(MANIFEST_CACHE_BYTES)
  readonly #chunks = new Lru<string, Buffer>(CHUNK_CACHE_BYTES)
  /** Reads that run at the same time often need the same compressed chunk. */
  readonly #downloads = new Map<string, Promise<Buffer>>()
  #loadCount = 0
  #nextUploadMs = 0

  constructor(world: World, store: ObjectStore, settings: ChunkedLayoutSettings) {
    const prefix = settings.masksKeyPrefix ? '<prefix>' : settings.keyPrefix.replace(/\/$/, '')
    this.location = prefix === '' ? store.location : `${store.location}/${prefix}`
    this.#world = world
    this.#store = store
    this.#settings = settings
  }

  async copySegment(segment: RemoteSegment, data: LogSegmentData, signal: AbortSignal): Promise<Buffer | null> {
    const { customMetadataFields } = this.#settings
    const segmentKey = this.#segmentKey(segment)
    const key = joinKey(segmentKey)
    const chunkPositions = (await this.#shouldCompress(segment, data)) ? [0] : undefined
    const chunkBytes = chunkPositions ? this.#compressedChunkBytes : this.#settings.chunkBytes
    const blocks = Buffer.alloc(4 * Math.ceil(segment.sizeInBytes / BLOCK_BYTES))
    const pieces = withChecksums(
      readPieces(segment, data, chunkPositions ? chunkBytes : PIECE_BYTES),
      blocks,
      this.#world.timers
    )
    let storedBytes = await this.#store.put(`${key}.log`, this.#transform(pieces, chunkPositions, signal), signal)
    const indexes = {} as Record<IndexType, ByteRange>
    const indexChecksums = {} as Record<IndexType, number>
    let position = 0
    for (const type of indexTypes) {
      indexes[type] = { position, length: data.indexes[type].length }
      indexChecksums[type] = crc32c(data.indexes[type])
      position += data.indexes[type].length
    }
    storedBytes += await this.#store.put(
      `${key}.indexes`,
      Buffer.concat(indexTypes.map((type) => data.indexes[type])),
      signal
    )
    const checksums = { blockBytes: BLOCK_BYTES, blocks, indexes: indexChecksums }
    const manifest = encodeManifest(segment, { chunkBytes, chunkPositions, indexes, checksums })
    storedBytes += await this.#store.put(`${key}.rsm-manifest`, manifest, signal)
    return encodeCustomMetadata(customMetadataFields, segmentKey, storedBytes)
  }

  fetchSegment(segment: RemoteSegment, range: ByteRange, signal: AbortSignal): Promise<Buffer> {
    return this.#withManifest(segment, signal, async (key, manifest) => {
      const { position, length } = clampRange(segment, range)
      if (length === 0) return Buffer.alloc(0)
      const { checksums } = manifest
      const blockBytes = checksums?.blockBytes ?? 1
      const start = position - (position % blockBytes)
      const end = Math.ceil((position + length) / blockBytes) * blockBytes
      const blocks = clampRange(segment, { ...range, position: start, length: end - start })
      const bytes = await (manifest.chunkPositions === undefined
        ? this.#fetchBlocks({ key, manifest }, blocks, signal)
        : this.#fetchCompressed({ segment, key, manifest }, blocks, signal))
      const damaged = checksums && findDamagedBlock(checksums, bytes, start)
      if (damaged !== undefined)
        throw remoteCorrupt(`${segmentName(segment)}.log in ${this.location} has a wrong checksum at byte ${damaged}`)
      return bytes.subarray(position - start, position - start + length)
    })
  }

  fetchIndex(segment: RemoteSegment, type: IndexType, signal: AbortSignal): Promise<Buffer> {
    return this.#withManifest(segment, signal, async (key, { indexes, checksums }) => {
      const range = indexes[type]
      const index = range.length === 0 ? Buffer.alloc(0) : await this.#store.getRange(`${key}.indexes`, range, signal)
      if (checksums !== undefined && crc32c(index) !== checksums.indexes[type])
        throw remoteCorrupt(`The ${type} index of ${segmentName(segment)} in ${this.location} has a wrong checksum`)
      return index
    })
  }

  async deleteSegment(segment: RemoteSegment, signal: AbortSignal): Promise<void> {
    const key = joinKey(this.#segmentKey(segment))
    const { sizeInBytes } = segment
    const bytesMax = sizeInBytes * 1.01 + CHUNK_OVERHEAD_BYTES * Math.ceil(sizeInBytes / this.#compressedChunkBytes)
    await this.#store.delete(`${key}.rsm-manifest`, signal)
    this.#manifests.delete(key)
    await this.#store.delete(`${key}.indexes`, signal)
    await this.#store.delete(`${key}.log`, signal, { bytesMax })
  }

  async findSegments(
    partition: TopicIdPartition,
    known: ReadonlySet<Uuid>,
    signal: AbortSignal
  ): Promise<RemoteSegment[]> {
    const folder = this.#settings.keyPrefix + partitionPath(partition)
    const manifests = segmentsWithSuffix(await this.#store.list(folder, signal), 'rsm-manifest')
    const unknown = manifests.filter(({ segmentId }) => !known.has(segmentId))
    const describe = async ({ name }: { name: string }): Promise<RemoteSegment[]> => {
      const bytes = await this.#store.get(`${folder}/${name}`, signal)
      // A crash may leave the file of a folder store empty.
      return bytes.length === 0 ? [] : [describeSegment(partition, name, bytes)]
    }
    const found: RemoteSegment[] = []
    for (let first = 0; first < unknown.length; first += MANIFESTS_AT_ONCE)
      found.push(...(await Promise.all(unknown.slice(first, first + MANIFESTS_AT_ONCE).map(describe))).flat())
    return found
  }

  readMark(name: string, signal: AbortSignal): Promise<string | undefined> {
    return readMark(this.#store, this.#settings.keyPrefix + name, signal)
  }

  async writeMark(name: string, mark: string | undefined, signal: AbortSignal): Promise<void> {
    if (mark === undefined) await this.#store.delete(this.#settings.keyPrefix + name, signal)
    else await this.#store.put(this.#settings.keyPrefix + name, Buffer.from(mark), signal)
  }

  forget(segment: RemoteSegment): void {
    this.#manifests.delete(joinKey(this.#segmentKey(segment)))
  }

  checkAccess(nodeId: number, signal: AbortSignal): Promise<void> {
    return checkAccess(this.#store, { prefix: this.#settings.keyPrefix, nodeId }, signal)
  }

  get #compressedChunkBytes(): number {
    return Math.min(this.#settings.chunkBytes, COMPRESSED_CHUNK_BYTES_MAX)
  }

  #segmentKey(segment: RemoteSegment): SegmentKey {
    const path = `${partitionPath(segment.topicIdPartition)}/${segmentName(segment)}`
    const custom = segment.customMetadata?.length ? decodeCustomMetadata(segment.customMetadata) : {}
    const key = { prefix: this.#settings.keyPrefix, path, ...custom }
    // Write access to the metadata topic must not give access to other files or objects.
    if (key.path !== path || /(^|[/\\])\.\.?[/\\]/.test(key.prefix))
      throw remoteCorrupt(`The custom metadata of segment ${segment.segmentId} names an object that is not its own`)
    return key
  }

  async #shouldCompress({ sizeInBytes }: RemoteSegment, data: LogSegmentData): Promise<boolean> {
    const { compression } = this.#settings
    if (compression === 'never' || sizeInBytes <= CODEC_POSITION) return false
    if (compression === 'always') return true
    const attributes = Buffer.alloc(1)
    await data.readLog(CODEC_POSITION, attributes)
    return (attributes[0] & 7) === 0
  }

  /** Compresses the chunks if `chunkPositions` is given, and enforces the rate limit that all uploads share. */
  async *#transform(pieces: AsyncIterable<Buffer>, chunkPositions: number[] | undefined, signal: AbortSignal) {
    const { clock, timers, codecThreads } = this.#world
    const { uploadBytesPerSecond } = this.#settings
    const level = COMPRESSION_LEVELS.zstd.default
    for await (const piece of pieces) {
      const stored =
        chunkPositions === undefined
          ? piece
          : ((await codecThreads?.run(piece.length, (thread) => thread.compress('zstd', piece, level))) ??
            compress('zstd', piece))
      chunkPositions?.push(chunkPositions[chunkPositions.length - 1] + stored.length)
      if (uploadBytesPerSecond !== undefined) {
        const waitMs = Math.max(0, this.#nextUploadMs - clock.monotonicMs())
        this.#nextUploadMs = clock.monotonicMs() + waitMs + (1000 * stored.length) / uploadBytesPerSecond
        await sleep({ timers }, waitMs, signal)
      }
      yield stored
    }
  }

  async #withManifest(
    segment: RemoteSegment,
    signal: AbortSignal,
    fetch: (key: string, manifest: LoadedManifest) => Promise<Buffer>
  ): Promise<Buffer> {
    const key = joinKey(this.#segmentKey(segment))
    let manifest = this.#manifests.get(key)
    if (manifest === undefined) {
      const bytes = await this.#store.get(`${key}.rsm-manifest`, signal)
      manifest = { ...decodeManifest(segment, bytes), serial: this.#loadCount++ }
      this.#manifests.set(key, manifest, bytes.length + 8 * (manifest.chunkPositions?.length ?? 0))
    }
    try {
      return await fetch(key, manifest)
    } catch (error) {
      // The damage may be in what is cached.
      if (error instanceof OdradekError && error.code === 'REMOTE_CORRUPT') this.#manifests.delete(key)
      throw error
    }
  }

  /** Caches the block that consecutive reads share, because it is a large part of a short read. */
  async #fetchBlocks(
    { key, manifest }: { key: string; manifest: LoadedManifest },
    range: ByteRange,
    signal: AbortSignal
  ): Promise<Buffer> {
    const { position, length } = range
    const blockBytes = manifest.checksums?.blockBytes ?? 0
    if (length <= blockBytes || length > SHORT_READ_BLOCKS * blockBytes)
      return this.#store.getRange(`${key}.log`, range, signal)
    const blockKey = (at: number): string => `${manifest.serial} block ${at}`
    const head = this.#chunks.get(blockKey(position)) ?? Buffer.alloc(0)
    this.#chunks.delete(blockKey(position))
    const rest = await this.#store.getRange(
      `${key}.log`,
      { position: position + head.length, length: length - head.length },
      signal
    )
    if (length % blockBytes === 0)
      this.#chunks.set(blockKey(position + length - blockBytes), Buffer.from(rest.subarray(-blockBytes)), blockBytes)
    return head.length === 0 ? rest : Buffer.concat([head, rest])
  }

  async #fetchCompressed(
    { segment, key, manifest }: { segment: RemoteSegment; key: string; manifest: LoadedManifest },
    { position, length }: ByteRange,
    signal: AbortSignal
  ): Promise<Buffer> {
    const { chunkBytes, chunkPositions = [] } = manifest
    const end = Math.ceil((position + length) / chunkBytes)
    const result = Buffer.allocUnsafe(length)
    this.hasLargeChunks ||= Math.min(chunkBytes, segment.sizeInBytes) > COMPRESSED_CHUNK_BYTES_MAX
    const first = Math.floor(position / chunkBytes)
    const keys = Array.from({ length: end - first }, (_, at) => `${manifest.serial} ${first + at}`)
    const known = keys.map((chunkKey) => this.#chunks.get(chunkKey) ?? this.#downloads.get(chunkKey))
    const [from, to] = [known.indexOf(undefined), known.lastIndexOf(undefined) + 1].map(
      (at) => chunkPositions[first + at]
    )
    let download: Promise<Buffer> | undefined
    const load = async (index: number): Promise<Buffer> => {
      download ??= this.#store.getRange(`${key}.log`, { position: from, length: to - from }, signal)
      const stored = (await download).subarray(chunkPositions[index] - from, chunkPositions[index + 1] - from)
      const size = Math.min(chunkBytes, segment.sizeInBytes - index * chunkBytes)
      const chunk = await this.#decompress(stored, size)
      if (chunk?.length === size) return chunk
      throw remoteCorrupt(`Chunk ${index} of ${segmentName(segment)}.log in ${this.location} cannot be decompressed`)
    }
    const copy = async (chunkKey: string, at: number): Promise<void> => {
      if (known[at] === undefined)
        this.#downloads.set(
          chunkKey,
          load(first + at).finally(() => this.#downloads.delete(chunkKey))
        )
      const chunk = (await (known[at] ?? this.#downloads.get(chunkKey))) as Buffer
      // The next read of a partition shares only the last chunk.
      if (at === keys.length - 1) this.#chunks.set(chunkKey, chunk, chunk.length)
      else this.#chunks.delete(chunkKey)
      const offset = (first + at) * chunkBytes - position
      chunk.copy(result, Math.max(0, offset), Math.max(0, -offset))
    }
    await Promise.all(keys.map(copy))
    return result
  }

  async #decompress(stored: Buffer, size: number): Promise<Buffer | undefined> {
    const onThread = this.#world.codecThreads?.run(stored.length, async (thread) => {
      const output = await thread.decompress('zstd', stored, size)
      return output && Buffer.from(output)
    })
    if (onThread !== undefined) return onThread
    try {
      return decompress('zstd', stored, { outputBytesMax: size })
    } catch {
      return undefined
    }
  }
}

const joinKey = ({ prefix, path }: SegmentKey): string => prefix + path
const partitionPath = ({ topic, topicId, partition }: TopicIdPartition): string => `${topic}-${topicId}/${partition}`
