// Reports patterns that match nothing, since a mistyped one captures too little. exclusions.ts refuses those that hide.

import { NUMBERED_COLUMNS, type PublishedTable, TABLE_NAME, TABLES, type TableName } from './catalog.ts'
import type { NamePattern } from './name-patterns.ts'
import type { Position } from './position.ts'
import type { Session } from './session.ts'
import { listRestrictedNames } from './tables/restrictions.ts'

interface ListedTable extends TableName {
  readonly columns: readonly (readonly [number: number, name: string])[]
  readonly isStreamed: boolean
  readonly isPartition: boolean
}

export async function reportUnmatched(
  session: Session,
  captured: readonly PublishedTable[],
  position: Position
): Promise<void> {
  const { database, settings, warn } = session
  const { patterns, publication } = settings
  const tables = await database.objects<ListedTable>(
    `SELECT ${TABLE_NAME}, ${NUMBERED_COLUMNS} AS columns,
       (n.nspname, c.relname) IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1) AS "isStreamed", c.relispartition AS "isPartition"
     FROM ${TABLES} WHERE c.relkind IN ('r', 'p') AND n.nspname NOT IN ('pg_catalog', 'information_schema')`,
    [publication]
  )
  const report = (some: readonly NamePattern[], kind: string, names: () => readonly string[]): void => {
    const all = some.length === 0 ? [] : names()
    for (const { setting, text, matches } of some) {
      if (!all.some(matches)) warn(`the pattern ${text} of ${setting} matches no ${kind}; it must match the whole name`)
    }
  }
  const fullName = ({ schema, name }: TableName): string => `${schema}.${name}`
  report(patterns.schemas, 'schema with tables', () => tables.map(({ schema }) => schema))
  report([...patterns.tables, ...settings.identities], 'SCHEMA.TABLE', () => tables.map(fullName))
  // A pattern for a renamed or dropped column still applies, also to the changes that are not yet read.
  const formerNames = listRestrictedNames(position)
  const restrictions = [...patterns.columns, ...settings.masks.flatMap((mask) => mask.patterns)]
  report(
    [...restrictions.filter(({ matches }) => !formerNames.some(matches)), ...settings.customKeys],
    'SCHEMA.TABLE.COLUMN',
    () => tables.flatMap((table) => table.columns.map(([, column]) => `${fullName(table)}.${column}`))
  )
  if (captured.length === 0) warn(`no table of the publication ${publication} is captured`)
  for (const table of tables) {
    if (!settings.hasTableList || table.isStreamed || !settings.isCaptured(table)) continue
    // `publishTables` adds such a table, or reports why it cannot.
    if (settings.publicationMode === 'filtered' && !table.isPartitioned && !table.isPartition) continue
    const hint = table.isPartitioned ? '; its partitions have their own names without publish_via_partition_root' : ''
    warn(`the publication ${publication} has no changes of the table ${fullName(table)}${hint}`)
  }
}
