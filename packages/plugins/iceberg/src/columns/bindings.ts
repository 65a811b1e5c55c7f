// Looks up which field of the records each column is bound to.

import { ConfigError } from '@odradek/connect'
import { children, isStruct } from '../data/schema.ts'
import type { NestedField, TableSchema, Type } from '../data/types.ts'
import { type ColumnOptions, childPath } from './options.ts'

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

interface MappedField {
  readonly 'field-id'?: number
  readonly names: readonly string[]
  readonly fields?: readonly MappedField[]
}

/** Finds columns by field name, honouring case insensitivity and the table's name mapping. */
export class NameIndex {
  readonly #mappedNames = new Map<number | undefined, readonly string[]>()
  readonly #isCaseless: boolean

  constructor(options: ColumnOptions) {
    const { caseInsensitive = false, nameMapping = '[]' } = options
    this.#isCaseless = caseInsensitive
    try {
      const fields: MappedField[] = JSON.parse(nameMapping)
      for (const field of fields) {
        this.#mappedNames.set(field['field-id'], field.names.map(String))
        fields.push(...(field.fields ?? []))
      }
    } catch (cause) {
      throw new ConfigError("The table's property schema.name-mapping.default is not a name mapping", { cause })
    }
  }

  normalize(name: string): string {
    return this.#isCaseless ? name.toLowerCase() : name
  }

  /**
   * The positions of the columns by normalized name. A mapped name wins over a present one, and that over a former one.
   */
  positions(
    columns: readonly NestedField[],
    { withFormer = true }: { withFormer?: boolean } = {}
  ): Map<string, number> {
    const positions = new Map<string, number>()
    const add = (names: (column: NestedField) => readonly string[]): void => {
      for (const [position, column] of columns.entries()) {
        if (!takesField(column)) continue
        for (const name of names(column)) positions.set(this.normalize(name), position)
      }
    }

    if (withFormer) add(fieldNames)
    add((column) => fieldNames(column).slice(0, 1))
    add(({ id }) => this.#mappedNames.get(id) ?? [])
    return positions
  }

  /** The current, former and mapped names of the column's field. */
  knownNames(column: NestedField): string[] {
    return [...fieldNames(column), ...(this.#mappedNames.get(column.id) ?? [])]
  }
}
