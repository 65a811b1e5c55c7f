// JSON parsing for the JsonConverter, preserving the digits of numbers that JavaScript would round.

import { errorText, parseExactJson } from '@odradek/base'
import { Decimal } from '../data/decimal.ts'
import { floatMark, setMark } from '../data/floats.ts'
import { DataError, DECIMAL, type Schema } from '../data/schema.ts'
import { type ConnectValue, integer } from '../data/value.ts'

/** A number's source text. Used for long numbers, and for all numbers if exact decimals are needed. */
export class NumberText {
  readonly text: string

  constructor(text: string) {
    this.text = text
  }

  get isFloat(): boolean {
    return /[.eE]/.test(this.text)
  }
}

export type Json = null | boolean | number | string | NumberText | readonly Json[] | { readonly [key: string]: Json }

/**
 * Matches a number that may lose digits as a double. V8 runs this unrolled pattern several times faster than one with
 * {15}.
 */
const LONG_NUMBER = new RegExp(`\\d${'[\\d.]'.repeat(15)}`)
/** Matches a float that may be integral, such as 10.0 or 1e3, and would be mistaken for an integer. */
const WHOLE_FLOAT = /\d(?:\.0+|[eE][+-]?\d+)(?:[\s,\]}]|$)/
const ENDS_IN_ZERO = /\.\d*0(?:[\s,\]}]|$)/
/** Fast double formatters write up to this many digits, and do not always round the last digit correctly. */
const DOUBLE_DIGITS = 17
/** From this magnitude on, the last of those digits may be the cents of a monetary amount. */
const AMOUNT_MIN = 1e13
/** The limit of `toPrecision`. */
const PRINTED_DIGITS_MAX = 100
/** The decoder throws, because JSON must be valid UTF-8. */
const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: false })

export const decodeJson = (bytes: Uint8Array): string => decoder.decode(bytes)

export const needsDigits = (text: string): boolean =>
  text.includes(DECIMAL) || LONG_NUMBER.test(text) || WHOLE_FLOAT.test(text)

export const hasTrailingZero = (bytes: Uint8Array): boolean =>
  ENDS_IN_ZERO.test(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString('latin1'))

const toNumberText = (digits: string): NumberText => new NumberText(digits)

/** With `keepsDigits`, every number is a NumberText. */
export function parseJsonText(text: string, keepsDigits: boolean): Json {
  return keepsDigits ? (parseExactJson(text, toNumberText) as Json) : JSON.parse(text)
}

/** Like `parseJsonText`, but short integers stay numbers, which the converter reads exactly like their text. */
export function parsePayload(text: string, keepsDigits: boolean): Json {
  return keepsDigits ? (parseExactJson(text, toNumberText, { keepsShortIntegers: true }) as Json) : JSON.parse(text)
}

export function parseJson(bytes: Uint8Array, isExact = false): Json {
  try {
    const text = decodeJson(bytes)
    return parseJsonText(text, isExact || needsDigits(text))
  } catch (error) {
    throw new DataError('Converting byte[] to Kafka Connect data failed due to serialization error: ', {
      cause: error,
      reason: 'JSON_MALFORMED',
      details: { problem: errorText(error) }
    })
  }
}

