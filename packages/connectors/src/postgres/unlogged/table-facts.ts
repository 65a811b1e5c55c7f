// Reads the traces that statements leave in PostgreSQL's catalog when they change rows without logging them.

import type { PublishedTable } from '../catalog.ts'
import type { Session } from '../session.ts'
import { findTopic } from '../topics.ts'

export interface ColumnFacts {
  readonly number: number
  readonly name: string
  /** The transaction that has last altered the column. */
  readonly alteredBy: string
  readonly isUnique: boolean
  /** Whether ADD COLUMN has given the existing rows a default. */
  readonly hasFilledRows: boolean
  /**
   * The labels of the enums in its type, with their ids. The attributes of composite types count as labels with the
   * id 0.
   */
  readonly labels: readonly (readonly [id: number, label: string])[]
}

export interface PartitionFacts {
  readonly id: number
  /** Equal to `id` until the partition is truncated or rewritten. */
  readonly file: number
  /** Whether it is new, has rows, and became a partition after the transaction that created it. */
  readonly hasBroughtRows: boolean
  /** The columns to which ADD COLUMN has given a default. Only partitions know that, and not their table. */
  readonly filledColumns: readonly string[]
}

export interface TableFacts extends PublishedTable {
  /** Changes with TRUNCATE, VACUUM FULL and each ALTER TABLE that rewrites the rows. */
  readonly file: number
  /** The highest number of all its columns, also of generated ones, which can become ordinary. */
  readonly lastColumn: number
  /** Only the columns whose values records have. */
  readonly columns: readonly ColumnFacts[]
  /** The generated columns that the settings include. The log has no values for them. */
  readonly generatedNames: readonly string[]
  /** The id of its topic, if that is known. */
  readonly topicId?: string | undefined
  /** Only the partitions whose changes the log gives to this table. */
  readonly partitions: readonly PartitionFacts[]
}

/** For the column `a`: its type and all types within that, and their labels. */
const LABELS = `ARRAY(
  WITH RECURSIVE used (type) AS (
    SELECT a.atttypid UNION SELECT part FROM used JOIN pg_type t ON t.oid = type, LATERAL (
      SELECT greatest(typelem, typbasetype) UNION ALL SELECT rngsubtype FROM pg_range WHERE rngtypid = t.oid
      UNION ALL SELECT atttypid FROM pg_attribute WHERE attrelid = typrelid AND attnum > 0) parts (part) WHERE part <> 0)
  SELECT json_build_array(id, label) FROM (
    SELECT e.oid::int8, enumlabel::text FROM used JOIN pg_enum e ON enumtypid = type
    UNION ALL SELECT 0, t.oid || '.' || attnum FROM used JOIN pg_type t ON t.oid = type JOIN pg_attribute ON attrelid = typrelid
      WHERE attnum > 0 AND NOT attisdropped) labels (id, label) ORDER BY id, label)`

const FACTS = `
  SELECT c.oid::int8 AS id, c.relfilenode::int8 AS file, c.relnatts AS "lastColumn",
    ARRAY(SELECT json_build_object('number', attnum, 'name', attname, 'alteredBy', a.xmin::text, 'hasFilledRows', atthasmissing,
            'isUnique', EXISTS (SELECT FROM pg_index WHERE indrelid = c.oid AND indisunique AND attnum = ANY (indkey)),
            'labels', ${LABELS})
          FROM pg_attribute a
          WHERE attrelid = c.oid AND attnum > 0 AND NOT attisdropped AND attgenerated = '' ORDER BY attnum) AS columns,
    ARRAY(SELECT attname FROM pg_attribute
          WHERE attrelid = c.oid AND NOT attisdropped AND attgenerated <> '' ORDER BY attnum) AS "generatedNames",
    ARRAY(WITH RECURSIVE tree AS (
            SELECT inhrelid, xmin::text AS attacher FROM pg_inherits
              WHERE inhparent = c.oid AND c.relkind = 'p' AND (SELECT pubviaroot FROM pg_publication WHERE pubname = $2)
            UNION ALL SELECT i.inhrelid, i.xmin::text FROM pg_inherits i JOIN tree ON inhparent = tree.inhrelid)
          SELECT json_build_object('id', p.oid::int8, 'file', coalesce(nullif(p.relfilenode, 0), p.oid)::int8,
            'filledColumns', ARRAY(SELECT attname FROM pg_attribute WHERE attrelid = p.oid AND atthasmissing),
            'hasBroughtRows', CASE WHEN attacher <> t.xmin::text AND p.oid > newest THEN pg_relation_size(p.oid) > 0 END IS TRUE)
          FROM tree JOIN pg_class p ON p.oid = inhrelid JOIN pg_type t ON t.oid = p.reltype ORDER BY p.oid) AS partitions
  FROM unnest($1::oid[], $3::oid[]) known (id, newest) JOIN pg_class c ON c.oid = known.id`

/**
 * A table that was dropped meanwhile is left out. Only partitions above a table's id in `newestIds` are opened, since
 * that may wait for a lock.
 */
export async function readFacts(
  session: Session,
  tables: readonly PublishedTable[],
  newestIds: ReadonlyMap<number, number>
): Promise<TableFacts[]> {
  const { database, settings } = session
  const ids = `{${tables.map(({ id }) => id).join()}}`
  const newest = `{${tables.map(({ id }) => newestIds.get(id) ?? 'NULL').join()}}`
  const found = await database.objects<TableFacts>(FACTS, [ids, settings.publication, newest])
  const byId = new Map(found.map((facts) => [facts.id, facts]))
  const topicIds = await session.context.topicIds?.(tables.map((table) => findTopic(settings, table)))

  return tables.flatMap((table) => {
    const facts = byId.get(table.id)
    if (facts === undefined) return []

    const isPublished = (name: string): boolean => table.columnNames?.includes(name) ?? true
    const isIncluded = (name: string): boolean => settings.hasColumn(`${table.schema}.${table.name}.${name}`)
    const columns = facts.columns.filter(({ name, isUnique }) => isPublished(name) && (isUnique || isIncluded(name)))
    const generatedNames = facts.generatedNames.filter(isIncluded)
    return [{ ...table, ...facts, columns, generatedNames, topicId: topicIds?.get(findTopic(settings, table)) }]
  })
}
