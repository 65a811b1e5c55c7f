// Sorts the rows of one commit into files, one open file for each partition. It does no I/O.
//
// All files of a writer belong into one snapshot. An equality delete removes a key's rows from older snapshots only,
// so the caller gives each key at most once.

import { assert } from '@odradek/base'
import type { Settings } from '@odradek/connect'
import { ownCopy } from '@odradek/connectors/shared'
import { type FileIdentity, OpenFile } from './open-file.ts'
import type { Parquet } from './parquet.ts'
import { createPartitioner } from './partitions.ts'
import { tupleText } from './primitives.ts'
import { readProperties, type WriteProperties } from './properties.ts'
import { columnValue, requireColumn } from './schema.ts'
import { TableLayout } from './table-layout.ts'
import {
  FileContent,
  type PartitionSpec,
  type PartitionTuple,
  type Row,
  type TableSchema,
  type WrittenFile
} from './types.ts'

export interface TableWriterOptions {
  readonly parquet: Parquet
  readonly schema: TableSchema
  readonly spec: PartitionSpec
  readonly properties: Settings
  newPath(content: FileContent): string
  /** Deletes have a spec without fields, so that they reach every partition of every spec. */
  readonly upserts?: { readonly keyIds: readonly number[]; readonly unpartitionedSpecId: number } | undefined
}

/** The bytes of rows that one call of takeFiles compresses before it closes files. */
const SHRINK_BYTES_MAX = 4 << 20
/** This key cannot collide with that of a partition. */
const DELETES = 'deletes'

export class TableWriter {
  readonly #options: TableWriterOptions
  readonly #properties: WriteProperties
  readonly #layout: TableLayout
  readonly #partition: (row: Row) => PartitionTuple
  /** By the text of their partition. */
  readonly #open = new Map<string, OpenFile>()
  readonly #full: OpenFile[] = []
  #fileBytes = 0

  constructor(options: TableWriterOptions) {
    this.#options = options
    this.#properties = readProperties(options.parquet, options.properties)
    this.#layout = new TableLayout(options.schema)
    this.#partition = createPartitioner(options.schema, options.spec)
  }

  get memoryBytes(): number {
    return this.#fileBytes
  }

  add(row: Row): void {
    const partition = this.#partition(row)
    const name = tupleText(partition)
    this.#write(name, this.#open.get(name) ?? this.#openData(name, partition), row)
  }

  upsert(row: Row): void {
    this.delete(row)
    this.add(row)
  }

  delete(keyRow: Row): void {
    this.#write(DELETES, this.#open.get(DELETES) ?? this.#openDeletes(), keyRow)
  }

  /** The full files, and then the largest ones until the open files are within the limit. */
  *takeFiles(memoryBytesMax: number): Iterable<WrittenFile> {
    for (let file = this.#full.shift(); file; file = this.#full.shift()) yield this.#close(file)
    if (this.#fileBytes <= memoryBytesMax) return
    // Free some headroom, so that the files are not sorted for every row.
    const goal = 0.9 * memoryBytesMax
    const shrunk = Math.max(goal, this.#fileBytes - SHRINK_BYTES_MAX)
    for (const file of [...this.#open.values()].sort((a, b) => b.blockBytes - a.blockBytes)) {
      if (this.#fileBytes <= shrunk) break
      this.#fileBytes -= file.memoryBytes
      file.shrink()
      this.#fileBytes += file.memoryBytes
    }
    if (this.#fileBytes <= Math.min(shrunk, memoryBytesMax)) return
    for (const [name, file] of [...this.#open].sort(([, a], [, b]) => b.memoryBytes - a.memoryBytes)) {
      if (this.#fileBytes <= goal) break
      if (this.#open.get(name) === file && this.#open.delete(name)) yield this.#close(file)
    }
  }

  finish(): Iterable<WrittenFile> {
    return this.takeFiles(0)
  }

  #write(name: string, file: OpenFile, row: Row): void {
    this.#fileBytes -= file.memoryBytes
    file.add(row)
    this.#fileBytes += file.memoryBytes
    if (file.isFull && this.#open.delete(name)) this.#full.push(file)
  }

  #openData(name: string, tuple: PartitionTuple): OpenFile {
    // A truncated value would keep the whole one alive.
    const partition = tuple.map((value) => (Buffer.isBuffer(value) ? ownCopy(value) : value))
    const specId = this.#options.spec['spec-id']
    return this.#openFile(name, this.#layout, { content: FileContent.DATA, specId, partition })
  }

  #openDeletes(): OpenFile {
    const { schema, upserts } = this.#options
    assert(upserts !== undefined, 'deletes have key columns')
    return this.#openFile(DELETES, new TableLayout(schema, upserts.keyIds), {
      content: FileContent.EQUALITY_DELETES,
      specId: upserts.unpartitionedSpecId,
      partition: [],
      equalityIds: upserts.keyIds
    })
  }

  #openFile(name: string, layout: TableLayout, identity: Omit<FileIdentity, 'path'>): OpenFile {
    const file = new OpenFile({ ...identity, path: this.#options.newPath(identity.content) }, layout, this.#properties)
    this.#open.set(name, file)
    this.#fileBytes += file.memoryBytes
    return file
  }

  #close(file: OpenFile): WrittenFile {
    this.#fileBytes -= file.memoryBytes
    return file.finish(this.#options.parquet)
  }
}

/** Rows have the same text if their keys are equal. */
export function createKeyText(schema: TableSchema, keyIds: readonly number[]): (row: Row) => string {
  const columns = keyIds.map((id) => requireColumn(schema, id))
  return (row) => tupleText(columns.map((column) => columnValue(row, column)))
}