/** Matches a string, which may be unterminated, or the leading zeros of a number. */
const STRING_OR_ZEROS = /("[^"\\]*(?:\\.[^"\\]*)*"?)|(?<![\w.])0+(?=\d)/gs

/** JSON does not allow numbers such as 007, but Java's JsonConverter reads them. */
export function withoutLeadingZeros(bytes: Uint8Array): Buffer {
  return Buffer.from(Buffer.from(bytes).toString('latin1').replace(STRING_OR_ZEROS, '$1'), 'latin1')
}

interface DigitOptions {
  readonly keepsDigits?: boolean
  /** Also for a fraction that may be a double that was printed with too many digits. */
  readonly keepsEveryDigit?: boolean
}

/**
 * Converts parsed JSON to Connect values, adding float markers. Like Java, keeps the low 64 bits of an integer and
 * rounds other numbers to a double, unless `keepsDigits` is set.
 */
export function untypedValue(json: Json | undefined, options: DigitOptions = {}): ConnectValue {
  if (json === undefined) return null
  if (typeof json !== 'object' || json === null) return json
  if (json instanceof NumberText) {
    const isLong =
      options.keepsEveryDigit && json.isFloat ? isLongNumber(json) : options.keepsDigits && needsDecimal(json)
    if (isLong) return new WrittenNumber(json)
    return json.isFloat ? Number(json.text) + 0 : integer(BigInt.asIntN(64, BigInt(json.text)))
  }

  // Nothing else references the parsed JSON, so its containers are modified in place.
  const container = json as Record<string, Json | ConnectValue>
  for (const key of Array.isArray(json) ? json.keys() : Object.keys(json)) {
    const item = container[key] as Json
    if (typeof item !== 'object' || item === null) continue
    container[key] = untypedValue(item, options)
    setMark(container, key, untypedMark(item))
  }
  return container as ConnectValue
}

/** A JSON number that would be formatted differently as a double, such as 10.0, 1.50 or a 30-digit number. */
export class WrittenNumber extends Decimal {
  readonly #source: NumberText

  constructor(source: NumberText) {
    const exact = Decimal.parse(source.text)
    if (exact === undefined) throw new DataError('A number has too many digits')
    super(exact.unscaled, exact.scale)
    this.#source = source
  }

  get isFloat(): boolean {
    return this.#source.isFloat
  }

  /** True if the number survives a round trip through neither a long nor a double. */
  get needsDecimal(): boolean {
    return needsDecimal(this.#source)
  }

  override toNumber(): number {
    return Number(this.#source.text)
  }

  override toString(): string {
    return this.#source.text
  }
}

/** Also preserves the source text of a fraction with a trailing zero. */
export function parseExactly(bytes: Uint8Array): Json {
  return parseJson(bytes, hasTrailingZero(bytes))
}

const significantDigits = (text: string): string =>
  /[1-9](?:\d*[1-9])?/.exec(text.split(/e/i)[0].replace('.', ''))?.[0] ?? ''

/** True for an integer outside the safe range, and for a float whose digits would change as a double. */
export function isLongNumber(json: Json): boolean {
  if (!(json instanceof NumberText)) return false
  const number = Number(json.text)
  return json.isFloat
    ? significantDigits(json.text) !== significantDigits(String(number))
    : !Number.isSafeInteger(number)
}

/** Some programs print doubles with 17 or more digits, so 0.10000000000000001 counts as the double 0.1. */
function needsDecimal(json: NumberText): boolean {
  if (!isLongNumber(json)) return false
  if (!json.isFloat) return BigInt.asIntN(64, BigInt(json.text)) !== BigInt(json.text)

  const digits = significantDigits(json.text)
  const size = Math.abs(Number(json.text))
  const mayBeAmount = size >= AMOUNT_MIN && !/e/i.test(json.text)
  if (digits.length <= DOUBLE_DIGITS && size > 0 && Number.isFinite(size) && !mayBeAmount) return false

  const printed = Number(json.text).toPrecision(Math.min(digits.length, PRINTED_DIGITS_MAX))
  return significantDigits(printed) !== digits
}

/** Like `untypedValue`, but preserves every digit and needs no float markers. */
export function exactValue(json: Json | undefined): ConnectValue {
  if (json === undefined) return null
  if (typeof json !== 'object' || json === null) return json
  if (json instanceof NumberText) return exactNumber(json)

  const container = json as Record<string, Json | ConnectValue>
  for (const key of Array.isArray(json) ? json.keys() : Object.keys(json)) {
    if (typeof container[key] === 'object') container[key] = exactValue(container[key] as Json)
  }
  return container as ConnectValue
}

function exactNumber(json: NumberText): ConnectValue {
  const number = Number(json.text)
  if (json.isFloat) return String(number) === json.text ? number : new WrittenNumber(json)
  if (Number.isSafeInteger(number)) return number

  const written = new WrittenNumber(json)
  return BigInt.asIntN(64, written.unscaled) === written.unscaled ? written.unscaled : written
}

export function untypedMark(json: Json | undefined): Schema | null {
  return json instanceof NumberText && json.isFloat ? floatMark(Number(json.text), 64) : null
}

export function isJsonObject(json: Json | undefined): json is { readonly [key: string]: Json } {
  return typeof json === 'object' && json !== null && !Array.isArray(json) && !(json instanceof NumberText)
}

/** Like Java, escapes characters outside the BMP as surrogate pairs, with uppercase hex digits. */
export function quote(text: string): string {
  // A plugin in plain JavaScript may have other values in its schemas, such as a null doc.
  if (typeof text === 'string' && !MAY_NEED_ESCAPES.test(text)) return `"${text}"`

  const quoted = JSON.stringify(text)
  return NEEDS_CODES.test(quoted) ? quoted.replace(CODES, unicodeEscape) : quoted
}

const MAY_NEED_ESCAPES = /[^ !#-[\]-\ud7ff]/
const NEEDS_CODES = /\\u|[\u{10000}-\u{10FFFF}]/u
const CODES = /\\(?:u[0-9a-f]{4}|.)|[\u{10000}-\u{10FFFF}]/gu

function unicodeEscape(match: string): string {
  if (match.startsWith('\\u')) return `\\u${match.slice(2).toUpperCase()}`
  if (match.startsWith('\\')) return match
  return [0, 1].map((at) => `\\u${match.charCodeAt(at).toString(16).toUpperCase()}`).join('')
}
