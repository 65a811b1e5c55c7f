// Transforms that extract, insert, mask, rename and wrap fields: ExtractField, HoistField, InsertField, MaskField,
// ReplaceField, ValueToKey.

import { ConnectError } from '../connect-error.ts'
import { Decimal } from '../data/decimal.ts'
import { floatMark, type MarkedEntry, markAt, markedEntries, markedObject, withoutMark } from '../data/floats.ts'
import { castNumber } from '../data/numbers.ts'
import type { Field, Schema } from '../data/schema.ts'
import { DataError, findField, TIMESTAMP_SCHEMA } from '../data/schema.ts'
import type { ConnectObject, ConnectValue } from '../data/value.ts'
import { describeKind, isLong, isObject } from '../data/value.ts'
import type { ConnectRecord } from '../record.ts'
import { ConfigError } from '../settings.ts'
import { fieldPath } from './field-path.ts'
import { transformSettings } from './settings.ts'
import type { TransformFactory } from './transform.ts'
import {
  chooseDefaulted,
  markedField,
  memoizeSchema,
  onPart,
  ownField,
  recordContent,
  requireFields,
  valueOrDefault,
  withContent
} from './transform.ts'

export const extractField: TransformFactory = (settings, part, context) => {
  const name = transformSettings.ExtractField.get(settings, 'field')
  const path = fieldPath(name, transformSettings.ExtractField.get(settings, 'field.syntax.version'))
  const defaulted = chooseDefaulted(context, transformSettings.ExtractField.get(settings, 'replace.null.with.default'))
  return onPart(part, (content) => {
    let schema = content.schema
    let value: ConnectValue = requireFields(content, 'field extraction')
    for (const step of path) {
      const field = content.schema === null || schema === null ? undefined : findField(schema, step)
      if (content.schema !== null && field === undefined) throw new IllegalArgumentError(`Unknown field: ${name}`)
      const inner: ConnectValue = isObject(value) ? ownField(value, step) : null
      schema = field?.schema ?? (isObject(value) ? markAt(value, step, inner) : null)
      value = field === undefined ? inner : valueOrDefault(field.schema, inner, defaulted)
    }
    return { schema, value }
  })
}

/** Thrown for a field name that is not in the schema. */
export class IllegalArgumentError extends ConnectError {
  override readonly name = 'IllegalArgumentException'
}

export const hoistField: TransformFactory = (settings, part) => {
  const name = transformSettings.HoistField.get(settings, 'field')
  const wrap = memoizeSchema((schema) => ({ type: 'STRUCT', fields: [{ name, schema }] }))
  return (record) => {
    const { schema, value } = recordContent(record, part)
    const given = withoutMark(schema)
    return withContent(record, part, { schema: given && wrap(given), value: markedObject([[name, value, schema]]) })
  }
}

interface Insertion {
  readonly field: Field
  readonly dataOf: (record: ConnectRecord) => ConnectValue
}

