// The columns that a table would have after the next records of its topic.

import { topicPartitionKey } from '@odradek/base'
import { DataError } from '@odradek/connect'
import { type RowChange, type TableRecord, toChange } from '../changes.ts'
import { children, isStruct, typeText } from '../data/schema.ts'
import type { Type } from '../data/types.ts'
import type { SinkEnvironment } from '../sink-environment.ts'
import { applyUpdates, firstMetadata, type TableMetadata } from '../table/metadata.ts'
import { newTable, planTable } from '../table-changes.ts'
import { TableColumns } from '../table-columns.ts'

export interface Preview {
  /** The names of nested columns have dots. */
  readonly columns: readonly { name: string; type: string; isKey: boolean; isNew: boolean }[]
  readonly recordCount: number
  readonly notes: readonly string[]
  /** A message for each record that would not fit. */
  readonly misfits: readonly string[]
}

export async function previewColumns(
  environment: SinkEnvironment,
  name: string,
  records: readonly TableRecord[]
): Promise<Preview> {
  let metadata = (await environment.catalog.load(name))?.metadata
  const lastStoredId = metadata?.['last-column-id'] ?? 0
  let columns = new TableColumns(environment, name, metadata)
  const [notes, misfits]: string[][] = [[], []]

  /** The metadata after the changes that a record needs, made only in memory. */
  const change = (record: TableRecord, row: RowChange, at: number): TableMetadata => {
    const plan = planTable(environment, columns, { record, change: row, later: records.values().drop(at + 1) })
    notes.push(...plan.notes)
    if (metadata !== undefined) return applyUpdates(metadata, columns.updates(plan.schema), 0)
    return firstMetadata(newTable(environment, name, columns, plan), { uuid: '', location: '', nowMs: 0 })
  }

  for (const [at, record] of records.entries()) {
    try {
      const row = toChange(record, environment.settings)
      const fits = row?.action !== 'write' || (metadata !== undefined && columns.convert(columns.makeRow(record, row)))
      if (fits) continue
      metadata = change(record, row, at)
      columns = new TableColumns(environment, name, metadata)
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      misfits.push(`${topicPartitionKey(record)}, offset ${record.offset}: ${error.message}`)
    }
  }

  const listed = columns.schema === undefined ? [] : listColumns(columns.schema, '')
  const described = listed.map(({ id, ...column }) => ({
    ...column,
    isKey: columns.ownKeyIds.includes(id),
    isNew: id > lastStoredId
  }))
  return { columns: described, recordCount: records.length, notes: [...new Set(notes)], misfits }
}

function listColumns(type: Type, prefix: string): { id: number; name: string; type: string }[] {
  return children(type).flatMap((child) => {
    if (!isStruct(type)) return listColumns(child.type, prefix)
    const name = prefix + child.name
    return [{ id: child.id, name, type: typeText(child.type) }, ...listColumns(child.type, `${name}.`)]
  })
}
