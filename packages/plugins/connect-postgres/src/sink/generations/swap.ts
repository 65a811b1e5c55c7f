// Replaces the rows of a target table with those of its staging table, within the caller's transaction. The target
// keeps its identity, and with it its grants, indexes and views.
//
//   merge    The key and the types are unchanged. Only differing rows are written, so no cascade hits a surviving row.
//   rebuild  The table is truncated, altered and refilled. Foreign keys that refer to it are recreated and validated.

import { type Database, quoteName, quoteNames, SqlError, settingsStatement } from '../../database.ts'
import { type Columns, describeTable, ignoredDeletesError, type TargetColumn, uniqueIndexes } from '../sink-catalog.ts'
import { type Alteration, addColumn, dropAndRename, isSameKey, replaceKey } from './alter.ts'
import { applySkippingFaults, type OnSkipped, ORIGIN } from './bisect.ts'
import { blocked, findForeignKeys, requireNoDependents } from './dependents.ts'
import { copyFrozen, type Refill } from './frozen-copy.ts'
import type { Layout } from './layout.ts'

const UNIQUE_VIOLATION = '23505'

interface Swap extends Alteration {
  readonly staging: string
  /** If present, rows that the target rejects are skipped instead of failing the swap. */
  readonly onSkipped?: OnSkipped | undefined
}

interface Plan extends Swap, Refill {
  readonly columns: Columns
  readonly retired: readonly string[]
  /** The staging columns whose types the target takes, under the target's names. */
  readonly retyped: readonly TargetColumn[]
  readonly hasNewKey: boolean
}

/** Drops the staging table, and returns the target's new layout. */
export async function swapIn(database: Database, swap: Swap): Promise<Layout> {
  const { table, staging, next, canAdd } = swap
  // A swap that timed out would be retried for ever.
  await database.query(settingsStatement({ statement_timeout: '0', transaction_timeout: '0' }, 'transaction'))
  await database.query(`ANALYZE ${staging}`)
  if ((await describeTable(database, table)) === undefined)
    await database.query(`CREATE TABLE ${table} (LIKE ${staging} INCLUDING ALL); ALTER TABLE ${table} DROP ${ORIGIN}`)

  const staged = new Map(await describe(database, staging))
  staged.delete(ORIGIN)
  const layout = await dropAndRename(database, swap, await describe(database, table))
  const existing = await describe(database, table)
  for (const column of staged.values()) {
    if (existing.has(column.name)) continue
    const findValue = `SELECT 1 FROM ${staging} WHERE ${quoteName(column.name)} IS NOT NULL LIMIT 1`
    if (canAdd || (await database.query(findValue)).length > 0) await addColumn(database, swap, column)
  }

  const plan = planSwap(swap, layout, { staged, columns: await describe(database, table) })
  if (plan.hasNewKey && !canAdd)
    throw new Error(
      `the key of the source is now ${quoteNames(next.key)}. Give the table ${table} a primary key on these columns, or set auto.evolve=true, and restart the task`
    )
  if (plan.hasNewKey || plan.retyped.length > 0 || !(await merge(database, plan))) await rebuild(database, plan)

  await database.query(`DROP TABLE ${staging}`)
  return layout
}

