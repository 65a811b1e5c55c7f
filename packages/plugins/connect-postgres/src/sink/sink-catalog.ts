// Reads the columns and unique indexes of a target table from PostgreSQL's catalog.

import type { Database } from '../database.ts'
import type { ClearableColumn } from './sink-absent.ts'
import { VALUES_MARK } from './sink-comments.ts'
import type { Target } from './sink-types.ts'

export interface TargetColumn extends Target, ClearableColumn {
  readonly comment?: string | null
  /** This and the following describe the table, and are set on only one of its columns. */
  readonly indexes?: readonly UniqueIndex[] | null
  readonly isOrderFree?: boolean | null
  readonly missingPolicies?: readonly ('SELECT' | 'DELETE')[] | null
}

export type Columns = ReadonlyMap<string, TargetColumn>

export interface UniqueIndex {
  readonly name: string
  readonly isPrimary: boolean
  readonly columns: readonly string[]
}

/** A subquery for the indexes of the table `$1` that ON CONFLICT can use. */
const UNIQUE_INDEXES = `ARRAY(SELECT json_build_object('name', relname, 'isPrimary', indisprimary, 'columns',
    ARRAY(SELECT a.attname FROM unnest(indkey) WITH ORDINALITY k (number, place), pg_attribute a
          WHERE place <= indnkeyatts AND a.attrelid = indrelid AND a.attnum = number ORDER BY place))
  FROM pg_index JOIN pg_class i ON i.oid = indexrelid
  WHERE indrelid = to_regclass($1) AND indisunique AND indexprs IS NULL AND indpred IS NULL)`

/** Whether only the last change of each key matters in the table `$1`. Foreign keys count as triggers. */
const IS_ORDER_FREE = `(SELECT bool_and(relkind IN ('r', 'p') AND NOT (relhastriggers OR relhasrules OR relrowsecurity)
    AND (relkind = 'p' OR NOT relhassubclass)
    AND (SELECT count(*) FROM pg_index WHERE indrelid = c.oid AND indisunique) = 1
    AND NOT EXISTS (SELECT FROM pg_constraint WHERE conrelid = c.oid AND contype IN ('c', 'x'))
    AND NOT EXISTS (SELECT FROM pg_index, pg_collation l
      WHERE indrelid = c.oid AND l.oid = ANY (indcollation) AND NOT collisdeterministic))
  FROM pg_class c WHERE c.oid = ANY (ARRAY(SELECT relid::oid FROM pg_partition_tree(to_regclass($1))) || to_regclass($1)::oid))`

/** The commands for which row security applies to the table `$1`, and no policy gives the role any row. */
const MISSING_POLICIES = `ARRAY(SELECT command FROM (VALUES ('SELECT', 'r'), ('DELETE', 'd')) commands (command, code)
  WHERE row_security_active(to_regclass($1)) AND NOT EXISTS (SELECT FROM pg_policy, unnest(polroles) role
    WHERE polrelid = to_regclass($1) AND polcmd::text IN (code, '*') AND polpermissive AND polqual IS NOT NULL
      AND CASE role WHEN 0 THEN true ELSE pg_has_role(role, 'USAGE') END))`

/** Undefined if the table does not exist. */
export async function describeTable(database: Database, table: string): Promise<Columns | undefined> {
  const found = await database.objects<TargetColumn>(
    `SELECT attname AS name, attgenerated <> '' AS "isGenerated", t.typcategory = 'A' AS "isArray", t.typdelim AS delimiter,
         e.typcategory AS category, greatest(atttypmod, t.typtypmod) AS modifier, format_type(atttypid, atttypmod) AS declared,
         atthasdef OR attidentity <> '' AS "hasDefault",
         (SELECT pg_get_expr(adbin, adrelid) FROM pg_attrdef WHERE adrelid = attrelid AND adnum = attnum) AS "defaultSql",
         col_description(attrelid, attnum) AS comment,
         strpos(col_description(attrelid, attnum), '${VALUES_MARK}') > 0 AS "holdsValues",
         CASE WHEN row_number() OVER () = 1 THEN ${UNIQUE_INDEXES} END AS indexes,
         CASE WHEN row_number() OVER () = 1 THEN ${IS_ORDER_FREE} END AS "isOrderFree", attnotnull AS "isRequired",
         CASE WHEN row_number() OVER () = 1 THEN ${MISSING_POLICIES} END AS "missingPolicies",
         (WITH RECURSIVE bases AS (SELECT e.typname, e.typbasetype UNION ALL SELECT b.typname, b.typbasetype FROM pg_type b, bases
           WHERE b.oid = bases.typbasetype) SELECT typname FROM bases WHERE typbasetype = 0) AS type
       FROM pg_attribute JOIN pg_type t ON t.oid = atttypid JOIN pg_type e ON e.oid = CASE t.typcategory WHEN 'A' THEN coalesce(nullif(t.typelem, 0), t.oid) ELSE t.oid END
       WHERE attrelid = to_regclass($1) AND attnum > 0 AND NOT attisdropped ORDER BY attnum`,
    [table]
  )
  return found.length === 0 ? undefined : new Map(found.map((column) => [column.name, column]))
}

/** PostgreSQL reports no error for such a delete. A delete by key must also be able to read its row. */
export function ignoredDeletesError(
  table: string,
  columns: Columns | undefined,
  action: 'delete' | 'truncate'
): Error | undefined {
  const all = columns?.values().find(({ missingPolicies }) => missingPolicies)?.missingPolicies ?? []
  const missing = all.filter((command) => action === 'delete' || command === 'DELETE')
  if (missing.length === 0) return undefined
  return new Error(
    `deleted rows would remain in ${table}, because its row security has no ${missing.join(' or ')} policy for the sink's role. Create one, or give the role BYPASSRLS, and restart the task`
  )
}

export const uniqueIndexes = (columns: Columns | undefined): UniqueIndex[] =>
  [...(columns?.values() ?? [])].flatMap(({ indexes }) => indexes ?? [])
