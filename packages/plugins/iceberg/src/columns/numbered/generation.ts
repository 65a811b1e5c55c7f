// Plans the schema of a new generation. All columns get new field ids, so their types can change freely, and old
// snapshots stay readable.

import { hasAnyId } from '../../data/schema.ts'
import type { NestedField, TableSchema } from '../../data/types.ts'
import { columnsByPath, fieldNames, NameIndex } from '../bindings.ts'
import { columnKind } from '../conversions.ts'
import type { EvolutionOptions } from '../evolution.ts'
import { assignNewIds, withNewIds } from '../field-ids.ts'
import { identify } from '../identify.ts'
import type { SourceRow } from '../options.ts'
import { type Plan, planSchema } from '../plan.ts'
import { leafType } from '../rules.ts'

/** `previous` already has the field names of the rows. `timeIds` are the source columns of its time partitions. */
export function planGeneration(
  previous: TableSchema,
  rows: readonly SourceRow[],
  { timeIds, ...options }: EvolutionOptions & { readonly timeIds: readonly number[] }
): Plan {
  const byPath = columnsByPath(previous)
  const { schema, notes } = planSchema(undefined, rows, {
    ...options,
    lastColumnId: 0,
    fixedIds: [],
    nameMapping: undefined,
    timePaths: [...byPath].flatMap(([path, { id }]) => (timeIds.includes(id) ? [path] : [])),
    // An identity partition shares its name with its column, even after a change of type gave that a new id.
    partitionNames: new Map([...(options.partitionNames ?? [])].filter(([name]) => !byPath.has(name)))
  })

  const index = new NameIndex(options)
  const positions = index.positions(previous.fields, { withFormer: false })
  const successors = new Map(schema.fields.map((each) => [positions.get(index.normalize(fieldNames(each)[0])), each]))
  successors.delete(undefined)
  const takenNames = new Set(schema.fields.map(({ name }) => name.toLowerCase()))
  const delivered = new Set(identify(rows[0]).map(({ name }) => name))

  // Existing columns keep their order, and new ones follow.
  const kept = previous.fields.flatMap((column, position): NestedField[] => {
    const successor = successors.get(position)
    if (successor !== undefined) return [inherit(column, successor, options)]

    const { earlierIds: _, ...origin } = column.origin ?? {}
    const optional = { ...column, required: false, origin: column.origin && origin }
    if (takenNames.has(column.name.toLowerCase())) return []
    if (hasAnyId(column, options.fixedIds ?? [])) return [optional]
    // A schemaless field that has only had nulls in this generation may have changed its type.
    if (delivered.has(fieldNames(column)[0]) && rows[0].schema === null)
      return [{ ...optional, origin: { ...origin, role: 'placeholder' } }]
    return options.dropsColumns && origin.source !== undefined ? [] : [optional]
  })
  const matched = new Set(successors.values())
  const fields = [...kept, ...schema.fields.filter((column) => !matched.has(column))].map(withNewIds)
  return { schema: assignNewIds({ ...schema, fields }, options.lastColumnId), notes }
}

/** A column whose source type is unchanged keeps an earlier release's representation, such as a time as a count. */
function inherit(old: NestedField, fresh: NestedField, { rules }: EvolutionOptions): NestedField {
  const source = fresh.origin?.source
  const isList = ({ type }: NestedField) => columnKind(type) === 'list'
  const [oldKind, freshKind] = [old, fresh].map(({ type }) => columnKind(leafType(type)))
  const isSameSource = source !== undefined && source === old.origin?.source && isList(old) === isList(fresh)
  const isFallback = freshKind === 'string' || (oldKind === 'string' && source === 'decimal')
  const keepsType = isSameSource && oldKind !== freshKind && !isFallback && !rules?.has(fieldNames(fresh)[0])
  return { ...fresh, ...(old.doc !== undefined && { doc: old.doc }), ...(keepsType && { type: old.type }) }
}
