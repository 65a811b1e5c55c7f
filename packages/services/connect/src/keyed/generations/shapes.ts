// Compares the shapes of one generation. A column is identified by its number, never by its name.

import type { Shape, ShapeColumn } from './headers.ts'

export type ShapeChange =
  | { readonly kind: 'drop' | 'add'; readonly column: ShapeColumn }
  | { readonly kind: 'rename'; readonly column: ShapeColumn; readonly from: string }

/**
 * The drops, then the renames, then the additions; nothing unless `next` is newer. Renames are simultaneous: two
 * columns can exchange their names.
 */
export function diffShapes({ current, next }: { current: Shape; next: Shape }): ShapeChange[] {
  if (next.version <= current.version) return []

  const names = new Map(current.columns.map(({ number, name }) => [number, name]))
  const kept = new Set(next.columns.map(({ number }) => number))
  const changes: ShapeChange[] = []
  for (const column of current.columns) {
    if (!kept.has(column.number)) changes.push({ kind: 'drop', column })
  }
  for (const column of next.columns) {
    const from = names.get(column.number)
    if (from !== undefined && from !== column.name) changes.push({ kind: 'rename', column, from })
  }
  for (const column of next.columns) {
    if (!names.has(column.number)) changes.push({ kind: 'add', column })
  }
  return changes
}

/** The part of a shape that still describes a row after transforms. Other fields are identified by their names. */
export function restrictShape(shape: Shape, fields: readonly string[]): Shape {
  const present = new Set(fields)
  const columns = shape.columns.filter(({ name }) => present.has(name))
  return columns.length === shape.columns.length ? shape : { ...shape, columns }
}
