// Validates parsed JSON with a schema. JSON has no date, binary or bigint type, so if the schema rejects the form that
// such a value is written in, it is revived as a Date, Buffer or bigint and validated again.
import { parseLossless, stringifyWithBigints } from '@odradek/base'
import { isFields, isPlainJson, parseBuffer } from './json-values.ts'
import { serializationError } from './serde.ts'
import type { SchemaIssue, SchemaResult, StandardSchema } from './standard-schema.ts'

const ISO_DATE = /^(\d{4}|[+-]\d{6})-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/
/** Some validators report further issues only when the first ones are gone. */
const ROUNDS_MAX = 8

export function validate(schema: StandardSchema, value: unknown): SchemaResult<unknown> {
  const result = schema['~standard'].validate(value)
  if (result instanceof Promise)
    throw serializationError('The schema validates asynchronously, which a serde does not support')
  return result
}

/** May change `parsed`. */
export function readParsed(schema: StandardSchema, parsed: unknown): SchemaResult<unknown> {
  let result = validate(schema, parsed)
  if (result.issues === undefined) return result

  const first = result
  const root = { value: parsed }
  for (let round = 0; round < ROUNDS_MAX; round++) {
    let revivedCount = 0
    for (const issue of result.issues) revivedCount += reviveAt(root, issue)
    if (revivedCount === 0) break

    result = validate(schema, root.value)
    if (result.issues === undefined) return result
  }
  // Fewer issues mean that the schema expects the revived values, so the remaining issues are the ones to report.
  return result.issues.length < first.issues.length ? result : first
}

export const UNREADABLE = Symbol('unreadable')

/** Returns what a consumer would read from the JSON of `value`, or UNREADABLE. */
export function readBack(schema: StandardSchema, value: unknown): unknown {
  try {
    const direct = isPlainJson(value) ? validate(schema, value) : undefined
    if (direct !== undefined && direct.issues === undefined) return direct.value

    const result = readParsed(schema, parseLossless(stringifyWithBigints(value) ?? ''))
    return result.issues === undefined ? result.value : UNREADABLE
  } catch {
    // JSON cannot represent the value, or a transformation has thrown.
    return UNREADABLE
  }
}

function reviveAt(root: object, { path = [], message }: SchemaIssue): number {
  let parent = root
  let key: PropertyKey = 'value'
  for (const part of path) {
    parent = Object(Reflect.get(parent, key))
    key = typeof part === 'object' ? part.key : part
    if (!Object.hasOwn(parent, key)) return 0
  }

  // Any integer could be a bigint, so the issue must ask for one. Its digits are exact, but the number may not be.
  const value: unknown = Reflect.get(parent, key)
  // Foreign text: the schema library's issue.
  const isBigint = typeof value === 'number' && /bigint/i.test(message) && /^-?\d+$/.test(String(value))
  return isBigint ? Number(Reflect.set(parent, key, BigInt(String(value)))) : revive(parent, key)
}

/** Replaces the dates and bytes in and below a field, since a union reports only its own path. Returns their number. */
function revive(parent: object, key: PropertyKey): number {
  const value: unknown = Reflect.get(parent, key)
  const revived = typeof value === 'string' && ISO_DATE.test(value) ? new Date(value) : parseBuffer(value)
  if (revived !== undefined) {
    Reflect.set(parent, key, revived)
    return 1
  }

  if (!isFields(value) && !Array.isArray(value)) return 0
  return Object.keys(value).reduce((count, name) => count + revive(value, name), 0)
}
