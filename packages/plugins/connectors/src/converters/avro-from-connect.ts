// Builds the Avro schema that Confluent's and Apicurio's converters register for a Connect schema.

import { rawJson } from '@odradek/base'
import {
  type ConnectObject,
  type ConnectValue,
  DATE,
  DECIMAL,
  Decimal,
  type Field,
  formatFloat,
  type Schema,
  TIME,
  TIMESTAMP,
  toTicks
} from '@odradek/connect'
import { isAvroName, shortName } from '@odradek/schema-registry/avro-model'
import {
  ANYTHING,
  type AvroJson,
  DEFAULT_NAME,
  ENUM,
  FIELD_DEFAULT,
  FIXED_SIZE,
  MAP_ENTRY,
  NAMESPACE,
  PRECISION_DEFAULT,
  UNION
} from './avro-types.ts'
import {
  checkName,
  enumSymbols,
  hasTextKeys,
  itemSchema,
  mapEntries,
  PRECISION,
  schemaKey,
  scrubName,
  unsupported
} from './format.ts'

export interface AvroOptions {
  readonly hasMetadata: boolean
  readonly isEnhanced: boolean
  readonly scrubsNames: boolean
  readonly usesDefaults: boolean
  /** Prints float defaults as Java does, because a registry may tell 0 from 0.0. */
  readonly printsJavaFloats?: boolean
  /** When reading, also supports types that Confluent's converter rejects. */
  readonly isExact?: boolean
  /** Adds a numeric suffix to a different type that reuses a name, instead of rejecting it. */
  readonly renamesTypes?: boolean
  /** Writes a map with optional string keys as an Avro map, instead of a list of entries. */
  readonly hasNoNullKeys?: boolean
  /** The precision of a decimal that does not specify one. */
  readonly precision?: number
}

type Properties = Record<string, unknown>

export const PRIMITIVES: Readonly<Record<string, string>> = {
  INT8: 'int',
  INT16: 'int',
  INT32: 'int',
  INT64: 'long',
  FLOAT32: 'float',
  FLOAT64: 'double',
  BOOLEAN: 'boolean',
  STRING: 'string',
  BYTES: 'bytes'
}
export const LOGICAL: Readonly<Record<string, string>> = {
  [DATE]: 'date',
  [TIME]: 'time-millis',
  [TIMESTAMP]: 'timestamp-millis',
  [DECIMAL]: 'decimal'
}

export const avroName = (name: string, { scrubsNames }: AvroOptions): string =>
  scrubsNames ? scrubName(name, /^\d/) : name

const checkAvroName = (name: string): string => (isAvroName(name) ? name : checkName(name))

/** For values without a schema: a record with an optional field for each type. */
export function anythingSchema(): AvroJson {
  const optional = (name: string, type: AvroJson): Properties => ({ name, type: ['null', type], default: null })
  const entry = {
    type: 'record',
    name: 'MapEntry',
    fields: ['key', 'value'].map((name) => ({ name, type: 'Anything' }))
  }
  const fields = [
    ...['boolean', 'bytes', 'double', 'float', 'int', 'long', 'string'].map((type) => optional(type, type)),
    optional('array', { type: 'array', items: 'Anything' }),
    optional('map', { type: 'array', items: entry })
  ]
  return { type: 'record', name: shortName(ANYTHING), namespace: NAMESPACE, fields }
}

/** Use one instance per schema. */
export class AvroSchemaBuilder {
  readonly #options: AvroOptions
  /**
   * Avro defines each name once. Maps each name to a key of its definition, to tell equal types from different ones.
   */
  readonly #defined = new Map<string, string>()
  readonly #defaultNames = new Map<string, string>()
  #namespace = ''

  constructor(options: AvroOptions) {
    this.#options = options
  }

