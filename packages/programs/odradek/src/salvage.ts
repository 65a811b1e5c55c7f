// Reads the committed records of a log that no broker serves, from its folder and from older segments in a remote
// store. It modifies no file. A first pass finds damage and the outcome of each transaction, and a second pass yields
// the records.
import { basename, dirname } from 'node:path'
import { OdradekError, type OffsetSpan, type Uuid } from '@odradek/base'
import { epochGeneration } from '@odradek/metadata'
import { decodeRecords, nextBatch, type RecordBatch } from '@odradek/protocol'
import type { RemoteSegment, RemoteStorage } from '@odradek/remote'
import {
  isHole,
  type LogBounds,
  parsePartitionDirectory,
  parsePartitionMetadata,
  previewReplay,
  readLogBounds,
  readSegmentNotes
} from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { createNodeWorld } from '@odradek/world/node'

export interface SalvageSource {
  readonly disk: Disk
  /** The folder need not exist if `store` and `topicId` are given. Its name determines the topic and partition. */
  readonly folder: string
  readonly store?: RemoteStorage | undefined
  readonly topicId?: Uuid | undefined
  /** Required if no file records the log start offset. */
  readonly fromOffset?: number | undefined
  readonly signal: AbortSignal
}

export interface SalvagedLog {
  readonly partition: number
  readonly endOffset: number
  /** The lowest timestamp of a batch, as retention sees it. Infinity if none has one. */
  readonly oldestMs: number
  /** Describes what is missing from `records`, other than aborted transactions. */
  readonly leftOut: readonly string[]
  records(): AsyncGenerator<ReturnType<typeof decodeRecords>[number]>
}

interface SegmentReader {
  readonly name: string
  readonly size: number
  readonly baseOffset: number
  /** Later batches are read from another segment. */
  readonly endOffset: number
  read(position: number, length: number): Promise<Buffer>
}

type OnTorn = (sentence: string) => void

interface Listeners {
  readonly onTorn?: OnTorn
  /** The segment ends before the next one begins. */
  readonly onGap?: (segment: SegmentReader, missing: OffsetSpan) => void
}

const READ_BYTES = 1024 * 1024
const ABORT_MARKER = 0
const COMMIT_MARKER = 1

const refused = (message: string): OdradekError => new OdradekError('RECOVERY_REFUSED', message)

export async function openSalvage(given: SalvageSource): Promise<SalvagedLog> {
  const { disk, folder } = given
  const named = parsePartitionDirectory(basename(folder))
  if (named === undefined)
    throw refused(`${folder} is not a partition directory: its name must be TOPIC-PARTITION, such as orders-0`)

  const files = (await disk.exists(folder)) ? await disk.readdir(folder) : []
  const replayed = await previewReplay(createNodeWorld({ disk }), dirname(folder), basename(folder))
  const local = await localSegments({ ...given, disk: replayed.disk }, files)
  const stored = await findStoredSegments(given, named)
  if (local.length + stored.length === 0) throw refused(`No segment of ${folder} was found`)

  const bounds = await readLogBounds(disk, folder)
  const fromOffset = chooseStart(given, bounds)
  const source = { ...given, fromOffset }

  const localStart = local.at(0)?.baseOffset ?? Infinity
  const segments = [...remoteSegments(source, stored, localStart), ...local]
  const firstOffset = segments.at(0)?.baseOffset ?? fromOffset
  if (firstOffset > fromOffset) {
    const advice =
      given.store === undefined ? 'Specify the remote store that has the earlier records with --tier' : 'Check --tier'
    const what = `The records from offset ${fromOffset} were requested, but the first segment begins at ${firstOffset}`
    throw refused(`${what}. ${advice}, or confirm with --from-offset ${firstOffset}`)
  }

  const compacted = (await readSegmentNotes(disk, folder, 0))?.gaps ?? []
  const { uncommitted, lastEpoch, ...summary } = await scan(segments, source, compacted)

  const reachedOffset = Math.max(summary.endOffset, fromOffset, local.at(-1)?.baseOffset ?? 0)
  const lostEnd = describeLostEnd({ reachedOffset, lastEpoch, bounds, files, stored })
  if (lostEnd !== undefined) summary.leftOut.push(lostEnd)
  summary.leftOut.push(...replayed.warnings.map((warning) => `Possibly records of the journal. ${warning}`))

  async function* records(): ReturnType<SalvagedLog['records']> {
    for await (const batch of readBatches(segments, source)) {
      if (batch.baseOffset >= summary.endOffset) return
      if (batch.isControl || uncommitted.has(batch.baseOffset)) continue
      yield* decodeRecords(batch).filter(({ offset }) => offset >= fromOffset)
    }
  }
  return { ...summary, partition: named.partition, records }
}

