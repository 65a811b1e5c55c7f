// Reads the records in the metadata log's folder without changing any file, for the checks before startup. Opening the
// log would run log recovery. Reading stops silently at corruption, because the recovery that follows reports and
// repairs it.
import { DecodeError } from '@odradek/base'
import { decodeRecords, nextBatch, type RecordBatch } from '@odradek/protocol'
import { decodeSnapshot, parseSnapshotFileName } from '@odradek/raft'
import { METADATA_TOPIC, offsetName, partitionName } from '@odradek/storage'
import type { Disk } from '@odradek/world'
import { bootstrapPath } from './bootstrap.ts'

const INDEX_ENTRY_BYTES = 8

/**
 * Visits the encoded records of the latest snapshot and the log after it, or the bootstrap records if there are none.
 */
export async function readStoredMetadata(
  disk: Disk,
  metadataLogDir: string,
  visit: (value: Buffer) => void
): Promise<void> {
  const folder = `${metadataLogDir}/${partitionName(METADATA_TOPIC, 0)}`
  const names = (await disk.exists(folder)) ? await disk.readdir(folder) : []
  let isEmpty = true
  const visitAll = (values: readonly Buffer[]): void => {
    isEmpty &&= values.length === 0
    for (const value of values) visit(value)
  }
  let startOffset = 0
  for (const name of names.toReversed()) {
    const id = parseSnapshotFileName(name)
    const values = id && (await readSnapshot(disk, `${folder}/${name}`))
    if (id === undefined || values === undefined) continue
    startOffset = id.offset
    visitAll(values)
    break
  }
  for await (const batch of readStoredBatches(disk, folder, names, startOffset)) {
    if (!batch.isControl) visitAll(decodeRecords(batch).flatMap(({ value }) => value ?? []))
  }
  const bootstrap = bootstrapPath(metadataLogDir)
  if (isEmpty && (await disk.exists(bootstrap))) visitAll((await readSnapshot(disk, bootstrap)) ?? [])
}

/** The batches from `startOffset` on, of the segments among `names`. Each segment is read up to its first damage. */
export async function* readStoredBatches(
  disk: Disk,
  folder: string,
  names: readonly string[],
  startOffset: number
): AsyncGenerator<RecordBatch> {
  const baseOffsets = names.filter((name) => /^\d{20}\.log$/.test(name)).map((name) => Number.parseInt(name, 10))

  for (const [index, baseOffset] of baseOffsets.entries()) {
    if (baseOffsets[index + 1] <= startOffset) continue
    const bytes = await readSegmentFrom(disk, `${folder}/${offsetName(baseOffset)}`, startOffset - baseOffset)
    yield* validBatches(bytes).filter((batch) => batch.lastOffset >= startOffset)
  }
}

async function readSnapshot(disk: Disk, path: string): Promise<readonly Buffer[] | undefined> {
  const bytes = await disk.readFile(path)
  try {
    return decodeSnapshot(bytes, path).records
  } catch (error) {
    if (error instanceof DecodeError) return undefined
    throw error
  }
}

/** A segment may have days of records before the snapshot. Its index skips them, unless it points to no batch. */
async function readSegmentFrom(disk: Disk, pathWithoutSuffix: string, relativeOffset: number): Promise<Buffer> {
  const indexPath = `${pathWithoutSuffix}.index`
  const index = relativeOffset > 0 && (await disk.exists(indexPath)) ? await disk.readFile(indexPath) : Buffer.alloc(0)
  let position = 0
  for (let at = 0; at + INDEX_ENTRY_BYTES <= index.length; at += INDEX_ENTRY_BYTES) {
    if (index.readInt32BE(at) >= relativeOffset || index.readInt32BE(at + 4) < position) break
    position = index.readInt32BE(at + 4)
  }
  const bytes = await readFrom(disk, `${pathWithoutSuffix}.log`, position)
  return position > 0 && validBatches(bytes).next().done ? readFrom(disk, `${pathWithoutSuffix}.log`, 0) : bytes
}

async function readFrom(disk: Disk, path: string, position: number): Promise<Buffer> {
  const { size, isDirectory } = await disk.stat(path)
  if (isDirectory || size <= position) return Buffer.alloc(0)
  const file = await disk.open(path, 'read')
  try {
    const bytes = Buffer.allocUnsafe(size - position)
    return bytes.subarray(0, await file.read(position, bytes, 0, bytes.length))
  } finally {
    await file.close()
  }
}

function* validBatches(bytes: Buffer): Generator<RecordBatch> {
  for (let batch = validBatchAt(bytes, 0); batch !== undefined; batch = validBatchAt(bytes, batch.end)) yield batch
}

function validBatchAt(bytes: Buffer, position: number): RecordBatch | undefined {
  try {
    const batch = nextBatch(bytes, position, bytes.length)
    batch?.ensureValid()
    return batch
  } catch {
    return undefined
  }
}