  type(schema: Schema): AvroJson {
    const nullable = schema.optional === true ? ['null'] : []
    if (schema.name === UNION)
      return [...nullable, ...(schema.fields ?? []).map((field) => this.#required(field.schema))]
    const type = this.#required(schema)
    if (nullable.length === 0) return type
    // The default of a union belongs to its first branch.
    return hasDefault(schema) ? [type, 'null'] : ['null', type]
  }

  #required(schema: Schema): AvroJson {
    const base = this.#base(schema)
    if (typeof base === 'string') return base
    const { name, doc, version, type } = schema
    const parameters = Object.entries(schema.parameters ?? {}).filter(([key]) => key !== FIELD_DEFAULT)
    const isOwnDefault = hasDefault(schema) && schema.parameters?.[FIELD_DEFAULT] === undefined
    const metadata = {
      'connect.doc': doc,
      'connect.version': version,
      'connect.parameters': parameters.length === 0 ? undefined : Object.fromEntries(parameters),
      'connect.default': isOwnDefault ? this.#default(schema, schema.default ?? null) : undefined,
      'connect.name': name,
      'connect.type': type === 'INT8' || type === 'INT16' ? type.toLowerCase() : undefined
    }
    const all = Object.entries({
      ...base,
      ...(name === DECIMAL && {
        scale: Number(schema.parameters?.scale),
        precision: Number(schema.parameters?.[PRECISION] ?? this.#options.precision ?? PRECISION_DEFAULT)
      }),
      ...(this.#options.hasMetadata && metadata),
      logicalType: LOGICAL[name ?? ''],
      ...Object.fromEntries(parameters.filter(([key]) => key.startsWith('avro')))
    }).filter(([, value]) => value !== undefined)
    return all.length === 1 ? String(base.type) : Object.fromEntries(all)
  }

  /** A string result is a reference to a type that is already defined. */
  #base(schema: Schema): Properties | string {
    const { type, name, parameters = {} } = schema
    if (new Set(schema.fields?.map((field) => avroName(field.name, this.#options))).size < (schema.fields?.length ?? 0))
      throw unsupported('A struct with two fields that have the same name in Avro')
    if (type === 'STRUCT')
      return this.#named(name, schema, 'record', () => ({
        doc: parameters[`${NAMESPACE}.record.doc`],
        fields: (schema.fields ?? []).map((field) =>
          this.#field(field, parameters[`${NAMESPACE}.field.doc.${field.name}`])
        )
      }))
    if (type === 'ARRAY') return { type: 'array', items: this.type(itemSchema(schema.values)) }
    if (type === 'MAP' && this.#hasTextKeys(schema))
      return { type: 'map', values: this.type(itemSchema(schema.values)) }
    if (type === 'MAP') {
      const fields = [
        { name: 'key', schema: itemSchema(schema.keys) },
        { name: 'value', schema: itemSchema(schema.values) }
      ]
      const items = this.#named(name ?? MAP_ENTRY, { type: 'STRUCT', fields }, 'record', () => ({
        fields: fields.map((field) => this.#field(field, undefined)),
        'connect.internal.type': name === undefined ? undefined : 'MapEntry'
      }))
      return { type: 'array', items }
    }
    if (type === 'STRING' && this.#options.isEnhanced && parameters[ENUM] !== undefined)
      return this.#named(parameters[ENUM], schema, 'enum', () => ({
        doc: parameters[`${NAMESPACE}.enum.doc.${shortName(parameters[ENUM])}`],
        symbols: enumSymbols(schema, ENUM).map(([symbol]) => symbol),
        default: parameters[`${NAMESPACE}.enum.default.${shortName(parameters[ENUM])}`]
      }))
    if (type === 'BYTES' && name !== undefined && parameters[FIXED_SIZE] !== undefined)
      return this.#named(name, schema, 'fixed', () => ({ size: Number(parameters[FIXED_SIZE]) }))
    return { type: PRIMITIVES[type] }
  }

