// ByLogicalTableRouter: merges the topics of several tables, and keeps their keys distinct.

import { isChangeEvent } from '../../data/change-event.ts'
import type { Schema } from '../../data/schema.ts'
import type { Settings } from '../../settings.ts'
import { recordContent, requireFields, type Transform } from '../transform.ts'
import { adjustName } from './names.ts'
import { renamer } from './renamer.ts'
import { routerSettings } from './settings.ts'

export function logicalTableRouter(settings: Settings): Transform {
  const route = renamer(settings, { regex: 'topic.regex', replacement: 'topic.replacement' })
  const identify = routerSettings.get(settings, 'key.field.regex')
    ? renamer(settings, { regex: 'key.field.regex', replacement: 'key.field.replacement' })
    : undefined
  const keyField = routerSettings.get(settings, 'key.field.name')
  const isUnique = routerSettings.get(settings, 'key.enforce.uniqueness')
  const adjustment = routerSettings.get(settings, 'schema.name.adjustment.mode')
  const named = (schema: Schema, name: string): Schema => ({ ...schema, name: adjustName(name, adjustment, 'schema') })
  const keySchema = memoizeSchemaByTopic((schema, topic) => {
    const added = isUnique ? [{ name: keyField, schema: { type: 'STRING' } as const }] : []
    return { ...named(schema, `${topic}.Key`), fields: [...(schema.fields ?? []), ...added] }
  })
  const envelopeSchema = memoizeSchemaByTopic((schema, topic) => ({
    ...named(schema, `${topic}.Envelope`),
    fields: schema.fields?.map((field) =>
      field.name === 'before' || field.name === 'after'
        ? { ...field, schema: named(field.schema, `${topic}.Value`) }
        : field
    )
  }))
  return (record) => {
    const topic = route(record.topic)
    if (!topic) return record
    const { key, value, valueSchema } = record
    const routed = {
      ...record,
      topic,
      valueSchema: valueSchema && isChangeEvent(value) ? envelopeSchema(valueSchema, topic) : valueSchema
    }
    if (key === null) return routed
    const fields = requireFields(recordContent(record, 'key'), 'routing by logical table')
    return {
      ...routed,
      keySchema: record.keySchema && keySchema(record.keySchema, topic),
      key: isUnique ? { ...fields, [keyField]: identify?.(record.topic) ?? record.topic } : key
    }
  }
}

/**
 * Memoizes the result, because converters cache schemas by identity. Only the last topic is kept, since a schema rarely
 * has several.
 */
function memoizeSchemaByTopic(make: (schema: Schema, topic: string) => Schema): typeof make {
  const known = new WeakMap<Schema, { topic: string; made: Schema }>()
  return (schema, topic) => {
    const last = known.get(schema)
    if (last?.topic === topic) return last.made
    const made = make(schema, topic)
    known.set(schema, { topic, made })
    return made
  }
}
