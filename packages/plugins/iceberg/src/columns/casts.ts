// Casts one value to a primitive column type. A cast returns undefined instead of rounding, truncating or overflowing.
// conversions.ts decides whether the column accepts the value's declared type at all.

import {
  type ConnectValue,
  Decimal,
  formatFloat,
  integer,
  type Schema,
  WrittenNumber,
  withoutMark
} from '@odradek/connect'
import { floorDivide } from '@odradek/connectors/shared'
import { decimalDigits, fixedLength, unknownTypeError } from '../data/schema.ts'
import type { Primitive, PrimitiveType } from '../data/types.ts'
import { isTemporal, sourceType, type TemporalType, UNIT_NANOS, type Unit } from './source-types.ts'
import { toText, unwrapDecimal } from './text.ts'
import { countToMoment, dateToMoment, type Moment, parseMoment, unitOf } from './times.ts'
import { countInUnits, isTooFar, LAST_MS } from './units.ts'

export type Cast = (value: ConnectValue, schema: Schema | null) => Primitive | undefined
type Whole = number | bigint

export interface CastOptions {
  /**
   * Whether a user has chosen the column's type for these values. It then parses strings as Apache's sink does, such as
   * `"01067"` for 1067 and Base64 for bytes. Otherwise it accepts a string only in the usual spelling of its type.
   */
  readonly isChosen?: boolean
  /** Whether a setting names the type. Such a column rounds times down to microseconds. */
  readonly isDeclared?: boolean
  /** Whether a float or a double refuses a fraction of JSON that has more digits. */
  readonly keepsDigits?: boolean | undefined
  /** The units of numbers whose schema has none. */
  readonly units?: readonly Unit[] | undefined
}

const NUMBER_LENGTH_MAX = 400
const PLAIN_INTEGER = /^(?:0|-?[1-9]\d*)$/
const PLAIN_FRACTION = /^-?(?:0|[1-9]\d*)\.\d+$/
const UUID_TEXT = /^[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}$/i
/** A smaller number without a unit is more likely in seconds than in milliseconds before 1973. */
const PLAIN_MS_MIN = 1e11
/** DuckDB shows the greatest values and their negatives as infinite. */
const GREATEST_DAYS = 2 ** 31 - 1
const GREATEST_MICROS = 2n ** 63n - 1n

export function createCast(type: PrimitiveType, options: CastOptions = {}): Cast {
  const { isChosen = false } = options
  if (type === 'string') return toText
  if (isTemporal(type)) return temporalCast(type, options)
  if (type === 'boolean')
    return (value) => toBoolean(isChosen && typeof value === 'string' ? value.toLowerCase() : value)
  if (type === 'binary' || type === 'uuid' || type.startsWith('fixed[')) return bytesCast(type, isChosen)

  const cast = numberCast(type, !options.keepsDigits)
  if (isChosen) return cast
  return (value, schema) => (typeof value === 'string' && !isPlainNumber(value, type) ? undefined : cast(value, schema))
}

function toBoolean(value: ConnectValue): boolean | undefined {
  if (typeof value === 'boolean') return value
  return value === 'true' || value === 'false' ? value === 'true' : undefined
}

// ---- numbers

function numberCast(type: PrimitiveType, rounds: boolean): Cast {
  const digits = decimalDigits(type)
  if (digits) return decimalCast(digits)
  if (type === 'int') return toInt
  if (type === 'long') return toLong
  if (type === 'float') return (value, schema) => toFloat(toDouble(value, schema, rounds), schema)
  if (type === 'double') return (value, schema) => toDouble(value, schema, rounds)
  throw unknownTypeError(type)
}

/** Whether the text is a usual spelling of a number, unlike identifiers such as `01067`, `+49` and `12E3`. */
function isPlainNumber(text: string, type: PrimitiveType): boolean {
  if (PLAIN_FRACTION.test(text) || PLAIN_INTEGER.test(text)) return true
  if (type === 'float' || type === 'double') return String(Number(text)) === text
  const exact = toDecimal(text, null)
  return exact?.scale === (decimalDigits(type)?.scale ?? 0) && exact.toString() === text
}

export function toDecimal(given: ConnectValue, schema: Schema | null): Decimal | undefined {
  const value = unwrapDecimal(given, schema)
  if (value instanceof Decimal) return value
  if (typeof value === 'string') return value.length > NUMBER_LENGTH_MAX ? undefined : Decimal.parse(value)
  return typeof value === 'bigint' || Number.isFinite(value) ? Decimal.of(value as Whole) : undefined
}

function toLong(value: ConnectValue, schema: Schema | null = null): Whole | undefined {
  // The sum turns -0 into 0.
  if (Number.isSafeInteger(value)) return (value as number) + 0
  const whole = Number.isInteger(value) ? BigInt(value as number) : toDecimal(value, schema)?.toWhole()
  return whole !== undefined && BigInt.asIntN(64, whole) === whole ? integer(whole) : undefined
}

function toInt(value: ConnectValue, schema: Schema | null = null): number | undefined {
  const whole = toLong(value, schema)
  return typeof whole === 'number' && (whole | 0) === whole ? whole : undefined
}

/**
 * A number fits if the double is equal to it, or is printed with its digits. With `rounds` any fraction of JSON fits.
 */
