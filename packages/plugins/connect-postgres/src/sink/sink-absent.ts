// Decides what an upsert does to columns for which its record has no field. Only the user knows whether such a record
// is a partial update, or omits its nulls, as JSON often does.

import { quoteName } from '../database.ts'
import type { Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'

export interface ClearableColumn {
  readonly name: string
  readonly isGenerated: boolean
  readonly hasDefault?: boolean
}

interface Write {
  readonly topic: string
  readonly row: Row
  /** The quoted name. */
  readonly table: string
  readonly columns: ReadonlyMap<string, ClearableColumn>
}

/**
 * The columns of the existing row that become null. A patch clears none, since its omitted value may be under a former
 * name.
 */
export function findCleared(
  { topic, row, table, columns }: Write,
  { absentFields, keyMode, hasField }: SinkSettings,
  warn: (message: string) => void
): string[] {
  const isWholeRow = row.action === 'upsert' && !row.isChange && keyMode !== 'kafka'
  if (!isWholeRow || absentFields === 'keep') return []

  const cells = [...row.key, ...row.others]
  if (cells.length === columns.size && cells.every(({ name }) => columns.has(name))) return []

  const present = new Set(cells.map(({ name }) => name))
  const absent = [...columns.values()]
    .filter(({ name, isGenerated, hasDefault }) => !present.has(name) && !isGenerated && !hasDefault)
    .map(({ name }) => name)
    .filter((name) => hasField(topic, name))
  if (absentFields === 'clear') return absent

  for (const name of absent)
    warn(
      `a record of ${topic} has no field for the column ${quoteName(name)} of ${table}, which keeps its earlier value. Set absent.fields=clear if a missing field means null, or absent.fields=keep`
    )
  return []
}
