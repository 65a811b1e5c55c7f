// The open files of one partition, and the rules that store each record exactly once.
//
// A partition's files in one folder form a chain: each file is named after its first offset, its metadata has its last
// offset, and the next file starts with the folder's next record. Objects are never overwritten, so the first task to
// write a name decides where that file ends. Any other task (after a crash, rebalance or rewind) computes the same
// name, and skips the records that the file contains. This only works when starting from an offset that is not inside a
// file, and `heldFrom` ensures that the worker commits only such offsets.

import { assert } from '@odradek/base'
import type { Schema } from '@odradek/connect'
import type { Encoder, Row } from '../formats/format.ts'
import type { Extent, SinkBucket } from './bucket.ts'

/** The approximate memory overhead of an entry and of a file. */
const ENTRY_BYTES = 128
const FILE_BYTES = 2048

export interface Entry {
  readonly offset: number
  readonly timestamp: number
  readonly row: Row
}

export interface FileType {
  readonly encoder: Encoder
  /** The schema of the first record. */
  readonly schema: Schema | null
}

interface File extends FileType {
  entries: Entry[]
}

export class PartitionFiles {
  readonly topic: string
  readonly objectKey: (folder: string, offset: number) => string
  /** By folder. */
  readonly #files = new Map<string, File>()
  /** By folder: the last offset of a stored file that extends beyond the records consumed so far. */
  readonly #stored = new Map<string, number>()
  #storedMax = -1
  /** The offset after the last record that was handled. */
  nextOffset = 0
  heldFrom: number | undefined
  records = 0
  bytes = 0
  /** The timestamp of the first buffered record, and the monotonic deadline for uploading the files. */
  opened: { readonly timeMs: number; readonly dueMs: number } | undefined

  constructor(topic: string, objectKey: (folder: string, offset: number) => string) {
    this.topic = topic
    this.objectKey = objectKey
  }

  openFile(folder: string): FileType | undefined {
    return this.#files.get(folder)
  }

  isStored(folder: string, offset: number): boolean {
    return offset <= (this.#stored.get(folder) ?? -1)
  }

  add(folder: string, { encoder, schema }: FileType, entry: Entry): void {
    const file = this.#files.get(folder)
    if (file === undefined) this.#files.set(folder, { encoder, schema, entries: [entry] })
    else file.entries.push(entry)
    this.heldFrom ??= entry.offset
    this.records++
    this.bytes += entry.row.bytes + ENTRY_BYTES + (file === undefined ? FILE_BYTES : 0)
  }

  /** Advances past a record that was added, skipped or rejected. */
  pass(offset: number): void {
    this.nextOffset = offset + 1
    this.#settle()
  }

  /** Uploads all files. After an error, the next call resumes where this one failed. */
  async upload(bucket: SinkBucket): Promise<void> {
    for (const [folder, file] of this.#files) {
      while (file.entries.length > 0) {
        const lastOffset = await store(
          bucket,
          { key: this.objectKey(folder, file.entries[0].offset), topic: this.topic },
          file
        )
        file.entries = file.entries.filter(({ offset }) => offset > lastOffset)
        this.#stored.set(folder, lastOffset)
        this.#storedMax = Math.max(this.#storedMax, lastOffset)
      }
      this.#files.delete(folder)
    }
    for (const [folder, lastOffset] of this.#stored) {
      if (lastOffset < this.nextOffset) this.#stored.delete(folder)
    }
    this.records = 0
    this.bytes = 0
    this.opened = undefined
    this.#settle()
  }

  /** Call after an upload when offsets have restarted, so the stored files no longer describe the next records. */
  restart(): void {
    assert(this.#files.size === 0, 'the records of the earlier offsets are stored first')
    this.#stored.clear()
    this.#storedMax = -1
    this.nextOffset = 0
    this.heldFrom = undefined
  }

  #settle(): void {
    if (this.#files.size === 0 && this.#storedMax < this.nextOffset) this.heldFrom = undefined
  }
}

/** Uploads the file unless its object already exists. Returns the last offset in the object. */
async function store(
  bucket: SinkBucket,
  { key, topic }: { key: string; topic: string },
  { encoder, entries }: File
): Promise<number> {
  const [first] = entries
  const found = await bucket.findExtent(key)
  if (found === undefined) {
    const lastOffset = entries[entries.length - 1].offset
    const extent = { lastOffset, firstTimestamp: first.timestamp, topic }
    const rows = entries.map(({ row }) => row.data)
    // The value file is written last, so a companion without it is left over from a crash, and is overwritten.
    for (const { objectKey, file } of encoder.companions ?? [])
      await bucket.replace(objectKey(key), await file(rows), extent)
    await bucket.create(key, await encoder.file(rows), extent, {
      startOffset: first.offset,
      endOffset: lastOffset,
      recordCount: entries.length
    })
    return lastOffset
  }
  const isSameRecord = found.firstTimestamp === first.timestamp && (found.topic ?? topic) === topic
  if (isSameRecord && found.lastOffset >= first.offset) {
    await alignCompanions(bucket, { key, extent: found }, { encoder, entries })
    return found.lastOffset
  }
  throw new Error(
    `${key} exists with records from another program or an earlier topic of this name: move it away, or write to another folder`
  )
}

/**
 * Repairs the companions, which a task that lost the race for the value file may have overwritten with longer or
 * shorter ones.
 */
async function alignCompanions(
  bucket: SinkBucket,
  { key, extent }: { key: string; extent: Extent },
  { encoder, entries }: Pick<File, 'encoder' | 'entries'>
): Promise<void> {
  for (const { objectKey, file } of encoder.companions ?? []) {
    const found = await bucket.findExtent(objectKey(key))
    if (found === undefined || found.lastOffset === extent.lastOffset) continue
    const rows = entries.filter(({ offset }) => offset <= extent.lastOffset)
    if (rows.at(-1)?.offset !== extent.lastOffset)
      throw new Error(`two tasks have written ${objectKey(key)}, which has other records than ${key}: delete both`)
    await bucket.replace(objectKey(key), await file(rows.map(({ row }) => row.data)), extent)
  }
}
