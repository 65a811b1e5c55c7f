// Reads the table fingerprints in the offsets of release 0.5, so that an upgrade needs no snapshot:
//
//   NAME:ID:ROWS:FILE:COLUMNS:KEY:KEY_NUMBERS:NAMES:LAST_COLUMN:NEWEST_ID:HAS_FORMER_NAMES:OWED:GENERATED:TOPIC_ID,…

import type { SourceSettings } from '../source-settings.ts'
import type { TableFacts } from './facts.ts'
import { listHidingPatterns } from './restrictions.ts'
import { Drift, digest } from './shape.ts'
import { qualifiedName } from './state.ts'

interface LegacyTable {
  /** What changed after the fingerprint was taken, apart from added columns. */
  readonly owed: Drift
  readonly lastColumn: number
  readonly hasOtherNames: boolean
}

/** Undefined for a table that release 0.5 has not seen. */
export function readLegacyTable(
  settings: SourceSettings,
  versions: string,
  table: TableFacts
): LegacyTable | undefined {
  const name = digest([table.schema, table.name, settings.tableTopic(table)], 9)
  const entries = versions.split(',').filter((text) => text.startsWith(name) || text.split(':', 2)[1] === `${table.id}`)
  if (entries.length === 0) return undefined

  const entry = entries.find((text) => text.startsWith(`${name}:${table.id}:`))
  if (entry === undefined) return { owed: Drift.ROWS, lastColumn: table.lastColumn, hasOtherNames: true }

  const [, , rows, file, alterations, keyAlterations, , names, last, newest, , owed, , topicId] = entry.split(':')
  const [lastColumn, newestId] = [Number(last), Number(newest)]
  const columns = table.columns.filter(
    (column) => column.isLogged && (column.isUnique || settings.hasColumn(`${qualifiedName(table)}.${column.name}`))
  )
  const currentNames = columns
    .filter(({ number }) => number <= lastColumn)
    .map(({ number, name, labels }) => [number, name, labels.filter(([id]) => id <= newestId)])
  const partitions = table.partitions.filter(({ id }) => id <= newestId).map(({ id, file }) => [id, file])
  const hasOtherNames = names !== digest(currentNames)
  const digestAlterations = (some: typeof columns): string =>
    digest(some.map(({ number, alteredBy }) => [number, alteredBy]))
  const isRewritten = Number(file) !== table.file && alterations !== digestAlterations(columns)
  const hasOtherKeys = isRewritten && keyAlterations !== digestAlterations(columns.filter(({ isUnique }) => isUnique))
  const hasOtherRows = hasOtherKeys || rows !== digest([table.mark, partitions])
  const hasOtherTopic = Boolean(topicId && table.topicId) && topicId !== digest(table.topicId)

  if (hasOtherRows || Number(owed) === Drift.ROWS) return { owed: Drift.ROWS, lastColumn, hasOtherNames }
  const lacksValues = isRewritten || hasOtherNames || hasOtherTopic || Number(owed) === Drift.VALUES
  return { owed: lacksValues ? Drift.VALUES : Drift.NONE, lastColumn, hasOtherNames }
}

/** A fingerprint does not say which column was renamed, so a pattern without a match may have lost its secret. */
export function checkLegacyRestrictions(
  settings: SourceSettings,
  versions: string,
  tables: readonly TableFacts[]
): void {
  const names = tables.flatMap((table) => table.columns.map(({ name }) => `${qualifiedName(table)}.${name}`))
  const unmatched = listHidingPatterns(settings).find(({ matches }) => !names.some(matches))
  const renamed = unmatched && tables.find((table) => readLegacyTable(settings, versions, table)?.hasOtherNames)
  if (unmatched === undefined || renamed === undefined) return

  throw new Error(
    `the table ${qualifiedName(renamed)} was altered during the upgrade, and the exclusion or mask ${unmatched.text} matches no column. Update or remove that pattern, so that a renamed column is not published by accident`
  )
}