/**
 * Never guesses the start offset: a segment still contains deleted records until all of its records are deleted, and a
 * remote store may keep it even longer.
 */
function chooseStart({ folder, fromOffset }: SalvageSource, { startOffset }: LogBounds): number {
  if (fromOffset === undefined && startOffset === undefined) {
    throw refused(
      `The log start offset of ${folder} is unknown, so deleted records would return. If you copied the directory, put the ` +
        '*-checkpoint files of its data directory next to it. Otherwise specify --from-offset (0 for all records)'
    )
  }
  return Math.max(fromOffset ?? 0, startOffset ?? 0)
}

interface EndEvidence {
  /** The offset after the last record in the segments. */
  readonly reachedOffset: number
  readonly lastEpoch: number
  readonly bounds: LogBounds
  readonly files: readonly string[]
  readonly stored: readonly RemoteSegment[]
}

/** Undefined when a checkpoint confirms that the segments reach the end, and nothing contradicts it. */
function describeLostEnd({ reachedOffset, lastEpoch, bounds, files, stored }: EndEvidence): string | undefined {
  // After a quorum recovery, the store may continue with different records, from a leader that did not have these.
  const continues = ({ leaderEpochs }: RemoteSegment) =>
    epochGeneration(leaderEpochs[0].leaderEpoch) === epochGeneration(lastEpoch)
  const ends = [
    bounds.endOffset ?? 0,
    ...stored.filter(continues).map(({ endOffset }) => endOffset + 1),
    ...baseOffsets(files, 'snapshot')
  ]
  const endOffset = ends.reduce((a, b) => Math.max(a, b))
  if (endOffset > reachedOffset) {
    return `The offsets ${reachedOffset} to ${endOffset - 1} or beyond, which are missing from the end of the log. Use another replica.`
  }

  const rest = `Any records from offset ${reachedOffset}`
  const lastSegment = baseOffsets(files, 'log').at(-1) ?? -1
  const hasOrphanedIndex = baseOffsets(files, 'index').some((offset) => offset > lastSegment && offset >= reachedOffset)
  if (hasOrphanedIndex) return `${rest}: their segment is missing. Use another replica.`
  if (bounds.endOffset === undefined) return `${rest}: no checkpoint records where the log ended.`
  return undefined
}

/** The offsets in the names of the files with this extension, ascending. */
function baseOffsets(files: readonly string[], kind: 'log' | 'index' | 'snapshot'): number[] {
  const names = files.filter((name) => /^\d{20}\.\w+$/.test(name) && name.endsWith(`.${kind}`))
  return names.map((name) => Number.parseInt(name, 10))
}

async function scan(segments: readonly SegmentReader[], source: SalvageSource, compacted: readonly OffsetSpan[]) {
  /** The base offsets of batches whose transaction has no commit marker. */
  const uncommitted = new Set<number>()
  const openByProducer = new Map<number, number[]>()
  let oldestMs = Infinity
  let endOffset = 0
  let lastEpoch = -1
  let hasDelayed = false

  const leftOut: string[] = []
  const giveUpOpen = (): void => {
    for (const [first] of openByProducer.values()) leftOut.push(`The transaction from offset ${first} has no outcome.`)
    openByProducer.clear()
  }
  const batches = readBatches(segments, source, {
    onTorn: (sentence) => leftOut.push(sentence),
    onGap({ baseOffset }, missing) {
      if (!isHole(baseOffset, missing, compacted)) return

      const offsets = `${missing.startOffset} to ${missing.endOffset - 1}`
      leftOut.push(
        `The offsets ${offsets}, which are not in any segment. Unless they were compacted, use another replica.`
      )
      // The gap may have contained an abort marker, so a later commit marker does not apply to earlier batches.
      giveUpOpen()
    }
  })

  for await (const batch of batches) {
    const { producerId, baseOffset } = batch
    const open = openByProducer.get(producerId) ?? []
    const controlType = batch.isControl ? decodeRecords(batch).at(0)?.key?.readInt16BE(2) : undefined
    if (!batch.isControl && batch.maxTimestamp >= 0) oldestMs = Math.min(oldestMs, batch.maxTimestamp)
    endOffset = batch.nextOffset
    lastEpoch = batch.partitionLeaderEpoch

    if (controlType === COMMIT_MARKER) {
      for (const offset of open) uncommitted.delete(offset)
    }
    if (controlType === COMMIT_MARKER || controlType === ABORT_MARKER) openByProducer.delete(producerId)
    else if (controlType !== undefined) hasDelayed = true
    else if (batch.isTransactional && !batch.isControl) {
      open.push(baseOffset)
      openByProducer.set(producerId, open)
      uncommitted.add(baseOffset)
    }
  }

  giveUpOpen()
  if (hasDelayed) leftOut.push('Delayed records that were not delivered yet.')
  return { uncommitted, leftOut, oldestMs, endOffset, lastEpoch }
}

