// HeaderFrom, InsertHeader, DropHeaders.

import { markAt, markedEntries, markedObject } from '../data/floats.ts'
import { DataError, findField } from '../data/schema.ts'
import { parseText } from '../data/text.ts'
import type { ConnectHeader } from '../record.ts'
import { ConfigError } from '../settings.ts'
import { transformSettings } from './settings.ts'
import type { TransformFactory } from './transform.ts'
import {
  chooseDefaulted,
  memoizeSchema,
  ownField,
  recordContent,
  requireFields,
  valueOrDefault,
  withContent
} from './transform.ts'

export const headerFrom: TransformFactory = (settings, part, context) => {
  const names = transformSettings.HeaderFrom.get(settings, 'fields')
  const headers = transformSettings.HeaderFrom.get(settings, 'headers')
  if (names.length !== headers.length)
    throw new ConfigError("'fields' config must have the same number of elements as 'headers' config.")
  const operation = transformSettings.HeaderFrom.get(settings, 'operation')
  const defaulted = chooseDefaulted(context, transformSettings.HeaderFrom.get(settings, 'replace.null.with.default'))
  const isMoved = (name: string): boolean => operation === 'move' && names.includes(name)
  const without = memoizeSchema((schema) => ({
    ...schema,
    fields: (schema.fields ?? []).filter(({ name }) => !isMoved(name))
  }))
  return (record) => {
    const content = recordContent(record, part)
    const { schema } = content
    if (schema !== null && content.value === null) return record
    const fields = requireFields(content, `header ${operation}`)
    const added = names.map((name, i): ConnectHeader => {
      const field = schema === null ? undefined : findField(schema, name)
      if (schema !== null && field === undefined) throw new DataError(`Field does not exist: ${name}`)
      const value = ownField(fields, name)
      return {
        name: headers[i],
        schema: field?.schema ?? markAt(fields, name, value),
        value: field === undefined ? value : valueOrDefault(field.schema, value, defaulted)
      }
    })
    const value = markedObject(markedEntries(fields).filter(([name]) => !isMoved(name)))
    return {
      ...withContent(record, part, { schema: schema && without(schema), value }),
      headers: [...record.headers, ...added]
    }
  }
}

export const insertHeader: TransformFactory = (settings) => {
  const name = transformSettings.InsertHeader.get(settings, 'header')
  const header: ConnectHeader = { name, ...parseText(transformSettings.InsertHeader.get(settings, 'value.literal')) }
  return (record) => ({ ...record, headers: [...record.headers, header] })
}

export const dropHeaders: TransformFactory = (settings) => {
  const names = new Set(transformSettings.DropHeaders.get(settings, 'headers'))
  return (record) => ({ ...record, headers: record.headers.filter(({ name }) => !names.has(name)) })
}
