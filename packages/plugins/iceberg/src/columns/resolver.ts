// Finds the column of each field. Type planning and row conversion reach the rename heuristics only through this
// interface.

import type { NestedField } from '../data/types.ts'
import type { Change } from './apply.ts'
import { NameIndex } from './bindings.ts'
import { HeuristicResolver } from './headerless/diff.ts'
import type { SourceField } from './identify.ts'
import type { ColumnOptions } from './options.ts'
import type { DeclaredStruct, Part } from './parts.ts'

export interface FieldResolver {
  normalize(name: string): string
  /** The positions of the columns, by normalized field name. */
  positions(columns: readonly NestedField[]): Map<string, number>
  /** The column position of each declared field. */
  match(columns: readonly NestedField[], struct: DeclaredStruct): (number | undefined)[]
  /** The changes to existing columns, and the column position of each field. A field without one needs a new column. */
  diff(
    columns: readonly NestedField[],
    fields: readonly SourceField[],
    struct: Part
  ): { changes: Change[]; positions: (number | undefined)[] }
  /** Records what later diffs need to know. `field` is undefined if the struct lacks the column's field. */
  remember(column: NestedField, field: SourceField | undefined, struct: Part): NestedField
}

export function createResolver(options: ColumnOptions): FieldResolver {
  return options.isNumbered ? createExactResolver(options) : new HeuristicResolver(options)
}

/** Numbered rows have already been projected to the table's current field names. */
function createExactResolver(options: ColumnOptions): FieldResolver {
  const index = new NameIndex(options)
  const positions = (columns: readonly NestedField[]) => index.positions(columns, { withFormer: false })
  const find = (columns: readonly NestedField[], fields: readonly { name: string }[]) => {
    const byName = positions(columns)
    return fields.map(({ name }) => byName.get(index.normalize(name)))
  }

  return {
    normalize: (name) => index.normalize(name),
    positions,
    match: (columns, { schema }) => find(columns, schema.fields ?? []),
    diff: (columns, fields) => ({ changes: [], positions: find(columns, fields) }),
    remember: (column) => column
  }
}
