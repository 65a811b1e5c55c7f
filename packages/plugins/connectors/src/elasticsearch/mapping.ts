// Derives an index mapping from a Connect schema, and converts maps to the matching document format.

import { DECIMAL, Decimal, hasRecursion, isTemporal, type Schema, someSchema } from '@odradek/connect'

const KEYWORD_LENGTH_MAX = 256
const TYPES = {
  BOOLEAN: 'boolean',
  INT8: 'byte',
  INT16: 'short',
  INT32: 'integer',
  INT64: 'long',
  FLOAT32: 'float',
  FLOAT64: 'double'
}

/** Returns undefined for an unknown or recursive schema, so that the server infers the type. */
export function toMapping(schema: Schema | null | undefined, compactsMaps: boolean): object | undefined {
  if (!schema) return undefined
  const inner = (part: Schema | null | undefined) => (hasRecursion(part) ? undefined : toMapping(part, compactsMaps))
  if (schema.name === DECIMAL) return { type: 'double', ...nullValue(schema) }
  if (isTemporal(schema)) return { type: 'date', ...nullValue(schema) }
  switch (schema.type) {
    case 'ARRAY':
      return inner(schema.values)
    case 'MAP':
      if (isCompact(schema, compactsMaps)) return { type: 'object' }
      return { properties: { key: inner(schema.keys), value: inner(schema.values) } }
    case 'STRUCT':
      return { properties: Object.fromEntries((schema.fields ?? []).map(({ name, schema }) => [name, inner(schema)])) }
    case 'STRING':
      return { type: 'text', fields: { keyword: { type: 'keyword', ignore_above: KEYWORD_LENGTH_MAX } } }
    case 'BYTES':
      return { type: 'binary' }
    default:
      return { type: TYPES[schema.type], ...nullValue(schema) }
  }
}

function nullValue({ default: value = null }: Schema): object {
  if (value === null) return {}
  return { null_value: typeof value === 'boolean' ? value : Number(value instanceof Decimal ? String(value) : value) }
}

function isCompact({ keys }: Schema, compactsMaps: boolean): boolean {
  return !keys || (compactsMaps && keys.type === 'STRING')
}

export function hasEntryLists(schema: Schema | null | undefined, compactsMaps: boolean): boolean {
  if (!(schema?.fields ?? schema?.keys ?? schema?.values)) return false
  return someSchema(schema, (part) => part.type === 'MAP' && !isCompact(part, compactsMaps))
}

/**
 * Rewrites maps as lists of `{ key, value }`. The JsonConverter writes objects or [key, value] pairs, but all elements
 * of an Elasticsearch array must have the same type.
 */
export function withEntryLists(schema: Schema | null | undefined, json: unknown, compactsMaps: boolean): unknown {
  if (!schema || json === null || !hasEntryLists(schema, compactsMaps)) return json
  const inner = (part: Schema | null | undefined, item: unknown) => withEntryLists(part, item, compactsMaps)
  if (schema.type === 'ARRAY') return (json as unknown[]).map((item) => inner(schema.values, item))
  const object = json as Record<string, unknown>
  if (schema.type === 'STRUCT')
    return Object.fromEntries((schema.fields ?? []).map(({ name, schema }) => [name, inner(schema, object[name])]))
  const pairs = Array.isArray(json) ? (json as [unknown, unknown][]) : Object.entries(object)
  if (isCompact(schema, compactsMaps))
    return Object.fromEntries(pairs.map(([key, value]) => [key, inner(schema.values, value)]))
  return pairs.map(([key, value]) => ({ key: inner(schema.keys, key), value: inner(schema.values, value) }))
}
