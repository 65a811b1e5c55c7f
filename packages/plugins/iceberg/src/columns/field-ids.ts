// Assigns Iceberg field ids.

import { DataError } from '@odradek/connect'
import { children } from '../data/schema.ts'
import type { NestedField, StructType, TableSchema, Type } from '../data/types.ts'

/** The id of a field until it is assigned one. */
export const NEW = -1
const FIELDS_MAX = 10_000

/** Marks the column and all fields within it as new. */
export const withNewIds = (column: NestedField): NestedField =>
  withIds({ type: 'struct', fields: [column] }, () => NEW).fields[0]

export function assignNewIds(schema: TableSchema, lastColumnId: number): TableSchema {
  let lastId = lastColumnId
  return { ...schema, ...withIds(schema, (id) => (id === NEW ? ++lastId : id)) }
}

/** Numbers the fields of each struct before those within them, and checks their names and their count. */
export function withIds(struct: StructType, nextId: (id: number) => number): StructType {
  const paths = new Set<string>()
  const visit = (type: Type, prefix: string): Type => {
    if (typeof type === 'string') return type

    const numbered = children(type).map((field) => ({ ...field, id: nextId(field.id) }))
    const fields = numbered.map((field) => {
      const path = prefix + field.name
      if (paths.has(path)) throw new DataError(`Field "${path}" has an ambiguous name`)
      if (paths.add(path).size > FIELDS_MAX)
        throw new DataError(`With field ${path} the table would have more than ${FIELDS_MAX} fields`)
      return { ...field, type: visit(field.type, `${path}.`) }
    })

    const [first, second] = fields
    if (type.type === 'struct') return { type: 'struct', fields }
    if (type.type === 'list') return { ...type, 'element-id': first.id, element: first.type }
    return { ...type, 'key-id': first.id, key: first.type, 'value-id': second.id, value: second.type }
  }
  return visit(struct, '') as StructType
}
