// Compares the renames that settings ask for with the columns of a table.

import type { NestedField, TableSchema } from '../../data/types.ts'
import { columnsByPath, fieldNames, takesField } from '../bindings.ts'
import type { ColumnOptions } from '../options.ts'

/** Whether a rename gives a column's former name back to it, or to a new field. */
export function renamesToFormerName(
  schema: TableSchema | undefined,
  formerNames: ColumnOptions['formerNames']
): boolean {
  if (!formerNames?.size) return false

  return [...columnsByPath(schema)].some(([path, column]) => {
    const [present, ...formers] = fieldNames(column)
    const prefix = path.slice(0, -present.length)
    return formers.some((former) => [present, former].includes(formerNames.get(prefix + former) ?? ''))
  })
}

/**
 * By the new name, the positions of the columns that a row with these fields renames. A name that a column has is free
 * only if that column is renamed too.
 */
export function findDueRenames(
  columns: readonly NestedField[],
  rowNames: readonly string[],
  formerNames: ColumnOptions['formerNames']
): Map<string, number> {
  const find = (name: string | undefined) =>
    columns.findIndex((column) => takesField(column) && fieldNames(column)[0] === name)
  const due = new Map<string, number>()

  // A renamed column keeps its position, and a new one comes last. So a name after the former one is a column that was
  // added beside it, unless a third column has taken the former name.
  const isRenamed = ([name, former]: [string, string]): boolean => {
    const isBeforeFormer = !rowNames.includes(former) || rowNames.indexOf(name) < rowNames.indexOf(former)
    return rowNames.includes(name) && (isBeforeFormer || formerNames?.has(former) === true)
  }
  const given = [...(formerNames ?? [])].filter(isRenamed)

  // Each round can free one more name.
  for (const _round of given) {
    for (const [name, former] of given) {
      const [position, holder] = [find(former), find(name)]
      const isFree = holder < 0 || [...due.values()].includes(holder)
      const wasDone = columns.some(
        (column, at) => at !== position && hasEnded(column, former) && hasEnded(column, name)
      )
      if (position >= 0 && isFree && !wasDone) due.set(name, position)
    }
  }
  return due
}

const hasEnded = ({ origin }: NestedField, name: string): boolean =>
  origin?.endedNames?.some((each) => each.name === name) === true

const hasHadName = (column: NestedField, name: string): boolean =>
  fieldNames(column).includes(name) || hasEnded(column, name)

/** A sentence for each rename that can have no effect. */
export function describeIdleRenames(
  schema: TableSchema | undefined,
  formerNames: ColumnOptions['formerNames']
): string[] {
  if (!formerNames?.size) return []
  const columns = columnsByPath(schema)

  return [...formerNames].flatMap(([path, former]) => {
    const formerPath = path.slice(0, path.lastIndexOf('.') + 1) + former
    const [column, formerColumn] = [columns.get(path), columns.get(formerPath)]
    const isPassedOn = formerColumn !== undefined && [...formerNames.values()].includes(path)
    if (formerPath === path || isPassedOn) return []
    if (column === undefined && formerColumn === undefined) return `there is no column ${formerPath} to rename`

    const isLate = column !== undefined && formerColumn !== undefined && !hasHadName(column, former)
    return isLate ? `the column ${former} is not renamed, because the table has a column of the new name already` : []
  })
}
