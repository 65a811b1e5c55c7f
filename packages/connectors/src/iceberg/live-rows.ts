// Reads the rows that a reader of a table would see, with the sink's deletes applied.

import { FileContent, type Row, type StructType } from './data/types.ts'
import { EqualityDeletes } from './maintenance/equality-deletes.ts'
import type { SinkEnvironment } from './sink-environment.ts'
import { isData, listFiles } from './table/manifests.ts'
import type { Snapshot } from './table/metadata.ts'
import type { Table } from './table/table.ts'
import { TableRows } from './table/table-rows.ts'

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

  for (const file of files.filter(isData)) {
    const deleted = await rows.readPositions(file)
    await deletes.addPositions(file, deleted)
    for await (const page of rows.readKept(file, columns, deleted)) yield* page
  }
}
