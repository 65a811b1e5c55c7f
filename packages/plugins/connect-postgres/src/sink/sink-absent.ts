// Decides what an upsert does to columns for which its record has no field. Only the user knows whether such a record
// is a partial update, or omits its nulls, as JSON often does.

import { quoteName } from '../database.ts'
import type { Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'

export interface ClearableColumn {
  readonly name: string
  readonly isGenerated: boolean
  readonly hasDefault?: boolean
  readonly isRequired?: boolean
}

export interface AbsentColumns {
  /** They become null in the existing row. */
  readonly cleared?: readonly string[]
  /** The task stops if the existing row has a value in one of them. */
  readonly undecided?: readonly string[]
}

interface Write {
  readonly topic: string
  readonly row: Row
  /** The quoted name. */
  readonly table: string
  readonly columns: ReadonlyMap<string, ClearableColumn>
}

/** A patch has none, since its omitted value may be under a former name. */
export function findAbsent(
  { topic, row, table, columns }: Write,
  { absentFields, keyMode, hasField }: SinkSettings,
  warn: (message: string) => void
): AbsentColumns {
  const isWholeRow = row.action === 'upsert' && !row.isChange && keyMode !== 'kafka'
  if (!isWholeRow || absentFields === 'keep') return {}

  const cells = [...row.key, ...row.others]
  if (cells.length === columns.size && cells.every(({ name }) => columns.has(name))) return {}

  const present = new Set(cells.map(({ name }) => name))
  const absent = [...columns.values()]
    .filter(({ name, isGenerated, hasDefault }) => !present.has(name) && !isGenerated && !hasDefault)
    .map(({ name }) => name)
    .filter((name) => hasField(topic, name))
  if (absentFields === 'clear') return { cleared: absent }
  if (absentFields === undefined) {
    // A source that describes its columns omits no null. PostgreSQL itself rejects a row without a required column.
    return row.isDescribed || row.isStaged ? {} : { undecided: absent.filter((name) => !columns.get(name)?.isRequired) }
  }

  for (const name of absent)
    warn(
      `a record of ${topic} has no field for the column ${quoteName(name)} of ${table}, which keeps its earlier value. Set absent.fields=clear if a missing field means null, or absent.fields=keep`
    )
  return {}
}

/** Not a DataError, because skipping the record would make the choice. */
export function undecidedError(topic: string, table: string, column: string): Error {
  return new Error(
    `a record of ${topic} has no field for the column ${quoteName(column)}, which has a value in its row of ${table}. If a missing field means null, set absent.fields=clear. If it means unchanged, set absent.fields=keep. If the column is not from the topic, add it to field.exclude.list`
  )
}
