// Binds the columns of a table to the source's column numbers. These functions are pure; alter.ts applies the result.

import { decodeInitialValue, type Shape, type ShapeColumn } from '@odradek/connect'
import type { Cell, Row } from '../sink-rows.ts'
import { sqlColumnType } from '../sink-types.ts'

/** `name` is the column's name in the table. */
export interface BoundColumn extends ShapeColumn {
  /** The type that the sink would choose for the field. Unknown without a schema. */
  readonly type?: string | undefined
  /** Columns with earlier names of the field, which the sink may not rename. They receive the same values. */
  readonly aliases?: readonly string[] | undefined
}

export interface Layout extends Shape {
  readonly generation: number
  readonly columns: readonly BoundColumn[]
  readonly key: readonly string[]
  /** Columns that the source has dropped, and that the sink may not drop. */
  readonly retired: readonly string[]
}

export const allCells = ({ key, others, omitted = [] }: Row): Cell[] => [...key, ...others, ...omitted]

/** Fields that a transform has added or renamed are not in the shape, and stay unbound. */
export function identify(row: Row, shape: Shape, generation: number): Layout {
  const cells = new Map(allCells(row).map((cell) => [cell.field ?? cell.name, cell]))
  const columns = shape.columns.flatMap((column) => {
    const cell = cells.get(column.name)
    if (cell === undefined) return []
    return { ...column, name: cell.name, type: cell.schema ? sqlColumnType(cell.schema, null) : undefined }
  })
  return { ...shape, generation, columns, key: row.key.map(({ name }) => name), retired: [] }
}

/**
 * Expresses the layout of an earlier generation in the numbers of the next. A column without a successor by number is
 * matched by name, so that its indexes and views survive. The new generation replaces its values anyway.
 */
export function renumber({ current, next }: { current: Layout; next: Layout }): Layout {
  const isIn = ({ columns }: Layout, { number }: BoundColumn): boolean =>
    current.tableId === next.tableId && columns.some((column) => column.number === number)
  const columns = current.columns.map((column, i) => {
    if (isIn(next, column)) return column
    const namesake = next.columns.find((other) => other.name === column.name && !isIn(current, other))
    return { ...column, number: namesake?.number ?? -1 - i }
  })
  return { ...current, version: next.version - 1, columns }
}

/** The next layout, with the columns that remain in a table whose columns are never dropped or renamed. */
export function keepFormerColumns({ current, next }: { current: Layout; next: Layout }): Layout {
  const isFree = (name: string): boolean => !next.columns.some((column) => column.name === name)
  const names = ({ name, aliases = [] }: BoundColumn): string[] => [...aliases, name].filter(isFree)
  const dropped = current.columns.filter(({ number }) => !next.columns.some((column) => column.number === number))
  const columns = next.columns.map((column) => ({
    ...column,
    aliases: current.columns.filter(({ number }) => number === column.number).flatMap(names)
  }))
  return { ...next, columns, retired: [...current.retired.filter(isFree), ...dropped.flatMap(names)] }
}

/** The columns that hold, or once held, values of the source. */
export const sourceColumnNames = ({ columns, retired }: Layout): string[] => [
  ...columns.flatMap(({ name, aliases = [] }) => [name, ...aliases]),
  ...retired
]

/** Returns a function that moves the cells of a row with this shape to the columns that have their numbers now. */
export function createProjection(shape: Shape, layout: Layout): (row: Row) => Row {
  const byNumber = new Map(layout.columns.map((column) => [column.number, column]))
  const byField = new Map(shape.columns.map(({ name, number }) => [name, byNumber.get(number)]))
  const added = layout.columns.filter(({ number }) => !shape.columns.some((column) => column.number === number))
  const isCurrent = shape.version === layout.version && added.length === 0
  if (isCurrent && layout.columns.every((column) => byField.get(column.name) === column && !column.aliases?.length))
    return (row) => row

  const spread = (cell: Omit<Cell, 'name'>, { name, aliases = [] }: BoundColumn): Cell[] =>
    [name, ...aliases].map((each) => ({ ...cell, name: each }))
  const move = (cell: Cell): Cell[] => {
    const field = cell.field ?? cell.name
    const column = byField.get(field)
    if (column !== undefined) return spread(cell, column)
    return byField.has(field) && shape.version < layout.version ? [] : [cell]
  }
  const initial = added.flatMap((column) =>
    spread(decodeInitialValue(column, { hasSchema: column.type !== undefined }), column)
  )

  return (row) => {
    const key = row.key.map((cell) => move(cell)[0] ?? cell)
    if (row.action === 'delete' || row.action === 'truncate') return { ...row, key }

    const others = [...row.key.flatMap((cell) => move(cell).slice(1)), ...row.others.flatMap(move), ...initial]
    return { ...row, key, others, omitted: row.omitted?.flatMap(move) }
  }
}