export const insertField: TransformFactory = (settings, part) => {
  const values = transformSettings.InsertField.read(settings)
  const insertion = (
    setting: keyof typeof values & `${string}.field`,
    schema: Schema,
    dataOf: (record: ConnectRecord) => ConnectValue
  ): Insertion[] => {
    const name = values[setting]
    if (name === undefined || name === '') return []
    return [
      { field: { name: name.replace(/[!?]$/, ''), schema: { ...schema, optional: !name.endsWith('!') } }, dataOf }
    ]
  }
  // A consumed record without a timestamp has -1. A required field keeps that, because a sink would reject null.
  const needsTime = values['timestamp.field']?.endsWith('!')
  const text = values['static.value'] ?? null
  const insertions = [
    ...insertion('topic.field', { type: 'STRING' }, ({ topic }) => topic),
    ...insertion('partition.field', { type: 'INT32' }, ({ partition }) => partition),
    ...insertion('offset.field', { type: 'INT64' }, ({ offset }) => {
      if (offset === undefined) throw new DataError('Offset insertion is only supported for sink connectors')
      return offset
    }),
    ...insertion('timestamp.field', TIMESTAMP_SCHEMA, ({ timestamp }) =>
      timestamp === null || (timestamp < 0 && !needsTime) ? null : new Date(timestamp)
    ),
    ...insertion('static.field', { type: 'STRING' }, () => text)
  ]
  if (insertions.length === 0) throw new ConfigError('No field insertion configured')
  if (values['static.field'] !== undefined && text === null)
    throw new ConfigError('Static field insertion configured without static value')
  const extend = memoizeSchema((schema) => ({
    ...schema,
    fields: [...(schema.fields ?? []), ...insertions.map(({ field }) => field)]
  }))
  return onPart(part, (content, record) => {
    const { schema } = content
    const fields = requireFields(content, 'field insertion')
    const added = insertions.flatMap(({ field, dataOf }): [string, ConnectValue][] => {
      const value = dataOf(record)
      // In a schemaless map, missing values are omitted.
      return schema === null && value === null
        ? []
        : [[field.name, value instanceof Date && schema === null ? value.getTime() : value]]
    })
    return { schema: schema && extend(schema), value: markedObject([...markedEntries(fields), ...added]) }
  })
}

export const maskField: TransformFactory = (settings, part, context) => {
  const names = new Set(transformSettings.MaskField.get(settings, 'fields'))
  const replacement = transformSettings.MaskField.get(settings, 'replacement') || undefined
  const defaulted = chooseDefaulted(context, transformSettings.MaskField.get(settings, 'replace.null.with.default'))
  return (record) => {
    const content = recordContent(record, part)
    const { schema } = content
    if (schema !== null && content.value === null) return record
    const fields = requireFields(content, 'mask fields')
    const missing = [...names].filter((name) => !Object.hasOwn(fields, name))
    const entries: MarkedEntry[] =
      schema === null
        ? [...markedEntries(fields), ...missing.map((name): [string, ConnectValue] => [name, null])]
        : (schema.fields ?? []).map((field): [string, ConnectValue] => [
            field.name,
            valueOrDefault(field.schema, fields[field.name], defaulted)
          ])
    const value = markedObject(
      entries.map(([name, item, given]): MarkedEntry => {
        if (!names.has(name)) return [name, item, given]
        const mark = given ?? (typeof item === 'number' && !isLong(item) ? floatMark(0, 64) : null)
        return [name, masked(schema === null ? mark : findField(schema, name)!.schema, item, replacement), mark]
      })
    )
    return withContent(record, part, { schema, value })
  }
}

function parsed(replacement: string): Decimal {
  const number = Decimal.parse(replacement)
  if (number !== undefined) return number
  throw new DataError(`Unable to convert ${replacement} to a number`)
}

function masked(schema: Schema | null, value: ConnectValue, replacement: string | undefined): ConnectValue {
  if (value === null) return null
  if (
    replacement !== undefined &&
    (typeof value === 'string' || typeof value === 'number' || typeof value === 'bigint')
  ) {
    if (typeof value === 'string') return replacement
    return castNumber(parsed(replacement), schema?.type ?? 'INT64', false)
  }
  if (replacement !== undefined && value instanceof Decimal) return parsed(replacement)
  if (replacement !== undefined)
    throw new DataError(`Cannot mask value of type ${describeKind(value)} with custom replacement value.`)
  if (typeof value === 'string') return ''
  if (typeof value === 'number' || typeof value === 'bigint') return 0
  if (typeof value === 'boolean') return false
  if (value instanceof Date) return new Date(0)
  if (value instanceof Decimal) return new Decimal(0n, 0)
  if (Array.isArray(value)) return []
  if (value instanceof Map || (schema === null && isObject(value))) return {}
  throw new DataError(`Cannot mask value of type: ${describeKind(value)}`)
}

