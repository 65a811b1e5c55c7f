// `schema.compatibility`: a record of another version of the open file's schema is converted to that schema, or starts a new file.

import { isDeepStrictEqual } from 'node:util'
import { type ConnectValue, DataError, findField, isObject, type Schema } from '@odradek/connect'

/** The types that hold each value of another. Confluent's sink also converts large integers to floats, and so rounds them. */
const WIDER: Readonly<Record<string, readonly string[]>> = {
  INT8: ['INT16', 'INT32', 'INT64', 'FLOAT32', 'FLOAT64'],
  INT16: ['INT32', 'INT64', 'FLOAT32', 'FLOAT64'],
  INT32: ['INT64', 'FLOAT64'],
  FLOAT32: ['FLOAT64']
}

/** BACKWARD and FULL convert older versions, and FORWARD newer ones. Without versions the order is unknown. */
export function isConverted(compatibility: string, { from, to }: { from: Schema; to: Schema }): boolean {
  if (from.version === undefined || to.version === undefined || !fits(from, to)) return false
  if (from.version === to.version) return false
  return compatibility === 'FORWARD' ? from.version > to.version : from.version < to.version
}

/** Whether every value of `from` has one in `to`, apart from the fields that `to` does not have. */
function fits(from: Schema | null | undefined, to: Schema | null | undefined): boolean {
  if (!from || !to) return !from && !to
  if (from.type !== to.type && !WIDER[from.type]?.includes(to.type)) return false
  if (from.name !== to.name || from.avroType !== to.avroType || (from.optional && !canBeMissing(to))) return false
  if (to.type !== 'STRUCT')
    return isDeepStrictEqual(from.parameters, to.parameters) && fits(from.keys, to.keys) && fits(from.values, to.values)
  return (to.fields ?? []).every(({ name, schema }) => {
    const field = findField(from, name)
    return field === undefined ? canBeMissing(schema) : fits(field.schema, schema)
  })
}

function canBeMissing(schema: Schema): boolean {
  return schema.optional === true || (schema.default ?? null) !== null
}

export function convert(value: ConnectValue, to: Schema | null | undefined): ConnectValue {
  if (!to) return value
  if (value === null) return to.optional ? null : (to.default ?? null)
  if (to.type.startsWith('FLOAT')) return Number(value)
  if (Array.isArray(value)) return value.map((item) => convert(item, to.values))
  if (value instanceof Map)
    return new Map([...value].map(([key, item]) => [convert(key, to.keys), convert(item, to.values)]))
  if (to.type !== 'MAP' && to.type !== 'STRUCT') return value
  if (!isObject(value)) throw new DataError(`Invalid type for ${to.type}`)
  if (to.type === 'MAP')
    return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, convert(item, to.values)]))
  return Object.fromEntries(
    (to.fields ?? []).map(({ name, schema }) => [
      name,
      Object.hasOwn(value, name) ? convert(value[name], schema) : (schema.default ?? null)
    ])
  )
}