function planSwap(swap: Swap, layout: Layout, { staged, columns }: { staged: Columns; columns: Columns }): Plan {
  const { current, next, canAdd, followsColumns } = swap
  const isWritable = (name: string): boolean => columns.get(name)?.isGenerated === false
  const sources = new Map<string, string>()
  const retyped: TargetColumn[] = []
  for (const column of staged.values()) {
    const aliases = layout.columns.find(({ name }) => name === column.name)?.aliases ?? []
    for (const name of [column.name, ...aliases].filter(isWritable)) {
      sources.set(name, column.name)
      if (canAdd && columns.get(name)?.declared !== column.declared) retyped.push({ ...column, name })
    }
  }

  const renamed = (name: string): string => {
    const number = current.columns.find((column) => column.name === name)?.number
    return next.columns.find((column) => column.number === number)?.name ?? name
  }
  const formerKey = followsColumns ? current.key.map(renamed) : current.key
  const hasIndex = (key: readonly string[]): boolean =>
    uniqueIndexes(columns).some((each) => isSameKey(each.columns, key))
  const hasNewKey = !hasIndex(next.key) || (canAdd && !isSameKey(formerKey, next.key) && hasIndex(formerKey))

  // Without a schema, a field that is null in every row has no staging column.
  const unstaged = next.columns.map(({ name }) => name)
  const retired = [...layout.retired, ...unstaged].filter((name) => isWritable(name) && !sources.has(name))
  return {
    ...swap,
    current: { ...current, key: formerKey },
    key: next.key,
    sources,
    columns,
    retired,
    retyped,
    hasNewKey
  }
}

/** False if rows collide midway in another unique index, as when two rows exchange their values. */
async function merge(database: Database, plan: Plan): Promise<boolean> {
  const { table, staging, key, sources, retired, onSkipped } = plan
  const matches = `(${qualify('target', key)}) = (${qualify('staged', key)})`
  const others = [...sources].filter(([name]) => !key.includes(name))
  const changes = [
    ...others.map(([name, source]) => `${quoteName(name)} = staged.${quoteName(source)}`),
    ...retired.map((name) => `${quoteName(name)} = DEFAULT`)
  ]
  // Values are compared as text, because some types have no equality, and others consider 1.0 and 1.00 equal.
  const differences = [
    ...others.map(([name, source]) => `ROW(target.${quoteName(name)})::text <> ROW(staged.${quoteName(source)})::text`),
    ...retired.map((name) => `target.${quoteName(name)} IS NOT NULL`)
  ]
  const update = `UPDATE ${table} target SET ${changes.join()} FROM ${staging} staged
    WHERE ${matches} AND (${differences.join(' OR ')})`
  const isGone = `NOT EXISTS (SELECT FROM ${staging} staged WHERE ${matches})`
  const isNew = `NOT EXISTS (SELECT FROM ${table} target WHERE ${matches})`

  const refusal = ignoredDeletesError(table, plan.columns, 'delete')
  if (refusal !== undefined && (await database.query(`SELECT FROM ${table} target WHERE ${isGone} LIMIT 1`)).length > 0)
    throw refusal

  await database.query('SET LOCAL extra_float_digits = 3')
  if (onSkipped !== undefined) {
    const gone = 'pg_temp.odradek_gone'
    await database.query(
      `CREATE TEMP TABLE ${gone} ON COMMIT DROP AS SELECT ${quoteNames(key)}, NULL::text AS ${ORIGIN}
       FROM ${table} target WHERE ${isGone}`
    )
    const remove = (range: string): string =>
      `DELETE FROM ${table} target USING ${gone} staged WHERE ${matches} AND ${range}`
    const upsert = (range: string): string =>
      `${changes.length > 0 ? `${update} AND ${range};` : ''} ${insertAll(plan)} WHERE ${isNew} AND ${range}`
    const works = [
      { table: gone, key, statement: remove },
      { table: staging, key, statement: upsert }
    ]
    await applySkippingFaults(database, works, { onSkipped })
    return true
  }

  await database.query('SAVEPOINT merging')
  try {
    // One statement, so that a foreign key within the table is checked against the final rows.
    await database.query(`WITH deleted AS (
        DELETE FROM ${table} target WHERE ${isGone} RETURNING 1
      ) ${changes.length > 0 ? `, updated AS (${update})` : ''}
      ${insertAll(plan)} WHERE (SELECT count(*) FROM deleted) >= 0 AND ${isNew}`)
    return true
  } catch (error) {
    if (!(error instanceof SqlError) || error.state !== UNIQUE_VIOLATION) throw error
    await database.query('ROLLBACK TO merging; RELEASE merging')
    return false
  }
}