function toDouble(value: ConnectValue, schema: Schema | null, rounds: boolean): number | undefined {
  if (typeof value === 'number') return value
  if (value === 'NaN' || value === 'Infinity' || value === '-Infinity') return Number(value)

  const exact = toDecimal(value, schema)
  const number = exact?.toNumber() ?? Number.NaN
  const isOutOfRange = !Number.isFinite(number) || (number === 0 && exact?.unscaled !== 0n)
  if (exact === undefined || isOutOfRange) return undefined
  if (exact instanceof WrittenNumber && exact.isFloat && (rounds || !exact.needsDecimal)) return number
  if (Number.isInteger(number) && BigInt(number) === exact.toWhole()) return number

  const printed = Decimal.of(number)
  return rescale(exact, printed.scale) === printed.unscaled ? number : undefined
}

function toFloat(double: number | undefined, schema: Schema | null): number | undefined {
  if (double === undefined) return undefined

  const float = Math.fround(double)
  const isDeclared = schema?.type === 'FLOAT32' && Number.isFinite(float)
  return isDeclared || Object.is(float, double) || Number(formatFloat(float, 32)) === double ? float : undefined
}

function rescale(value: Decimal, scale: number): bigint | undefined {
  return value.scale === scale ? value.unscaled : new Decimal(value.unscaled, value.scale - scale).toWhole()
}

function decimalCast({ precision, scale }: { precision: number; scale: number }): Cast {
  const greatest = 10n ** BigInt(precision) - 1n
  const least = -greatest
  return (value, schema) => {
    const isFloat = schema?.type === 'FLOAT32' && typeof value === 'number'
    const exact = toDecimal(isFloat ? formatFloat(value, 32) : value, schema)
    const unscaled = exact && rescale(exact, scale)
    return unscaled !== undefined && unscaled >= least && unscaled <= greatest ? unscaled : undefined
  }
}

// ---- bytes

function bytesCast(type: PrimitiveType, isChosen: boolean): Cast {
  const length = fixedLength(type)
  const fromText = (text: string, schema: Schema | null): Buffer | undefined => {
    if (type === 'uuid' || (schema !== null && sourceType(schema) === 'uuid')) return parseUuid(text)
    if (isChosen) return parseBase64(text)
    // As in Avro, a string that is read as bytes gives its UTF-8.
    return schema !== null && text.isWellFormed() ? Buffer.from(text) : undefined
  }

  return (value, schema) => {
    // The bytes are copied, because a view would keep the whole batch of its record alive.
    const copy = value instanceof Uint8Array ? Buffer.from(value) : undefined
    const bytes = typeof value === 'string' ? fromText(value, schema) : copy
    return length === undefined || bytes?.length === length ? bytes : undefined
  }
}

function parseBase64(text: string): Buffer | undefined {
  // Node skips the characters that are not Base64.
  const bytes = Buffer.from(text, 'base64')
  return bytes.toString('base64') === text.padEnd(4 * Math.ceil(text.length / 4), '=') ? bytes : undefined
}

function parseUuid(text: string): Buffer | undefined {
  return UUID_TEXT.test(text) ? Buffer.from(text.replaceAll('-', ''), 'hex') : undefined
}

// ---- dates and times

function temporalCast(type: TemporalType, options: CastOptions): Cast {
  const toMoment = (value: ConnectValue, schema: Schema | null): Moment | undefined => {
    if (value instanceof Date) return dateToMoment(value)
    if (typeof value === 'string') return parseDeclaredText(value, schema, type)

    const count = toDecimal(value, null)
    if (count === undefined) return undefined

    const ownUnit = unitOf(schema)
    if (ownUnit !== undefined) return countToMoment(count, ownUnit)
    if (options.units !== undefined) return countInUnits(count, options.units)

    const unit = plainUnit(count, type, options)
    const moment = unit && countToMoment(count, unit)
    return type === 'date' && options.isDeclared && isTooFar(moment) ? undefined : moment
  }

  return (value, schema) => {
    const moment = toMoment(value, schema)
    if (moment === undefined) return undefined
    return type === 'date' ? toDays(moment) : toMicros(moment, type, options)
  }
}

/** A text that is declared as a date is midnight in a column of timestamps. */
function parseDeclaredText(text: string, schema: Schema | null, type: TemporalType): Moment | undefined {
  const isDate = withoutMark(schema) !== null && sourceType(schema as Schema) === 'date'
  return parseMoment(text, isDate ? 'date' : type)
}

/** A whole number without a unit counts days or milliseconds, as in Apache's sink. */
function plainUnit(count: Decimal, type: TemporalType, { isChosen, isDeclared }: CastOptions): Unit | undefined {
  if (count.toWhole() === undefined) return undefined
  if (type === 'date') return isChosen ? 'days' : undefined
  if (type === 'time') return isChosen ? 'milliseconds' : undefined

  const size = Math.abs(count.toNumber())
  const mayBeSeconds = size !== 0 && size < PLAIN_MS_MIN && (isDeclared || !isChosen)
  return size > LAST_MS || mayBeSeconds ? undefined : 'milliseconds'
}

function toDays(moment: Moment): number | undefined {
  if (typeof moment === 'string') return moment === 'infinity' ? GREATEST_DAYS : -GREATEST_DAYS
  return moment % UNIT_NANOS.days === 0n ? toInt(moment / UNIT_NANOS.days) : undefined
}

function toMicros(moment: Moment, type: TemporalType, { isDeclared }: CastOptions): Whole | undefined {
  if (typeof moment === 'string') {
    if (type === 'time') return undefined
    return moment === 'infinity' ? GREATEST_MICROS : -GREATEST_MICROS
  }

  const isOutsideDay = type === 'time' && (moment < 0n || moment >= UNIT_NANOS.days)
  const wouldBeRounded = moment % 1000n !== 0n && !isDeclared
  return isOutsideDay || wouldBeRounded ? undefined : toLong(floorDivide(moment, 1000n))
}
