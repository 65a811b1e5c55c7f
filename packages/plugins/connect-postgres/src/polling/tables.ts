// Selects the tables of a task, and derives their topic names and source partitions as the JDBC sources do.

import { ConfigError, type ConnectObject } from '@odradek/connect'
import { type Database, quoteName } from '../database.ts'
import { digestPattern, refuseUnmatched } from '../exclusions.ts'
import { listExactPatterns } from '../name-patterns.ts'
import { type PollingSettings, TABLE_KINDS } from './settings.ts'

export interface FoundTable {
  readonly database: string
  readonly schema: string
  readonly name: string
  readonly kind: string
}

/** A table, or the query. */
export interface Input {
  /** SCHEMA.TABLE, or `query`. */
  readonly name: string
  readonly select: string
  /** The table's name in SQL. */
  readonly table?: string
  readonly topic: string
  readonly schemaName?: string
  /** This source writes the first partition. Versions of the JDBC sources and their driver have written the others. */
  readonly partitions: readonly ConnectObject[]
}

/** A table whose rows are all stored in this database, and whose system columns the role may read. */
export interface StoredTable {
  /** The table, its partitions and children, and the sequences of their columns. */
  readonly relations: readonly number[]
  /** The columns whose default is the next value of one of these sequences. */
  readonly serials: readonly string[]
  readonly primaryKey: readonly string[]
}

const STORED_TABLE = `
  WITH RECURSIVE tree (id) AS (SELECT to_regclass($1)::oid UNION SELECT inhrelid FROM pg_inherits JOIN tree ON inhparent = id),
    sequences (id, owner, number) AS (
      SELECT refobjid, adrelid, adnum FROM pg_attrdef d JOIN pg_depend ON classid = 'pg_attrdef'::regclass AND objid = d.oid
        JOIN pg_sequence ON refclassid = 'pg_class'::regclass AND seqrelid = refobjid WHERE adrelid IN (TABLE tree)
      UNION SELECT objid, refobjid, refobjsubid FROM pg_depend JOIN pg_sequence ON classid = 'pg_class'::regclass AND seqrelid = objid
        WHERE refclassid = 'pg_class'::regclass AND refobjid IN (TABLE tree) AND deptype = 'i')
  SELECT ARRAY(SELECT id::int8 FROM tree UNION SELECT id::int8 FROM sequences) AS relations,
    ARRAY(SELECT attname FROM sequences JOIN pg_attribute ON attrelid = owner AND attnum = number WHERE owner = to_regclass($1)) AS serials,
    ARRAY(SELECT attname FROM pg_index JOIN pg_attribute ON attrelid = indrelid AND attnum = ANY (indkey)
          WHERE indrelid = to_regclass($1) AND indisprimary ORDER BY attnum) AS "primaryKey"
  WHERE has_table_privilege(to_regclass($1), 'SELECT')
    AND NOT EXISTS (SELECT FROM pg_class WHERE oid IN (TABLE tree) AND relkind NOT IN ('r', 'p'))`

/** Undefined for a query, a view or a foreign table, whose rows may depend on any other table. */
export async function findStoredTable(
  database: Pick<Database, 'objects'>,
  { table }: Input
): Promise<StoredTable | undefined> {
  return table === undefined ? undefined : (await database.objects<StoredTable>(STORED_TABLE, [table])).at(0)
}

export function queryInput({ query, topicPrefix }: PollingSettings): Input {
  return { name: 'query', select: query, topic: topicPrefix, partitions: [{ query: 'query' }] }
}

export function findTables(database: Database, { schemaPattern }: PollingSettings): Promise<FoundTable[]> {
  return database.objects(
    `SELECT current_database() AS database, nspname AS schema, relname AS name, relkind AS kind
     FROM pg_class c JOIN pg_namespace n ON n.oid = c.relnamespace
     WHERE relkind IN ('r', 'v', 'm', 'p', 'f') AND nspname LIKE $1 AND nspname !~ '^pg_' AND nspname <> 'information_schema'
     ORDER BY nspname, relname`,
    [schemaPattern]
  )
}

const fullName = ({ schema, name }: FoundTable): string => `${schema}.${name}`

function hasName(table: FoundTable, text: string): boolean {
  const paths = [[table.schema, table.name], [table.database, table.schema, table.name], [table.name]]
  return paths.some((path) => text === path.join('.') || text === path.map(quoteName).join('.'))
}

/** The source partition that records which exclusions have matched, so that their tables can be dropped later. */
export const EXCLUSIONS_PARTITION: ConnectObject = { exclusions: 'tables' }

