// Cast: converts fields, or the whole value, to another primitive type.

import { toTicks } from '../converters/json-converter.ts'
import { Decimal } from '../data/decimal.ts'
import { floatMark, type MarkedEntry, markedEntries, markedObject, withoutMark } from '../data/floats.ts'
import { castNumber, parseAs } from '../data/numbers.ts'
import type { Schema, SchemaType } from '../data/schema.ts'
import { DataError, TIMESTAMP_SCHEMA } from '../data/schema.ts'
import { formatValue } from '../data/text.ts'
import type { ConnectValue } from '../data/value.ts'
import { describeKind, isLong, isObject, objectFromEntries } from '../data/value.ts'
import { ConfigError } from '../settings.ts'
import { transformSettings } from './settings.ts'
import type { Content, TransformFactory } from './transform.ts'
import { chooseDefaulted, markedField, memoizeSchema, onPart, requireFields, valueOrDefault } from './transform.ts'

const PURPOSE = 'cast types'
const INPUTS = ['INT8', 'INT16', 'INT32', 'INT64', 'FLOAT32', 'FLOAT64', 'BOOLEAN', 'STRING', 'BYTES']
const OUTPUTS = ['INT8', 'INT16', 'INT32', 'INT64', 'FLOAT32', 'FLOAT64', 'BOOLEAN', 'STRING'] as const
type Output = (typeof OUTPUTS)[number]

export const cast: TransformFactory = (settings, part, context) => {
  const types = new Map<string, Output>()
  let whole: Output | undefined
  for (const item of transformSettings.Cast.get(settings, 'spec')) {
    const [name, type, more] = item.split(':').map((text) => text.trim())
    if (more !== undefined)
      throw ConfigError.forSetting({ setting: 'spec', value: `[${item}]`, problem: `Invalid spec mapping: ${item}` })
    if (type === undefined) whole = outputType(name)
    else types.set(name, outputType(type))
  }
  if (whole !== undefined && types.size > 0)
    throw new ConfigError('A type without a field name casts the entire value, so it must be the only entry of spec')
  const defaulted = chooseDefaulted(context, transformSettings.Cast.get(settings, 'replace.null.with.default'))

  const castSchema = (schema: Schema, type: Output): Schema => {
    const { optional, default: byDefault } = schema
    return {
      type,
      optional,
      ...(byDefault === undefined || byDefault === null ? {} : { default: convert(schema, byDefault, type) })
    }
  }
  const castWhole = memoizeSchema((schema) => castSchema(schema, whole!))
  const castFields = memoizeSchema((schema) => ({
    ...schema,
    fields: (schema.fields ?? []).map((field) => {
      const type = types.get(field.name)
      return type === undefined ? field : { ...field, schema: castSchema(field.schema, type) }
    })
  }))
  return onPart(part, (content) => {
    const { schema, value } = content
    const given = withoutMark(schema)
    if (whole !== undefined)
      return given === null
        ? castUntyped(schema, value, whole)
        : { schema: castWhole(given), value: convert(given, value, whole) }
    if (given !== null && given.type !== 'STRUCT') throw new DataError('Cannot list fields on non-struct type')
    const fields = requireFields(content, PURPOSE)
    if (schema === null) {
      const converted = [...types].map(([name, type]): MarkedEntry => {
        const [, item, mark = null] = markedField(fields, name)
        const result = castUntyped(mark, item, type)
        return [name, result.value, result.schema]
      })
      return { schema, value: markedObject([...markedEntries(fields), ...converted]) }
    }
    const entries = (schema.fields ?? []).map((field): [string, ConnectValue] => {
      const type = types.get(field.name)
      const item = valueOrDefault(field.schema, fields[field.name], defaulted)
      return [field.name, type === undefined ? item : convert(field.schema, item, type)]
    })
    return { schema: castFields(schema), value: objectFromEntries(entries) }
  })
}

function outputType(text: string): Output {
  const type = text.toUpperCase() as Output
  if (!OUTPUTS.includes(type))
    throw ConfigError.forSetting({
      setting: 'spec',
      value: text,
      problem: `a type to cast to is one of ${OUTPUTS.join(', ').toLowerCase()}`
    })
  return type
}

function convert(schema: Schema | null, value: ConnectValue, type: Output): ConnectValue {
  if (value === null) return null
  const from: SchemaType | 'MAP' =
    schema?.type ?? (isObject(value) || value instanceof Map ? 'MAP' : Array.isArray(value) ? 'ARRAY' : 'STRING')
  if (!INPUTS.includes(from))
    throw new DataError(
      `Cast transformation does not support casting from ${from}; supported types are [${INPUTS.join(', ')}]`
    )
  if (type === 'STRING') return formatValue(schema, value)
  if (typeof value === 'string') {
    const parsed = type === 'BOOLEAN' ? value.toLowerCase() === 'true' : parseAs(value, type)
    if (parsed === undefined) throw new DataError(`Value (${value}) was out of range for requested data type`)
    return parsed
  }
  const number = numberIn(schema, value)
  const isFloat = schema?.type.startsWith('FLOAT') ?? (typeof number === 'number' && !isLong(number))
  return type === 'BOOLEAN' ? castNumber(number, 'INT64', isFloat) !== 0 : castNumber(number, type, isFloat)
}

function numberIn(schema: Schema | null, value: ConnectValue): number | bigint | Decimal {
  if (typeof value === 'number' || typeof value === 'bigint' || value instanceof Decimal) return value
  if (typeof value === 'boolean') return Number(value)
  if (value instanceof Date) return toTicks(schema ?? TIMESTAMP_SCHEMA, value)
  throw new DataError(`Unexpected type in Cast transformation: ${describeKind(value)}`)
}

/** Converts a value without a schema. */
function castUntyped(mark: Schema | null, value: ConnectValue, type: Output): Content {
  const converted = convert(mark, value, type)
  const isFloat = typeof converted === 'number' && type.startsWith('FLOAT')
  return { schema: isFloat ? floatMark(converted, type === 'FLOAT32' ? 32 : 64) : null, value: converted }
}
