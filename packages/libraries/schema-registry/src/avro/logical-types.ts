// Avro's logical types in JSON. Conversions are lossless: a value that its type cannot represent is rejected.
import { rawJson } from '@odradek/base'
import { type JsonForm, readBase64, readScaled, showScalar } from '../json-values.ts'
import type { AvroType } from './model.ts'

export interface Meaning<Raw> {
  /** For messages. */
  readonly name: string
  show(raw: Raw): unknown
  read(json: unknown): Raw | undefined
}

interface Decimal {
  readonly precision: number
  readonly scale: number
  /** Only for a fixed. */
  readonly size: number | undefined
}

const PRECISION_MAX = 1000
/** A double holds every decimal of 15 digits. */
const EXACT_LIMIT = 10n ** 15n
const DAY_SECONDS = 86_400n
const TEMPORAL =
  /^(?:int (date|time(?=-millis))|long (time(?=-micros)|(?:local-)?timestamp(?=-)))(?:-(millis|micros|nanos))?$/
const INSTANT = /^(\d{4}-\d\d-\d\d)[T ](\d\d:\d\d)(?:(:\d\d)(\.\d+)?)?(Z|[+-]\d\d:\d\d)$/
/** For each type: the prefix and suffix that turn a value into a full timestamp, and an example. */
const FORMS: Readonly<Record<string, readonly [string, string, string]>> = {
  date: ['', 'T00:00:00Z', '2024-08-13'],
  time: ['1970-01-01T', 'Z', '09:42:00'],
  timestamp: ['', '', '2024-08-13T09:42:00Z'],
  'local-timestamp': ['', 'Z', '2024-08-13T09:42:00']
}

/** `digits` is the number of decimal places of a second. Undefined for a type that is not a date or a time. */
export function parseTime({ kind, properties }: AvroType): { form: string; digits: number } | undefined {
  const [, ofInt, form = ofInt, unit] = TEMPORAL.exec(`${kind} ${properties.logicalType}`) ?? []
  return form === undefined ? undefined : { form, digits: 3 * [undefined, 'millis', 'micros', 'nanos'].indexOf(unit) }
}

/** Undefined for a type that is not a valid decimal. */
export function parseDecimal({ kind, properties }: AvroType): Decimal | undefined {
  if (properties.logicalType !== 'decimal' || (kind !== 'bytes' && kind !== 'fixed')) return undefined
  const size = kind === 'fixed' ? Number(properties.size) : undefined
  const [precision, scale] = [properties.precision ?? PRECISION_MAX, properties.scale ?? 0].map((each) =>
    Number(readScaled(each))
  )
  return precision > 0 && Math.abs(scale) <= PRECISION_MAX ? { precision, scale, size } : undefined
}

/** For an int or a long. A JSON number is the raw count of days or ticks, also used for unformattable times. */
export function integerMeaning(type: AvroType, jsonForm: JsonForm = 'logical'): Meaning<bigint> {
  const { kind, properties } = type
  const readPlain = (json: unknown) => (kind === 'int' && typeof json === 'string' ? undefined : readScaled(json))
  const time = parseTime(type)
  if (jsonForm === 'java') return { name: kind, show: (whole) => rawJson(String(whole)), read: readPlain }
  if (time === undefined || jsonForm === 'raw') return { name: kind, show: showScalar, read: readPlain }
  const { form, digits } = time
  const [before, after, example] = FORMS[form]
  const perSecond = 10n ** BigInt(digits)
  const step = form === 'date' ? DAY_SECONDS : 1n
  return {
    name: `${properties.logicalType}, such as "${example}"`,
    show(ticks) {
      const fraction = ((ticks % perSecond) + perSecond) % perSecond
      const second: string | null = new Date(Number(((ticks - fraction) / perSecond) * step) * 1000).toJSON()
      const text = second?.replace('.000', fraction === 0n ? '' : `.${String(fraction).padStart(digits, '0')}`) ?? ''
      const hasText = INSTANT.test(text) && text.startsWith(before)
      return hasText ? text.slice(before.length, text.length - after.length) : showScalar(ticks)
    },
    read(json) {
      const found = typeof json === 'string' ? INSTANT.exec(before + json + after) : null
      if (found === null) return readPlain(json)
      const [, day, minute, second = ':00', rest = '', zone] = found
      const local = `${day}T${minute}${second}`
      const ms = Date.parse(local + zone)
      const fraction = readScaled(`0${rest}`, digits)
      // Date parses February 30 as a day in March.
      if (Number.isNaN(ms) || fraction === undefined || !new Date(`${local}Z`).toJSON().startsWith(local))
        return undefined
      return (BigInt(ms / 1000) / step) * perSecond + fraction
    }
  }
}

/** For bytes or a fixed. The specification ignores an invalid logical type. */
export function bytesMeaning(type: AvroType, form: JsonForm = 'logical'): Meaning<Buffer> {
  const { kind, fullName, properties } = type
  const plain = { name: fullName ?? kind, show: showScalar, read: readBase64 }
  if (form === 'raw') return plain
  if (form === 'java')
    return {
      ...plain,
      show: (bytes) => bytes.toString('latin1'),
      read: (json) =>
        typeof json === 'string' && !/[\u0100-\uffff]/.test(json) ? Buffer.from(json, 'latin1') : undefined
    }
  const decimal = parseDecimal(type)
  if (decimal !== undefined) return decimalMeaning(decimal)
  if (properties.logicalType !== 'uuid' || kind !== 'fixed' || Number(properties.size) !== 16) return plain
  return {
    name: 'uuid',
    show: (bytes) => bytes.toString('hex').replace(/^(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-'),
    read: (json) =>
      typeof json === 'string' && /^[\da-f]{8}(-[\da-f]{4}){4}[\da-f]{8}$/i.test(json)
        ? Buffer.from(json.replaceAll('-', ''), 'hex')
        : readBase64(json)
  }
}

function decimalMeaning({ precision, scale, size }: Decimal): Meaning<Buffer> {
  return {
    name: `decimal(${precision},${scale})`,
    show(bytes) {
      const unscaled = BigInt.asIntN(bytes.length * 8, BigInt(`0x0${bytes.toString('hex')}`))
      const magnitude = (unscaled < 0n ? -unscaled : unscaled) * 10n ** BigInt(Math.max(0, -scale))
      const digits = (unscaled < 0n ? '-' : '') + String(magnitude).padStart(scale + 1, '0')
      const text = scale > 0 ? `${digits.slice(0, -scale)}.${digits.slice(-scale)}` : digits
      return magnitude < EXACT_LIMIT ? rawJson(text) : text
    },
    read(json) {
      // Only base64 with padding cannot be a number or a word.
      if (typeof json === 'string' && json.endsWith('=')) return readBase64(json)
      const unscaled = readScaled(json, scale)
      if (unscaled === undefined || String(unscaled).replace('-', '').length > precision) return undefined
      const needed = ((unscaled < 0n ? ~unscaled : unscaled).toString(2).length >> 3) + 1
      const length = Math.max(needed, Math.min(size ?? 0, PRECISION_MAX))
      return Buffer.from(
        BigInt.asUintN(length * 8, unscaled)
          .toString(16)
          .padStart(length * 2, '0'),
        'hex'
      )
    }
  }
}
