// Builds the Connect schema that Confluent's and Apicurio's converters derive from an Avro schema.

import { numberDigits } from '@odradek/base'
import {
  type ConnectValue,
  DATE_SCHEMA,
  DECIMAL,
  Decimal,
  decimalSchema,
  type Field,
  integer,
  objectFromEntries,
  type Schema,
  type SchemaType,
  TIME_SCHEMA,
  TIMESTAMP_SCHEMA
} from '@odradek/connect'
import { type AvroType, shortName } from '@odradek/schema-registry/avro-model'
import type { AvroOptions } from './avro-from-connect.ts'
import {
  branchName,
  DEFAULT_NAME,
  ENUM,
  FIELD_DEFAULT,
  FIXED_SIZE,
  isMapEntries,
  NAMESPACE,
  PRECISION_DEFAULT,
  UNION
} from './avro-types.ts'
import { DAY_MS, PRECISION, Structs, unsupported } from './format.ts'

const PRIMITIVES: Readonly<Record<string, SchemaType>> = {
  boolean: 'BOOLEAN',
  int: 'INT32',
  long: 'INT64',
  float: 'FLOAT32',
  double: 'FLOAT64',
  string: 'STRING',
  bytes: 'BYTES',
  fixed: 'BYTES'
}
const TEMPORAL: Readonly<Record<string, Schema>> = {
  'int date': DATE_SCHEMA,
  'int time-millis': TIME_SCHEMA,
  'long timestamp-millis': TIMESTAMP_SCHEMA
}
/** A few named types that each use the next one twice can expand to millions of fields. */
const TYPES_MAX = 100_000

/** Returns a union's only non-null branch, if it has exactly one. Such a union needs no struct. */
export function soleNonNullBranch({ inner }: AvroType): AvroType | undefined {
  const others = inner.filter(({ kind }) => kind !== 'null')
  return others.length === 1 ? others[0] : undefined
}

/** Finds the logical type, even if the writing converter recorded only `connect.name`. */
export function logicalSchema({ kind, properties }: AvroType): Schema | undefined {
  const { logicalType, scale, 'connect.name': name, 'connect.parameters': parameters } = properties
  if ((kind === 'bytes' || kind === 'fixed') && (logicalType === 'decimal' || name === DECIMAL))
    return decimalSchema(Number(scale ?? (parameters as { scale?: string } | undefined)?.scale ?? 0))
  return TEMPORAL[`${kind} ${logicalType}`] ?? Object.values(TEMPORAL).find((one) => one.name === name)
}

/** Converts a default in an Avro schema to a Connect value. */
export function defaultValue(type: AvroType, given: unknown): ConnectValue {
  const digits = type.kind === 'union' ? undefined : numberDigits(given)
  const isLong = type.kind === 'long' && /^-?\d+$/.test(digits ?? '')
  const json = digits === undefined ? given : isLong ? integer(BigInt(digits)) : Number(digits)
  if (json === null || json === undefined) return null
  if (type.kind === 'union')
    return soleNonNullBranch(type) === undefined ? null : defaultValue(soleNonNullBranch(type) as AvroType, json)
  const logical = logicalSchema(type)
  if (type.kind === 'bytes' || type.kind === 'fixed') {
    const bytes = Buffer.from(String(json), 'latin1')
    return logical === undefined ? bytes : Decimal.fromBytes(bytes, Number(logical.parameters?.scale))
  }
  if (logical !== undefined) return new Date(Number(json) * (logical === DATE_SCHEMA ? DAY_MS : 1))
  const members = json as Record<string, unknown>
  if (type.kind === 'record')
    return objectFromEntries(type.fields.map((field) => [field.name, defaultValue(field.type, members[field.name])]))
  if (type.kind === 'map')
    return objectFromEntries(Object.entries(members).map(([key, item]) => [key, defaultValue(type.inner[0], item)]))
  if (!Array.isArray(json)) return type.kind === 'float' ? Math.fround(Number(json)) : (json as ConnectValue)
  const items = json.map((item) => defaultValue(type.inner[0], item))
  return isMapEntries(type)
    ? new Map((items as { key: ConnectValue; value: ConnectValue }[]).map(({ key, value }) => [key, value]))
    : items
}

/** Use one instance per schema. */
export class ConnectSchemaBuilder {
  readonly #options: AvroOptions
  readonly #structs = new Structs<Field>()
  #count = 0

  constructor(options: AvroOptions) {
    this.#options = options
  }

