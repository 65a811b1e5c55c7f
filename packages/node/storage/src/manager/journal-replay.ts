// Writes the entries of a directory's journal back to their segments at startup, before any log is opened. Recovery then
// finds them like any other batches. The journal is removed last, so an interrupted replay is repeated.
//
// A journal can be older than the logs. A log without its marker has been opened by Apache Kafka or an earlier release,
// and a copy of a directory can keep a journal that the original has removed. So nothing is written to such a log, after
// a clean stop, or below a checkpoint. The records that a log lacks are then reported and saved beside it.

import { atMost, type Uuid } from '@odradek/base'
import { iterateBatches, type RecordBatch } from '@odradek/protocol'
import type { Disk, DiskFile } from '@odradek/world'
import { parsePartitionMetadata } from '../directory/checkpoints.ts'
import type { DirectoryCheckpoints } from '../directory/directory-files.ts'
import { decodeJournal, isFence, type JournalEntry, parseJournalName } from '../directory/journal-format.ts'
import {
  CLEAN_SHUTDOWN_FILE,
  LOG_SUFFIX,
  offsetName,
  PARTITION_METADATA,
  parsePartitionDirectory,
  partitionName
} from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { DAMAGED_SUFFIX, JOURNAL_MARKER, journalName, OLD_JOURNAL_MARKER } from '../directory/own-files.ts'
import { damagedPath } from '../segment/segment-damage.ts'

const LOGGER = 'kafka.log.UnifiedLog'
const SEGMENTS_AT_ONCE = 16

/** Adjacent batches of one segment. */
interface Run {
  readonly position: number
  endPosition: number
  readonly batches: RecordBatch[]
}

interface PlacedBatch {
  readonly position: number
  readonly batch: RecordBatch
}

/** What startup has found in the directory. */
interface FoundDirectory {
  readonly checkpoints: DirectoryCheckpoints
  readonly wasClean: boolean
}

/** `names` are the entries of the directory. Startup passes `wasClean`, because it has removed that marker already. */
export async function replayJournal(
  directory: LogDirectory,
  names: readonly string[],
  checkpoints: DirectoryCheckpoints,
  wasClean = names.includes(CLEAN_SHUTDOWN_FILE)
): Promise<void> {
  const found = { checkpoints, wasClean }
  const { disk, logger } = directory.node.world
  const files: { path: string; isDamaged: boolean }[] = []
  const byLog = new Map<string, JournalEntry[]>()

  for (const salt of names.flatMap((name) => parseJournalName(name) ?? []).sort((a, b) => a - b)) {
    const path = `${directory.path}/${journalName(salt)}`
    const { entries, damagedPosition } = decodeJournal(await disk.readFile(path), salt)
    files.push({ path, isDamaged: damagedPosition !== undefined })
    if (damagedPosition !== undefined) logger.log('WARN', LOGGER, describeDamage(path, damagedPosition))

    for (const entry of entries) {
      if (isFence(entry)) byLog.delete(logKey(entry))
      else byLog.getOrInsert(logKey(entry), []).push(entry)
    }
  }

  const bySegment = Map.groupBy([...byLog.values()].flat(), (entry) => `${logKey(entry)}/${entry.baseOffset}`)
  await atMost(SEGMENTS_AT_ONCE, [...bySegment.values()], (entries) => replaySegment(directory, entries, found))

  // A fence must outlast the entries that it cancels.
  for (const { path, isDamaged } of files) {
    await (isDamaged ? disk.rename(path, path + DAMAGED_SUFFIX) : disk.unlink(path))
    await directory.syncNames()
  }
}

/** An old journal may have entries and fences of a deleted topic with the same name. */
function logKey({ topicId, folder }: JournalEntry): string {
  return `${topicId}/${folder}`
}

function describeDamage(path: string, position: number): string {
  return (
    `The journal ${path} is damaged at byte ${position}. Its intact records are restored, but after a power loss, ` +
    'logs of this directory can have a gap where acknowledged records are lost. ' +
    `Check the disk. The file is kept as ${path}${DAMAGED_SUFFIX} until you delete it`
  )
}

async function replaySegment(directory: LogDirectory, entries: readonly JournalEntry[], found: FoundDirectory) {
  const { disk } = directory.node.world
  const { folder, topicId, baseOffset } = entries[0]
  const folderPath = `${directory.path}/${folder}`

  // Retention or another program has deleted the segment, and the journal never creates one.
  const path = `${folderPath}/${offsetName(baseOffset)}${LOG_SUFFIX}`
  if (!(await disk.exists(path)) || (await hasOtherTopic(disk, folderPath, topicId))) return

  const { durableOffset, retainedOffset } = checkpointedOffsets(folder, found.checkpoints)
  const isCurrent = !found.wasClean && (await hasMarker(disk, folderPath))
  const isWanted = ({ batch }: PlacedBatch): boolean => isCurrent && batch.nextOffset > durableOffset
  const batches = placeBatches(entries)

  const file = await disk.open(path, 'write')
  try {
    const unwanted = joinBatches(batches.filter((placed) => !isWanted(placed)))
    const refused = await writeRuns(file, joinBatches(batches.filter(isWanted)))
    const missing = await findMissing(file, [...unwanted, ...refused])
    await reportGap(
      directory,
      folder,
      missing.filter(({ nextOffset }) => nextOffset > retainedOffset)
    )
  } finally {
    await file.close()
  }
}

