// TimestampConverter, and TimestampRouter, which adds a record's time to the name of its topic.

import { ConnectError } from '../connect-error.ts'
import { dateFormat } from '../data/date-format.ts'
import { markedEntries, markedObject, withoutMark } from '../data/floats.ts'
import type { Schema } from '../data/schema.ts'
import {
  DATE,
  DATE_SCHEMA,
  DataError,
  findField,
  TIME,
  TIME_SCHEMA,
  TIMESTAMP,
  TIMESTAMP_SCHEMA
} from '../data/schema.ts'
import type { ConnectValue } from '../data/value.ts'
import { describeKind, integer, isLong, objectFromEntries } from '../data/value.ts'
import { ConfigError } from '../settings.ts'
import { type TIMESTAMP_TARGETS, transformSettings } from './settings.ts'
import type { TransformFactory } from './transform.ts'
import { chooseDefaulted, markedField, memoizeSchema, onPart, requireFields, valueOrDefault } from './transform.ts'

const DAY_MS = 86_400_000
/** Nanoseconds of each unit of `unix.precision`. */
const PRECISIONS = { seconds: 1_000_000_000n, milliseconds: 1_000_000n, microseconds: 1000n, nanoseconds: 1n } as const

export const timestampConverter: TransformFactory = (settings, part, context) => {
  const target = transformSettings.TimestampConverter.get(settings, 'target.type')
  const pattern = transformSettings.TimestampConverter.get(settings, 'format')
  if (target === 'string' && pattern.trim() === '')
    throw new ConfigError('TimestampConverter requires format option to be specified when using string timestamps')
  const format = pattern.trim() === '' ? undefined : dateFormat(pattern, 'format')
  const unit = PRECISIONS[transformSettings.TimestampConverter.get(settings, 'unix.precision')]
  const name = transformSettings.TimestampConverter.get(settings, 'field')
  const defaulted = chooseDefaulted(
    context,
    transformSettings.TimestampConverter.get(settings, 'replace.null.with.default')
  )

  const toDate = (given: Schema | null, value: ConnectValue): Date => {
    const schema = withoutMark(given)
    const mark = schema === null ? given : null
    if (schema !== null && !isKnown(schema)) {
      const shown = schema.name === undefined ? schema.type : `${schema.name}:${schema.type}`
      throw new ConnectError(`Schema Schema{${shown}} does not correspond to a known timestamp type format`)
    }
    if (value instanceof Date) return value
    if (typeof value === 'bigint' || (typeof value === 'number' && isLong(value) && mark === null)) {
      const date = new Date(Number((BigInt(value) * unit) / 1_000_000n))
      if (Number.isNaN(date.getTime())) throw new DataError(`The timestamp ${value} is beyond the year 275760`)
      return date
    }
    if (typeof value !== 'string')
      throw new DataError(
        `TimestampConverter does not support ${typeof value === 'number' ? 'a float' : describeKind(value)} as timestamps`
      )
    if (format === undefined)
      throw new ConfigError('TimestampConverter requires format option to be specified when using string timestamps')
    const date = format.parse(value, context.now())
    if (date === undefined)
      throw new DataError(`Could not parse timestamp: value (${value}) does not match pattern (${pattern})`)
    return date
  }
  const fromDate = (date: Date): ConnectValue => {
    const ms = date.getTime()
    if (target === 'string') return format!.format(date)
    if (target === 'unix') return toLong((BigInt(ms) * 1_000_000n) / unit)
    if (target === 'Timestamp') return date
    const inDay = ((ms % DAY_MS) + DAY_MS) % DAY_MS
    return new Date(target === 'Date' ? ms - inDay : inDay)
  }
  const convert = (schema: Schema | null, value: ConnectValue): ConnectValue =>
    value === null ? null : fromDate(toDate(schema, value))
  const targetSchema = memoizeSchema(({ optional }) => ({ ...SCHEMAS[target], optional }))
  const changeField = memoizeSchema((schema) => ({
    ...schema,
    fields: (schema.fields ?? []).map((field) =>
      field.name === name ? { name, schema: targetSchema(field.schema) } : field
    )
  }))
  return onPart(part, (content) => {
    const { schema, value } = content
    if (name === '') return { schema: schema && targetSchema(schema), value: convert(schema, value) }
    const fields = requireFields(content, 'converting timestamp formats')
    if (schema === null) {
      const [, item, mark = null] = markedField(fields, name)
      return { schema, value: markedObject([...markedEntries(fields), [name, convert(mark, item)]]) }
    }
    const field = findField(schema, name)
    if (field === undefined) return content
    const converted = convert(field.schema, valueOrDefault(field.schema, fields[name], defaulted))
    return { schema: changeField(schema), value: objectFromEntries([...Object.entries(fields), [name, converted]]) }
  })
}

const SCHEMAS: Readonly<Record<(typeof TIMESTAMP_TARGETS)[number], Schema>> = {
  string: { type: 'STRING' },
  unix: { type: 'INT64' },
  Date: DATE_SCHEMA,
  Time: TIME_SCHEMA,
  Timestamp: TIMESTAMP_SCHEMA
}

/** Like Java's TimeUnit, saturates at the limits of a long. */
function toLong(value: bigint): number | bigint {
  return BigInt.asIntN(64, value) === value ? integer(value) : value > 0n ? 2n ** 63n - 1n : -(2n ** 63n)
}

function isKnown({ name, type }: Schema): boolean {
  return name === DATE || name === TIME || name === TIMESTAMP || type === 'STRING' || type === 'INT64'
}

export const timestampRouter: TransformFactory = (settings) => {
  const topicFormat = transformSettings.TimestampRouter.get(settings, 'topic.format')
  const format = dateFormat(transformSettings.TimestampRouter.get(settings, 'timestamp.format'), 'timestamp.format')
  return (record) => {
    if (record.timestamp === null) throw new DataError(`Timestamp missing on record: ${record.topic}`)
    const timestamp = format.format(new Date(record.timestamp))
    return {
      ...record,
      topic: topicFormat.replace(/\$\{(topic|timestamp)\}/g, (_, place) =>
        place === 'topic' ? record.topic : timestamp
      )
    }
  }
}
