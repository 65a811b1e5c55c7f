// Producer state from the newest usable snapshot and the batches after it.

import { offsetName, SNAPSHOT_SUFFIX } from '../directory/layout.ts'
import type { Segment } from '../segment/segment.ts'
import type { SegmentHome } from '../segment/segment-files.ts'
import { locate, readIfThere, unlinkIfThere } from '../segment/segment-files.ts'
import { scanSegment } from '../segment/segment-scan.ts'
import { type ProducerStateEntry, parseProducerSnapshot } from './producer-snapshot.ts'
import { BATCHES_KEPT, ProducerState } from './producer-state.ts'

/** A longer uncommitted tail indicates a stale checkpoint, and is not worth a slower startup. */
const RECALL_BYTES_MAX = 16 * 1024 * 1024

/** The log whose producers are loaded. */
export interface ProducerSource {
  readonly producers: ProducerState
  readonly segments: readonly Segment[]
  readonly logStartOffset: number
  readonly snapshots: readonly number[]
  forgetSnapshots(isForgotten: (offset: number) => boolean): void
}

/**
 * The producer state below `offset`. It includes the producers of deleted records, as the state of a running log does.
 * Unreadable snapshots are removed.
 */
export async function loadProducers(home: SegmentHome, log: ProducerSource, offset: number): Promise<void> {
  const { logStartOffset } = log
  const [{ baseOffset: firstOffset }] = log.segments
  // Build a separate state: consumers keep reading, and a partial state would expose open transactions.
  let producers = await buildState(home, log, { from: Math.min(firstOffset, logStartOffset), to: offset })

  // No repair restores batches below the log start, so a marker that is lost there would keep its transaction open.
  const hasReadDeleted = Math.max(firstOffset, producers.loadedSnapshotOffset) < logStartOffset
  if (hasReadDeleted && (producers.misreadSegments.length > 0 || producers.mayLackMarker(logStartOffset))) {
    producers = await buildState(home, log, { from: logStartOffset, to: offset })
  }

  producers.markLoaded(log.segments)
  log.producers.replace(producers)
}

/** A snapshot contains the producers below its offset, so one at the first segment makes up for deleted segments. */
export function isUsableSnapshot({ segments, logStartOffset }: ProducerSource, offset: number): boolean {
  return offset > logStartOffset || offset >= segments[0].baseOffset
}

async function buildState(
  home: SegmentHome,
  log: ProducerSource,
  { from, to }: { from: number; to: number }
): Promise<ProducerState> {
  const producers = new ProducerState()
  producers.clear(from)
  for (const at of log.snapshots.filter((at) => at >= from && at <= to && isUsableSnapshot(log, at)).reverse()) {
    const entries = await readSnapshot(home, log, at)
    if (entries === undefined) continue
    producers.load(entries, at)
    break
  }
  await replayProducers(home, { producers, segments: log.segments }, producers.mapEndOffset, to)
  producers.advance({ baseOffset: to, nextOffset: to })
  return producers
}

/**
 * Adds the uncommitted batches that the loaded snapshot omits, because it keeps only each producer's last batch. Their
 * producers have no response yet and will retry, and an unrecognized duplicate is fatal for librdkafka.
 */
export async function recallUncommitted(home: SegmentHome, log: ProducerSource, highWatermark: number): Promise<void> {
  const { producers, segments } = log
  const from = Math.max(highWatermark, log.logStartOffset)
  const to = producers.loadedSnapshotOffset
  const first = segments.findLastIndex(({ baseOffset }) => baseOffset <= from)
  if (producers.size === 0 || from >= to || first < 0) return

  const { position } = await locate(home, segments[first], from)
  const covering = segments.slice(first).filter(({ baseOffset }) => baseOffset < to)
  if (covering.reduce((bytes, { writtenSize }) => bytes + writtenSize, -position) > RECALL_BYTES_MAX) return

  const uncommitted = new ProducerState()
  await replayProducers(home, { producers: uncommitted, segments }, from, to)
  if (uncommitted.misreadSegments.length > 0) return

  for (const { producerId, producerEpoch, batches } of uncommitted.entries) {
    const entry = producers.entry(producerId)
    if (entry?.producerEpoch !== producerEpoch || entry.batches.length === 0) continue

    const earlier = batches.filter(({ lastOffset }) => lastOffset < entry.batches[0].lastOffset)
    entry.batches = [...earlier, ...entry.batches].slice(-BATCHES_KEPT)
  }
}

async function readSnapshot(
  home: SegmentHome,
  log: ProducerSource,
  offset: number
): Promise<ProducerStateEntry[] | undefined> {
  const path = `${home.path}/${offsetName(offset)}${SNAPSHOT_SUFFIX}`
  const bytes = await readIfThere(home, path)
  if (bytes === undefined) return undefined
  const entries = parseProducerSnapshot(bytes)
  if (entries !== undefined) return entries
  // A power cut damages unsynced snapshots. Only the first segment's snapshot has state that the batches lack.
  home.node.world.logger.log(
    offset > log.segments[0].baseOffset ? 'INFO' : 'WARN',
    'kafka.log.UnifiedLog',
    `removing ${path}: it is damaged; the state is rebuilt from an older one and the batches`
  )
  await unlinkIfThere(home.node, path)
  log.forgetSnapshots((at) => at === offset)
  return undefined
}

async function replayProducers(
  home: SegmentHome,
  { producers, segments }: Pick<ProducerSource, 'producers' | 'segments'>,
  from: number,
  to: number
): Promise<void> {
  if (from >= to) return
  for (let i = 0; i < segments.length; i++) {
    const segment = segments[i]
    const next = segments[i + 1]
    if ((next !== undefined && next.baseOffset <= from) || segment.baseOffset >= to || segment.writtenSize === 0)
      continue
    const { position } = from <= segment.baseOffset ? { position: 0 } : await locate(home, segment, from)
    let nextOffset = 0
    let isIntact = true
    const { problem } = await scanSegment(
      segment.file,
      home.node.buffers,
      { from: position, to: segment.writtenSize, checkCrc: false },
      (batch) => {
        if (batch.baseOffset >= to) return false
        // Apply the headers of damaged batches too, which is the best option for a log without other replicas.
        isIntact &&= batch.nextOffset > nextOffset && batch.isValid()
        nextOffset = batch.nextOffset
        if (batch.lastOffset < from) return
        producers.advance(batch)
        if (batch.producerId >= 0) producers.apply(batch)
      }
    )
    if (!isIntact || (problem !== undefined && nextOffset < to))
      producers.misreadSegments = [...producers.misreadSegments, segment.baseOffset]
  }
}
