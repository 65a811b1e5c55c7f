// The last step of schema evolution: applies the changes of a diff to one struct. It makes no decisions, except for
// choosing column names that readers can distinguish.

import type { NestedField, Origin, StructType, Type } from '../data/types.ts'
import { ColumnPaths } from './column-paths.ts'
import { withNewIds } from './field-ids.ts'
import { childPath } from './options.ts'

/** Positions refer to the struct before any change, so renames are simultaneous. */
export type Change =
  | { readonly kind: 'drop'; readonly position: number }
  | { readonly kind: 'rename'; readonly position: number; readonly name: string; readonly origin: Origin }
  /** Changes only the column's binding to its field. */
  | { readonly kind: 'rebind'; readonly position: number; readonly origin: Origin }
  /** Replaces the column with one that has a new field id. */
  | { readonly kind: 'retype'; readonly position: number; readonly type: Type }

/** The location of a struct in its table. */
export interface Scope {
  readonly path: string
  readonly columnPath: string
  /** The names in use in the whole table. */
  readonly paths: ColumnPaths
}

export interface Applied {
  /** New columns have the id NEW. */
  readonly fields: NestedField[]
  readonly paths: ColumnPaths
  readonly notes: readonly string[]
}

export function apply(
  struct: StructType,
  changes: readonly Change[],
  scope: Scope = { path: '', columnPath: '', paths: new ColumnPaths(struct) }
): Applied {
  const { path, columnPath } = scope
  const paths = scope.paths.copy()
  const fields: (NestedField | undefined)[] = [...struct.fields]
  const notes: string[] = []

  // Release all old names first, because one column may take the name of another.
  for (const change of changes) {
    if (change.kind === 'drop' || change.kind === 'rename') paths.delete(columnPath, struct.fields[change.position])
  }

  for (const change of changes) {
    const { position } = change
    const column = fields[position] as NestedField
    if (change.kind === 'drop') fields[position] = undefined
    else if (change.kind === 'rebind') fields[position] = { ...column, origin: change.origin }
    else if (change.kind === 'retype') fields[position] = withNewIds({ ...column, type: change.type, required: false })
    else {
      const renamed = { ...column, name: paths.take(columnPath, change.name, column.id), origin: change.origin }
      fields[position] = renamed
      paths.add(columnPath, renamed)
      notes.push(`The column ${childPath(path, column.name)} is renamed to ${renamed.name}`)
    }
  }
  return { fields: fields.filter((field) => field !== undefined), paths, notes }
}
