// A JSON Schema allows properties that it does not declare, but a Connect struct has only the fields of its schema. So a
// record with such properties gets a wider schema, with optional fields whose types are those of the values.

import { DataError, type Field, isJsonObject, type Json, NumberText, type Schema } from '@odradek/connect'
import { hasTextKeys, itemSchema, ONE_OF } from './format.ts'

const SCHEMAS_MAX = 1000
/** Each added field copies its struct's schema, so the cost grows with the square of their number. */
const ADDED_MAX = 1000

/** The type of a null and of the items of an empty array, until another item shows it. */
const UNKNOWN: Schema = { type: 'STRING', optional: true }
const INTEGER: Schema = { type: 'INT64', optional: true }
const FLOAT: Schema = { type: 'FLOAT64', optional: true }

interface Options {
  /** Returns the branch of a oneOf that the value is read as. */
  findBranch(schema: Schema, json: Json): Field | undefined
  /** Called for each undeclared property. Throws to reject the record. */
  onUndeclared(path: string): void
}

/** Use one instance per schema. */
export class UndeclaredProperties {
  readonly #root: Schema
  readonly #options: Options
  /** Sinks cache their work by schema object, so records of the same shape share one. */
  readonly #schemas = new Map<string, Schema>()
  readonly #names = new WeakMap<readonly Field[], ReadonlySet<string>>()
  /** The changes that the current record makes to the schema. */
  readonly #changes: string[] = []
  readonly #path: string[] = []
  #addedCount = 0

  constructor(root: Schema, options: Options) {
    this.#root = root
    this.#options = options
  }

  /** Returns the declared schema if the record has no other properties. */
  schemaFor(json: Json): Schema {
    this.#changes.length = 0
    this.#path.length = 0
    this.#addedCount = 0
    const widened = this.#widen(this.#root, json)
    if (widened === this.#root) return widened

    const key = this.#changes.join()
    if (this.#schemas.size >= SCHEMAS_MAX) this.#schemas.clear()
    if (!this.#schemas.has(key)) this.#schemas.set(key, widened)
    return this.#schemas.get(key) ?? widened
  }

  #widen(schema: Schema, json: Json | undefined): Schema {
    if (json === null || json === undefined) return schema
    if (schema === UNKNOWN || (schema === INTEGER && inferType(json) === FLOAT)) {
      const inferred = inferType(json)
      this.#changes.push(JSON.stringify([this.#path, inferred.type]))
      return this.#widen(inferred, json)
    }

    if (schema.type === 'STRUCT' && schema.name === ONE_OF) {
      const branch = this.#options.findBranch(schema, json)
      return this.#widenFields(schema, (field) => (field === branch ? json : undefined))
    }
    if (Array.isArray(json)) {
      if (schema.type === 'MAP')
        return this.#widenItems(
          schema,
          json.map((entry) => entry?.value)
        )
      return schema.type === 'ARRAY' ? this.#widenItems(schema, json) : schema
    }
    if (!isJsonObject(json)) return schema
    if (schema.type === 'MAP' && hasTextKeys(schema)) return this.#widenItems(schema, Object.values(json))
    if (schema.type !== 'STRUCT') return schema

    const whole = this.#addFields(schema, Object.keys(json))
    return this.#widenFields(whole, ({ name }) => (Object.hasOwn(json, name) ? json[name] : undefined))
  }

  #addFields(schema: Schema, names: readonly string[]): Schema {
    const { fields = [] } = schema
    if (!this.#names.has(fields)) this.#names.set(fields, new Set(fields.map(({ name }) => name)))
    const declared = this.#names.get(fields)
    const added = names.filter((name) => !declared?.has(name)).sort()
    if (added.length === 0) return schema

    for (const name of added) {
      this.#options.onUndeclared([...this.#path, name].join('.'))
      if (++this.#addedCount > ADDED_MAX)
        throw new DataError(`The record has more than ${ADDED_MAX} properties that its JSON Schema does not declare`)
      this.#changes.push(JSON.stringify([...this.#path, name]))
    }
    return { ...schema, fields: [...fields, ...added.map((name) => ({ name, schema: UNKNOWN }))] }
  }

  #widenFields(schema: Schema, findValue: (field: Field) => Json | undefined): Schema {
    const { fields = [] } = schema
    let changed: Field[] | undefined
    for (const [at, field] of fields.entries()) {
      this.#path.push(field.name)
      const inner = this.#widen(field.schema, findValue(field))
      this.#path.pop()
      if (inner === field.schema) continue

      changed ??= [...fields]
      changed[at] = { ...field, schema: inner }
    }
    return changed === undefined ? schema : { ...schema, fields: changed }
  }

  #widenItems(schema: Schema, items: readonly (Json | undefined)[]): Schema {
    const before = itemSchema(schema.values)
    const values = items.reduce<Schema>((widened, item) => this.#widen(widened, item), before)
    return values === before ? schema : { ...schema, values }
  }
}

function inferType(json: Json): Schema {
  if (json instanceof NumberText) return /^-?\d+$/.test(json.text) ? INTEGER : FLOAT
  if (typeof json === 'number') return Number.isSafeInteger(json) ? INTEGER : FLOAT
  if (Array.isArray(json)) return { type: 'ARRAY', optional: true, values: UNKNOWN }
  if (isJsonObject(json)) return { type: 'STRUCT', optional: true, fields: [] }
  return { type: typeof json === 'boolean' ? 'BOOLEAN' : 'STRING', optional: true }
}
