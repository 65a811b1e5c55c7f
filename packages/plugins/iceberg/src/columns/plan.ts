// Plans the schema that a table needs for a record, and for as many of the following records as fit. Looking ahead
// gives better types and fewer schema commits. An invalid record changes nothing.

import { DataError, describeKind } from '@odradek/connect'
import { highestFieldId } from '../data/schema.ts'
import type { Row, TableSchema } from '../data/types.ts'
import { Evolution, type EvolutionOptions } from './evolution.ts'
import { NEW, withIds } from './field-ids.ts'
import type { SourceRow } from './options.ts'
import { Misfit } from './remediation.ts'
import { RowConverter } from './rows.ts'

export interface Plan {
  /** The given schema itself if nothing changes. */
  readonly schema: TableSchema
  readonly notes: readonly string[]
  /** Maps a row of the earlier schema to this one. If set, all existing rows must be rewritten in the same commit. */
  readonly backfill?: ((row: Row) => Row) | undefined
}

/** Throws a DataError if no schema takes the first row. */
export function planSchema(
  table: TableSchema | undefined,
  [first, ...later]: readonly SourceRow[],
  given: EvolutionOptions
): Plan {
  const { options, plan: least } = planFirst(table, first, given)
  const rowsOf = (plan: Plan | undefined, rows: readonly SourceRow[]): SourceRow[] => {
    const converter = plan && new RowConverter(plan.schema, options)
    return rows.filter((row) => converter && orUndefined(() => converter.convert(row)))
  }

  // The second round skips the rows that proved invalid.
  let rows = [first, ...later]
  for (let round = 0; round < 2 && rows.length > 1; round++) {
    const plan = orUndefined(() => mergeRows(table, rows, options))
    const fitting = rowsOf(plan, rows)
    if (plan === undefined || fitting[0] !== first) break
    if (fitting.length === rows.length) return plan
    rows = beforeTypedMisfit(rows, new Set(fitting))
  }

  if (least instanceof DataError) throw least
  return least
}

/** The fitting rows, up to a bad one with another schema. Its renames must not come after those of later schemas. */
function beforeTypedMisfit(rows: readonly SourceRow[], fitting: ReadonlySet<SourceRow>): SourceRow[] {
  const end = rows.findIndex((row) => !fitting.has(row) && row.schema !== null && row.schema !== rows[0].schema)
  return rows.slice(0, end < 0 ? undefined : end).filter((row) => fitting.has(row))
}

/** The minimal change for one row, and the options with which it has succeeded. */
function planFirst(table: TableSchema | undefined, row: SourceRow, given: EvolutionOptions) {
  const replacedIds = new Set<number>()
  const options = { ...given, replacedIds }

  // Each round replaces one more column of the table.
  for (;;) {
    let plan: Plan | undefined
    try {
      plan = mergeRows(table, [row], options)
      new RowConverter(plan.schema, options).convert(row)
      return { options, plan }
    } catch (error) {
      if (!(error instanceof DataError)) throw error
      // A new table may get its types from later rows, as when the first has only nulls.
      if (table === undefined && plan === undefined) return { options, plan: error }

      const id = error instanceof Misfit ? error.replaceableId : undefined
      if (id === undefined || id > given.lastColumnId || replacedIds.has(id)) throw error
      replacedIds.add(id)
    }
  }
}

function orUndefined<T>(attempt: () => T): T | undefined {
  try {
    return attempt()
  } catch (error) {
    if (error instanceof DataError) return undefined
    throw error
  }
}

function mergeRows(table: TableSchema | undefined, rows: readonly SourceRow[], options: EvolutionOptions): Plan {
  let draft = table
  let lastId = Math.max(options.lastColumnId, table === undefined ? 0 : highestFieldId(table))
  const notes: string[] = []

  // The columns for a later schema must learn that an earlier one lacks their fields, so several are merged twice.
  const groups = [...Map.groupBy(rows, (row) => row.schema)]
  for (const [schema, group] of groups.length > 1 ? [...groups, ...groups] : groups) {
    const evolution = new Evolution(draft, options)
    const merged = evolution.merge(schema, group)
    notes.push(...evolution.notes)
    if (merged === undefined || merged === draft) continue

    const numbered = withIds(merged, (id) => (id === NEW ? ++lastId : id))
    draft = { ...draft, 'schema-id': table?.['schema-id'] ?? 0, ...numbered }
  }

  if (draft === undefined)
    throw new DataError(
      `Cannot create the table: the value is ${describeKind(rows[0].value)}, and has no field from which to infer a column type`
    )
  if (table !== undefined) return { schema: draft, notes }

  // A catalog numbers the columns of a new table itself, in this order.
  let count = 0
  return { schema: { ...draft, ...withIds(draft, () => ++count) }, notes }
}
