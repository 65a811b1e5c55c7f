// The JSON form of Connect values that ConfluentOracle.java shares. Values that JSON lacks are strings with a prefix,
// and a map whose keys are not all strings is `{ entries }`.

import { type ConnectValue, Decimal, type Schema, withoutMark } from '@odradek/connect'

export function show(value: ConnectValue): unknown {
  if (value instanceof Decimal) return `decimal:${value}`
  if (value instanceof Date) return `ms:${value.getTime()}`
  if (value instanceof Uint8Array) return `hex:${Buffer.from(value).toString('hex')}`
  if (typeof value === 'bigint') return `long:${value}`
  if (typeof value === 'number' && !Number.isFinite(value)) return `float:${value}`
  if (typeof value !== 'object' || value === null) return value
  if (Array.isArray(value)) return value.map(show)
  const entries = (value instanceof Map ? [...value] : Object.entries(value)).map((entry) => entry.map(show))
  return entries.every(([key]) => typeof key === 'string') ? Object.fromEntries(entries) : { entries }
}

export function showSchema(given: Schema | null | undefined, depth = 0): unknown {
  const schema = withoutMark(given ?? null)
  if (schema === null) return null
  if (depth > 6) return 'deep'
  const { type, optional, name, version, doc, parameters = {}, keys, values, fields } = schema
  const all = {
    type,
    optional: optional || undefined,
    name,
    version,
    doc,
    parameters: Object.keys(parameters).length === 0 ? undefined : parameters,
    default: show(schema.default ?? null),
    keys: showSchema(keys, depth + 1),
    values: showSchema(values, depth + 1),
    fields: fields?.map((field) => ({ name: field.name, schema: showSchema(field.schema, depth + 1) }))
  }
  return Object.fromEntries(Object.entries(all).filter(([, item]) => item !== undefined && item !== null))
}
