// Reads tables and types from PostgreSQL's catalog. The catalog is always current, while the stream may lag behind it.

import { quoteName } from './database.ts'
import type { Column, Relation } from './pgoutput.ts'
import type { Session } from './session.ts'

export interface TableName {
  readonly id: number
  readonly schema: string
  readonly name: string
  readonly isPartitioned: boolean
}

export interface CatalogColumn extends Column {
  /** Its column number, starting at 1. A dropped column leaves a gap. */
  readonly number?: number
  readonly isRequired: boolean
  /** Whether it is generated and absent from the log. A published generated column counts as an ordinary one. */
  readonly isGenerated: boolean
  readonly default: string | null
}

/** Key columns are in index order. */
export interface CatalogTable extends Relation, TableName {
  readonly columns: readonly CatalogColumn[]
  /** The key of Debezium's records: the primary key, or else the first unique index by name. */
  readonly uniqueKey: readonly string[]
  /**
   * Its file, and the transactions that have last altered its columns. Both change when ALTER TABLE rewrites its rows.
   */
  readonly file?: number
  readonly alteredBy?: string
  readonly hasDeferrablePrimaryKey?: boolean
  /** The columns of its deferrable primary and unique keys. */
  readonly deferrableKeys?: readonly (readonly string[])[]
  /** The columns of the unique indexes that are newer than the table, and so may be newer than changes in the slot. */
  readonly youngKeys?: readonly (readonly string[])[]
  /** The end of the WAL when the table was described. Later changes satisfy all of its key constraints. */
  readonly describedLsn?: string
}

export interface PublishedTable extends TableName {
  /**
   * The OIDs of the table and of its publication entry. The value changes if the table leaves the publication and
   * returns.
   */
  readonly mark: string
  /** The column list and the WHERE clause of the publication. */
  readonly columnNames: readonly string[] | null
  readonly rowFilter: string | null
}

export const TABLE_NAME = `c.oid::int8 AS id, n.nspname AS schema, c.relname AS name, c.relkind = 'p' AS "isPartitioned"`
export const TABLES = 'pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace'

/** The number and the name of each column of the table `c`. */
export const NUMBERED_COLUMNS =
  'ARRAY(SELECT json_build_array(attnum, attname) FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped)'

export type TableKeys = Pick<CatalogTable, 'key' | 'uniqueKey' | 'hasDeferrablePrimaryKey'>
export const TABLE_KEYS: string = `
       EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisprimary AND NOT indimmediate) AS "hasDeferrablePrimaryKey",
       ARRAY(SELECT attname FROM (SELECT indkey, indnkeyatts FROM pg_index JOIN pg_class i ON i.oid = indexrelid
                                  WHERE indrelid = c.oid AND indisunique AND indexprs IS NULL
                                  ORDER BY NOT indisprimary, i.relname LIMIT 1) chosen,
               unnest(indkey) WITH ORDINALITY k (number, place), pg_attribute
             WHERE place <= indnkeyatts AND attrelid = c.oid AND attnum = number ORDER BY place) AS "uniqueKey",
       ARRAY(SELECT attname FROM pg_index, unnest(indkey) WITH ORDINALITY k (number, place), pg_attribute
             WHERE indrelid = c.oid AND indimmediate AND CASE c.relreplident WHEN 'i' THEN indisreplident ELSE indisprimary END
               AND place <= indnkeyatts AND attrelid = c.oid AND attnum = number ORDER BY place) AS key`

/**
 * `isGenerated` of a row of pg_attribute, given SQL for the publication's name. PostgreSQL 18 publishes a stored column if
 * the column list has it, or else with `publish_generated_columns`. JSON hides that older versions lack these fields.
 */
export const isGeneratedColumn = (publication: string): string => `(attgenerated <> '' AND NOT EXISTS (
  SELECT FROM pg_publication pub LEFT JOIN pg_publication_rel entry ON entry.prpubid = pub.oid AND entry.prrelid = attrelid
  WHERE pub.pubname = ${publication} AND attgenerated = 's'
    AND coalesce(to_jsonb(entry) ->> 'prattrs' ~ ('[[:<:]]' || attnum || '[[:>:]]'), to_jsonb(pub) ->> 'pubgencols' = 's')))`

/** An SQL condition on the name that statements resolve now. `column` is SQL for the table's id and the column's number. */
export const hasColumnName = (column: string, name: string): string =>
  `((pg_identify_object_as_address('pg_class'::regclass, ${column})).object_names[3] IS NOT DISTINCT FROM ${name}::text)`

/** Tables that inherit have their own topics; partitions do not. */
export const sqlName = ({ schema, name, isPartitioned }: TableName): string =>
  `${isPartitioned ? '' : 'ONLY '}${quoteName(schema)}.${quoteName(name)}`

