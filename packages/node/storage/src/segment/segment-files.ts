// The file operations of a segment other than appends: loading evicted indexes (and rebuilding damaged ones), reopening
// the segment for appends, and renaming and removing its files.

import type { RecordBatch } from '@odradek/protocol'
import { isDiskFull } from '../directory/disk-full.ts'
import { INDEX_SUFFIX, SEGMENT_SUFFIXES, TIME_INDEX_SUFFIX } from '../directory/layout.ts'
import type { StorageNode } from '../directory/storage-node.ts'
import { WALK_BYTES } from './batch-walk.ts'
import { Segment } from './segment.ts'
import { findBatch, scanSegment } from './segment-scan.ts'
import type { SparseIndex } from './sparse-index.ts'

/** The parts of a log that the file operations of its segments need. */
export interface SegmentHome {
  readonly node: StorageNode
  readonly path: string
  readonly indexIntervalBytes: number
  readonly isClosed?: boolean
}

/** Loads both indexes, so that lookups are synchronous afterwards. Invalid index files are built again. */
export function ensureIndexes(home: SegmentHome, segment: Segment): Promise<void> {
  if (segment.isIndexLoaded && !segment.offsets.needsLoad && !segment.times.needsLoad) return Promise.resolve()
  if (segment.isRemoved) return Promise.reject(new Error(`${segment.file.path} was removed`))
  segment.loading ??= loadOrRebuild(home, segment).finally(() => {
    segment.loading = undefined
  })
  return segment.loading
}

async function loadOrRebuild(home: SegmentHome, segment: Segment): Promise<void> {
  if (segment.renaming !== undefined) await segment.renaming
  if (!segment.isIndexLoaded) {
    if (!(await loadIndexes(home, segment))) {
      // the names may belong to the files of another segment now
      if (segment.isRemoved || home.isClosed === true) throw new Error(`${segment.file.path} was removed`)
      await rebuildIndexes(home, segment)
    }
  } else {
    await reload(home, segment.offsets, segment.path(home.path, INDEX_SUFFIX))
    await reload(home, segment.times, segment.path(home.path, TIME_INDEX_SUFFIX))
  }
  home.node.indexes.add(segment.offsets, segment.times)
}

/** Runs `use` immediately when all entries of both indexes are in memory, where other segments cannot evict them. */
export async function withIndexes<T>(home: SegmentHome, segment: Segment, use: () => T): Promise<T> {
  do await ensureIndexes(home, segment)
  while (segment.offsets.needsLoad || segment.times.needsLoad)
  return use()
}

async function reload(home: SegmentHome, index: SparseIndex, path: string): Promise<void> {
  if (index.needsLoad) index.setCached(await home.node.world.disk.readFile(path))
}

/** Reads the index files of a segment opened before its indexes were needed. False when they are missing or wrong. */
export async function loadIndexes(home: SegmentHome, segment: Segment): Promise<boolean> {
  const offsets = await readIfThere(home, segment.path(home.path, INDEX_SUFFIX))
  const times = await readIfThere(home, segment.path(home.path, TIME_INDEX_SUFFIX))
  if (offsets === undefined || times === undefined) return false
  if (!segment.offsets.load(offsets, segment.size) || !segment.times.load(times)) return false
  if (offsets.length > segment.offsets.saved * segment.offsets.entryBytes)
    await truncateIndexFile(home, segment.path(home.path, INDEX_SUFFIX), segment.offsets)
  if (times.length > segment.times.saved * segment.times.entryBytes)
    await truncateIndexFile(home, segment.path(home.path, TIME_INDEX_SUFFIX), segment.times)
  segment.indexState = 'saved'
  if (segment.size > 0 && segment.times.count > 0) {
    segment.maxTimestamp = segment.times.lastTimestamp
    segment.offsetOfMaxTimestamp = segment.times.lastOffset
    segment.isTimeFromIndex = true
  }
  return true
}

export async function readIfThere(home: SegmentHome, path: string): Promise<Buffer | undefined> {
  try {
    return await home.node.world.disk.readFile(path)
  } catch (error) {
    if ((error as { code?: string }).code === 'ENOENT') return undefined
    throw error
  }
}

/** Truncates an index file to the entries that count as saved. */
export async function truncateIndexFile(home: SegmentHome, path: string, index: SparseIndex): Promise<void> {
  const file = await home.node.world.disk.open(path, 'create')
  try {
    await file.truncate(index.saved * index.entryBytes)
  } finally {
    await file.close()
  }
}

/** Reports index files that should have been valid, replaces them, and loads the result. */
export async function rebuildIndexes(home: SegmentHome, segment: Segment): Promise<void> {
  home.node.world.logger.log(
    'WARN',
    'kafka.log.UnifiedLog',
    `rebuilding the index files of ${segment.file.path}: they are missing or damaged`
  )
  await buildIndexes(home, segment)
  await reload(home, segment.offsets, segment.path(home.path, INDEX_SUFFIX))
  await reload(home, segment.times, segment.path(home.path, TIME_INDEX_SUFFIX))
}