/** Throws if an exclusion has never matched. Takes and returns the offset of `EXCLUSIONS_PARTITION`. */
export function checkExcludedTables(
  found: readonly FoundTable[],
  { blacklist, excluded }: PollingSettings,
  stored: ConnectObject | undefined
): { matched: string } {
  const matched = String(stored?.matched ?? '').split(',')
  const hasMatched = (exact: { setting: string; text: string }): boolean => matched.includes(digestPattern(exact))
  const names = blacklist.map((text) => ({ setting: 'table.blacklist', text }))
  const unmatched = names.find((name) => !hasMatched(name) && !found.some((table) => hasName(table, name.text)))?.text
  if (unmatched !== undefined)
    throw new Error(
      `${unmatched} of table.blacklist has never matched a table, so it hides nothing. Correct it, including its case, or remove it. For a future table, use table.include.list=.* and a wildcard in table.exclude.list: .*${unmatched}`
    )
  const patterns = excluded.map(({ text }) => ({ setting: 'table.exclude.list', text }))
  refuseUnmatched(patterns, 'table', found.map(fullName), { isCaseSensitive: true, hasMatched })
  return { matched: [...names, ...patterns.flatMap(listExactPatterns)].map(digestPattern).join() }
}

/** Returns the tables of the whole source, and those of this task. */
export function chooseTables(
  found: readonly FoundTable[],
  settings: PollingSettings,
  warn: (message: string) => void
): Record<'all' | 'own', Input[]> {
  const { whitelist, blacklist, included, excluded, kinds, isQualifying, assigned, taskIndex, taskCount } = settings
  const chosen = found.filter((table) => {
    const isNamed = (text: string): boolean => hasName(table, text)
    const isMatch = ({ pattern }: { pattern: RegExp }): boolean => pattern.test(fullName(table))
    if (!kinds.includes(table.kind) || blacklist.some(isNamed) || excluded.some(isMatch)) return false
    return whitelist.length + included.length === 0 || whitelist.some(isNamed) || included.some(isMatch)
  })
  reportUnmatched(found, settings, warn)
  if (chosen.length === 0) warn('no table is selected, so the source waits for one')
  const byName = new Map<string, FoundTable>()
  for (const table of chosen) {
    const other = byName.get(table.name)
    if (other === undefined) byName.set(table.name, table)
    else if (isQualifying)
      throw new ConfigError(
        `The tables ${fullName(other)} and ${fullName(table)} would share a topic: choose one with schema.pattern or table.whitelist`
      )
  }
  const isOwn = (table: FoundTable): boolean => {
    if (assigned !== undefined) return assigned.some((text) => hasName(table, text))
    // The share must not depend on other tables, because the tasks search at different times.
    const index = whitelist.findIndex((text) => hasName(table, text))
    return (index >= 0 ? index : Buffer.from(table.name).reduce((sum, byte) => sum + byte, 0)) % taskCount === taskIndex
  }
  const tables = [...byName.values()]
  const toInput = (table: FoundTable): Input => tableInput(table, settings)
  return { all: tables.map(toInput), own: tables.filter(isOwn).map(toInput) }
}

function tableInput(table: FoundTable, { topicPrefix, isQualifying, hasIds, hasTimes }: PollingSettings): Input {
  const { database, schema, name } = table
  const names = isQualifying ? [fullName(table), `${database}.${fullName(table)}`] : [name]
  const sqlName = (isQualifying ? [schema, name] : [name]).map(quoteName).join('.')
  return {
    name: fullName(table),
    select: `SELECT * FROM ${sqlName}`,
    table: sqlName,
    topic: topicPrefix + name,
    schemaName: name,
    partitions: [...(hasIds || hasTimes ? names : []).map((table) => ({ protocol: '1', table })), { table: name }]
  }
}

function reportUnmatched(
  found: readonly FoundTable[],
  settings: PollingSettings,
  warn: (message: string) => void
): void {
  const report = (item: string, matches: readonly FoundTable[]): void => {
    if (matches.some(({ kind }) => settings.kinds.includes(kind))) return
    const type = [...TABLE_KINDS].find(([, kind]) => kind === matches[0]?.kind)?.[0]
    warn(
      `${item} matches no table; ${type === undefined ? 'the whole name must match, including its case' : `table.types lacks ${type}`}`
    )
  }
  for (const list of ['whitelist', 'blacklist'] as const) {
    for (const text of settings[list]) {
      report(
        `${text} of table.${list}`,
        found.filter((table) => hasName(table, text))
      )
    }
  }
  for (const [setting, patterns] of [
    ['table.include.list', settings.included],
    ['table.exclude.list', settings.excluded]
  ] as const) {
    for (const { text, pattern } of patterns) {
      report(
        `${text} of ${setting}`,
        found.filter((table) => pattern.test(fullName(table)))
      )
    }
  }
}
