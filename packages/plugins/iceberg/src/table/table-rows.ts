// Reads the rows of a table's files, and writes and reads the sink's position deletes.
//
// A data file has at most one file of the sink's position deletes, which names it in `referenced_data_file`.

import { OpenFile } from '../data/open-file.ts'
import type { Parquet } from '../data/parquet.ts'
import { readProperties } from '../data/properties.ts'
import { readRows } from '../data/reader.ts'
import { TableLayout } from '../data/table-layout.ts'
import { FileContent, type Row, type StructType, type WrittenFile } from '../data/types.ts'
import type { TableFile } from './manifests.ts'
import type { Table } from './table.ts'

/** The names and ids are those of the specification. */
const POSITIONS: StructType = {
  type: 'struct',
  fields: [
    { id: 2147483546, name: 'file_path', required: true, type: 'string' },
    { id: 2147483545, name: 'pos', required: true, type: 'long' }
  ]
}

export const isOwnPositions = (table: Table, file: TableFile): boolean =>
  file.content === FileContent.POSITION_DELETES && Boolean(file.referenced_data_file) && table.isOwn(file.file_path)

/** A set of the rows of one data file. */
export class Positions {
  readonly #flags: Uint8Array
  count = 0

  constructor({ record_count }: TableFile) {
    this.#flags = new Uint8Array(record_count)
  }

  has(position: number): boolean {
    return this.#flags[position] === 1
  }

  add(position: number): void {
    if (this.#flags[position] === 0) this.count++
    this.#flags[position] = 1
  }
}

/** The files of one snapshot. */
export class TableRows {
  readonly #parquet: Parquet
  readonly #table: Table
  readonly #signal: AbortSignal | undefined
  readonly #positionFiles: ReadonlyMap<unknown, readonly TableFile[]>

  constructor(parquet: Parquet, table: Table, files: readonly TableFile[], signal?: AbortSignal) {
    this.#parquet = parquet
    this.#table = table
    this.#signal = signal
    const own = files.filter((file) => isOwnPositions(table, file))
    this.#positionFiles = Map.groupBy(own, (file) => file.referenced_data_file)
  }

  positionFiles(data: TableFile): readonly TableFile[] {
    return this.#positionFiles.get(data.file_path) ?? []
  }

  /** All rows of the file, a page at a time. Only the columns of `schema` are fetched. */
  async *read({ file_path: path, file_size_in_bytes: size }: TableFile, schema: StructType): AsyncGenerator<Row[]> {
    const pause = this.#table.slices()
    const source = { size, read: (start: number, end: number) => this.#table.files.read(path, { start, end }) }
    for await (const rows of readRows(this.#parquet, source, schema)) {
      this.#signal?.throwIfAborted()
      await pause()
      yield rows
    }
  }

  /**
   * Without the rows at `deleted`, which by default are those of the sink's position deletes. Equality deletes are not
   * applied.
   */
  async *readKept(file: TableFile, schema: StructType, deleted?: Positions): AsyncGenerator<Row[]> {
    const positions = deleted ?? (await this.readPositions(file))
    let position = 0
    for await (const rows of this.read(file, schema)) yield rows.filter(() => !positions.has(position++))
  }

  async readPositions(data: TableFile): Promise<Positions> {
    const positions = new Positions(data)
    const schema = { ...POSITIONS, fields: POSITIONS.fields.slice(1) }
    for (const file of this.positionFiles(data)) {
      for await (const rows of this.read(file, schema)) {
        for (const [position] of rows) positions.add(position as number)
      }
    }
    return positions
  }

  /** For the position deletes of another writer, which may cover several data files. */
  async addForeignPositions(
    { data, deletes }: Record<'data' | 'deletes', TableFile>,
    positions: Positions
  ): Promise<void> {
    if ((deletes.referenced_data_file ?? data.file_path) !== data.file_path) return
    for await (const rows of this.read(deletes, POSITIONS)) {
      for (const [path, position] of rows) {
        if (path === data.file_path) positions.add(position as number)
      }
    }
  }

  async encodePositions(data: TableFile, positions: Positions): Promise<WrittenFile> {
    const table = this.#table
    const identity = {
      content: FileContent.POSITION_DELETES,
      path: table.newPath('data'),
      specId: data.specId,
      partition: data.partition,
      referencedPath: data.file_path
    }
    // Readers match these deletes with their data file by the whole path in the bounds.
    const properties = readProperties(this.#parquet, { 'write.metadata.metrics.default': 'full' })
    const file = new OpenFile(identity, new TableLayout(POSITIONS), properties)

    const pause = table.slices()
    for (let position = 0; position < data.record_count; position++) {
      if (!positions.has(position)) continue
      file.add([data.file_path, position])
      await pause()
    }
    return file.finish(this.#parquet)
  }
}
