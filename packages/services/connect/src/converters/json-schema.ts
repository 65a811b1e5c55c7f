// The schema in the envelope of the JsonConverter: {"schema":…,"payload":…}.

import type { Field, Schema, SchemaType } from '../data/schema.ts'
import { DataError } from '../data/schema.ts'
import type { ConnectValue } from '../data/value.ts'
import type { Json } from './json-text.ts'
import { isJsonObject, NumberText, quote } from './json-text.ts'

const NAMES: Readonly<Record<SchemaType, string>> = {
  INT8: 'int8',
  INT16: 'int16',
  INT32: 'int32',
  INT64: 'int64',
  FLOAT32: 'float',
  FLOAT64: 'double',
  BOOLEAN: 'boolean',
  STRING: 'string',
  BYTES: 'bytes',
  ARRAY: 'array',
  MAP: 'map',
  STRUCT: 'struct'
}
const TYPES = new Map(Object.entries(NAMES).map(([type, name]) => [name, type as SchemaType]))

/** `field` is the name of the struct field with this schema; it is the last property. */
export function formatSchema(
  schema: Schema | null | undefined,
  formatValue: (schema: Schema, value: ConnectValue) => string,
  field?: string
): string {
  if (schema === null || schema === undefined) return 'null'
  const nested = (inner: Schema | null | undefined) => formatSchema(inner, formatValue)
  const parts = [`"type":"${NAMES[schema.type]}"`]
  if (schema.type === 'ARRAY') parts.push(`"items":${nested(schema.values)}`)
  if (schema.type === 'MAP') parts.push(`"keys":${nested(schema.keys)}`, `"values":${nested(schema.values)}`)
  if (schema.type === 'STRUCT')
    parts.push(
      `"fields":[${(schema.fields ?? []).map((inner) => formatSchema(inner.schema, formatValue, inner.name)).join()}]`
    )
  parts.push(`"optional":${schema.optional === true}`)
  if (schema.name !== undefined) parts.push(`"name":${quote(schema.name)}`)
  if (schema.version !== undefined) parts.push(`"version":${schema.version}`)
  if (schema.doc !== undefined) parts.push(`"doc":${quote(schema.doc)}`)
  if (schema.parameters !== undefined) {
    const parameters = Object.entries(schema.parameters).map(([key, value]) => `${quote(key)}:${quote(value)}`)
    parts.push(`"parameters":{${parameters.join()}}`)
  }
  if (schema.default !== undefined && schema.default !== null)
    parts.push(`"default":${formatValue(schema, schema.default)}`)
  if (field !== undefined) parts.push(`"field":${quote(field)}`)
  return `{${parts.join()}}`
}

export function parseSchema(
  json: Json | undefined,
  parseValue: (schema: Schema, json: Json) => ConnectValue
): Schema | null {
  if (json === null) return null
  if (!isJsonObject(json) || typeof json.type !== 'string') throw new DataError("Schema must contain 'type' field")
  const type = TYPES.get(json.type)
  if (type === undefined) throw new DataError(`Unknown schema type: ${json.type}`)
  const { name, version, doc } = json
  const number = version instanceof NumberText ? Number(version.text) : version
  const schema: Schema = {
    type,
    ...parseSchemaParts(type, json, parseValue),
    optional: json.optional === true,
    ...(typeof name === 'string' ? { name } : {}),
    ...(Number.isInteger(number) ? { version: number as number } : {}),
    ...(typeof doc === 'string' ? { doc } : {}),
    ...parseParameters(json.parameters)
  }
  return json.default === undefined ? schema : { ...schema, default: parseValue(schema, json.default) }
}

function parseSchemaParts(
  type: SchemaType,
  json: { readonly [key: string]: Json },
  parseValue: (schema: Schema, json: Json) => ConnectValue
): Partial<Schema> {
  if (type === 'ARRAY') {
    if (json.items === undefined || json.items === null)
      throw new DataError('Array schema did not specify the element type')
    return { values: parseSchema(json.items, parseValue) }
  }
  if (type === 'MAP') {
    if (json.keys === undefined) throw new DataError('Map schema did not specify the key type')
    if (json.values === undefined) throw new DataError('Map schema did not specify the value type')
    return { keys: parseSchema(json.keys, parseValue), values: parseSchema(json.values, parseValue) }
  }
  if (type !== 'STRUCT') return {}
  if (!Array.isArray(json.fields)) throw new DataError('Struct schema\'s "fields" argument is not an array.')
  const fields = json.fields.map((item: Json): Field => {
    const schema = parseSchema(item, parseValue)
    const field = isJsonObject(item) ? item.field : undefined
    if (schema === null || typeof field !== 'string')
      throw new DataError("Struct schema's field name not specified properly")
    return { name: field, schema }
  })
  return { fields }
}

function parseParameters(json: Json | undefined): Partial<Schema> {
  if (!isJsonObject(json)) return {}
  for (const value of Object.values(json)) {
    if (typeof value !== 'string') throw new DataError('Schema parameters must have string values.')
  }
  return { parameters: json as Readonly<Record<string, string>> }
}