/** Builds both indexes from the batches and saves those of a sealed segment. */
async function buildIndexes(home: SegmentHome, segment: Segment): Promise<void> {
  await removeFiles(home, segment, [INDEX_SUFFIX, TIME_INDEX_SUFFIX])
  const indexes = new IndexBuilder(home, segment)
  const range = { from: 0, to: segment.size, checkCrc: false }
  await scanSegment(segment.file, home.node.buffers, range, (batch) => indexes.add(batch))
  await indexes.finish()
}

/** Builds the offset and time indexes of a segment without index files, from its batches in order. */
export class IndexBuilder {
  readonly #home: SegmentHome
  readonly #segment: Segment
  readonly #rebuilt: Segment
  #nextOffset: number

  constructor(home: SegmentHome, segment: Segment) {
    this.#home = home
    this.#segment = segment
    this.#rebuilt = new Segment(segment.baseOffset, segment.file, segment.createdMs)
    this.#nextOffset = segment.baseOffset
  }

  /** Returns false from the first damaged offset on, which an index cannot hold. */
  add({ lastOffset, maxTimestamp, sizeInBytes }: RecordBatch): boolean {
    const isValid = lastOffset >= this.#nextOffset && lastOffset - this.#segment.baseOffset < 2 ** 31
    this.#nextOffset = isValid ? lastOffset + 1 : Infinity
    if (isValid) this.#rebuilt.addBatch(lastOffset, maxTimestamp, sizeInBytes, this.#home.indexIntervalBytes)
    return isValid
  }

  async finish(): Promise<void> {
    const segment = this.#segment
    if (segment.isSealed) this.#rebuilt.addLastTimestamp()
    segment.adoptIndexes(this.#rebuilt)
    if (!segment.isSealed) return
    // The files are synced, because retention takes the age of the segment from the end of its time index.
    await segment.saveIndexes(this.#home.node.world.disk, this.#home.path, { sync: true }).catch((error: unknown) => {
      // Unsaved entries stay in memory, where reads find them.
      if (!isDiskFull(error)) throw error
    })
  }
}

/**
 * Reads the data after the last index entry, so that the segment can be appended to: largest timestamp, distance to
 * the next entry. Returns the offset after the last batch, or undefined when the file does not end with a whole batch.
 */
export async function resumeSegment(home: SegmentHome, segment: Segment, size: number): Promise<number | undefined> {
  const from = segment.offsets.lastPosition
  let nextOffset = segment.baseOffset
  let { lastTimestamp, lastOffset } = segment.times
  const { validBytes } = await scanSegment(
    segment.file,
    home.node.buffers,
    { from, to: size, checkCrc: false },
    (batch) => {
      if (batch.baseOffset < nextOffset) return false
      nextOffset = batch.nextOffset
      if (batch.maxTimestamp > lastTimestamp) {
        lastTimestamp = batch.maxTimestamp
        lastOffset = batch.lastOffset
      }
    }
  )
  if (validBytes !== size) return undefined
  segment.maxTimestamp = lastTimestamp
  segment.offsetOfMaxTimestamp = lastTimestamp < 0 ? -1 : lastOffset
  segment.firstTimestamp = await firstTimestamp(home, segment, size)
  segment.resumeAt(size, size - from)
  return nextOffset
}

async function firstTimestamp(home: SegmentHome, segment: Segment, size: number): Promise<number> {
  let first = -1
  await scanSegment(segment.file, home.node.buffers, { from: 0, to: size, checkCrc: false }, (batch) => {
    first = batch.maxTimestamp
    return false
  })
  return first
}

/** The largest timestamp of the segment's first batch, which is read if it is unknown. */
export async function readFirstTimestamp(home: SegmentHome, segment: Segment): Promise<number> {
  if (segment.firstTimestamp < 0 && segment.writtenSize > 0)
    segment.firstTimestamp = await firstTimestamp(home, segment, segment.writtenSize)
  return segment.firstTimestamp
}

/** The position of the first batch that reaches `offset`; without one the end of the segment. */
export async function locate(
  home: SegmentHome,
  segment: Segment,
  offset: number
): Promise<{ position: number; size: number }> {
  let from = segment.isIndexLoaded ? segment.offsets.lookup(offset) : -1
  if (from < 0) from = await withIndexes(home, segment, () => segment.offsets.lookup(offset))
  const intact = segment.intactAround(offset)
  if (from < intact.from || from > intact.to) from = intact.from
  if (from > intact.from) {
    const header = Buffer.alloc(WALK_BYTES)
    await segment.file.read(from, header, 0, header.length)
    if (!segment.offsets.leadsTo(offset, header)) from = intact.from
  }
  return findBatch(segment.file, home.node.buffers, { from, to: intact.to }, offset)
}

export async function removeFiles(
  home: SegmentHome,
  segment: Segment,
  suffixes: readonly string[] = SEGMENT_SUFFIXES
): Promise<void> {
  for (const suffix of suffixes) await unlinkIfThere(home.node, segment.path(home.path, suffix))
}

export async function unlinkIfThere(node: StorageNode, path: string): Promise<void> {
  try {
    await node.world.disk.unlink(path)
  } catch (error) {
    if ((error as { code?: string }).code !== 'ENOENT') throw error
  }
}
