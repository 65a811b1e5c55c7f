// Translates a row or key from the shape of its record to the shape of the table, by column number. Partitions are
// not ordered, so older shapes keep arriving after the table has changed.

import {
  type ConnectValue,
  copyFloatMarks,
  decodeInitialValue,
  isObject,
  objectFromEntries,
  type Schema,
  type SchemaAndValue,
  type Shape
} from '@odradek/connect'
import type { Member } from '../members.ts'

export class Projection {
  /** The current name of each field that has changed. Null for a field that the table's shape lacks. */
  readonly #names = new Map<string, string | null>()
  readonly #typedDefaults: readonly Member[]
  readonly #plainDefaults: readonly Member[]
  /** A table plans once for each schema object, so equal inputs must return the same one. */
  readonly #schemas = new WeakMap<Schema, Schema>()

  constructor({ from, to }: { from: Shape; to: Shape }, { addsDefaults }: { addsDefaults: boolean }) {
    const current = new Map(to.columns.map(({ number, name }) => [number, name]))
    for (const { number, name } of from.columns) {
      if (current.get(number) !== name) this.#names.set(name, current.get(number) ?? null)
    }

    const present = new Set(from.columns.map(({ number }) => number))
    const added = to.columns.filter(({ number, initial }) => addsDefaults && initial && !present.has(number))
    const decode = (hasSchema: boolean) =>
      added.map((column) => ({ name: column.name, ...decodeInitialValue(column, { hasSchema }) }))
    this.#typedDefaults = decode(true)
    this.#plainDefaults = decode(false)
  }

  project<T extends SchemaAndValue>(row: T): T {
    const { schema, value } = row
    const defaults = schema === null ? this.#plainDefaults : this.#typedDefaults
    if (!isObject(value) || (this.#names.size === 0 && defaults.length === 0)) return row

    const members = this.#rename(Object.entries(value).map(([name, each]) => ({ name, value: each })))
    const entries = [...members, ...defaults].map((each): [string, ConnectValue] => [each.name, each.value])
    const projected = objectFromEntries(entries)
    copyFloatMarks(value, projected)
    return { ...row, schema: schema && this.#projectSchema(schema), value: projected }
  }

  #projectSchema(given: Schema): Schema {
    let projected = this.#schemas.get(given)
    if (projected === undefined) {
      const added = this.#typedDefaults.flatMap(({ name, schema }) => (schema === null ? [] : [{ name, schema }]))
      projected = given.fields ? { ...given, fields: [...this.#rename(given.fields), ...added] } : given
      this.#schemas.set(given, projected)
    }
    return projected
  }

  #rename<T extends { readonly name: string }>(fields: readonly T[]): T[] {
    return fields.flatMap((field) => {
      const name = this.#names.get(field.name)
      return name === null ? [] : [{ ...field, name: name ?? field.name }]
    })
  }
}
