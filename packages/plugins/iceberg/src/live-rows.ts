// Reads and rewrites the rows that a reader of a table would see.

import { FileContent, type Row, type StructType } from './data/types.ts'
import { EqualityDeletes } from './maintenance/equality-deletes.ts'
import { createWriter, type SinkEnvironment, storeFiles } from './sink-environment.ts'
import { isData, listFiles, type TableFile } from './table/manifests.ts'
import { branchHead, type Snapshot } from './table/metadata.ts'
import type { Table } from './table/table.ts'
import { isOwnPositions, TableRows } from './table/table-rows.ts'

export async function* readLiveRows(
  { parquet }: SinkEnvironment,
  table: Table,
  snapshot: Snapshot | undefined,
  columns: StructType
): AsyncGenerator<Row> {
  const files = await listFiles(table, snapshot)
  const rows = new TableRows(parquet, table, files)
  const byKey = files.filter(({ content }) => content === FileContent.EQUALITY_DELETES)
  const deletes = await EqualityDeletes.load(
    table,
    snapshot,
    byKey.sort((a, b) => a.sequence - b.sequence),
    rows
  )

  const foreign = files.filter((file) => file.content === FileContent.POSITION_DELETES && !isOwnPositions(table, file))
  for (const file of files.filter(isData)) {
    const deleted = await rows.readPositions(file)
    for (const each of foreign) {
      if (each.sequence >= file.sequence) await rows.addForeignPositions({ data: file, deletes: each }, deleted)
    }
    for (const position of await deletes.findPositions(file)) deleted.add(position)
    for await (const page of rows.readKept(file, columns, deleted)) yield* page
  }
}

interface Rewrite {
  readonly from: Table
  /** Provides the schema and the partition spec of the new files. */
  readonly to: Table
  /** The schema with which the rows are read. */
  readonly schema: StructType
  readonly convert?: (row: Row) => Row
}

/** Streams all rows into new data files, which the caller commits in place of the old ones. */
export async function rewriteLiveRows(environment: SinkEnvironment, rewrite: Rewrite): Promise<TableFile[]> {
  const { from, to, schema, convert = (row) => row } = rewrite
  const { settings } = environment
  const head = branchHead(from.metadata, settings.forTable(from.name).branch)
  const unsupported = (await listFiles(from, head)).find(
    ({ file_format, content, partition }) =>
      file_format.toUpperCase() !== 'PARQUET' || (content === FileContent.EQUALITY_DELETES && partition.length > 0)
  )
  if (unsupported !== undefined)
    throw new Error(
      `Cannot rewrite the rows of ${from.name}: ${unsupported.file_path} is not Parquet, or has partitioned equality deletes. Compact the table into Parquet files, and restart`
    )

  const bytesMax = settings['iceberg.buffer.bytes'] / 2
  const writer = createWriter(environment, to)
  const added: TableFile[] = []
  try {
    for await (const row of readLiveRows(environment, from, head, schema)) {
      writer.add(convert(row))
      if (writer.memoryBytes > bytesMax) await storeFiles(to, writer.takeFiles(bytesMax), added)
    }
    await storeFiles(to, writer.finish(), added)
    return added
  } catch (error) {
    await to.discard(added.map((file) => file.file_path))
    throw error
  }
}
