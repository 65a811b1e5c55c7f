// ExtractChangedRecordState lists the changed fields in headers. HeaderToValue moves or copies headers into the value.

import { isDeepStrictEqual } from 'node:util'
import { isChangeEvent } from '../../data/change-event.ts'
import { markedEntries, markedObject } from '../../data/floats.ts'
import { findField, type Schema } from '../../data/schema.ts'
import { isObject } from '../../data/value.ts'
import { ConfigError, type Settings } from '../../settings.ts'
import { ownField, recordContent, requireFields, type Transform } from '../transform.ts'
import { changedStateSettings, headerSettings } from './settings.ts'

export function extractChangedRecordState(settings: Settings): Transform {
  const headers = (['changed', 'unchanged'] as const).flatMap((kind) => {
    const name = changedStateSettings.get(settings, `header.${kind}.name`)
    const schema: Schema = { type: 'ARRAY', values: { type: 'STRING', optional: true }, optional: true, name }
    return name ? { name, schema, isEqual: kind === 'unchanged' } : []
  })
  return (record) => {
    const { value, valueSchema } = record
    if (!isChangeEvent(value)) return record
    const { before, after } = value
    const fields = (isEqual: boolean): string[] => {
      if (!isObject(before) || !isObject(after)) return []
      const names = (valueSchema && findField(valueSchema, 'after'))?.schema.fields?.map(({ name }) => name)
      return (names ?? Object.keys(after)).filter(
        (name) => isDeepStrictEqual(ownField(before, name), ownField(after, name)) === isEqual
      )
    }
    const added = headers.map(({ name, schema, isEqual }) => ({ name, schema, value: fields(isEqual) }))
    return { ...record, headers: [...record.headers, ...added] }
  }
}

export function headerToValue(settings: Settings): Transform {
  const { headers, fields, operation } = headerSettings.read(settings)
  const isMoving = operation === 'move'
  if (fields.length !== headers.length || fields.some((name) => name.includes('.')))
    throw ConfigError.forSetting({
      setting: 'fields',
      value: fields.join(),
      problem: 'Expected a name without dots for each header'
    })
  return (record) => {
    const found = record.headers.filter(({ name }) => headers.includes(name))
    if (record.value === null || found.length === 0) return record
    const added = new Map(found.map((header) => [fields[headers.indexOf(header.name)], header]))
    const { valueSchema } = record
    const schemas = [...added].map(([name, { schema }]) => ({
      name,
      schema: schema ?? ({ type: 'STRING', optional: true } as const)
    }))
    const kept = valueSchema?.fields?.filter(({ name }) => !added.has(name)) ?? []
    return {
      ...record,
      headers: isMoving ? record.headers.filter((header) => !found.includes(header)) : record.headers,
      valueSchema: valueSchema && { ...valueSchema, optional: false, fields: [...kept, ...schemas] },
      value: markedObject([
        ...markedEntries(requireFields(recordContent(record, 'value'), 'insertion of headers')),
        ...[...added].map(([name, { value }]) => [name, value] as const)
      ])
    }
  }
}
