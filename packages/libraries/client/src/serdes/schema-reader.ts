// Validates JSON with a schema, which decides the types. JSON lacks most of JavaScript's types, so a part that the
// schema rejects is offered again as each type that is written in that form (revival.ts).
import { mayHoldBytes, parseBuffer, parseWithBigints, stringifyWithBigints } from '@odradek/base'
import { type Fields, isCollection, isFields, isPlainJson } from './json-values.ts'
import { Revival, withDates } from './revival.ts'
import { serializationError } from './serde.ts'
import type { SchemaResult, StandardSchema } from './standard-schema.ts'

/** The schema's result, and the input that it has accepted if that may differ from the parsed JSON. */
export type Reading = SchemaResult<unknown> & { readonly input?: unknown }

/** Each round tries one more type for every rejected part. */
const ROUNDS_MAX = 40

export function validate(schema: StandardSchema, value: unknown): SchemaResult<unknown> {
  const result = schema['~standard'].validate(value)
  if (!(result instanceof Promise)) return result

  // zod also returns a promise if the schema throws. Its rejection must not end the process.
  result.catch(() => {})
  throw serializationError(
    'The schema validates asynchronously, which a serde does not support, or has thrown an error'
  )
}

/** `rounded` is the result of `JSON.parse`, and may be changed. */
export function readJson(schema: StandardSchema, text: string, rounded: unknown, mayHaveLongs = true): Reading {
  const parsed = mayHaveLongs ? parseWithBigints(text, rounded) : rounded
  if (parsed === rounded) return readParsed(schema, parsed, false, mayHoldBytes(text))

  try {
    return readParsed(schema, parsed, true, mayHoldBytes(text))
  } catch (error) {
    // A preprocessing step that computes with a number throws for a bigint. Of several, any other may need its digits.
    if (text.match(/\d{16,}/g)?.length !== 1) throw error
    return readParsed(schema, rounded, false, mayHoldBytes(text))
  }
}

/** May change `parsed`. The last two arguments save a search for what the text cannot contain. */
export function readParsed(schema: StandardSchema, parsed: unknown, hasLongs = true, hasBytes = true): Reading {
  let result = validate(schema, parsed)
  if (result.issues === undefined && !hasLongs && !hasBytes) return result

  const root = { value: parsed }
  if (result.issues !== undefined) result = revive(schema, root, result)
  if (result.issues === undefined && hasLongs) result = withNumbers(schema, root, result)
  if (result.issues === undefined && hasBytes) result = withBytes(schema, root, result)
  return result.issues === undefined ? { value: result.value, input: root.value } : result
}

export const UNREADABLE = Symbol('unreadable')

/** Returns what a consumer would read from the JSON of `value`, or UNREADABLE. */
export function readBack(schema: StandardSchema, value: unknown): unknown {
  try {
    const direct = isPlainJson(value) ? validate(schema, value) : undefined
    if (direct !== undefined && direct.issues === undefined) return direct.value

    const text = stringifyWithBigints(value) ?? ''
    const result = readJson(schema, text, JSON.parse(text))
    return result.issues === undefined ? result.value : UNREADABLE
  } catch {
    // JSON cannot represent the value, or a transformation has thrown.
    return UNREADABLE
  }
}

type Root = { value: unknown }
type Accepted = Extract<SchemaResult<unknown>, { value: unknown }>
type Rejected = Exclude<SchemaResult<unknown>, Accepted>

function revive(schema: StandardSchema, root: Root, first: Rejected): SchemaResult<unknown> {
  const attempt = (): SchemaResult<unknown> | undefined => {
    try {
      return validate(schema, root.value)
    } catch {
      // A transformation has received a type that it does not expect.
      return undefined
    }
  }

  const quick = withDates(root.value, first.issues, () => accepted(attempt()))
  if (quick !== undefined) return quick

  const revival = new Revival(root)
  // Fewer issues mean that the schema expects the revived values, so the remaining issues are the ones to report.
  let best = first
  let { issues } = first
  for (let round = 0; round < ROUNDS_MAX && revival.advance(issues); round++) {
    const result = attempt()
    if (result === undefined) continue
    if (result.issues === undefined) return revival.isNamed(() => accepted(attempt()) !== undefined) ? result : first

    issues = result.issues
    if (issues.length < best.issues.length) best = result
  }
  return best
}

const accepted = (result: SchemaResult<unknown> | undefined) => (result?.issues === undefined ? result : undefined)

/**
 * A schema with a fallback, such as `z.number().catch(0)`, accepts a bigint by discarding it. Each bigint that is
 * missing from the output is therefore offered as a number, and stays one if the output then has that number.
 */
function withNumbers(schema: StandardSchema, root: Root, result: Accepted): Accepted {
  const missing: { parent: Fields; path: string[]; key: string; long: bigint }[] = []
  const search = (parent: Fields, output: unknown, path: string[]): void => {
    for (const key in parent) {
      const part = parent[key]
      if (typeof part === 'bigint') {
        const read = (output as Fields | undefined)?.[key]
        if (read !== part && read !== String(part)) missing.push({ parent, path, key, long: part })
      } else if (typeof part === 'object' && (Array.isArray(part) || isFields(part))) {
        const read = (output as Fields | undefined)?.[key]
        if (read !== part) search(part as Fields, read, [...path, key])
      }
    }
  }
  search(root, result, [])
  if (missing.length === 0) return result

  for (const { parent, key, long } of missing) Reflect.set(parent, key, Number(long))
  const other = accepted(validate(schema, root.value))
  const unwanted = missing.filter(
    ({ path, key, long }) =>
      [...path, key].reduce((part, name) => Object(part)[name], other as unknown) !== Number(long)
  )
  for (const { parent, key, long } of unwanted) Reflect.set(parent, key, long)

  if (unwanted.length === missing.length) return result
  return (unwanted.length === 0 ? other : accepted(validate(schema, root.value))) ?? result
}

/** Restores the bytes that the schema passes through without describing them, as `z.unknown()` does. */
function withBytes(schema: StandardSchema, root: Root, result: Accepted): Accepted {
  const passed = new Set<unknown>([result.value])
  for (const part of passed) {
    if (!isCollection(part) && !Array.isArray(part) && !isFields(part)) continue
    for (const inner of isCollection(part) ? part.values() : Object.values(part)) {
      if (typeof inner === 'object') passed.add(inner)
    }
  }

  let hasRestored = false
  const restore = (part: unknown): unknown => {
    if (typeof part !== 'object' || part === null || ArrayBuffer.isView(part)) return part

    const bytes = passed.has(part) ? parseBuffer(part) : undefined
    hasRestored ||= bytes !== undefined
    if (bytes !== undefined) return bytes
    if (part instanceof Map) return new Map(restore([...part]) as [unknown, unknown][])
    if (part instanceof Set) return new Set(restore([...part]) as unknown[])
    if (Array.isArray(part)) return part.map(restore)
    return isFields(part) ? Object.fromEntries(Object.entries(part).map(([key, each]) => [key, restore(each)])) : part
  }
  const restored = restore(root.value)
  return (hasRestored ? accepted(validate(schema, restored)) : undefined) ?? result
}
