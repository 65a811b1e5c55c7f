// A segment's manifest in the layout of Aiven's plug-in: JSON with the positions of the chunks and indexes.
//
// The plug-in rejects unknown fields but never reads `remoteLogSegmentMetadata`, so Odradek stores its additional
// checksums there.
import { compress, decompress } from '@odradek/protocol'
import { type ByteRange, type IndexType, indexTypes, remoteCorrupt } from '../remote-storage.ts'
import type { RemoteSegment, TopicIdPartition } from '../segment-metadata.ts'
import { segmentName } from './segment-pieces.ts'

/** CRC-32C of the indexes, and of each block of the segment before compression. */
export interface Checksums {
  readonly blockBytes: number
  /** Four bytes for each block. */
  readonly blocks: Buffer
  readonly indexes: Readonly<Record<IndexType, number>>
}

export interface Manifest {
  readonly chunkBytes: number
  /** With compression: where each chunk begins in the object, followed by the size of the object. */
  readonly chunkPositions: readonly number[] | undefined
  readonly indexes: Readonly<Record<IndexType, ByteRange>>
  /** Undefined when the plug-in has written the segment. */
  readonly checksums: Checksums | undefined
}

const NUMBER_FIELDS = ['startOffset', 'endOffset', 'maxTimestampMs', 'brokerId', 'eventTimestampMs'] as const

interface ManifestJson {
  version: string
  chunkIndex: { type: string; originalChunkSize: number; originalFileSize: number; transformedChunks?: string }
  segmentIndexes: Record<IndexType, { position: number; size: number } | null>
  compression: boolean
  encryption?: unknown
  remoteLogSegmentMetadata?: Pick<RemoteSegment, (typeof NUMBER_FIELDS)[number]> & {
    remoteLogSegmentId: { id: string }
    segmentLeaderEpochs: Record<string, number>
    crc32c?: Omit<Checksums, 'blocks'> & { blocks: string }
  }
}

export function encodeManifest(segment: RemoteSegment, manifest: Manifest): Buffer {
  const { chunkBytes, chunkPositions, indexes, checksums } = manifest
  const { topicIdPartition, segmentId, startOffset, endOffset, maxTimestampMs, brokerId, eventTimestampMs } = segment
  const { topicId, topic, partition } = topicIdPartition
  const original = { originalChunkSize: chunkBytes, originalFileSize: segment.sizeInBytes }
  const lastChunkBytes = segment.sizeInBytes % chunkBytes || Math.min(chunkBytes, segment.sizeInBytes)
  const indexJson = (type: IndexType) =>
    type === 'transaction' && indexes[type].length === 0
      ? null
      : { position: indexes[type].position, size: indexes[type].length }
  const json = {
    version: '1',
    chunkIndex:
      chunkPositions === undefined
        ? { type: 'fixed', ...original, transformedChunkSize: chunkBytes, finalTransformedChunkSize: lastChunkBytes }
        : { type: 'variable', ...original, transformedChunks: encodeChunkSizes(chunkPositions) },
    segmentIndexes: Object.fromEntries(indexTypes.map((type) => [type, indexJson(type)])),
    compression: chunkPositions !== undefined,
    remoteLogSegmentMetadata: {
      remoteLogSegmentId: { topicIdPartition: { topicId, topicPartition: { topic, partition } }, id: segmentId },
      startOffset,
      endOffset,
      maxTimestampMs,
      brokerId,
      eventTimestampMs,
      segmentLeaderEpochs: Object.fromEntries(
        segment.leaderEpochs.map((entry) => [entry.leaderEpoch, entry.startOffset])
      ),
      crc32c: checksums && { ...checksums, blocks: checksums.blocks.toString('base64') }
    }
  }
  return Buffer.from(JSON.stringify(json))
}

/** Throws REMOTE_CORRUPT, also for the manifest of a segment with another size. */
export function decodeManifest(segment: RemoteSegment, bytes: Buffer): Manifest {
  try {
    return parseManifest(segment, JSON.parse(String(bytes)))
  } catch (error) {
    throw remoteCorrupt(
      `The manifest of segment ${segment.segmentId} cannot be used: ${(error as Error).message}`,
      error
    )
  }
}

