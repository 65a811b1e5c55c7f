// The two sinks of a replay, and the comparison of their tables with the source.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import type { TestDatabase } from '../../../../../../test/support/postgres/instance.ts'
import { guideSettings } from '../../../../iceberg/test/integration/model/guide.ts'
import { isSame, type Row, show, type Value } from '../../../../iceberg/test/integration/model/meaning.ts'
import { readTable } from '../../../../iceberg/test/integration/model/postgres-types.ts'
import type { FileReader } from '../../../../iceberg/test/integration/model/reader.ts'
import { quote, type Table } from './application.ts'

export interface Target {
  readonly name: string
  /** The settings of a sink for one table, or for all tables. */
  settings(table: string | undefined): Record<string, string>
  read(table: string): Promise<Row[]>
}

export const TOPIC_PREFIX = 'shop.public.'

function commonSettings(name: string, table: string | undefined): Record<string, string> {
  return {
    ...(table === undefined
      ? { 'topics.regex': `${TOPIC_PREFIX}.*`, 'consumer.override.metadata.max.age.ms': '500' }
      : { topics: TOPIC_PREFIX + table }),
    'columns.follow.source': 'true',
    // After a kill, a static member of a classic group does not wait for the session timeout.
    'consumer.override.group.protocol': 'classic',
    'consumer.override.group.instance.id': name
  }
}

export function postgresTarget(database: TestDatabase): Target {
  const { topics: _, ...guide } = guideSettings('connector.class=PostgresSink')
  return {
    name: 'postgres',
    settings: (table) => ({
      ...guide,
      ...database.sink,
      ...commonSettings('postgres', table),
      'table.name.format': table ?? `\${source.table}`
    }),
    async read(table) {
      const found = await database.sql(`SELECT 1 WHERE to_regclass('${quote(table)}') IS NOT NULL`)
      if (found.length === 0) return []

      // The lock keeps the sink from changing the columns between the two queries of `readTable`.
      await database.sql(`BEGIN; LOCK TABLE ${quote(table)} IN ACCESS SHARE MODE`)
      return await readTable(database, quote(table)).finally(() => database.sql('COMMIT'))
    }
  }
}

export function icebergTarget(warehouse: string, reader: FileReader): Target {
  const scans = new Map<string, { version: string; rows: Promise<Row[]> }>()
  return {
    name: 'iceberg',
    settings: (table) => ({
      ...commonSettings('iceberg', table),
      ...(table === undefined
        ? { 'iceberg.tables.dynamic-enabled': 'true', 'iceberg.tables.route-field': 'source.table' }
        : { 'iceberg.tables': table.toLowerCase() }),
      'connector.class': 'IcebergSink',
      'iceberg.catalog.type': 'hadoop',
      'iceberg.catalog.warehouse': warehouse,
      'iceberg.tables.auto-create-enabled': 'true',
      'iceberg.tables.evolve-schema-enabled': 'true',
      'iceberg.tables.upsert-mode-enabled': 'true',
      'iceberg.control.commit.interval-ms': '100'
    }),
    async read(table) {
      const folder = join(warehouse, table.toLowerCase())
      const hint = join(folder, 'metadata/version-hint.text')
      if (!existsSync(hint)) return []

      const version = readFileSync(hint, 'utf8')
      let scan = scans.get(table)
      if (scan?.version !== version) scan = { version, rows: reader.read({ table: folder, engine: 'pyiceberg' }) }
      scans.set(table, scan)
      return await scan.rows
    }
  }
}

/** A target may store JSON, and decimals beyond Iceberg's 38 digits, as strings. All other types must match. */
function isEqual(expected: Value, found: Value): boolean {
  if (typeof expected !== 'string' || typeof found !== 'string') return isSame(expected, found)
  const [kind, foundKind] = [expected, found].map((value) => value.split(' ', 1)[0])
  const canBeString = kind === 'json' || /^number .*\.\d{20}/.test(expected)
  return (kind === foundKind || (canBeString && foundKind === 'text')) && isSame(expected, found)
}

export function findDifference({ key }: Table, rows: { source: Row[]; target: Row[] }): string | undefined {
  const { source, target } = rows
  if (source.length !== target.length) return `${target.length} rows instead of ${source.length}`
  const names = new Set(Object.keys(source[0] ?? {}))
  const unshared = names.symmetricDifference(new Set(Object.keys(target[0] ?? {})))
  if (unshared.size > 0) return `columns ${[...unshared].map((name) => (names.has(name) ? '-' : '+') + name)}`

  for (const row of source) {
    const id = show(key.map((name) => row[name]))
    const found = target.find((other) => key.every((name) => isEqual(row[name], other[name])))
    if (found === undefined) return `row ${id} is missing`
    const name = names.values().find((column) => !isEqual(row[column], found[column]))
    if (name !== undefined) return `row ${id} has ${name} = ${show(found[name])} instead of ${show(row[name])}`
  }
  return undefined
}
