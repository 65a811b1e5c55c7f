// Formats any value for a string column, by its logical type and without losing digits.

import { isUtf8 } from 'node:buffer'
import {
  type ConnectValue,
  DataError,
  Decimal,
  formatFloat,
  isObject,
  type Schema,
  type SchemaAndValue,
  withoutMark
} from '@odradek/connect'
import { formatUuid, VARIABLE_DECIMAL } from '@odradek/connect-postgres/change-events'
import { decimalText, JSON_TEXT, ONE_OF } from '@odradek/connectors/shared'
import { chosenBranch, itemsOf, membersOf } from './members.ts'
import { isTemporal, type SourceType, sourceType } from './source-types.ts'
import { declaredMoment, formatMoment } from './times.ts'

const DEPTH_MAX = 500

const declaredType = (schema: Schema | null): SourceType | undefined =>
  withoutMark(schema) === null ? undefined : sourceType(schema as Schema)

/** The number in Debezium's struct for a decimal without a fixed scale. Other values stay as they are. */
export function unwrapDecimal(value: ConnectValue, schema: Schema | null): ConnectValue {
  if (schema?.name !== VARIABLE_DECIMAL || !isObject(value) || !(value.value instanceof Uint8Array)) return value
  return Decimal.fromBytes(value.value, Number(value.scale))
}

/** Undefined for a value that no text can hold. Objects and arrays become JSON. */
export function toText(given: ConnectValue, schema: Schema | null): string | undefined {
  // UTF-8 cannot hold half of a surrogate pair.
  if (typeof given === 'string') return given.isWellFormed() ? given : undefined

  const value = unwrapDecimal(given, schema)
  const type = declaredType(schema)
  if (value instanceof Uint8Array) return bytesToText(value, type)
  if (value instanceof Date || isTemporal(type)) {
    const moment = declaredMoment(value, schema)
    return moment === undefined ? undefined : formatMoment(moment, isTemporal(type) ? type : 'timestamptz')
  }
  if (typeof value === 'number') return numberToText(value, schema)
  if (value instanceof Decimal) return schema === null ? String(value) : decimalText(value)
  return typeof value !== 'object' ? String(value) : toJson({ schema, value })
}

/** As in Avro, bytes that are read as a string are UTF-8. */
function bytesToText(value: Uint8Array, type: SourceType | undefined): string | undefined {
  if (type === 'uuid' && value.length === 16) return formatUuid(Buffer.from(value))
  return type === 'binary' && isUtf8(value) ? Buffer.from(value).toString() : undefined
}

/** A whole float keeps its point, as in Apache's sink. */
function numberToText(value: number, schema: Schema | null): string {
  if (!schema?.type.startsWith('FLOAT')) return String(value)
  if (Object.is(value, -0)) return '-0.0'
  const text = String(schema.type === 'FLOAT32' ? Number(formatFloat(value, 32)) : value)
  return /^-?\d+$/.test(text) ? `${text}.0` : text
}

/** Bytes are Base64; dates, times, NaN and the infinities are strings. */
export function toJson({ schema, value: given }: SchemaAndValue, depth = 0): string {
  if (depth > DEPTH_MAX) throw new DataError(`A value has more than ${DEPTH_MAX} levels`)
  const value = unwrapDecimal(given, schema)
  const inner = (part: SchemaAndValue): string => toJson(part, depth + 1)

  if (value === null || value === undefined) return 'null'
  if (typeof value === 'string') return schema?.name === JSON_TEXT ? value : JSON.stringify(value)
  if (Array.isArray(value)) return `[${itemsOf(schema, value).map(inner).join()}]`
  // The choices of a JSON Schema have no names.
  if (schema?.name === ONE_OF) return inner(chosenBranch(schema, value))
  // The names in an object of JSON are strings, so a map with other keys is a list of pairs.
  if (value instanceof Map && value.keys().some((key) => typeof key !== 'string')) {
    const pair = ([key, item]: [ConnectValue, ConnectValue]) =>
      `[${inner({ schema: schema?.keys ?? null, value: key })},${inner({ schema: schema?.values ?? null, value: item })}]`
    return `[${Array.from(value, pair).join()}]`
  }
  if (isObject(value) || value instanceof Map) {
    const members = membersOf(schema, value).map((member) => `${JSON.stringify(member.name)}:${inner(member)}`)
    return `{${members.join()}}`
  }

  const type = declaredType(schema)
  if (value instanceof Uint8Array && type !== 'uuid') return `"${Buffer.from(value).toString('base64')}"`
  const text = toText(value, schema)
  if (text === undefined) throw new DataError(`A value is not a valid ${type ?? 'time'}`)

  const isFiniteNumber = value instanceof Decimal || typeof value === 'bigint' || Number.isFinite(value)
  const isBare = typeof value === 'boolean' || (isFiniteNumber && !isTemporal(type))
  return isBare ? text : JSON.stringify(text)
}
