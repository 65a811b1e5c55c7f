// Creates the publication and adds the captured tables to it. Tables are never removed, because other connectors may
// share the publication.

import { RetriableError } from '@odradek/connect'
import { sqlName, TABLE_NAME, TABLES, type TableName } from './catalog.ts'
import { quoteName, SqlError } from './database.ts'
import type { Session } from './session.ts'
import type { TableFacts } from './tables/facts.ts'

/** Another connector made the same change, or the table was dropped meanwhile. */
const RACES = ['42710', '23505', '42P01']
const IS_PUBLISHABLE = `c.relkind IN ('r', 'p') AND c.relpersistence = 'p' AND n.nspname NOT IN ('pg_catalog', 'information_schema')`
const HAS_IDENTITY = `(NOT EXISTS (
  SELECT FROM pg_class part WHERE part.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid)))
    AND part.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = part.oid AND indimmediate
      AND CASE part.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)))`

export async function hasPublication({ database, settings }: Session): Promise<boolean> {
  return (await database.query('SELECT 1 FROM pg_publication WHERE pubname = $1', [settings.publication])).length > 0
}

/** Warns once rows have been deleted. A standby does not count them. */
export async function reportMissingDeletes(
  { database, settings, warn }: Session,
  tables: readonly TableFacts[]
): Promise<void> {
  const { publication, needsDeletes } = settings
  if (!needsDeletes || tables[0]?.publishing?.operations.includes('delete') !== false) return

  const ids = tables.flatMap((table) => [table, ...table.partitions].map(({ id }) => id))
  const rows = await database.query(
    'SELECT FROM unnest($1::oid[]) id WHERE pg_stat_get_tuples_deleted(id) > 0 OR pg_is_in_recovery() LIMIT 1',
    [`{${ids.join()}}`]
  )
  if (rows.length > 0)
    warn(
      `the publication ${publication} does not publish deletes, so consumers keep deleted rows. Add delete to its publish option or, if this is intended, add d to skipped.operations`
    )
}

export async function createPublication(session: Session): Promise<void> {
  const { publication, publicationMode, isViaRoot } = session.settings
  if (publicationMode === 'disabled')
    throw new Error(
      `the publication ${publication} does not exist: create it, or set publication.autocreate.mode=filtered`
    )
  const tables = publicationMode === 'all_tables' ? 'FOR ALL TABLES' : ''
  if (publicationMode === 'all_tables') await checkIdentities(session)
  await change(
    session,
    `CREATE PUBLICATION ${quoteName(publication)} ${tables} WITH (publish_via_partition_root = ${isViaRoot})`
  )
}

/** PostgreSQL rejects updates to published tables without a replica identity, so the application would fail. */
async function checkIdentities({ database, settings, warn }: Session): Promise<void> {
  const tables = await database.objects<TableName>(
    `SELECT ${TABLE_NAME} FROM ${TABLES} WHERE ${IS_PUBLISHABLE} AND NOT ${HAS_IDENTITY}`
  )
  if (tables.length === 0) return
  const names = tables.slice(0, 10).map(({ schema, name }) => `${schema}.${name}`)
  const message = `a publication for all tables makes PostgreSQL refuse updates and deletes of ${names.join(', ')}. Give them a primary key or REPLICA IDENTITY FULL, or set publication.autocreate.mode`
  if (!settings.hasPublicationMode && !settings.expectsPublication) throw new Error(message)
  warn(message)
}

/** Applies replica.identity.autoset.values. */
export async function setIdentities({ database, settings }: Session): Promise<void> {
  if (settings.identities.length === 0) return
  const tables = await database.objects<TableName & { code: string }>(
    `SELECT ${TABLE_NAME}, relreplident AS code FROM ${TABLES} WHERE ${IS_PUBLISHABLE}`
  )
  for (const table of tables.filter(settings.isCaptured)) {
    const wanted = settings.identities.find(({ matches }) => matches(`${table.schema}.${table.name}`))
    if (wanted !== undefined && (wanted.code !== table.code || wanted.code === 'i'))
      await database.query(`ALTER TABLE ${sqlName(table)} REPLICA IDENTITY ${wanted.sql}`)
  }
}

