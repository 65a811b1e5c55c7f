// Logical types for the dates and times that Connect represents as plain numbers. Without a logical type, a file does
// not distinguish days from milliseconds or microseconds, and a field's unit changes with its column's precision.

import type { Schema } from '@odradek/connect'
import {
  DEBEZIUM_INFINITE_DATES,
  INFINITE_DATES,
  INFINITE_MICROSECONDS,
  INFINITE_TIMESTAMPS
} from '../postgres-times.ts'

export const TIME_TYPES = 'odradek.time.types.enabled'

const DEBEZIUM_TIMES = new Map<string | undefined, string>([
  ['io.debezium.time.Date', 'date'],
  ['io.debezium.time.Time', 'time-millis'],
  ['io.debezium.time.MicroTime', 'time-micros'],
  ['io.debezium.time.Timestamp', 'timestamp-millis'],
  ['io.debezium.time.MicroTimestamp', 'timestamp-micros']
])

/** Avro's name of the logical type. */
export function timeType({ name, avroType }: Schema): string | undefined {
  return (
    DEBEZIUM_TIMES.get(name) ??
    (/^(?:local-)?time(?:stamp)?-(?:millis|micros)$/.test(avroType ?? '') ? avroType : undefined)
  )
}

const DATE_MARKERS = new Set([...INFINITE_DATES.values(), ...DEBEZIUM_INFINITE_DATES.values()])
const TIMESTAMP_MARKERS = new Set([...INFINITE_TIMESTAMPS.values(), ...INFINITE_MICROSECONDS.values()])

/**
 * Maps Debezium's sentinels for infinity to the type's maximum value or its negation, which DuckDB reads as infinite.
 */
export function findInfinity({ name }: Schema, count: number | bigint): number | bigint | undefined {
  const type = DEBEZIUM_TIMES.get(name)
  if (type === 'date' && DATE_MARKERS.has(BigInt(count))) return Math.sign(Number(count)) * (2 ** 31 - 1)
  if (!type?.startsWith('timestamp') || !TIMESTAMP_MARKERS.has(BigInt(count))) return undefined
  return count > 0 ? 2n ** 63n - 1n : 1n - 2n ** 63n
}

/** Returns the name of the first field that holds a date or time as a plain number. */
export function findTimeField(root: Schema): string | undefined {
  const seen = new Set<Schema['fields']>()
  const find = (name: string, schema: Schema | null | undefined): string | undefined => {
    if (!schema || seen.has(schema.fields)) return undefined
    if (timeType(schema) !== undefined) return name
    if (schema.fields === undefined) return find(name, schema.values)

    seen.add(schema.fields)
    return schema.fields.map((field) => find(field.name, field.schema)).find((found) => found !== undefined)
  }
  return find('value', root)
}
