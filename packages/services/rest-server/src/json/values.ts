// The values that `parseJson` returns, and the styles in which they are printed.
import { jacksonNumber, withJacksonEscapes } from '@odradek/java'

/** A number with all its digits, or an embedded array or object, as compact JSON. */
export class JsonText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }
}

/** An array or object. Testing its first character instead would copy the string at each level of nesting. */
export class EmbeddedJson extends JsonText {}

/** A Map, because listing the keys of a very large plain object cannot be interrupted. */
export type JsonMembers = ReadonlyMap<string, unknown>

const ARRAY_INDEX_MAX = 2 ** 32 - 2

export const isMembers = (value: unknown): value is JsonMembers => value instanceof Map

/** The compact JSON of a scalar or an embedded value. */
export const printJson = (value: unknown): string => (value instanceof JsonText ? value.text : JSON.stringify(value))

export const readDigits = (value: unknown): string | undefined =>
  value instanceof JsonText && /^[-\d]/.test(value.text) ? value.text : undefined

/** JavaScript's property order: integer names ascending, then the others. The bytes of stored JSON keys depend on it. */
export function* orderNames(members: JsonMembers): Generator<string> {
  const integers: number[] = []
  const others: string[] = []
  for (const name of members.keys()) {
    if (/^(0|[1-9]\d{0,9})$/.test(name) && Number(name) <= ARRAY_INDEX_MAX) integers.push(Number(name))
    else others.push(name)
  }
  if (integers.length > 0) {
    for (const integer of new Uint32Array(integers).sort()) yield String(integer)
  }
  yield* others
}

/** Determines the stored bytes of a JSON value, and so the partition of a key. */
export interface JsonStyle {
  readonly keepsDigits: boolean
  /** The compact JSON of a scalar, or of a value that was embedded in this style. */
  print(value: unknown): string
  orderNames(members: JsonMembers): Iterable<string>
}

export const EXACT_STYLE: JsonStyle = { keepsDigits: true, print: printJson, orderNames }

/** What Confluent's proxy stores. */
export const JACKSON_STYLE: JsonStyle = {
  keepsDigits: false,
  print(value) {
    if (typeof value === 'string') return withJacksonEscapes(JSON.stringify(value))
    const isNumber = value instanceof JsonText && !(value instanceof EmbeddedJson)
    return isNumber ? jacksonNumber(value.text) : printJson(value)
  },
  orderNames: (members) => members.keys()
}
