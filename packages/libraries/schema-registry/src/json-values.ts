// The format-independent parts of the JSON that users read and write. Any printed value is accepted as input.
import { numberDigits, parseExactJson, rawJson } from '@odradek/base'
import { doubleToString, floatToString } from '@odradek/java'

/**
 * `logical` formats values by their logical type. `raw` shows them as the serdes do: a decimal as bytes, a time as a
 * number, and each message as its fields. `java` is the JSON of Confluent's console tools.
 */
export type JsonForm = 'logical' | 'raw' | 'java'

export interface MappingOptions {
  /** Default: logical. */
  readonly form?: JsonForm | undefined
  /** The Protobuf message that is written. */
  readonly message?: string | undefined
  /** Prints Protobuf fields with their names from the .proto file. */
  readonly keepsNames?: boolean
  /**
   * With the form `java`: converts exactly as Confluent's REST proxy does, even if that discards data. The input must
   * be JSON as Jackson writes it.
   */
  readonly matchConfluent?: boolean
}

/** A value that a search path selected in a record. */
export interface FoundValue {
  /** Its JSON. */
  readonly shown: unknown
  /** The remaining path steps within `shown`, which the schema does not describe. */
  readonly rest?: readonly string[]
  /** The numeric form of a string value: an enum value, a time, a decimal or a long. */
  readonly number?: string
  /** True for a 32-bit float, so that a number is rounded to that precision before a comparison. */
  readonly isFloat?: boolean
}

/** `payload` is the bytes after the schema id. Each function throws for input that does not match the schema. */
export interface JsonMapping {
  print(payload: Buffer): string
  /** The parts at a path, whose steps may be any name or number that the schema has for a field, or `*`. */
  find?(payload: Buffer, path: readonly string[]): FoundValue[]
  encode(text: string): readonly Uint8Array[]
  /** Converts a table cell to the JSON value for a field. */
  readCell(field: string, cell: string): unknown
}

const NUMBER = /^([+-]?\d{1,2000})(?:\.(\d{1,2000}))?(?:e([+-]?\d{1,3}))?$/i
const NOT_FINITE = /^(NaN|-?Infinity)$/

/** Multiplies a number or numeric string by 10^scale. Returns undefined unless the result is an integer. */
export function readScaled(value: unknown, scale = 0): bigint | undefined {
  const text = typeof value === 'string' ? value : numberDigits(value)
  const [, whole, fraction = '', exponent = 0] = NUMBER.exec(text ?? '') ?? []
  if (whole === undefined) return undefined
  const digits = BigInt(whole + fraction)
  const shift = scale + Number(exponent) - fraction.length
  const factor = 10n ** BigInt(Math.abs(shift))
  if (shift >= 0) return digits * factor
  return digits % factor === 0n ? digits / factor : undefined
}

/** Undefined also for a number that is too large for the type. */
export function readFloat(value: unknown, type: string): number | undefined {
  if (typeof value === 'string' && NOT_FINITE.test(value)) return Number(value)
  const number = Number(typeof value === 'string' && NUMBER.test(value) ? value : numberDigits(value))
  return Number.isFinite(type === 'float' ? Math.fround(number) : number) ? number : undefined
}

export const readBase64 = (value: unknown): Buffer | undefined =>
  typeof value === 'string' && value.length % 4 === 0 && /^[A-Za-z0-9+/]*={0,2}$/.test(value)
    ? Buffer.from(value, 'base64')
    : undefined

/** A long beyond 2^53 becomes a string, because most JSON parsers would round it. */
export function showScalar(value: unknown): unknown {
  if (value instanceof Uint8Array) return Buffer.from(value).toString('base64')
  if (typeof value === 'bigint') return Number.isSafeInteger(Number(value)) ? Number(value) : String(value)
  if (Object.is(value, -0)) return rawJson('-0.0')
  return typeof value === 'number' && !Number.isFinite(value) ? String(value) : value
}

/** The fewest digits that give the same float of 32 bits: 0.1, and not 0.10000000149011612. */
export const showFloat = (value: number): unknown => showScalar(Number(floatToString(value)))

export function showJavaFloat(value: number, type: string): unknown {
  return Number.isFinite(value) ? rawJson((type === 'float' ? floatToString : doubleToString)(value)) : String(value)
}

/** The raw form of what a serde has read. */
export function printRaw(value: unknown): string {
  // A Buffer has become its own JSON before the replacer gets it.
  return JSON.stringify(value, function (this: Record<string, unknown>, name) {
    return showScalar(this[name])
  })
}

/** Parses a cell for a non-string field. Spreadsheets write TRUE and FALSE. */
export function parseCell(cell: string): unknown {
  try {
    return parseExactJson(/^(true|false)$/i.test(cell) ? cell.toLowerCase() : cell || 'null')
  } catch {
    return cell
  }
}