/** The metadata of a segment as its manifest has it. Throws REMOTE_CORRUPT. */
export function describeSegment(topicIdPartition: TopicIdPartition, name: string, bytes: Buffer): RemoteSegment {
  try {
    const json: ManifestJson = JSON.parse(String(bytes))
    const described = json.remoteLogSegmentMetadata
    if (described === undefined || !NUMBER_FIELDS.every((field) => Number.isInteger(described[field])))
      throw new Error('it does not describe its segment')
    const { startOffset, endOffset, maxTimestampMs, brokerId, eventTimestampMs } = described
    const leaderEpochs = Object.entries(described.segmentLeaderEpochs).map(([epoch, offset]) => ({
      leaderEpoch: wholeNumber(Number(epoch), 0),
      startOffset: offset
    }))
    const segment: RemoteSegment = {
      type: 'segment',
      topicIdPartition,
      segmentId: described.remoteLogSegmentId.id,
      startOffset,
      endOffset,
      maxTimestampMs,
      brokerId,
      eventTimestampMs,
      leaderEpochs,
      sizeInBytes: wholeNumber(json.chunkIndex.originalFileSize, 1),
      customMetadata: null,
      state: 'COPY_SEGMENT_STARTED',
      isTxnIndexEmpty: json.segmentIndexes.transaction === null
    }
    const hasEpochs = leaderEpochs.length > 0 && leaderEpochs.every((entry) => Number.isInteger(entry.startOffset))
    if (name !== `${segmentName(segment)}.rsm-manifest` || endOffset < startOffset || !hasEpochs)
      throw new Error('it describes another segment')
    return segment
  } catch (error) {
    const remedy = 'restore it, or delete it to give up its records'
    throw remoteCorrupt(`The manifest ${name} cannot be used: ${(error as Error).message}; ${remedy}`, error)
  }
}

function parseManifest({ sizeInBytes }: RemoteSegment, json: ManifestJson): Manifest {
  if (json.version !== '1') throw new Error(`version ${json.version} is not known`)
  if (json.encryption) throw new Error('the segment is encrypted')
  const { type, originalChunkSize, originalFileSize, transformedChunks = '' } = json.chunkIndex
  if (originalFileSize !== sizeInBytes) throw new Error(`it describes ${originalFileSize} bytes, not ${sizeInBytes}`)
  if (type !== (json.compression ? 'variable' : 'fixed')) throw new Error(`a chunk index of type ${type} does not fit`)
  const chunkBytes = wholeNumber(originalChunkSize, 1)
  const indexRange = (name: IndexType): ByteRange => {
    const index = json.segmentIndexes[name]
    if (index === null && name === 'transaction') return { position: 0, length: 0 }
    return { position: wholeNumber(index?.position, 0), length: wholeNumber(index?.size, 0) }
  }
  const sums = json.remoteLogSegmentMetadata?.crc32c
  const checksums = sums && {
    blockBytes: wholeNumber(sums.blockBytes, 1),
    blocks: Buffer.from(sums.blocks, 'base64'),
    indexes: { ...sums.indexes }
  }
  if (checksums && checksums.blocks.length !== 4 * Math.ceil(sizeInBytes / checksums.blockBytes))
    throw new Error('checksums are missing')
  return {
    chunkBytes,
    chunkPositions: json.compression
      ? decodeChunkSizes(transformedChunks, Math.ceil(sizeInBytes / chunkBytes))
      : undefined,
    indexes: Object.fromEntries(indexTypes.map((name) => [name, indexRange(name)])) as Manifest['indexes'],
    checksums
  }
}

function wholeNumber(value: unknown, min: number): number {
  if (typeof value === 'number' && Number.isInteger(value) && value >= min && value < 2 ** 31) return value
  throw new Error(`${value} is not a size`)
}

// The compressed chunk sizes are stored as base64 of zstd. The content is their count; then, if there are several, a
// base, a width in bytes, and each size but the last as a difference from the base; and finally the last size.
const SIZES_HEADER_BYTES = 9

function encodeChunkSizes(positions: readonly number[]): string {
  const sizes = positions.slice(1).map((end, index) => end - positions[index])
  const leading = sizes.slice(0, -1)
  const width = 4
  const bytes = Buffer.alloc((leading.length === 0 ? 4 : SIZES_HEADER_BYTES) + sizes.length * width)
  let at = bytes.writeInt32BE(sizes.length)
  // The base is 0: zstd removes the zeros that a narrower width would save.
  if (leading.length > 0) at = bytes.writeUInt8(width, at + 4)
  for (const size of sizes) at = bytes.writeInt32BE(size, at)
  return compress('zstd', bytes).toString('base64')
}

function decodeChunkSizes(text: string, count: number): number[] {
  const bytes = decompress('zstd', Buffer.from(text, 'base64'), { outputBytesMax: SIZES_HEADER_BYTES + 4 * count })
  if (bytes.readInt32BE() !== count) throw new Error(`it lists ${bytes.readInt32BE()} chunks, not ${count}`)
  const positions = [0]
  for (let index = 0; index < count; index++) {
    const size =
      index === count - 1
        ? bytes.readInt32BE(bytes.length - 4)
        : bytes.readInt32BE(4) + bytes.readUIntBE(SIZES_HEADER_BYTES + index * bytes[8], bytes[8])
    positions.push(positions[index] + wholeNumber(size, 1))
  }
  return positions
}