/** Yields each offset once, even if remote segments overlap. */
async function* readBatches(
  segments: readonly SegmentReader[],
  source: SalvageSource,
  { onTorn, onGap }: Listeners = {}
): AsyncGenerator<RecordBatch> {
  let offset = source.fromOffset ?? 0

  for (const segment of segments) {
    if (segment.endOffset <= offset) continue

    for await (const batch of readSegment(segment, onTorn)) {
      source.signal.throwIfAborted()
      if (batch.baseOffset >= segment.endOffset) break
      if (batch.lastOffset < offset) continue
      if (!batch.isValid()) {
        throw refused(`${segment.name} is damaged at offset ${offset}: use another replica, or a later --from-offset`)
      }
      offset = batch.nextOffset
      yield batch
    }

    const missing = { startOffset: Math.max(offset, segment.baseOffset), endOffset: segment.endOffset }
    if (missing.startOffset < missing.endOffset && missing.endOffset < Infinity) onGap?.(segment, missing)
  }
}

async function* readSegment({ name, size, read }: SegmentReader, onTorn?: OnTorn): AsyncGenerator<RecordBatch> {
  let bytes: Buffer = Buffer.alloc(0)

  for (let position = 0; position < size; position += READ_BYTES) {
    bytes = Buffer.concat([bytes, await read(position, Math.min(READ_BYTES, size - position))])

    for (let batch = nextBatch(bytes, 0, bytes.length); batch; batch = nextBatch(bytes, 0, bytes.length)) {
      yield batch
      bytes = bytes.subarray(batch.end)
    }
  }

  if (bytes.length > 0) onTorn?.(`The last ${bytes.length} bytes of ${name}: an unfinished write, or damage.`)
}

async function localSegments({ disk, folder }: SalvageSource, files: readonly string[]): Promise<SegmentReader[]> {
  const names = files.filter((name) => /^\d{20}\.log$/.test(name))
  const segments: SegmentReader[] = []

  for (const [index, name] of names.entries()) {
    const path = `${folder}/${name}`
    const read = async (position: number, length: number): Promise<Buffer> => {
      const file = await disk.open(path, 'read')
      const bytes = Buffer.alloc(length)
      return bytes.subarray(0, await file.read(position, bytes, 0, length).finally(() => file.close()))
    }
    const endOffset = index + 1 < names.length ? Number.parseInt(names[index + 1], 10) : Infinity
    segments.push({ name, size: (await disk.stat(path)).size, baseOffset: Number.parseInt(name, 10), endOffset, read })
  }
  return segments
}

async function findStoredSegments(
  source: SalvageSource,
  { topic, partition }: { topic: string; partition: number }
): Promise<RemoteSegment[]> {
  const { disk, folder, store, signal } = source
  if (store === undefined) return []

  const idFile = `${folder}/partition.metadata`
  const topicId = (await disk.exists(idFile)) ? parsePartitionMetadata(await disk.readFile(idFile)) : source.topicId
  if (topicId === undefined) throw refused(`${idFile} is missing: specify the topic id with --topic-id`)
  if (source.topicId !== undefined && source.topicId !== topicId) {
    throw refused(
      `${folder} belongs to the topic with the id ${topicId}: with --topic-id, specify a directory that does not exist`
    )
  }

  return await store.findSegments({ topic, partition, topicId }, new Set(), signal)
}

/** The segments below the local log. They are chosen backwards from the end, so that the latest leader's copy wins. */
function remoteSegments(source: SalvageSource, found: readonly RemoteSegment[], localStart: number): SegmentReader[] {
  const { store, signal, fromOffset = 0 } = source
  if (store === undefined) return []

  const newestFirst = found.toSorted((a, b) => b.eventTimestampMs - a.eventTimestampMs)
  const chosen: SegmentReader[] = []
  let endOffset = localStart < Infinity ? localStart : found.reduce((end, one) => Math.max(end, one.endOffset + 1), 0)

  while (endOffset > fromOffset) {
    const earlier = newestFirst.filter(({ startOffset }) => startOffset < endOffset)
    if (earlier.length === 0) break

    const segment = earlier.find((one) => one.endOffset + 1 >= endOffset)
    if (segment === undefined) {
      throw refused(
        `${store.location} lacks the records before offset ${endOffset}: use --from-offset to salvage the remaining records`
      )
    }
    chosen.unshift({
      name: `remote segment ${segment.segmentId}`,
      size: segment.sizeInBytes,
      baseOffset: segment.startOffset,
      endOffset,
      read: (position, length) => store.fetchSegment(segment, { position, length }, signal)
    })
    endOffset = segment.startOffset
  }
  return chosen
}
