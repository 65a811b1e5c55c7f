// Reports patterns that match nothing: a mistyped one silently captures too little, or hides nothing.

import { type PublishedTable, TABLE_NAME, TABLES, type TableName } from './catalog.ts'
import { type NamePattern, namePatterns } from './name-patterns.ts'
import type { Relation } from './pgoutput.ts'
import type { Position } from './position.ts'
import type { Session } from './session.ts'
import { restrictedNames } from './tables/restrictions.ts'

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
    `SELECT ${TABLE_NAME}, ARRAY(SELECT json_build_array(attnum, attname) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped) AS columns,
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
  // A pattern for a former name still applies, and removing it would publish the column.
  const formerNames = tables.flatMap(({ id, columns }) =>
    columns.flatMap(([number]) => restrictedNames(position, id, number))
  )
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

/**
 * Throws if an exclusion or mask matches no column, but would match one of these if it were qualified correctly. Any
 * other pattern without a match may be meant for a future column.
 */
export async function refuseMisqualified(
  { database, settings }: Session,
  { schema, name: table, columns }: Relation,
  published: readonly number[]
): Promise<void> {
  const qualifiers = [
    '',
    `${table}.`,
    ...['', `${settings.address.database}.`, `${settings.prefix}.`].map((start) => `${start}${schema}.${table}.`)
  ]
  const restrictions = [...settings.patterns.excludedColumns, ...settings.masks.flatMap((mask) => mask.patterns)]
  for (const { setting, text, matches } of restrictions) {
    const unquoted = text.includes('"') ? namePatterns(setting, text.replaceAll('"', '')) : [{ matches }]
    const meant = published
      .map((i) => columns[i].name)
      .find((column) => qualifiers.some((start) => unquoted.some((pattern) => pattern.matches(start + column))))
    if (meant === undefined || matches(`${schema}.${table}.${meant}`)) continue

    const names = await database.query(
      `SELECT concat_ws('.', n.nspname, c.relname, a.attname) FROM ${TABLES} JOIN pg_attribute a ON a.attrelid = c.oid
       WHERE c.relkind IN ('r', 'p') AND a.attnum > 0 AND NOT a.attisdropped`
    )
    if (names.some(([name]) => matches(String(name)))) continue

    // The name of a hash setting contains its salt.
    throw new Error(
      `the pattern ${text} of ${setting.replace(/(?<=\.salt\.).*/, 'SALT')} hides nothing, because it must match SCHEMA.TABLE.COLUMN without quotes. Write ${schema}.${table}.${meant}, or remove the pattern to publish that column`
    )
  }
}