export async function capturedTables({ database, settings }: Session): Promise<PublishedTable[]> {
  // Converting to JSON tolerates columns that are missing before PostgreSQL 15.
  const tables = await database.objects<PublishedTable>(
    `SELECT DISTINCT ${TABLE_NAME}, to_jsonb(p) -> 'attnames' AS "columnNames", to_jsonb(p) ->> 'rowfilter' AS "rowFilter",
       concat_ws(':', c.oid, (SELECT r.oid FROM pg_publication_rel r JOIN pg_publication o ON o.oid = prpubid
                              WHERE prrelid = c.oid AND o.pubname = $1)) AS mark
     FROM ${TABLES} JOIN pg_publication_tables p ON p.schemaname = n.nspname AND p.tablename = c.relname WHERE p.pubname = $1 ORDER BY 1`,
    [settings.publication]
  )
  // Debezium's snapshot also writes the rows of partitions to the topic of their root table.
  const roots = await database.objects<PublishedTable>(
    `SELECT ${TABLE_NAME}, NULL AS "columnNames", NULL AS "rowFilter", concat_ws(':', c.oid, r.oid) AS mark
     FROM ${TABLES} JOIN pg_publication p ON pubname = $1 LEFT JOIN pg_publication_rel r ON prpubid = p.oid AND prrelid = c.oid
     WHERE $2 AND c.relkind = 'p' AND NOT pubviaroot AND (puballtables OR r.oid IS NOT NULL)`,
    [settings.publication, String(settings.format === 'debezium')]
  )
  return [...tables, ...roots].filter(settings.isCaptured)
}

/** A deferrable primary key is not a `key`: two rows can share it within a transaction. */
export async function describeTable({ database, settings }: Session, id: number): Promise<CatalogTable | undefined> {
  const [table] = await database.objects<CatalogTable>(
    `SELECT ${TABLE_NAME},
       ARRAY(SELECT json_build_object('name', attname, 'typeId', atttypid::int8, 'modifier', atttypmod,
               'number', attnum, 'isRequired', attnotnull OR typnotnull, 'isGenerated', ${isGeneratedColumn('$3')},
               'default', CASE attgenerated WHEN '' THEN pg_get_expr(adbin, adrelid) END)
             FROM pg_attribute JOIN pg_type t ON t.oid = atttypid LEFT JOIN pg_attrdef ON adrelid = attrelid AND adnum = attnum
             WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped ORDER BY attnum) AS columns,
       false AS "isKeyPrimary", c.relfilenode::int8 AS file,
       ARRAY(SELECT xmin FROM pg_attribute WHERE attrelid = c.oid AND attnum > 0 ORDER BY attnum)::text AS "alteredBy",
       ARRAY(SELECT (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (conkey))
             FROM pg_constraint WHERE conrelid = c.oid AND condeferrable AND contype IN ('p', 'u')) AS "deferrableKeys",
       ARRAY(SELECT (SELECT json_agg(attname ORDER BY attnum) FROM pg_attribute
                     WHERE attrelid = c.oid AND attnum = ANY (indkey[0:indnkeyatts - 1]))
             FROM pg_index i, pg_replication_slots, pg_attribute creation
             WHERE indrelid = c.oid AND indisunique AND indexprs IS NULL AND slot_name = $2 AND age(i.xmin) BETWEEN 0 AND age(catalog_xmin)
               AND creation.attrelid = c.oid AND creation.attname = 'ctid' AND NOT creation.xmin = i.xmin) AS "youngKeys",
       (CASE WHEN pg_is_in_recovery() THEN pg_last_wal_replay_lsn() ELSE pg_current_wal_insert_lsn() END - '0/0')::text AS "describedLsn",
       ${TABLE_KEYS}
     FROM ${TABLES} WHERE c.oid = $1`,
    [String(id), settings.slot, settings.publication]
  )
  return table
}

export interface CatalogType {
  readonly id: number
  readonly name: string
  readonly isBuiltIn: boolean
  readonly isArray: boolean
  readonly kind: string
  /** The element of an array, or the base of a domain. */
  readonly innerId: number
  readonly modifier: number
  readonly delimiter: string
  readonly labels: readonly string[] | null
  readonly moneyDigits: number
}

/** The types of `columns`, with their elements and bases. */
export function describeTypes({ database }: Session, columns: readonly Column[]): Promise<CatalogType[]> {
  return database.objects<CatalogType>(
    `WITH RECURSIVE used (id) AS (SELECT unnest($1::oid[]) UNION SELECT greatest(typelem, typbasetype) FROM pg_type JOIN used ON oid = id)
     SELECT id::int8, typname AS name, typnamespace = 'pg_catalog'::regnamespace AS "isBuiltIn", typinput = 'array_in'::regproc AS "isArray",
       typtype AS kind, greatest(typelem, typbasetype)::int8 AS "innerId", typtypmod AS modifier, typdelim AS delimiter,
       (SELECT array_agg(enumlabel ORDER BY enumsortorder) FROM pg_enum WHERE enumtypid = id) AS labels,
       scale(0::money::numeric) AS "moneyDigits"
     FROM pg_type JOIN used ON oid = id`,
    [`{${columns.map(({ typeId }) => typeId).join()}}`]
  )
}