/**
 * Differs when other tables are captured than before. Only a publication for all tables has each table since its
 * creation.
 */
export async function captureScope({ database, settings }: Session): Promise<string> {
  const [[id] = []] = await database.query('SELECT oid FROM pg_publication WHERE pubname = $1 AND puballtables', [
    settings.publication
  ])
  return id ? `${id}:${settings.filterHash}` : ''
}

/** A table that cannot be added is an error at the first start, and later only a warning. */
export async function publishTables(session: Session, isFirstStart: boolean): Promise<void> {
  const { settings, warn } = session
  if (settings.publicationMode !== 'filtered') return
  for (const table of (await unpublishedTables(session)).filter(settings.isCaptured)) {
    const refusal = `the table ${table.schema}.${table.name} is not captured`
    // The connector's own publications publish via the root. An administrator's choice of tables is only extended on
    // request.
    if (!table.isViaRoot && settings.isViaRoot && !settings.hasPublicationMode && !settings.hasTableList) {
      warn(`${refusal}: set publication.autocreate.mode=filtered to add it to the publication ${settings.publication}`)
      continue
    }
    if (!table.hasIdentity) {
      const remedy = table.identityIndex
        ? `Give it a primary key, or run ALTER TABLE ${sqlName(table)} REPLICA IDENTITY USING INDEX ${quoteName(table.identityIndex)}`
        : 'Give it a primary key or REPLICA IDENTITY FULL'
      const message = `${refusal}: PostgreSQL would refuse its updates and deletes. ${remedy}`
      if (isFirstStart && settings.hasTableList) throw new Error(message)
      warn(message)
      continue
    }
    try {
      await change(session, `ALTER PUBLICATION ${quoteName(settings.publication)} ADD TABLE ${sqlName(table)}`)
      const added = `the table ${table.schema}.${table.name} was added to the publication ${settings.publication}`
      if (isFirstStart || (settings.hasSnapshots && settings.isSnapshotted(table))) session.context.log(added)
      else warn(`${added}; its earlier changes are missing. A publication for all tables would have them`)
    } catch (error) {
      if (isFirstStart || !(error instanceof SqlError)) throw error
      warn(`${refusal}: ${error.message}`)
    }
  }
}

function unpublishedTables({
  database,
  settings
}: Session): Promise<(TableName & { hasIdentity: boolean; isViaRoot: boolean; identityIndex: string | null })[]> {
  return database.objects(
    `SELECT ${TABLE_NAME}, ${HAS_IDENTITY} AS "hasIdentity", pubviaroot AS "isViaRoot",
       (SELECT min(i.relname::text) FROM pg_index JOIN pg_class i ON i.oid = indexrelid
        WHERE indrelid = c.oid AND c.relkind = 'r' AND indisunique AND indimmediate AND indisvalid AND indexprs IS NULL AND indpred IS NULL
          AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND NOT attnotnull)) AS "identityIndex"
     FROM ${TABLES} JOIN pg_publication p ON p.pubname = $1 AND NOT p.puballtables
     WHERE ${IS_PUBLISHABLE} AND NOT (c.relispartition AND pubviaroot)
       AND c.oid NOT IN (SELECT prrelid FROM pg_publication_rel WHERE prpubid = p.oid)
       AND (n.nspname, c.relname) NOT IN (SELECT schemaname, tablename FROM pg_publication_tables WHERE pubname = $1)`,
    [settings.publication]
  )
}

async function change({ database }: Session, statement: string): Promise<void> {
  try {
    await database.query(statement)
  } catch (error) {
    if (!(error instanceof SqlError)) throw error
    if (RACES.includes(error.state)) throw new RetriableError(error.message)
    throw new SqlError(
      `${error.message}. Let an owner run ${statement}, or set publication.autocreate.mode=disabled`,
      error.state
    )
  }
}
