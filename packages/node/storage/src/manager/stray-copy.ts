// Copies the end of a log into a stray folder, so that an operator can salvage the records that a truncation drops.
import { OdradekError, randomUuid, readUuid, type Uuid, uuidHash, ZERO_UUID } from '@odradek/base'
import type { Disk } from '@odradek/world'
import { formatPartitionMetadata } from '../directory/checkpoints.ts'
import { LOG_SUFFIX, offsetName, PARTITION_METADATA, renamedDirectory } from '../directory/layout.ts'
import { writeStrayBounds } from '../directory/log-bounds.ts'
import type { PartitionLog } from '../log/partition-log.ts'
import type { Segment } from '../segment/segment.ts'
import { locate } from '../segment/segment-files.ts'

/** The first record of the copy. */
interface CopyStart {
  readonly offset: number
  readonly epoch: number
}

/** A segment from `position` to its end. */
interface SegmentEnd {
  readonly segment: Segment
  readonly baseOffset: number
  readonly position: number
}

const COPY_BYTES = 1024 * 1024

/** Resolves to the directory's path once it is complete and synced. Rejects if the disk has no space for it. */
export async function copyToStray(log: PartitionLog, start: CopyStart): Promise<string> {
  const { disk } = log.node.world
  const folder = folderPath(log, copyId(log, start), 'stray')
  let missingBytes = 0

  await log.runTask(async () => {
    if (!(await disk.exists(folder))) {
      const ends = await findSegmentEnds(log, start.offset)
      const bytes = ends.reduce((sum, { segment, position }) => sum + segment.writtenSize - position, 0)
      missingBytes = bytes - (await disk.space(log.path)).freeBytes
      if (missingBytes > 0) return

      await writeFolder(log, { ends, startOffset: start.offset }, folder)
    }
    await disk.syncDir(log.directory.path)
  })

  // An error within the task would count as a failure of the directory.
  if (missingBytes > 0) {
    const message = `${log.directory.path} needs ${missingBytes} more free bytes to keep the records from offset ${start.offset}`
    throw new OdradekError('STORAGE_NO_DIRECTORY', message)
  }
  return folder
}

/** The same records get the same folder, so a truncation that is repeated after a crash makes no second copy. */
function copyId({ topicId = ZERO_UUID }: PartitionLog, { offset, epoch }: CopyStart): Uuid {
  const bytes = Buffer.alloc(16)
  bytes.writeInt32BE(uuidHash(topicId) | 0, 0)
  bytes.writeInt32BE(epoch, 4)
  bytes.writeBigInt64BE(BigInt(offset), 8)
  return readUuid(bytes, 0)
}

function folderPath({ directory, topicPartition }: PartitionLog, id: Uuid, kind: 'delete' | 'stray'): string {
  return `${directory.path}/${renamedDirectory(topicPartition.topic, topicPartition.partition, id, kind)}`
}

async function findSegmentEnds(log: PartitionLog, offset: number): Promise<SegmentEnd[]> {
  const { state } = log
  const ends: SegmentEnd[] = []

  for (const segment of state.segments.slice(Math.max(0, state.segmentIndexFor(offset)))) {
    if (segment.writtenSize === 0) continue

    const position = offset > segment.baseOffset ? (await locate(log, segment, offset)).position : 0
    ends.push({ segment, position, baseOffset: Math.max(offset, segment.baseOffset) })
  }
  return ends
}

/** Until it is complete, the directory is named like a deleted log, so that startup removes it after a crash. */
async function writeFolder(
  log: PartitionLog,
  { ends, startOffset }: { ends: readonly SegmentEnd[]; startOffset: number },
  folder: string
): Promise<void> {
  const { disk, random } = log.node.world
  const id = randomUuid((size) => random.bytes(size))
  const unfinished = folderPath(log, id, 'delete')

  try {
    await disk.mkdir(unfinished)
    for (const end of ends) await copySegmentEnd(disk, end, unfinished)
    await writeStrayBounds(disk, unfinished, { ...log.topicPartition, startOffset, endOffset: log.logEndOffset })
    if (log.topicId !== undefined) {
      await disk.writeFileAtomic(`${unfinished}/${PARTITION_METADATA}`, formatPartitionMetadata(log.topicId))
    }

    await disk.syncDir(unfinished)
    await disk.rename(unfinished, folder)
  } catch (error) {
    await disk.removeTree(unfinished)
    throw error
  }
}

async function copySegmentEnd(disk: Disk, end: SegmentEnd, folder: string): Promise<void> {
  const { segment, baseOffset, position } = end
  const size = segment.writtenSize - position
  const buffer = Buffer.alloc(Math.min(size, COPY_BYTES))
  const target = await disk.open(`${folder}/${offsetName(baseOffset)}${LOG_SUFFIX}`, 'exclusive')

  try {
    for (let copied = 0; copied < size; copied += COPY_BYTES) {
      const length = await segment.file.read(position + copied, buffer, 0, Math.min(COPY_BYTES, size - copied))
      await target.write(copied, [buffer.subarray(0, length)])
    }
    await target.sync()
  } finally {
    await target.close()
  }
}
