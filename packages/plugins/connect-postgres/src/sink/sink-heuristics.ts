// The heuristics for records that do not describe their table, such as Debezium's. Do not extend them: a source that
// knows what has changed reports it in headers (generations/).
//
// After a change of the source's primary key, a topic has records with both keys, and a restart redelivers both. A
// table accepts them if its primary key covers both keys and has a name that ends in `_any_key`.

import type { Schema, SinkRecord } from '@odradek/connect'
import { type Database, parameters, quoteName, quoteNames, type Text } from '../database.ts'
import type { Columns, UniqueIndex } from './sink-catalog.ts'
import { hasType } from './sink-misfits.ts'
import type { Cell, Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'
import { sqlColumnType } from './sink-types.ts'

const OLD_ROWS = 'rows without a later change or snapshot'
const ANY_KEY = '_any_key'
/** PostgreSQL would cut the end off a name of more than 63 bytes. */
const STEM_BYTES_MAX = 63 - ANY_KEY.length

interface Table {
  /** The quoted name. */
  readonly name: string
  readonly indexes: readonly UniqueIndex[]
  hasColumn(name: string): boolean
}

/**
 * The table's primary key where the records have only a part of it. Throws if the table cannot tell their rows apart.
 */
export function findWiderKey(
  key: readonly string[],
  { name, indexes, hasColumn }: Table
): readonly string[] | undefined {
  const hasKey = ({ columns }: UniqueIndex): boolean => key.every((column) => columns.includes(column))
  const primary = indexes.find(({ isPrimary }) => isPrimary)
  if (primary === undefined || indexes.some((index) => index.columns.length === key.length && hasKey(index)))
    return undefined
  if (primary.name.endsWith(ANY_KEY) && hasKey(primary)) return primary.columns

  const both = quoteNames([...new Set([...primary.columns, ...key])])
  const stem = [...primary.name.replace(/(?:_any_key|_pkey)$/, '')]
  while (Buffer.byteLength(stem.join('')) > STEM_BYTES_MAX) stem.pop()
  const constraint = quoteName(stem.join('') + ANY_KEY)
  const widening = `ALTER TABLE ${name} DROP CONSTRAINT ${quoteName(primary.name)}, ADD CONSTRAINT ${constraint} PRIMARY KEY (${both});`
  const remedy = key.every(hasColumn)
    ? `If the key of the source has changed, run ${widening} and restart the task`
    : 'Its rows lack a column of that key, so write a new snapshot to a new topic and table'
  throw new Error(
    `for upserts the table ${name} needs a primary key or a unique index on ${quoteNames(key)}, but its primary key is ${quoteNames(primary.columns)}. ${remedy}`
  )
}

/** A redelivered record with the former, shorter key can match several rows. Later records rewrite the others. */
export async function keepOneRow(
  database: Database,
  row: { table: string; key: readonly string[]; others: readonly string[]; values: readonly Text[] },
  widerKey: readonly string[]
): Promise<void> {
  const { table, key, others } = row
  const names = [...key, ...others]
  const values = [...key, ...widerKey].map((name) => row.values[names.indexOf(name)] ?? null)
  const primary = quoteNames(widerKey)
  await database.query(
    `DELETE FROM ${table} WHERE (${primary}) IN (SELECT ${primary} FROM ${table} WHERE (${quoteNames(key)}) = (${parameters(key.length)})
       ORDER BY (${primary}) = (${parameters(widerKey.length, key.length)}) DESC OFFSET 1)`,
    values
  )
}

/** Warns of columns that may be stale, because a database's log has no changes for rows that ALTER TABLE affects. */
export class DriftWarnings {
  readonly #settings: SinkSettings
  readonly #warn: (message: string) => void
  /** By table: the schema of the last change whose columns were compared. */
  readonly #compared = new Map<string, Schema>()

  constructor(settings: SinkSettings, warn: (message: string) => void) {
    this.#settings = settings
    this.#warn = warn
  }

  reportDifferences(
    { valueSchema }: SinkRecord,
    row: Row,
    { table, columns }: { table: string; columns: Columns }
  ): void {
    if (
      !row.isChange ||
      row.isDescribed ||
      !this.#settings.choosesTypes ||
      !valueSchema ||
      this.#compared.get(table) === valueSchema
    )
      return
    this.#compared.set(table, valueSchema)

    const cells = [...row.key, ...row.others, ...(row.omitted ?? [])]
    for (const column of columns.values()) {
      const cell = cells.find(({ name }) => name === column.name)
      const type = cell && sqlColumnType(cell.schema, cell.value)
      const subject = `the column ${quoteName(column.name)} of ${table}`
      if (type === undefined && !column.isGenerated)
        this.#warn(`${subject} is not in the records: if the source has dropped or renamed it, it keeps its old values`)
      else if (type !== undefined && !hasType(column, type))
        this.#warn(
          `${subject} has the type ${column.declared}, and its field ${type}: if the source has altered it, ${OLD_ROWS} keep their old values`
        )
    }
  }

  reportAdded(row: Row, table: string, added: readonly Cell[]): void {
    if (!row.isChange || row.isDescribed) return
    for (const { name } of added)
      this.#warn(
        `the column ${quoteName(name)} is new in ${table}: ${OLD_ROWS} lack its default, or its values from before a rename`
      )
  }
}
