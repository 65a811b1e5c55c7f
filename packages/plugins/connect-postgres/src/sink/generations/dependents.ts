// Finds the views and foreign keys that depend on a target table, so that an error can list all of them.

import { OdradekError } from '@odradek/base'
import { type Database, quoteNames } from '../../database.ts'

export interface ForeignKey {
  /** Quoted, as is `table`. */
  readonly name: string
  readonly table: string
  readonly definition: string
}

/** The foreign keys that refer to the table. */
export function findForeignKeys(database: Database, table: string): Promise<ForeignKey[]> {
  return database.objects<ForeignKey>(
    `SELECT quote_ident(conname) AS name, conrelid::regclass::text AS "table", pg_get_constraintdef(oid) AS definition
     FROM pg_constraint WHERE confrelid = to_regclass($1) AND conparentid = 0 ORDER BY conname`,
    [table]
  )
}

/** Throws if a view, or another table's foreign key, uses one of the columns. */
export async function requireNoDependents(
  database: Database,
  { table, columns, change }: { table: string; columns: readonly string[]; change: string }
): Promise<void> {
  if (columns.length === 0) return

  const found = await database.query(
    `SELECT DISTINCT coalesce('the view ' || ev_class::regclass, 'the foreign key ' || conname || ' of ' || conrelid::regclass)
     FROM pg_depend JOIN pg_attribute ON attrelid = refobjid AND attnum = refobjsubid
       LEFT JOIN pg_rewrite r ON classid = 'pg_rewrite'::regclass AND r.oid = objid
       LEFT JOIN pg_constraint c ON classid = 'pg_constraint'::regclass AND c.oid = objid AND confrelid = refobjid AND deptype = 'n'
     WHERE refclassid = 'pg_class'::regclass AND refobjid = to_regclass($1) AND $2::jsonb ? attname::text
       AND coalesce(r.oid, c.oid) IS NOT NULL ORDER BY 1`,
    [table, JSON.stringify(columns)]
  )
  if (found.length > 0) throw blocked(table, `${change} ${quoteNames(columns)}`, found.flat().map(String))
}

export function blocked(table: string, change: string, dependents: readonly string[]): Error {
  return new OdradekError(
    'CONNECTOR_FAILED',
    `cannot ${change} in the table ${table} because of ${dependents.join(' and ')}. The table is unchanged. Drop the dependent objects, restart the task, and then recreate them`,
    { reason: 'TARGET_TABLE_BLOCKED', details: { table, dependents } }
  )
}
