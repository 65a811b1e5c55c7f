// Decides what an upsert does to columns for which its record has no field. Only the user knows whether such a record
// is a partial update, or omits its nulls, as JSON often does.

import { quoteName } from '../database.ts'
import type { Row } from './sink-rows.ts'
import type { SinkSettings } from './sink-settings.ts'

export interface ClearableColumn {
  readonly name: string
  readonly isGenerated: boolean
  readonly hasDefault?: boolean
  readonly defaultSql?: string | null
  readonly isRequired?: boolean
  /** The type as SQL spells it. */
  readonly declared: string
}

/** A boolean, number or string, as PostgreSQL prints a default. */
const CONSTANT = /^(?:true|false|[\d.]+|'(?:[^']|'')*'(?:::[^()']+)?)$/

export interface AbsentColumns {
  /** They become null in the existing row. */
  readonly cleared?: readonly string[]
  /** The task stops if the existing row has a value in one of them. */
  readonly undecided?: readonly ClearableColumn[]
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
  const lacking = [...columns.values()].filter(
    ({ name, isGenerated }) => !present.has(name) && !isGenerated && hasField(topic, name)
  )
  // A source that describes its columns omits no null.
  if (absentFields === undefined) return row.isDescribed ? {} : { undecided: lacking.filter(mayBeStale) }

  const absent = lacking.filter(({ hasDefault }) => !hasDefault).map(({ name }) => name)
  if (absentFields === 'clear') return { cleared: absent }

  for (const name of absent)
    warn(
      `a record of ${topic} has no field for the column ${quoteName(name)} of ${table}, which keeps its earlier value. Set absent.fields=clear if a missing field means null, or absent.fields=keep`
    )
  return {}
}

/** PostgreSQL itself rejects a row without a required column. A computed default shows that the column is the user's. */
const mayBeStale = ({ hasDefault, defaultSql, isRequired }: ClearableColumn): boolean =>
  hasDefault ? CONSTANT.test(defaultSql ?? '') : !isRequired

/** SQL for whether the column has a value that a new row would not get. */
export function hasOwnValue({ name, defaultSql, declared }: ClearableColumn): string {
  const text = `${quoteName(name)}::text`
  return defaultSql ? `${text} <> CAST(${defaultSql} AS ${declared})::text` : `${text} IS NOT NULL`
}

/** Not a DataError, because skipping the record would make the choice. */
export function undecidedError(topic: string, table: string, { name, hasDefault }: ClearableColumn): Error {
  const steps = hasDefault ? "drop the column's default and any NOT NULL constraint, and set" : 'set'
  return new Error(
    `a record of ${topic} has no field for the column ${quoteName(name)}, which has a value in its row of ${table}. If a missing field means null, ${steps} absent.fields=clear. If it means unchanged, set absent.fields=keep. If the column is not from the topic, add it to field.exclude.list`
  )
}
