// The tagged values of the golden files of Connect, as Connect's data here and back.
import { openGoldens } from '@odradek/testkit'
import { Decimal } from '../src/data/decimal.ts'
import { withoutMark } from '../src/data/floats.ts'
import type { Schema, SchemaType } from '../src/data/schema.ts'
import type { ConnectValue } from '../src/data/value.ts'
import { integer, isObject, objectFromEntries } from '../src/data/value.ts'

/** A value with its Java type beside it. */
export type Tagged = null | undefined | boolean | number | bigint | string | Tagged[] | { [tag: string]: Tagged }

export interface TaggedSchema {
  type: SchemaType
  optional: boolean
  fields?: { field: string; schema: TaggedSchema }[]
  keys?: TaggedSchema | null
  values?: TaggedSchema | null
  default?: Tagged
}

/** Empty where the golden files are absent; a test says so. */
export const lines = <T>(file: string): T[] => openGoldens().lines<T>(file)

export function dataOf(tagged: Tagged): ConnectValue {
  if (tagged === null || tagged === undefined) return null
  if (Array.isArray(tagged)) return tagged.map(dataOf)
  if (typeof tagged !== 'object') return tagged
  const [[tag, content]] = Object.entries(tagged)
  switch (tag) {
    case '$int8':
    case '$int16':
    case '$int64':
      return integer(BigInt(content as number))
    case '$float32':
      return Math.fround(Number(content))
    case '$float64':
      return Number(content)
    case '$bytes':
      return Buffer.from(content as string, 'hex')
    case '$date':
      return new Date(Number(content))
    case '$decimal':
      return Decimal.parse(content as string) as Decimal
    case '$entries':
      return new Map((content as [Tagged, Tagged][]).map(([key, value]) => [dataOf(key), dataOf(value)]))
    default:
      return objectFromEntries(
        Object.entries(content as { [key: string]: Tagged }).map(([key, value]) => [key, dataOf(value)])
      )
  }
}

export function schemaOf(tagged: TaggedSchema | null | undefined): Schema | null {
  if (tagged === null || tagged === undefined) return null
  const { fields, keys, values, default: byDefault, ...rest } = tagged
  return {
    ...rest,
    ...(fields
      ? { fields: fields.map((item) => ({ name: item.field, schema: schemaOf(item.schema) as Schema })) }
      : {}),
    ...(keys === undefined ? {} : { keys: schemaOf(keys) }),
    ...(values === undefined ? {} : { values: schemaOf(values) }),
    ...(byDefault === undefined ? {} : { default: dataOf(byDefault) })
  }
}

/**
 * For comparisons: decimals by their value, since the golden files write them without exponents; buffers by their
 * bytes.
 */
export function plain(value: ConnectValue): unknown {
  if (value instanceof Decimal) {
    let { unscaled, scale } = value
    while (scale < 0) [unscaled, scale] = [unscaled * 10n, scale + 1]
    return `${unscaled}/${scale}`
  }
  if (value instanceof Uint8Array) return `bytes ${Buffer.from(value).toString('hex')}`
  if (value instanceof Map) return new Map([...value].map(([key, item]) => [plain(key), plain(item)]))
  if (Array.isArray(value)) return value.map(plain)
  if (isObject(value)) return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, plain(item)]))
  return typeof value === 'number' ? value + 0 : value
}

export function plainSchema(schema: Schema | null | undefined): unknown {
  if (schema === null || schema === undefined) return null
  if (withoutMark(schema) === null) return null
  const { optional = false, fields, keys, values, default: byDefault, ...rest } = schema
  return {
    ...rest,
    optional,
    ...(fields ? { fields: fields.map((field) => [field.name, plainSchema(field.schema)]) } : {}),
    ...(keys === undefined ? {} : { keys: plainSchema(keys) }),
    ...(values === undefined ? {} : { values: plainSchema(values) }),
    ...(byDefault === undefined || byDefault === null ? {} : { default: plain(byDefault) })
  }
}

/** The golden files write decimals plainly; their schema has the scale. */
export function scaled(schema: Schema | null, value: ConnectValue): ConnectValue {
  if (!(value instanceof Decimal) || schema?.parameters?.scale === undefined) return value
  let { unscaled, scale } = value
  while (scale > Number(schema.parameters.scale)) [unscaled, scale] = [unscaled / 10n, scale - 1]
  return new Decimal(unscaled, scale)
}