  schema(type: AvroType, fieldDefault?: unknown): Schema {
    if (++this.#count > TYPES_MAX) throw unsupported(`A schema of more than ${TYPES_MAX} types`)
    if (type.kind === 'union') return this.#union(type, fieldDefault !== undefined)
    const base = this.#base(type)
    const { properties } = type
    const { hasMetadata } = this.#options
    const given = fieldDefault ?? properties['connect.default']
    const parameters = {
      ...base.parameters,
      ...(hasMetadata && (properties['connect.parameters'] as Schema['parameters'])),
      ...Object.fromEntries(
        Object.entries(properties).flatMap(([key, value]) =>
          key.startsWith('avro') ? [[key, numberDigits(value) ?? String(value)]] : []
        )
      ),
      ...(hasMetadata &&
        given !== undefined &&
        given !== null &&
        properties['connect.default'] === undefined && { [FIELD_DEFAULT]: 'true' })
    }
    const name = (properties['connect.name'] as string | undefined) ?? base.name ?? type.fullName
    const all = {
      ...base,
      name: name?.startsWith(DEFAULT_NAME) ? undefined : name,
      version: properties['connect.version'] ?? base.version,
      doc: hasMetadata ? properties['connect.doc'] : undefined,
      parameters: Object.keys(parameters).length === 0 ? undefined : parameters,
      default: defaultValue(type, given) ?? undefined
    }
    return Object.fromEntries(Object.entries(all).filter(([, value]) => value !== undefined)) as unknown as Schema
  }

  #union(type: AvroType, hasDefault: boolean): Schema {
    const others = type.inner.filter(({ kind }) => kind !== 'null')
    const optional = others.length < type.inner.length
    if (others.length === 1) return { ...this.schema(others[0]), optional }
    if (others.length === 0 && optional && this.#options.isExact) return this.schema(type.inner[0])
    const fields = others.map((branch) => ({
      name: branchName(branch, this.#options.isEnhanced),
      schema: { ...this.schema(branch), optional: true }
    }))
    if (new Set(fields.map(({ name }) => name)).size < fields.length)
      throw unsupported('A union of two types with the same short name, without enhanced.avro.schema.support,')
    const isMarked = hasDefault && this.#options.hasMetadata
    return {
      type: 'STRUCT',
      name: UNION,
      optional,
      fields,
      ...(isMarked && { parameters: { [FIELD_DEFAULT]: 'true' } })
    }
  }

  #base(type: AvroType): Schema {
    const { kind, properties, fields, inner, fullName = '' } = type
    const docs = (entries: [string, unknown][]): Record<string, string> =>
      Object.fromEntries(
        entries.flatMap(([key, text]) =>
          this.#options.hasMetadata && typeof text === 'string' ? [[`${NAMESPACE}.${key}`, text]] : []
        )
      )
    if (kind === 'record')
      return {
        type: 'STRUCT',
        fields: this.#structs.members(type, () =>
          fields.map((field) => ({
            name: field.name,
            schema: this.schema(field.type, field.properties.default),
            ...(Array.isArray(field.properties.aliases) && { aliases: field.properties.aliases.map(String) })
          }))
        ),
        parameters: docs([
          ['record.doc', properties.doc],
          ...fields.map(({ name, properties: { doc } }): [string, unknown] => [`field.doc.${name}`, doc])
        ])
      }
    if (isMapEntries(type))
      return { type: 'MAP', keys: this.schema(inner[0].fields[0].type), values: this.schema(inner[0].fields[1].type) }
    if (kind === 'array') return { type: 'ARRAY', values: this.schema(inner[0]) }
    if (kind === 'map') return { type: 'MAP', keys: { type: 'STRING' }, values: this.schema(inner[0]) }
    if (kind === 'enum') {
      const symbols = (properties.symbols as string[]).map((symbol) => [`${ENUM}.${symbol}`, symbol])
      const own = docs([
        [`enum.doc.${shortName(fullName)}`, properties.doc],
        [`enum.default.${shortName(fullName)}`, properties.default]
      ])
      return { type: 'STRING', parameters: { ...own, [ENUM]: fullName, ...Object.fromEntries(symbols) } }
    }
    if (kind === 'null' && this.#options.isExact) return { type: 'STRING', optional: true }
    if (kind === 'null') throw unsupported('The type null outside of a union')
    const { precision = PRECISION_DEFAULT, size, logicalType, 'connect.type': small } = properties
    const base = logicalSchema(type) ?? {
      type: small === 'int8' ? 'INT8' : small === 'int16' ? 'INT16' : PRIMITIVES[kind],
      ...((kind === 'long' || logicalType === 'uuid') && typeof logicalType === 'string' && { avroType: logicalType })
    }
    const parameters = {
      ...base.parameters,
      ...(base.name === DECIMAL && precision !== PRECISION_DEFAULT && { [PRECISION]: String(precision) }),
      ...(kind === 'fixed' && { [FIXED_SIZE]: String(size) })
    }
    return { ...base, parameters }
  }
}
