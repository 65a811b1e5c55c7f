// Adds, drops and renames columns in place, within the caller's transaction. No statement here rewrites the table,
// because a rewritten table looks empty to transactions with an older snapshot.

import { DataError, diffShapes } from '@odradek/connect'
import { type Database, quoteLiteral, quoteName, quoteNames } from '../../database.ts'
import { type Columns, describeTable, uniqueIndexes } from '../sink-catalog.ts'
import { commentStatement, VALUES_MARK } from '../sink-comments.ts'
import { blocked, findForeignKeys, requireNoDependents } from './dependents.ts'
import { keepFormerColumns, type Layout, sourceColumnNames } from './layout.ts'

export interface NewColumn {
  readonly name: string
  /** Unknown for a null without a schema. Such a column is created with its first value. */
  readonly declared: string | undefined
  readonly holdsValues?: boolean | null | undefined
  /** The value for existing rows. */
  readonly initial?: string | null
}

export interface Alteration {
  readonly table: string
  readonly current: Layout
  readonly next: Layout
  readonly canAdd: boolean
  readonly followsColumns: boolean
  /** Whether the user has yet to choose between dropping and keeping a column that the source has dropped. */
  readonly stopsAtDrop?: boolean
}

type Rename = { readonly from: string; readonly to: string }

export const isSameKey = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.every((name) => b.includes(name))

/** Returns the layout to store. `define` describes an added column. */
export async function alterInPlace(
  database: Database,
  alteration: Alteration,
  define: (name: string) => NewColumn
): Promise<Layout> {
  const { table, current, next, canAdd, followsColumns } = alteration
  const before = await describeTable(database, table)
  if (before === undefined) return next

  const layout = await dropAndRename(database, alteration, before)
  if (!followsColumns) await copyRenamed(database, alteration, before)

  const columns = await describeTable(database, table)
  for (const { kind, column } of diffShapes(alteration)) {
    if (kind !== 'add') continue
    const added = define(column.name)
    const { name, declared, initial = null } = added
    const existing = columns?.get(name)
    const isReused = sourceColumnNames(current).includes(name)

    if (existing === undefined) {
      // A column without an initial value is added like any other, when a row needs it.
      if (initial !== null) await addColumn(database, alteration, added)
    } else if (isReused && canAdd && declared !== undefined && !(await isType(database, existing.declared, declared))) {
      await dropColumns(database, table, [name])
      await addColumn(database, alteration, added)
    } else if (!existing.isGenerated && (isReused || initial !== null)) {
      const filter = isReused ? '' : `WHERE ${quoteName(name)} IS NULL`
      await database.query(`UPDATE ${table} SET ${quoteName(name)} = $1 ${filter}`, [initial])
    }
  }
  return layout
}

/** Drops and renames columns if the user has opted in. Returns the layout to store. */
export async function dropAndRename(database: Database, alteration: Alteration, columns: Columns): Promise<Layout> {
  const { table, current, next, canAdd, followsColumns } = alteration
  if (!followsColumns) {
    const layout = keepFormerColumns(alteration)
    const gone = layout.retired.filter((name) => columns.has(name) && !current.retired.includes(name))
    if (alteration.stopsAtDrop && gone.length > 0)
      throw new Error(
        `the source has dropped ${quoteNames(gone)}. To drop such columns from ${table} too, set columns.follow.source=true. To keep them, set columns.follow.source=false`
      )

    const primary = uniqueIndexes(columns).find(({ isPrimary }) => isPrimary)
    const required = layout.retired.filter((name) => columns.get(name)?.isRequired && !primary?.columns.includes(name))
    if (canAdd) await allowNulls(database, table, required)
    return withExistingAliases(layout, columns)
  }

  const kept = current.columns.filter(({ number }) => next.columns.some((column) => column.number === number))
  const dropped = sourceColumnNames(current).filter((name) => !kept.some((column) => column.name === name))
  await dropColumns(
    database,
    table,
    dropped.filter((name) => columns.has(name))
  )

  // Two columns can exchange their names, so each takes a temporary name first.
  const renames = findRenames(alteration, columns)
  for (const [i, { from }] of renames.entries())
    await database.query(`ALTER TABLE ${table} RENAME ${quoteName(from)} TO odradek_renamed_${i}`)
  for (const [i, { to }] of renames.entries())
    await database.query(`ALTER TABLE ${table} RENAME odradek_renamed_${i} TO ${quoteName(to)}`)
  return next
}

/** Users may drop or rename a column with a former name at any time. */
export function withExistingAliases(layout: Layout, columns: Columns | undefined): Layout {
  const exists = (name: string): boolean => columns?.has(name) === true
  return { ...layout, columns: layout.columns.map((each) => ({ ...each, aliases: each.aliases?.filter(exists) })) }
}

