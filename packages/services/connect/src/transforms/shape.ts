// Flatten and SetSchemaMetadata.

import { type MarkedEntry, markedEntries, markedObject, withoutMark } from '../data/floats.ts'
import { recursionError } from '../data/recursion.ts'
import type { Field, Schema } from '../data/schema.ts'
import { DataError } from '../data/schema.ts'
import type { ConnectObject, ConnectValue } from '../data/value.ts'
import { isObject, objectFromEntries } from '../data/value.ts'
import { ConfigError } from '../settings.ts'
import { transformSettings } from './settings.ts'
import type { TransformFactory } from './transform.ts'
import {
  chooseDefaulted,
  memoizeSchema,
  onPart,
  recordContent,
  requireFields,
  valueOrDefault,
  withContent
} from './transform.ts'

export const flatten: TransformFactory = (settings, part, context) => {
  const delimiter = transformSettings.Flatten.get(settings, 'delimiter')
  const defaulted = chooseDefaulted(context)
  const flattenFields = (schema: Schema, prefix: string, isOptional: boolean, outer: readonly Field[] = []): Field[] =>
    (schema.fields ?? []).flatMap((field): Field[] => {
      if (outer.includes(field)) throw recursionError('Flatten')
      const name = prefix + field.name
      const optional = isOptional || field.schema.optional === true
      if (field.schema.type === 'STRUCT')
        return flattenFields(field.schema, name + delimiter, optional, [...outer, field])
      return [{ name, schema: optional ? { ...field.schema, optional } : field.schema }]
    })
  const flattenSchema = memoizeSchema((schema) => ({
    ...schema,
    fields: flattenFields(schema, '', schema.optional === true)
  }))
  const flattenStruct = (schema: Schema, value: ConnectObject | null, prefix: string): [string, ConnectValue][] =>
    (schema.fields ?? []).flatMap((field): [string, ConnectValue][] => {
      // The fields of a null struct are all optional in the flat schema.
      const isKeptNull = value === null && defaulted !== 'all'
      const item = isKeptNull ? null : valueOrDefault(field.schema, value?.[field.name], defaulted)
      const name = prefix + field.name
      return field.schema.type === 'STRUCT'
        ? flattenStruct(field.schema, item as ConnectObject | null, name + delimiter)
        : [[name, item]]
    })
  const flattenMap = (value: ConnectObject, prefix: string): MarkedEntry[] =>
    markedEntries(value).flatMap(([key, item, mark]): MarkedEntry[] =>
      isObject(item) ? flattenMap(item, prefix + key + delimiter) : [[prefix + key, item, mark]]
    )
  return onPart(part, (content) => {
    const { schema } = content
    const fields = requireFields(content, 'flattening')
    return schema === null
      ? { schema, value: markedObject(flattenMap(fields, '')) }
      : { schema: flattenSchema(schema), value: objectFromEntries(flattenStruct(schema, fields, '')) }
  })
}

export const setSchemaMetadata: TransformFactory = (settings, part) => {
  const { 'schema.name': name, 'schema.version': version } = transformSettings.SetSchemaMetadata.read(settings)
  if (name === undefined && version === undefined) throw new ConfigError('Neither schema name nor version configured')
  const change = memoizeSchema((schema) => ({
    ...schema,
    ...(name === undefined ? {} : { name }),
    ...(version === undefined ? {} : { version })
  }))
  return (record) => {
    const { schema, value } = recordContent(record, part)
    if (schema === null && value === null) return record
    if (schema === null || withoutMark(schema) === null)
      throw new DataError('Schema required for [updating schema metadata]')
    if (schema.type !== 'STRUCT') throw new DataError('Cannot list fields on non-struct type')
    return withContent(record, part, { schema: change(schema), value })
  }
}