/**
 * Records below `durableOffset` were synced in their segment, which may have been replaced since. Those below
 * `retainedOffset` may have been deleted or compacted on purpose.
 */
function checkpointedOffsets(folder: string, checkpoints: DirectoryCheckpoints) {
  const parsed = parsePartitionDirectory(folder)
  const name = parsed === undefined ? folder : partitionName(parsed.topic, parsed.partition)
  const cleanedOffset = checkpoints.cleanerOffsets.get(name) ?? 0
  return {
    durableOffset: Math.max(checkpoints.recoveryPoints.get(name) ?? 0, cleanedOffset),
    retainedOffset: Math.max(checkpoints.logStartOffsets.get(name) ?? 0, cleanedOffset)
  }
}

async function hasMarker(disk: Disk, folderPath: string): Promise<boolean> {
  return (await disk.exists(`${folderPath}/${JOURNAL_MARKER}`)) || disk.exists(`${folderPath}/${OLD_JOURNAL_MARKER}`)
}

/** Another program may have deleted the topic and created it again. */
async function hasOtherTopic(disk: Disk, folderPath: string, topicId: Uuid): Promise<boolean> {
  const path = `${folderPath}/${PARTITION_METADATA}`
  const found = (await disk.exists(path)) ? parsePartitionMetadata(await disk.readFile(path)) : undefined
  return found !== undefined && found !== topicId
}

/** Returns each batch once, in the order of the file. Overlapping rounds have copies of the same batches. */
function placeBatches(entries: readonly JournalEntry[]): PlacedBatch[] {
  const byPosition = new Map<number, PlacedBatch>()
  for (const entry of entries) {
    let { position } = entry
    for (const batch of iterateBatches(entry.records)) {
      byPosition.set(position, { position, batch })
      position += batch.sizeInBytes
    }
  }
  return [...byPosition.values()].sort((a, b) => a.position - b.position)
}

function joinBatches(batches: readonly PlacedBatch[]): Run[] {
  const runs: Run[] = []
  for (const { position, batch } of batches) {
    if (runs.at(-1)?.endPosition !== position) runs.push({ position, endPosition: position, batches: [] })
    const run = runs[runs.length - 1]
    run.batches.push(batch)
    run.endPosition += batch.sizeInBytes
  }
  return runs
}

/**
 * Returns the runs that would follow a hole, in a file that has lost synced bytes. Bytes that seem to be there are
 * written too, because after a failed sync they may be only in the page cache.
 */
async function writeRuns(file: DiskFile, runs: readonly Run[]): Promise<Run[]> {
  let { size } = await file.stat()
  const refused: Run[] = []
  for (const run of runs) {
    if (run.position > size) {
      refused.push(run)
      continue
    }
    await file.write(run.position, [Buffer.concat(run.batches.map((batch) => batch.bytes()))])
    size = Math.max(size, run.endPosition)
  }
  await file.sync()
  return refused
}

async function findMissing(file: DiskFile, runs: readonly Run[]): Promise<RecordBatch[]> {
  const missing: RecordBatch[] = []
  for (const { position, endPosition, batches } of runs) {
    const found = Buffer.alloc(endPosition - position)
    const size = await file.read(position, found, 0, found.length)
    let at = 0
    for (const batch of batches) {
      const end = at + batch.sizeInBytes
      if (end > size || !batch.bytes().equals(found.subarray(at, end))) missing.push(batch)
      at = end
    }
  }
  return missing
}

async function reportGap({ node, path }: LogDirectory, folder: string, missing: readonly RecordBatch[]): Promise<void> {
  if (missing.length === 0) return
  const { baseOffset } = missing[0]
  const { lastOffset } = missing[missing.length - 1]
  const saved = damagedPath({ node, path: `${path}/${folder}` }, baseOffset)
  await node.world.disk.writeFileAtomic(saved, Buffer.concat(missing.map((batch) => batch.bytes())))

  const message =
    `${path}/${folder} has a gap: it lacks the records that were written at offsets ${baseOffset} to ${lastOffset} before a power loss. ` +
    'The journal cannot restore them, because earlier records are lost, or the log has been changed since, for example by Apache Kafka or an earlier release. ' +
    `Their batches are kept in ${saved} until you delete it`
  node.world.logger.log('WARN', LOGGER, message)
}