export async function addColumn(
  database: Database,
  { table, canAdd }: Pick<Alteration, 'table' | 'canAdd'>,
  { name, declared, holdsValues, initial = null }: NewColumn
): Promise<void> {
  const column = quoteName(name)
  if (!canAdd) throw new DataError(`the table ${table} has no column ${column}: add it, or set auto.evolve=true`)

  // PostgreSQL keeps a constant default for the existing rows in its catalog, even after DROP DEFAULT.
  const fill =
    initial === null ? '' : `DEFAULT ${quoteLiteral(initial)}; ALTER TABLE ${table} ALTER ${column} DROP DEFAULT`
  await database.query(`ALTER TABLE ${table} ADD ${column} ${declared} ${fill}`)
  if (holdsValues) await database.query(commentStatement({ table, name }, VALUES_MARK))
}

/** Replaces the unique index on the former key, or else the primary key. */
export async function replaceKey(
  database: Database,
  { table, current, next }: Pick<Alteration, 'table' | 'current' | 'next'>
): Promise<void> {
  const indexes = uniqueIndexes(await describeTable(database, table))
  const primary = indexes.find(({ isPrimary }) => isPrimary)
  const former = indexes.find(({ columns }) => isSameKey(columns, current.key)) ?? primary
  if (former !== undefined) {
    const [[index, isConstraint]] = await database.query(
      `SELECT indexrelid::regclass, EXISTS (SELECT FROM pg_constraint WHERE conindid = indexrelid AND contype <> 'f')
       FROM pg_index JOIN pg_class c ON c.oid = indexrelid WHERE indrelid = to_regclass($1) AND relname = $2`,
      [table, former.name]
    )
    const dropConstraint = `ALTER TABLE ${table} DROP CONSTRAINT ${quoteName(former.name)}`
    await database.query(isConstraint === 't' ? dropConstraint : `DROP INDEX ${index}`)
  }

  if (former?.isPrimary) await allowNulls(database, table, former.columns)
  const kind = primary === undefined || former === primary ? 'PRIMARY KEY' : 'UNIQUE'
  await database.query(`ALTER TABLE ${table} ADD ${kind} (${quoteNames(next.key)})`)
}

/** Without the opt-in, a rename adds a column with the new name and the same values. */
async function copyRenamed(database: Database, alteration: Alteration, columns: Columns): Promise<void> {
  const { table, current, next, canAdd } = alteration
  const renames = findRenames(alteration, columns)
  if (renames.length === 0) return

  // A reused name may belong to a column of another type, whose values another rename still needs.
  const displaced = new Map<string, string>()
  for (const { from, to } of renames) {
    const { declared, holdsValues } = columns.get(from) ?? {}
    const isReused = columns.has(to) && sourceColumnNames(current).includes(to)
    if (canAdd && isReused && columns.get(to)?.declared !== declared) {
      await requireNoDependents(database, { table, columns: [to], change: 'change the type of' })
      displaced.set(to, `odradek_renamed_${displaced.size}`)
      await database.query(`ALTER TABLE ${table} RENAME ${quoteName(to)} TO ${displaced.get(to)}`)
    }
    if (!columns.has(to) || displaced.has(to))
      await addColumn(database, alteration, { name: to, declared, holdsValues })
  }
  const copies = renames.map(({ from, to }) => `${quoteName(to)} = ${quoteName(displaced.get(from) ?? from)}`)
  await database.query(`UPDATE ${table} SET ${copies.join()}`)
  await dropColumns(database, table, [...displaced.values()])

  if (!canAdd || isSameKey(current.key, next.key) || current.generation !== next.generation) return
  const dependents = (await findForeignKeys(database, table)).map(
    (key) => `the foreign key ${key.name} of ${key.table}`
  )
  if (dependents.length > 0) throw blocked(table, `move the key to ${quoteNames(next.key)}`, dependents)
  await replaceKey(database, alteration)
}

function findRenames(alteration: Alteration, columns: Columns): Rename[] {
  return diffShapes(alteration).flatMap((change) =>
    change.kind === 'rename' && columns.has(change.from) ? { from: change.from, to: change.column.name } : []
  )
}

async function dropColumns(database: Database, table: string, columns: readonly string[]): Promise<void> {
  await requireNoDependents(database, { table, columns, change: 'drop' })
  for (const name of columns) await database.query(`ALTER TABLE ${table} DROP ${quoteName(name)}`)
}

async function allowNulls(database: Database, table: string, columns: readonly string[]): Promise<void> {
  for (const name of columns) await database.query(`ALTER TABLE ${table} ALTER ${quoteName(name)} DROP NOT NULL`)
}

async function isType(database: Database, ...spellings: [string, string]): Promise<boolean> {
  const [[isSame]] = await database.query('SELECT $1::regtype = $2::regtype', spellings)
  return isSame === 't'
}
