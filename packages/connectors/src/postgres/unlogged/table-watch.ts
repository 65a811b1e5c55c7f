// Keeps topics true when rows change outside of the log: by ALTER TABLE, with a partition, or because another table
// takes a name. The same holds for a topic that was created again.
//
// Such a table is copied again, after a truncate if its topic may have rows that are gone. Where the
// settings forbid that, the offset remembers what is owed, and the table is copied when they allow it.

import type { PublishedTable } from '../catalog.ts'
import type { Relation } from '../pgoutput.ts'
import { type Position, REQUESTED } from '../position.ts'
import type { Session } from '../session.ts'
import type { SourceSettings } from '../source-settings.ts'
import { findTopic } from '../topics.ts'
import { readFacts, type TableFacts } from './table-facts.ts'
import { Drift, digest, findDrift, formatVersions, nextVersion, parseVersions } from './table-versions.ts'

/** An offset must fit into a record. */
const VERSIONS_MAX = 2000
/** Long enough that no two tables have the same. */
const NAME_DIGEST_LENGTH = 9

type Name = Pick<Relation, 'schema' | 'name'>

const versionName = (settings: SourceSettings, table: Name): string =>
  digest([table.schema, table.name, settings.tableTopic(table)], NAME_DIGEST_LENGTH)

/** Compares the catalog with the position. Returns the same position if nothing has changed. */
export async function watchTables(
  session: Session,
  start: Position,
  captured: readonly PublishedTable[]
): Promise<Position> {
  const { settings, warn } = session
  if (captured.length > VERSIONS_MAX)
    warn(`only ${VERSIONS_MAX} of the ${captured.length} tables are watched for changes outside of the log`)
  const earlier = parseVersions(start.versions)
  const newestIds = new Map(earlier.values().map(({ id, newestId }) => [id, newestId]))
  const tables = await readFacts(session, captured.slice(0, VERSIONS_MAX), newestIds)
  const topics = Map.groupBy(captured, (table) => findTopic(settings, table))

  // The topic of a table that is gone keeps its rows, until a table has its name again.
  const names = new Set(tables.map((table) => versionName(settings, table)))
  const gone = [...earlier].filter(([name]) => !names.has(name))
  const kept = gone.slice(Math.max(0, gone.length + tables.length - VERSIONS_MAX))
  const versions = new Map(kept.map(([name, version]) => [name, { ...version, rows: '', owed: Drift.ROWS as Drift }]))

  let position = start
  for (const table of tables) {
    for (const column of table.generatedNames)
      warn(`the log has no values of the generated column ${table.schema}.${table.name}.${column}, so changes lack it`)

    const name = versionName(settings, table)
    const version = earlier.get(name)
    const hasCustomKey = hasCustomKeyIn(settings, table)
    const isTopicShared = topics.get(findTopic(settings, table))?.length !== 1
    const canTruncate = !isTopicShared && !settings.skipped.has('t')
    const isMoved = version === undefined && newestIds.has(table.id)
    const found = isMoved
      ? { drift: Drift.ROWS, cause: 'has another name or topic' }
      : version && findDrift(table, { hasCustomKey, canTruncate }, version)
    const waiting = findWaiting(position, table.id)
    const drift = Math.max(found?.drift ?? Drift.NONE, version?.owed ?? Drift.NONE, waiting) as Drift

    const obstacle = drift === Drift.NONE ? undefined : findObstacle(settings, drift, isTopicShared)
    const event = `the table ${table.schema}.${table.name} ${found?.cause ?? 'has changes that its topic lacks'}`
    if (obstacle !== undefined && (found !== undefined || waiting !== Drift.NONE)) {
      const effect = drift === Drift.ROWS ? 'keep rows that are gone' : 'keep old values or lack rows'
      session.context.log(`${event}. The log has no records for that, so copies may ${effect}. ${obstacle}`, 'WARN')
      position = withoutWaiting(position, table.id)
    } else if (obstacle === undefined && (found !== undefined || version?.owed)) {
      const remedy = drift === Drift.ROWS ? 'its topic gets a truncate, and it is copied again' : 'it is copied again'
      session.context.log(`${event}, so ${remedy}`, 'WARN')
      position = withRequest(position, table.id, drift)
    }
    versions.set(name, {
      ...nextVersion(table, hasCustomKey, version),
      owed: obstacle === undefined ? Drift.NONE : drift
    })
  }

  const text = formatVersions(versions)
  return text === (position.versions ?? '') ? position : { ...position, versions: text }
}

