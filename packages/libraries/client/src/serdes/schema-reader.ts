// Validates JSON with a schema, which decides the types. JSON lacks most of JavaScript's types, so a part that the
// schema rejects is offered again as each type that is written in that form (revival.ts).
import { findLongIntegers, mayHoldBytes, parseBuffer, parseWithBigints, stringifyWithBigints } from '@odradek/base'
import { isCollection, isFields, isPlainJson, isSameValue } from './json-values.ts'
import { findLongs, groupByField, hasDigitsOfNumber, type Long, setLongs } from './longs.ts'
import { Revival, withDatesAndNumbers } from './revival.ts'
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

export function readText(schema: StandardSchema, text: string): Reading {
  const longs = findLongIntegers(text)
  return readJson(schema, text, parseWithBigints(text, longs), longs.length > 0)
}

/** `parsed` is the result of `parseWithBigints`, and may be changed. */
export function readJson(schema: StandardSchema, text: string, parsed: unknown, hasLongs: boolean): Reading {
  const hasBytes = mayHoldBytes(text, parsed)
  if (!hasLongs) return readParsed(schema, parsed, false, hasBytes)

  try {
    return readParsed(schema, parsed, true, hasBytes)
  } catch {
    // A preprocessing step that computes with a number throws for a bigint.
    return readParsed(schema, withoutThrowingLongs(schema, parseWithBigints(text)), true, hasBytes)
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

    const result = readText(schema, stringifyWithBigints(value) ?? '')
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
  const attempt = () => tryValidating(schema, root.value)

  const quick = withDatesAndNumbers(root.value, first.issues, () => accepted(attempt()))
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

/** Returns undefined if the schema throws, as a transformation does for a type that it does not expect. */
function tryValidating(schema: StandardSchema, value: unknown): SchemaResult<unknown> | undefined {
  try {
    return validate(schema, value)
  } catch {
    return undefined
  }
}

/** Changes the bigints for which the schema throws to numbers, and leaves the others their digits. */
function withoutThrowingLongs(schema: StandardSchema, value: unknown): unknown {
  const root = { value }
  const longs = findLongs(root)
  const fields = groupByField(longs)
  if (fields.length === 0) return value

  setLongs(longs, Number)
  for (const field of fields) {
    setLongs(field, BigInt)
    if (tryValidating(schema, root.value) === undefined) setLongs(field, Number)
  }
  return root.value
}

/**
 * A schema with a fallback, such as `z.number().catch(0)`, accepts a bigint by discarding it. The bigints that are
 * missing from the output are therefore offered as numbers: first those with the digits of a number, then the rest.
 */
function withNumbers(schema: StandardSchema, root: Root, first: Accepted): Accepted {
  const missing = findLongs(root, first)
  if (missing.length === 0) return first

  const likely = missing.filter(({ long }) => hasDigitsOfNumber(long))
  if (likely.length === 0 || likely.length === missing.length) return offerNumbers(schema, root, first, missing)

  const result = offerNumbers(schema, root, first, likely)
  return offerNumbers(schema, root, result, findLongs(root, result))
}

/** A long stays a number if the output then has that number, or if the output did not depend on the bigint. */
function offerNumbers(schema: StandardSchema, root: Root, result: Accepted, longs: Long[]): Accepted {
  if (longs.length === 0) return result

  const readWith = (changed: Long[], convert: (long: bigint) => unknown): Accepted | undefined => {
    setLongs(changed, convert)
    const other = accepted(tryValidating(schema, root.value))
    setLongs(changed, BigInt)
    return other
  }
  const isUnchanged = (other: Accepted | undefined) => other !== undefined && isSameValue(other.value, result.value)

  const other = readWith(longs, Number)
  if (isUnchanged(other)) return result

  const { shown = [], hidden = [] } = Object.groupBy(longs, ({ path, long }) =>
    path.reduce((part, name) => Object(part)[name], other as unknown) === Number(long) ? 'shown' : 'hidden'
  )
  // The complement has another sign and parity, so any use of the bigint changes the output.
  const discarded = groupByField(hidden).filter(
    (field) => isUnchanged(readWith(field, (long) => ~long)) && readWith(field, Number) !== undefined
  )
  const numbers = [...shown, ...discarded.flat()]
  if (numbers.length === 0) return result

  const chosen = numbers.length === longs.length ? other : readWith(numbers, Number)
  if (chosen !== undefined) setLongs(numbers, Number)
  return chosen ?? result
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
