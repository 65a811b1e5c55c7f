// The diff for records with column numbers. Invariants:
//
// - A column's values follow its number, and never appear under the name of a different source column.
// - A column that the source has dropped is dropped or kept only by the user's choice, unless its name is reused.
// - Key columns, partition columns and columns that a user has added are never dropped.
//
// Fields that have no column after these changes get one from evolution.ts, which chooses its type.

import { ConfigError, FOLLOW_COLUMNS_SETTING } from '@odradek/connect'
import { hasAnyId } from '../../data/schema.ts'
import type { NestedField } from '../../data/types.ts'
import type { Change } from '../apply.ts'
import { fieldNames, NameIndex } from '../bindings.ts'
import type { SourceField } from '../identify.ts'
import type { ColumnOptions } from '../options.ts'
import { adviseSettings, EVOLVE_SETTING } from '../rules.ts'

export interface Binding {
  readonly column: NestedField
  /** Undefined for a column that is not bound to a source column. */
  readonly number: number | undefined
}

/** `fields` are those of the shape that the columns were last written for. */
export function bindColumns(
  columns: readonly NestedField[],
  fields: readonly SourceField[],
  options: ColumnOptions
): Binding[] {
  const index = new NameIndex(options)
  const positions = index.positions(columns, { withFormer: false })
  const numbers = new Map(fields.map(({ name, number }) => [positions.get(index.normalize(name)), number]))
  return columns.map((column, position) => ({ column, number: numbers.get(position) }))
}

export function diff(bindings: readonly Binding[], fields: readonly SourceField[], options: ColumnOptions): Change[] {
  const { evolves, dropsColumns, fixedIds = [] } = options
  const index = new NameIndex(options)
  const isBound = ({ number }: SourceField) => number !== undefined && bindings.some((each) => each.number === number)

  return bindings.flatMap(({ column, number }, position): Change[] => {
    const { origin } = column
    const [name] = fieldNames(column)
    const canDrop = evolves === true && !hasAnyId(column, fixedIds)
    const field = number === undefined ? undefined : fields.find((each) => each.number === number)

    if (field !== undefined) {
      if (index.positions([column], { withFormer: false }).has(index.normalize(field.name))) return []
      const names = hasAnyId(column, options.keyIds ?? []) ? [...new Set([field.name, name])] : [field.name]
      if (!evolves) return [{ kind: 'rebind', position, origin: { ...origin, names } }]

      return [{ kind: 'rename', position, name: field.name, origin: { ...origin, names } }]
    }
    if (origin?.isRetired) return []

    const successor = fields.find((each) => index.normalize(each.name) === index.normalize(name))
    const isDropped = number !== undefined || origin?.isDropped === true
    if (successor === undefined) {
      if (number !== undefined && !hasAnyId(column, fixedIds)) requireDropChoice(column, options)
      if (isDropped && canDrop && dropsColumns) return [{ kind: 'drop', position }]
      return number === undefined ? [] : [{ kind: 'rebind', position, origin: { ...origin, isDropped: true } }]
    }

    // A different source column has taken the name. If this column must stay, a new source column reuses it.
    if (successor.number === undefined) return []
    if (canDrop && (isDropped || (origin?.source !== undefined && !options.isHandMade)))
      return [{ kind: 'drop', position }]
    if (!isBound(successor)) return origin?.isDropped ? [{ kind: 'rebind', position, origin: {} }] : []

    const retired = { position, origin: { isRetired: true } }
    return [evolves ? { kind: 'rename', name: `${column.name}_v1`, ...retired } : { kind: 'rebind', ...retired }]
  })
}

/** Dropping the column destroys its values, and keeping it retains values that the source has removed. */
function requireDropChoice({ name }: NestedField, options: ColumnOptions): void {
  const { evolves, needsEvolutionChoice, dropsColumns, advise = adviseSettings } = options
  const isChosen = needsEvolutionChoice ? dropsColumns === false : !evolves || dropsColumns !== undefined
  if (isChosen) return

  const drop = advise([FOLLOW_COLUMNS_SETTING, 'true'], ...(evolves ? [] : [[EVOLVE_SETTING, 'true'] as const]))
  throw new ConfigError(
    `The source has dropped the column ${name}. To drop such columns from the table too, ${drop}. To keep them, ${advise([FOLLOW_COLUMNS_SETTING, 'false'])}`
  )
}
