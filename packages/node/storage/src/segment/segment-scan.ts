// Reads the batches of a `.log` file from a position on, one chunk at a time, so that the event loop can run between
// chunks. With `checkCrc` every byte is verified, as recovery requires; otherwise only the order of the batches is.

import type { BufferPool } from '@odradek/base'
import type { RecordBatch } from '@odradek/protocol'
import { batchSizeAt, RecordDecodeError, readBatchHeader } from '@odradek/protocol'
import type { Timers } from '@odradek/world'
import { batchNextOffset, batchSize, HEADER_BYTES, WALK_BYTES } from './batch-walk.ts'
import type { LogFile } from './file-pool.ts'

const CHUNK_BYTES = 1024 * 1024
/**
 * A scan starts with a small chunk and doubles it, because a search that starts at an index entry ends after a few
 * batches.
 */
const FIRST_CHUNK_BYTES = 32 * 1024
/** Each thread pool call briefly takes a core away from requests, as does each slice of work on the event loop. */
const BACKGROUND = {
  chunkBytes: 4 * 1024 * 1024,
  sliceBytes: 256 * 1024
}

export interface ScanOptions {
  from: number
  to: number
  checkCrc: boolean
  /** For a long background scan: reads larger chunks, and yields to the event loop within each chunk. */
  inBackground?: Pick<Timers, 'defer'>
}

export interface ScanResult {
  /** The end of the last valid batch. */
  validBytes: number
  /** The reason why the scan ended before `to`; undefined when every batch was valid. */
  problem: string | undefined
  /** The problem is a complete batch with a wrong CRC. */
  isCrcMismatch?: boolean
}

/** Receives a batch whose bytes are valid until it returns; `false` ends the iteration before this batch. */
export type BatchVisitor = (batch: RecordBatch, position: number) => unknown

export async function scanSegment(
  file: Pick<LogFile, 'read'>,
  buffers: BufferPool,
  options: ScanOptions,
  visit: BatchVisitor
): Promise<ScanResult> {
  const { to, checkCrc, inBackground: timers } = options
  const { chunkBytes, sliceBytes } = timers ? BACKGROUND : { chunkBytes: CHUNK_BYTES, sliceBytes: Infinity }
  let position = options.from
  let want = FIRST_CHUNK_BYTES
  let chunk: Buffer | undefined
  /** The incomplete batch at the end of `chunk`. It starts the next chunk, so that no byte is read twice. */
  let rest: Buffer | undefined

  try {
    while (position < to) {
      const length = Math.min(want, to - position)
      const previous = chunk
      chunk = buffers.take(length)
      const kept = rest?.copy(chunk) ?? 0
      if (previous !== undefined) buffers.release(previous)
      const read = kept + (kept < length ? await file.read(position + kept, chunk, kept, length - kept) : 0)

      // Visit the batches of the chunk. In the background other work gets a turn after each slice.
      const start = position
      let walked: Walked
      for (;;) {
        walked = walkChunk(chunk.subarray(position - start, read), position, { checkCrc, sliceBytes }, visit)
        position += walked.bytes
        if (timers === undefined || walked.bytes < sliceBytes || walked.problem !== undefined) break
        await new Promise<void>((resolve) => timers.defer(resolve))
      }
      if (walked.problem !== undefined)
        return { validBytes: position, problem: walked.problem, isCrcMismatch: walked.isCrcMismatch }

      const isLastChunk = read < length || start + length >= to
      if (position === start && isLastChunk) return { validBytes: position, problem: 'the last batch is truncated' }

      want = Math.max(walked.needed, Math.min(want * 2, chunkBytes))
      rest = chunk.subarray(position - start, read)
    }
  } finally {
    if (chunk !== undefined) buffers.release(chunk)
  }
  return { validBytes: position, problem: undefined }
}

/**
 * The batches of `[from, to)`, each valid until the next one is requested. Throws CORRUPT_MESSAGE for invalid bytes.
 */
export async function* scanBatches(
  file: Pick<LogFile, 'read'>,
  buffers: BufferPool,
  range: { from: number; to: number }
): AsyncGenerator<RecordBatch, void> {
  let { from: position } = range
  let want = CHUNK_BYTES
  while (position < range.to) {
    const length = Math.min(want, range.to - position)
    const buffer = buffers.take(length)
    const read = await file.read(position, buffer, 0, length)
    const chunk = buffer.subarray(0, read)
    let at = 0
    let size = 0
    for (;;) {
      size = batchSizeAt(chunk, at, chunk.length)
      if (size < 0 || at + size > chunk.length) break
      yield readBatchHeader(chunk, at)
      at += size
    }
    buffers.release(buffer)
    if (at === 0 && (read < length || length === range.to - position))
      throw new Error(`a batch is truncated at ${position}`)
    want = at === 0 ? Math.max(size, want * 2) : CHUNK_BYTES
    position += at
  }
}

interface Walked {
  readonly bytes: number
  /** The size of the incomplete batch at the end, if it is known. */
  readonly needed: number
  readonly problem?: string
  readonly isCrcMismatch?: boolean
}

/** Iterates over the complete batches of a chunk, until they have `sliceBytes`. */
function walkChunk(
  chunk: Buffer,
  base: number,
  { checkCrc, sliceBytes }: { checkCrc: boolean; sliceBytes: number },
  visit: BatchVisitor
): Walked {
  let at = 0
  try {
    while (at < sliceBytes) {
      const size = batchSizeAt(chunk, at, chunk.length)
      if (size < 0 || at + size > chunk.length) return { bytes: at, needed: size }
      const batch = readBatchHeader(chunk, at)
      if (batch.magic >= 2 && size < HEADER_BYTES)
        return { bytes: at, needed: 0, problem: `a batch of ${size} bytes at ${base + at}` }
      if (checkCrc && !batch.isValid())
        return { bytes: at, needed: 0, problem: `CRC mismatch at ${base + at}`, isCrcMismatch: true }
      if (visit(batch, base + at) === false)
        return { bytes: at, needed: 0, problem: `a batch out of place at ${base + at}` }
      at += size
    }
    return { bytes: at, needed: 0 }
  } catch (error) {
    if (error instanceof RecordDecodeError) return { bytes: at, needed: 0, problem: `${error.message} at ${base + at}` }
    throw error
  }
}

const LOOK_BYTES = 64 * 1024

/**
 * Finds the first batch at or after `from` that contains or follows `offset`. Returns its position and size, or the end
 * of the file when there is none. Only headers are read.
 */
export async function findBatch(
  file: Pick<LogFile, 'read'>,
  buffers: BufferPool,
  range: { from: number; to: number },
  offset: number
): Promise<{ position: number; size: number }> {
  let { from: position } = range
  const chunk = buffers.take(LOOK_BYTES)
  try {
    while (position + WALK_BYTES <= range.to) {
      const read = await file.read(position, chunk, 0, Math.min(chunk.length, range.to - position))
      let at = 0
      while (at + WALK_BYTES <= read) {
        const size = batchSize(chunk, at)
        if (size < WALK_BYTES) return { position: range.to, size: 0 }
        if (batchNextOffset(chunk, at) > offset) return { position: position + at, size }
        at += size
      }
      if (at === 0) break
      position += at
    }
    return { position: range.to, size: 0 }
  } finally {
    buffers.release(chunk)
  }
}
