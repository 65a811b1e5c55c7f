// Looks up which field of the records each column is bound to.

import { children, isStruct } from '../data/schema.ts'
import type { NestedField, TableSchema, Type } from '../data/types.ts'
import { childPath } from './options.ts'

/** The names that the column's field has had in records, the latest first. */
export const fieldNames = ({ name, origin }: NestedField): readonly string[] => origin?.names ?? [name]

/** Retired columns and the overflow column are reached only through other columns. */
export const takesField = ({ origin }: NestedField): boolean => !origin?.isRetired && origin?.role !== 'overflow'

/** All columns that take a field, by its path. */
export function columnsByPath(schema: TableSchema | undefined): Map<string, NestedField> {
  const columns = new Map<string, NestedField>()
  const collect = (type: Type, prefix: string): void => {
    for (const child of children(type).filter(takesField)) {
      const path = isStruct(type) ? childPath(prefix, fieldNames(child)[0]) : prefix
      if (isStruct(type)) columns.set(path, child)
      collect(child.type, path)
    }
  }
  if (schema !== undefined) collect(schema, '')
  return columns
}
