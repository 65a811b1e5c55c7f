// Writes the entries of a directory's journal back to their segments at startup, before any log is opened. Recovery then
// finds them like any other batches. The journal is removed last, so an interrupted replay is repeated.
//
// A log without its marker has been opened by Apache Kafka or an earlier release, which may have truncated it or reused
// the offsets. It stays unchanged, and the records that it lacks are reported and saved beside it.

import { atMost, type Uuid } from '@odradek/base'
import { iterateBatches, type RecordBatch } from '@odradek/protocol'
import type { Disk, DiskFile } from '@odradek/world'
import { parsePartitionMetadata } from '../directory/checkpoints.ts'
import type { DirectoryCheckpoints } from '../directory/directory-files.ts'
import { decodeJournal, type JournalEntry, parseJournalName } from '../directory/journal-format.ts'
import {
  LOG_SUFFIX,
  offsetName,
  PARTITION_METADATA,
  parsePartitionDirectory,
  partitionName
} from '../directory/layout.ts'
import type { LogDirectory } from '../directory/log-directory.ts'
import { JOURNALED_FILE } from '../directory/own-files.ts'
import { damagedPath } from '../segment/segment-damage.ts'

const SEGMENTS_AT_ONCE = 16

/** Adjacent entries of one segment. */
interface Run {
  readonly position: number
  endPosition: number
  readonly parts: Buffer[]
}

/** `names` are the entries of the directory. */
export async function replayJournal(
  directory: LogDirectory,
  names: readonly string[],
  checkpoints: DirectoryCheckpoints
): Promise<void> {
  const { disk } = directory.node.world
  const paths: string[] = []
  let entries: JournalEntry[] = []
  for (const name of names) {
    const salt = parseJournalName(name)
    if (salt === undefined) continue
    const path = `${directory.path}/${name}`
    paths.push(path)
    entries = [...entries, ...decodeJournal(await disk.readFile(path), salt)]
  }

  const bySegment = Map.groupBy(entries, ({ folder, baseOffset }) => `${folder}/${offsetName(baseOffset)}${LOG_SUFFIX}`)
  await atMost(SEGMENTS_AT_ONCE, [...bySegment], async ([segment, ofSegment]) => {
    // Retention or another program has deleted the segment, and the journal never creates one.
    const path = `${directory.path}/${segment}`
    if (!(await disk.exists(path))) return

    const { folder, topicId } = ofSegment[0]
    if (await hasOtherTopic(disk, `${directory.path}/${folder}`, topicId)) return

    const isCurrent = await disk.exists(`${directory.path}/${folder}/${JOURNALED_FILE}`)
    const file = await disk.open(path, 'write')
    try {
      const runs = joinEntries(ofSegment)
      const missing = await findMissing(file, isCurrent ? await writeRuns(file, runs) : runs)
      await reportGap(directory, folder, missing.filter(isRetained(folder, checkpoints)))
    } finally {
      await file.close()
    }
  })

  for (const path of paths) await disk.unlink(path)
}

/** Another program may have deleted the topic and created it again. */
async function hasOtherTopic(disk: Disk, folderPath: string, topicId: Uuid): Promise<boolean> {
  const path = `${folderPath}/${PARTITION_METADATA}`
  const found = (await disk.exists(path)) ? parsePartitionMetadata(await disk.readFile(path)) : undefined
  return found !== undefined && found !== topicId
}

function joinEntries(entries: readonly JournalEntry[]): Run[] {
  const runs: Run[] = []
  for (const { position, records } of entries.toSorted((a, b) => a.position - b.position)) {
    if (runs.at(-1)?.endPosition !== position) runs.push({ position, endPosition: position, parts: [] })
    const run = runs[runs.length - 1]
    run.parts.push(records)
    run.endPosition += records.length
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
    await file.write(run.position, [Buffer.concat(run.parts)])
    size = Math.max(size, run.endPosition)
  }
  await file.sync()
  return refused
}

async function findMissing(file: DiskFile, runs: readonly Run[]): Promise<RecordBatch[]> {
  const missing: RecordBatch[] = []
  for (const { position, endPosition, parts } of runs) {
    const found = Buffer.alloc(endPosition - position)
    const size = await file.read(position, found, 0, found.length)
    let at = 0
    for (const batch of iterateBatches(Buffer.concat(parts))) {
      const end = at + batch.sizeInBytes
      if (end > size || !batch.bytes().equals(found.subarray(at, end))) missing.push(batch)
      at = end
    }
  }
  return missing
}

/** The other program may have deleted or compacted records on purpose. */
function isRetained(folder: string, checkpoints: DirectoryCheckpoints): (batch: RecordBatch) => boolean {
  const parsed = parsePartitionDirectory(folder)
  const name = parsed === undefined ? folder : partitionName(parsed.topic, parsed.partition)
  const offset = Math.max(checkpoints.logStartOffsets.get(name) ?? 0, checkpoints.cleanerOffsets.get(name) ?? 0)
  return ({ nextOffset }) => nextOffset > offset
}

async function reportGap({ node, path }: LogDirectory, folder: string, missing: readonly RecordBatch[]): Promise<void> {
  if (missing.length === 0) return
  const { baseOffset } = missing[0]
  const { lastOffset } = missing[missing.length - 1]
  const saved = damagedPath({ node, path: `${path}/${folder}` }, baseOffset)
  await node.world.disk.writeFileAtomic(saved, Buffer.concat(missing.map((batch) => batch.bytes())))

  const message =
    `${path}/${folder} has a gap: it lacks the records that were written at offsets ${baseOffset} to ${lastOffset} before a power loss. ` +
    'The journal cannot restore them, because the log has been changed since, for example by Apache Kafka or an earlier release. ' +
    `Their batches are kept in ${saved} until you delete it`
  node.world.logger.log('WARN', 'kafka.log.UnifiedLog', message)
}