  #hasTextKeys(schema: Schema): boolean {
    return this.#options.hasNoNullKeys ? schema.keys?.type === 'STRING' : hasTextKeys(schema)
  }

  #named(given: string | undefined, schema: Schema, type: string, rest: () => Properties): Properties | string {
    const { fields = [], parameters } = schema
    const text =
      type === 'record' ? schemaKey({ type: 'STRUCT', fields }) : `${parameters?.[FIXED_SIZE]} ${parameters?.scale}`
    if (given === undefined && !this.#defaultNames.has(text))
      this.#defaultNames.set(text, DEFAULT_NAME + (this.#defaultNames.size === 0 ? '' : this.#defaultNames.size + 1))
    const parts = (given ?? this.#defaultNames.get(text) ?? '').split('.').map((part) => avroName(part, this.#options))
    // Java's Avro does not validate namespaces before version 1.12, and many Debezium namespaces start with a topic
    // prefix that contains dashes.
    for (const [at, part] of parts.entries()) {
      if (at === parts.length - 1 || !/^[\w-]+$/.test(part)) checkAvroName(part)
    }
    const fullName = parts.join('.')
    // Inside a namespace, only Java's Avro can resolve a reference to a name without a namespace.
    if (this.#options.renamesTypes && this.#defined.has(fullName) && parts.length === 1 && this.#namespace !== '')
      return this.#named(`connect.${fullName}`, schema, type, rest)
    if (this.#defined.get(fullName) === text) return fullName
    if (this.#defined.has(fullName) && this.#options.renamesTypes) {
      const renamed = [...this.#defined].find(
        ([name, other]) => other === text && type === 'record' && name.startsWith(`${fullName}_`)
      )
      return renamed?.[0] ?? this.#named(`${fullName}_${this.#defined.size}`, schema, type, rest)
    }
    if (this.#defined.has(fullName)) throw unsupported(`A second, different type with the name ${fullName}`)
    this.#defined.set(fullName, text)
    const outer = this.#namespace
    this.#namespace = parts.slice(0, -1).join('.')
    const definition = { type, name: parts.at(-1), namespace: this.#namespace, ...rest() }
    this.#namespace = outer
    return definition
  }

  #field({ name, schema }: Field, doc: string | undefined): Properties {
    const byDefault = hasDefault(schema)
      ? this.#default(schema, schema.default ?? null)
      : schema.optional
        ? null
        : undefined
    return { name: checkAvroName(avroName(name, this.#options)), type: this.type(schema), doc, default: byDefault }
  }

  #default(schema: Schema, value: ConnectValue): unknown {
    if (value instanceof Date) return toTicks(schema, value)
    if (value instanceof Decimal) return value.toBytes().toString('latin1')
    if (value instanceof Uint8Array) return Buffer.from(value).toString('latin1')
    if (typeof value === 'bigint') return rawJson(String(value))
    if (this.#options.printsJavaFloats && schema.type.startsWith('FLOAT') && Number.isFinite(value))
      return rawJson(formatFloat(value as number, schema.type === 'FLOAT32' ? 32 : 64))
    if (typeof value !== 'object' || value === null) return value
    if (Array.isArray(value)) return value.map((item) => this.#default(itemSchema(schema.values), item))
    if (schema.type === 'STRUCT')
      return Object.fromEntries(
        (schema.fields ?? []).map((field) => [
          avroName(field.name, this.#options),
          this.#default(field.schema, (value as ConnectObject)[field.name] ?? null)
        ])
      )
    const entries = mapEntries(value).map(([key, item]) => [
      this.#default(itemSchema(schema.keys), key),
      this.#default(itemSchema(schema.values), item)
    ])
    return this.#hasTextKeys(schema)
      ? Object.fromEntries(entries)
      : entries.map(([key, item]) => ({ key, value: item }))
  }
}

function hasDefault(schema: Schema): boolean {
  return schema.default !== undefined && schema.default !== null && !(schema.type === 'STRUCT' && schema.optional)
}