export const replaceField: TransformFactory = (settings, part, context) => {
  // `blacklist` and `whitelist` are the former names, which Kafka 3 accepted.
  const exclude = new Set(transformSettings.ReplaceField.get(settings, 'exclude' in settings ? 'exclude' : 'blacklist'))
  const include = new Set(transformSettings.ReplaceField.get(settings, 'include' in settings ? 'include' : 'whitelist'))
  const renames = new Map(
    transformSettings.ReplaceField.get(settings, 'renames').map((item): [string, string] => {
      const [from, to, more] = item.split(':').map((text) => text.trim())
      if (!from || !to || more !== undefined)
        throw ConfigError.forSetting({
          setting: 'renames',
          value: `[${item}]`,
          problem: `Invalid rename mapping: ${item}`
        })
      return [from, to]
    })
  )
  const defaulted = chooseDefaulted(context, transformSettings.ReplaceField.get(settings, 'replace.null.with.default'))
  const isKept = (name: string): boolean => !exclude.has(name) && (include.size === 0 || include.has(name))
  const renamed = (name: string): string => renames.get(name) ?? name
  const change = memoizeSchema((schema) => ({
    ...schema,
    fields: (schema.fields ?? [])
      .filter(({ name }) => isKept(name))
      .map((field) => ({ name: renamed(field.name), schema: field.schema }))
  }))
  return onPart(part, (content) => {
    const { schema } = content
    const fields = requireFields(content, 'field replacement')
    const names = schema === null ? Object.keys(fields) : (schema.fields ?? []).map(({ name }) => name)
    const entries = names.filter(isKept).map((name): MarkedEntry => {
      const field = schema === null ? undefined : findField(schema, name)
      if (field === undefined) return markedField(fields, name, renamed(name))
      return [renamed(name), valueOrDefault(field.schema, fields[name], defaulted)]
    })
    return { schema: schema && change(schema), value: markedObject(entries) }
  })
}

/** As in Apache Kafka, the key's fields are named after their full paths. */
export const valueToKey: TransformFactory = (settings) => {
  const {
    fields: names,
    'field.syntax.version': syntax,
    'replace.null.with.default': usesDefaults
  } = transformSettings.ValueToKey.read(settings)
  const defaulted = usesDefaults ? 'all' : 'none'
  const paths = names.map((name) => fieldPath(name, syntax))
  const keySchema = memoizeSchema((schema) => ({
    type: 'STRUCT',
    fields: names.map((name, i) => ({
      name,
      schema: paths[i].reduce((outer, step) => stepSchema(outer, step, name), schema)
    }))
  }))
  return (record) => {
    const { valueSchema: schema } = record
    const fields: ConnectObject = requireFields({ schema, value: record.value }, 'copying fields from value to key')
    const entries = names.map((name, i): MarkedEntry => {
      const last = paths[i][paths[i].length - 1]
      const parent = findParent({ schema, fields }, paths[i], name)
      if (parent.schema === null) return markedField(parent.fields ?? {}, last, name)
      const fieldSchema = stepSchema(parent.schema, last, name)
      if (parent.fields !== null) return [name, valueOrDefault(fieldSchema, ownField(parent.fields, last), defaulted)]
      if (!fieldSchema.optional)
        throw new DataError(`Invalid value: null used for required field: "${name}", schema type: ${fieldSchema.type}`)
      return [name, null]
    })
    return { ...record, keySchema: schema && keySchema(schema), key: markedObject(entries) }
  }
}

function stepSchema(outer: Schema, step: string, name: string): Schema {
  const field = findField(outer, step)
  if (field === undefined) throw new DataError(`Field does not exist: ${name}`)
  return field.schema
}

interface Parent {
  readonly schema: Schema | null
  readonly fields: ConnectObject | null
}

/**
 * Finds the struct or map that contains the last field of a path. A null struct along the path is replaced by its
 * schema's default.
 */
function findParent(root: Parent, path: readonly string[], name: string): Parent {
  return path.slice(0, -1).reduce((outer, step): Parent => {
    const schema = outer.schema && stepSchema(outer.schema, step, name)
    if (outer.fields === null) return { schema, fields: null }
    const value = ownField(outer.fields, step) ?? schema?.default ?? null
    return { schema, fields: value === null ? null : requireFields({ schema, value }, 'nested field access') }
  }, root)
}
