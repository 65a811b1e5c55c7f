// Creates the publication and adds the captured tables to it. Tables are never removed, because other connectors may
// share the publication.

import { RetriableError } from '@odradek/connect'
import { sqlName, TABLE_NAME, TABLES, type TableName } from './catalog.ts'
import { quoteName, SqlError } from './database.ts'
import type { Session } from './session.ts'
import type { Omission } from './tables/findings.ts'
import { omittedTable } from './tables/omissions.ts'

/** Another connector made the same change, or the table was dropped meanwhile. */
const RACES = ['42710', '23505', '42P01']
const IS_USER_TABLE = `c.relkind IN ('r', 'p') AND n.nspname NOT IN ('pg_catalog', 'information_schema')`
const IS_PUBLISHABLE = `${IS_USER_TABLE} AND c.relpersistence = 'p'`
const HAS_IDENTITY = `(NOT EXISTS (
  SELECT FROM pg_class part WHERE part.oid = ANY (c.oid || ARRAY(SELECT relid::oid FROM pg_partition_tree(c.oid)))
    AND part.relreplident <> 'f' AND NOT EXISTS (SELECT FROM pg_index WHERE indrelid = part.oid AND indimmediate
      AND CASE part.relreplident WHEN 'd' THEN indisprimary WHEN 'i' THEN indisreplident END)))`

interface UnpublishedTable extends TableName {
  readonly hasIdentity: boolean
  readonly isUnlogged: boolean
  /** Whether it is unlogged, and would otherwise be published with all tables or with its schema. */
  readonly isCovered: boolean
  readonly isViaRoot: boolean
  /** A unique index that can be its replica identity. */
  readonly identityIndex: string | null
}

export async function hasPublication({ database, settings }: Session): Promise<boolean> {
  return (await database.query('SELECT 1 FROM pg_publication WHERE pubname = $1', [settings.publication])).length > 0
}

/** Only a new connector gets generated columns, so that the topics of an existing one keep their fields. */
export async function createPublication(session: Session, isNew: boolean): Promise<void> {
  const { publication, publicationMode, isViaRoot, stopsForOmissions } = session.settings
  if (publicationMode === 'disabled')
    throw new Error(
      `the publication ${publication} does not exist: create it, or set publication.autocreate.mode=filtered`
    )
  const tables = publicationMode === 'all_tables' ? 'FOR ALL TABLES' : ''
  if (publicationMode === 'all_tables') await checkIdentities(session)
  const generated =
    isNew && stopsForOmissions && session.serverVersion >= 180_000 ? ', publish_generated_columns = stored' : ''
  await change(
    session,
    `CREATE PUBLICATION ${quoteName(publication)} ${tables} WITH (publish_via_partition_root = ${isViaRoot}${generated})`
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

/** Returns the captured tables that it could not add. */
export async function publishTables(session: Session, isFirstStart: boolean): Promise<Omission[]> {
  const { settings, warn } = session
  const mayAdd = settings.publicationMode === 'filtered'
  if (!mayAdd && !settings.stopsForOmissions) return []

  const omissions: Omission[] = []
  for (const table of (await unpublishedTables(session)).filter(settings.isCaptured)) {
    const statement = `ALTER PUBLICATION ${quoteName(settings.publication)} ADD TABLE ${sqlName(table)}`
    const obstacle = findObstacle(table)
    if (table.isCovered) {
      if (settings.stopsForOmissions && obstacle) omissions.push(omittedTable(settings, table, obstacle))
      continue
    }
    // An administrator's publication chooses among the tables that match a wildcard. It may have a table's partitions.
    if (!mayAdd) {
      const remedy = obstacle === undefined ? `Let an owner run ${statement}` : `${obstacle}. Then run ${statement}`
      if (settings.hasTableList && settings.isListedByName(table) && (table.isViaRoot || !table.isPartitioned))
        omissions.push(omittedTable(settings, table, `it is not in the publication. ${remedy}`))
      continue
    }
    // The connector's own publications publish via the root. An administrator's choice of tables is only extended on
    // request.
    if (!table.isViaRoot && settings.isViaRoot && !settings.hasPublicationMode && !settings.hasTableList) {
      warn(
        `the table ${table.schema}.${table.name} is not captured: set publication.autocreate.mode=filtered to add it to the publication ${settings.publication}`
      )
      continue
    }
    if (obstacle !== undefined) {
      const omission = omittedTable(settings, table, obstacle)
      const isRefused = isFirstStart && settings.hasTableList && !table.isUnlogged
      if (isRefused && !settings.stopsForOmissions) throw new Error(omission.message)
      omissions.push(omission)
      continue
    }
    try {
      await change(session, statement)
      const added = `the table ${table.schema}.${table.name} was added to the publication ${settings.publication}`
      if (isFirstStart || (settings.hasSnapshots && settings.isSnapshotted(table))) session.context.log(added)
      else warn(`${added}; its earlier changes are missing. A publication for all tables would have them`)
    } catch (error) {
      if (isFirstStart || !(error instanceof SqlError)) throw error
      omissions.push(omittedTable(settings, table, error.message))
    }
  }
  return omissions
}

/** Why the table cannot be published, and the remedy. */
function findObstacle(table: UnpublishedTable): string | undefined {
  if (table.isUnlogged) return `PostgreSQL does not log its changes. Run ALTER TABLE ${sqlName(table)} SET LOGGED`
  if (table.hasIdentity) return undefined

  const problem = 'PostgreSQL would refuse its updates and deletes. Give it a primary key'
  if (table.isPartitioned) return `${problem}, or set REPLICA IDENTITY FULL on it and on each partition`
  const alter = `ALTER TABLE ${sqlName(table)} REPLICA IDENTITY`
  if (table.identityIndex) return `${problem}, or run ${alter} USING INDEX ${quoteName(table.identityIndex)}`
  return `${problem} or, if no sink needs a key, run ${alter} FULL`
}

function unpublishedTables({ database, settings, serverVersion }: Session): Promise<UnpublishedTable[]> {
  const hasSchema =
    serverVersion >= 150_000 ? 'n.oid IN (SELECT pnnspid FROM pg_publication_namespace WHERE pnpubid = p.oid)' : 'false'
  const isCovered = `(c.relpersistence = 'u' AND (p.puballtables OR ${hasSchema}))`
  return database.objects(
    `SELECT ${TABLE_NAME}, ${HAS_IDENTITY} AS "hasIdentity", pubviaroot AS "isViaRoot", c.relpersistence = 'u' AS "isUnlogged",
       ${isCovered} AS "isCovered",
       (SELECT min(i.relname::text) FROM pg_index JOIN pg_class i ON i.oid = indexrelid
        WHERE indrelid = c.oid AND c.relkind = 'r' AND indisunique AND indimmediate AND indisvalid AND indexprs IS NULL AND indpred IS NULL
          AND NOT EXISTS (SELECT FROM pg_attribute WHERE attrelid = c.oid AND attnum = ANY (indkey) AND NOT attnotnull)) AS "identityIndex"
     FROM ${TABLES} JOIN pg_publication p ON p.pubname = $1 AND (NOT p.puballtables OR ${isCovered})
     WHERE ${IS_USER_TABLE} AND c.relpersistence <> 't' AND NOT (c.relispartition AND pubviaroot)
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