async function rebuild(database: Database, plan: Plan): Promise<void> {
  const { table, retyped, hasNewKey, onSkipped } = plan
  await database.query(`LOCK ${table}`)
  const foreignKeys = await findForeignKeys(database, table)
  for (const key of foreignKeys) await database.query(`ALTER TABLE ${key.table} DROP CONSTRAINT ${key.name}`)
  await requireNoDependents(database, { table, columns: retyped.map(({ name }) => name), change: 'change the type of' })
  const refill = hasNewKey ? plan : await stageOwnColumns(database, plan)

  await database.query(`TRUNCATE ${table}`)
  for (const { name, declared } of retyped) {
    const alter = `ALTER ${quoteName(name)}`
    await database.query(`ALTER TABLE ${table} ${alter} DROP DEFAULT, ${alter} TYPE ${declared} USING NULL`)
  }
  if (hasNewKey) await replaceKey(database, plan)
  if (onSkipped !== undefined) {
    const statement = (range: string): string => `${insertAll(refill)} WHERE ${range}`
    await applySkippingFaults(database, [{ table: plan.staging, key: plan.key, statement }], {
      onSkipped,
      isDryRun: true
    })
  }

  const [[canFreeze]] = await database.query(
    "SELECT relkind = 'r' AND NOT row_security_active(oid) FROM pg_class WHERE oid = to_regclass($1)",
    [table]
  )
  // FREEZE needs a file that TRUNCATE has created, and ALTER TYPE has replaced the first one.
  await database.query(`TRUNCATE ${table}`)
  if (canFreeze === 't') await copyFrozen(database, refill)
  else await database.query(insertAll(refill))

  for (const key of foreignKeys) {
    await database.query(`ALTER TABLE ${key.table} ADD CONSTRAINT ${key.name} ${key.definition}`).catch((error) => {
      if (!(error instanceof SqlError)) throw error
      throw blocked(table, 'apply the new snapshot', [`the foreign key ${key.name} of ${key.table} (${error.message})`])
    })
  }
}

/** Saves the values of the user's own columns in the staging table. New rows get the columns' defaults. */
async function stageOwnColumns(database: Database, plan: Plan): Promise<Refill> {
  const { table, staging, key, sources, columns, retired } = plan
  const own = [...columns.values()].filter(
    ({ name, isGenerated }) => !isGenerated && !sources.has(name) && !retired.includes(name)
  )
  if (own.length === 0) return plan

  for (const { name, declared } of own) {
    const [[byDefault]] = await database.query(
      `SELECT coalesce(pg_get_expr(adbin, adrelid), 'nextval(' || quote_literal(pg_get_serial_sequence($1, $2)) || ')', 'NULL')
       FROM pg_attribute LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
       WHERE attrelid = to_regclass($1) AND attname = $2::text`,
      [table, name]
    )
    await database.query(`ALTER TABLE ${staging} ADD ${quoteName(name)} ${declared} DEFAULT ${byDefault}`)
  }
  const names = own.map(({ name }) => name)
  await database.query(`UPDATE ${staging} staged SET (${quoteNames(names)}) = ROW(${qualify('target', names)})
    FROM ${table} target WHERE ROW(${qualify('target', key)})::text = ROW(${qualify('staged', key)})::text`)
  return { ...plan, sources: new Map([...sources, ...names.map((name) => [name, name] as const)]) }
}

const qualify = (alias: string, names: readonly string[]): string =>
  names.map((name) => `${alias}.${quoteName(name)}`).join()

const insertAll = ({ table, staging, sources }: Refill): string =>
  `INSERT INTO ${table} (${quoteNames([...sources.keys()])}) OVERRIDING SYSTEM VALUE
   SELECT ${qualify('staged', [...sources.values()])} FROM ${staging} staged`

async function describe(database: Database, table: string): Promise<Columns> {
  const columns = await describeTable(database, table)
  // PostgreSQL allows a table without columns, which remains when the source has replaced all of them.
  return columns ?? new Map()
}
