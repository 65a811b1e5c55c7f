// Registries accept schemas that avsc refuses: a default of any branch of a union or of none, and dashes in the names of types. Such a
// schema is changed into one with the same bytes.

import { NameEscaper } from './avro-names.ts'

/** `written`: a record was written with the schema. `reader`: values are converted to it. `writer`: values are encoded with it. */
export type SchemaRole = 'written' | 'reader' | 'writer'

type Json = Record<string, unknown>

const JSON_TYPES: Readonly<Record<string, string>> = {
  null: 'null',
  boolean: 'boolean',
  int: 'number',
  long: 'number',
  float: 'number',
  double: 'number',
  string: 'string',
  bytes: 'string',
  fixed: 'string',
  enum: 'string',
  array: 'array',
  map: 'object',
  record: 'object'
}

export function repairSchema(schema: unknown, role: SchemaRole): unknown {
  if (typeof schema === 'string') return validName(schema)
  if (Array.isArray(schema)) return schema.map((branch) => repairSchema(branch, role))
  if (typeof schema !== 'object' || schema === null) return schema
  const repaired: Json = { ...schema }
  for (const key of ['name', 'namespace', 'type', 'items', 'values', 'aliases'])
    if (key in repaired) repaired[key] = repairSchema(repaired[key], role)
  if (Array.isArray(repaired.fields)) repaired.fields = repaired.fields.map((field) => repairField(field, role))
  if (role === 'written') repaired.default = undefined
  return repaired
}

/** For a check of what Java's parser accepts without its validation of names. */
export function repairWithNames(schema: unknown): unknown {
  return new NameEscaper().escape(repairSchema(schema, 'written'))
}

function repairField(field: Json, role: SchemaRole): Json {
  const type = repairSchema(field.type, role)
  const withoutDefault = { ...field, type, default: undefined }
  if (role === 'written') return { ...withoutDefault, order: undefined }
  if (!Array.isArray(type) || field.default === undefined) return { ...field, type }
  const branch = type.findIndex((each) => mayHold(each, field.default))
  if (branch <= 0) return { ...field, type }
  // The order of branches decides the bytes of a writer, and nothing for a reader.
  return role === 'writer' ? withoutDefault : { ...field, type: [type[branch], ...type.toSpliced(branch, 1)] }
}

function mayHold(type: unknown, value: unknown): boolean {
  const name = String(typeof type === 'string' ? type : (type as Json | null)?.type)
  const kind = value === null ? 'null' : Array.isArray(value) ? 'array' : typeof value
  return Object.hasOwn(JSON_TYPES, name) ? JSON_TYPES[name] === kind : kind === 'object' || kind === 'string'
}

function validName(name: string): string {
  return name.replace(/[^\w.]/g, '_').replace(/(?<=^|\.)(?=\d)/g, '_')
}
