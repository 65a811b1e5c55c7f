// Decides which column of a struct takes a field of a record: by its name, its number in Protobuf, or its aliases in Avro.

import { ConfigError, type Field, type Schema } from '@odradek/connect'
import { UNION as ONEOF, TAG } from '../../converters/protobuf-schema.ts'
import type { NestedField } from '../data/types.ts'
import type { ColumnOptions } from './options.ts'

interface MappedField {
  readonly 'field-id'?: number
  readonly names: readonly string[]
  readonly fields?: readonly MappedField[]
}

/** The names that the column's field has had in records, the latest first. */
export const fieldNames = ({ name, origin }: NestedField): readonly string[] => origin?.names ?? [name]

/** Retired columns and that for further fields are reached only through other columns. */
export const takesField = ({ origin }: NestedField): boolean => !origin?.isRetired && origin?.role !== 'overflow'

/** Such as `Order#3`. The message is a part of it, because one topic may have several. */
export function fieldNumber(struct: Schema, { schema }: Field): string | undefined {
  const tag = schema.parameters?.[TAG]
  return tag === undefined ? undefined : `${struct.name}#${tag}`
}

/** The field of a oneof is named after it and after its place among the oneofs, as in `payment_0`. */
export const isOneof = ({ name }: Schema): boolean => name?.startsWith(ONEOF) === true
const withoutPlace = (name: string): string => name.replace(/_\d+$/, '')

export class ColumnMatcher {
  readonly #mappedNames = new Map<number | undefined, readonly string[]>()
  readonly #isCaseless: boolean

  constructor({ caseInsensitive = false, nameMapping = '[]' }: ColumnOptions) {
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

  /** The positions of the columns by normalized name. A mapped name wins over a present one, and that over a former one. */
  positions(columns: readonly NestedField[], { withFormer = true } = {}): Map<string, number> {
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

  /** Whether the column has this name, or has had it. */
  knows(column: NestedField, name: string): boolean {
    const names = [...fieldNames(column), ...(this.#mappedNames.get(column.id) ?? [])]
    return names.some((each) => this.normalize(each) === this.normalize(name))
  }

  /** The position of the column for each field that the struct declares. The surer evidence chooses first. */
  match(columns: readonly NestedField[], struct: Schema): (number | undefined)[] {
    const { fields = [] } = struct
    const [byName, byAnyName] = [false, true].map((withFormer) => this.positions(columns, { withFormer }))
    const byNumber = new Map<string | undefined, number[]>()
    for (const [position, column] of columns.entries()) {
      const numbers = takesField(column) ? (column.origin?.numbers ?? []) : []
      for (const number of numbers) byNumber.set(number, [...(byNumber.get(number) ?? []), position])
    }

    const numbered = (field: Field): number[] => byNumber.get(fieldNumber(struct, field)) ?? []
    const isNewName = ({ name }: Field): boolean => !byAnyName.has(this.normalize(name))
    /** The field has a new name and its old number, while a field with a new number has taken its old name. */
    const hasPassedOnItsName = (field: Field, position: number): boolean =>
      isNewName(field) &&
      fields.some((other) => numbered(other).length === 0 && this.knows(columns[position], other.name))
    const oneofs = (field: Field): number[] =>
      [...byName].flatMap(([name, position]) => (withoutPlace(name) === withoutPlace(field.name) ? [position] : []))

    const found: (number | undefined)[] = fields.map(() => undefined)
    const choose = (candidates: (field: Field) => readonly (number | undefined)[]): void => {
      const taken = new Set(found)
      for (const [at, field] of fields.entries()) {
        found[at] ??= candidates(field).find((position) => position !== undefined && !taken.has(position))
      }
    }

    choose((field) => numbered(field).filter((position) => this.knows(columns[position], field.name)))
    choose((field) => numbered(field).filter((position) => hasPassedOnItsName(field, position)))
    choose(({ name }) => [byName.get(this.normalize(name))])
    choose(numbered)
    choose(({ aliases = [] }) => aliases.map((alias) => byAnyName.get(this.normalize(alias))))
    choose(({ name }) => [byAnyName.get(this.normalize(name))])
    choose((field) => (isOneof(field.schema) ? oneofs(field) : []))
    return found
  }
}