/** What the requests of earlier looks are to make up for. */
export function findWaiting({ requests }: Position, id: number): Drift {
  const own = requests.filter(({ tableId, isUnlogged }) => tableId === id && isUnlogged)
  if (own.length === 0) return Drift.NONE
  return own.some(({ truncates }) => truncates) ? Drift.ROWS : Drift.VALUES
}

/** Asks for all rows of a table, unless a request that has not begun does so already. */
function withRequest(position: Position, tableId: number, drift: Drift): Position {
  const hasBegun = position.partial?.tableId === tableId
  if (!hasBegun && findWaiting(position, tableId) >= drift) return position

  const request = {
    tableId,
    isIncremental: false,
    filter: undefined,
    truncates: drift === Drift.ROWS,
    isUnlogged: true
  }
  return { ...position, requests: [...position.requests, request] }
}

/** Other settings end a copy that takes too long, or whose truncate the topic refuses. */
function withoutWaiting(position: Position, id: number): Position {
  if (findWaiting(position, id) === Drift.NONE) return position

  const { partial } = position
  const requests = position.requests.filter(({ tableId, isUnlogged }) => tableId !== id || !isUnlogged)
  const hasBegun = partial?.tableId === id && partial.order.endsWith(REQUESTED)
  return { ...position, requests, partial: hasBegun ? undefined : partial }
}

/**
 * Notes how the topic of a table differs from it, for the next look at the catalog. Without an id that holds for all
 * tables.
 */
export function withOwed(position: Position, drift: Drift, tableId?: number): Position {
  if (position.versions === undefined) return position

  const versions = parseVersions(position.versions)
  for (const [name, version] of versions) {
    if (version.id === (tableId ?? version.id))
      versions.set(name, { ...version, owed: Math.max(version.owed, drift) as Drift })
  }
  return { ...position, versions: formatVersions(versions) }
}

/**
 * Whether the log has changes of a watched table under another name, which it may have lost again before the next look
 * at the catalog.
 */
export function isUnderOtherName(settings: SourceSettings, position: Position, relation: Relation): boolean {
  const { versions = '', requests, partial } = position
  const isCopyWaiting =
    partial?.tableId !== relation.id && requests.some(({ tableId, truncates }) => tableId === relation.id && truncates)
  const entries = versions.split(',').filter((entry) => entry.includes(`:${relation.id}:`))
  const known = parseVersions(entries.join())
  const current = known.get(versionName(settings, relation))
  const isCurrent = current?.id === relation.id && current.owed !== Drift.ROWS
  const hasCurrentName = known.values().some(({ id, owed }) => id === relation.id && owed !== Drift.ROWS)
  return hasCurrentName && !isCurrent && !isCopyWaiting
}

/** Whether the table is watched, and its topic neither lacks changes nor waits for a copy. */
export function isThoughtTrue(settings: SourceSettings, position: Position, table: Relation): boolean {
  const version = parseVersions(position.versions).get(versionName(settings, table))
  return version?.id === table.id && version.owed === Drift.NONE && findWaiting(position, table.id) === Drift.NONE
}

const hasCustomKeyIn = ({ customKeys }: SourceSettings, { schema, name, columns }: TableFacts): boolean =>
  customKeys.some(({ matches }) => columns.some((column) => matches(`${schema}.${name}.${column.name}`)))

/** Why the table is not copied again, as the way to have it copied. */
function findObstacle(settings: SourceSettings, drift: Drift, isTopicShared: boolean): string | undefined {
  if (drift === Drift.ROWS && isTopicShared)
    return 'A truncate would empty the copy of all tables that share its topic, so write a new snapshot to a new topic'

  const lacksTruncates = drift === Drift.ROWS && settings.skipped.has('t')
  if (settings.copiesAgain && !lacksTruncates) return undefined

  const needed = lacksTruncates ? 'unlogged.changes=snapshot and skipped.operations=none' : 'unlogged.changes=snapshot'
  return `To copy the table again, restart the source with ${needed}`
}
