// The settings of Debezium's transforms. Forms show only their names.

import { type Setting, setting } from '@odradek/config/define'
import { definePluginSettings, requiredItems, requiredText } from '../../settings.ts'
import { NAME_ADJUSTMENTS } from './names.ts'

const text = setting.string('')
const adjustment = setting.oneOf(NAME_ADJUSTMENTS, 'none')
const onUpdate = setting.oneOf(['warn', 'error', 'fatal'], 'warn')
/** An empty name means the default. */
const column = (byDefault: string): Setting<string> => ({
  ...setting.string(byDefault),
  parse: (name) => name || byDefault
})

export const newStateSettings = definePluginSettings({
  'delete.tombstone.handling.mode': setting.oneOf(
    ['tombstone', 'drop', 'rewrite', 'rewrite-with-tombstone', 'delete-to-tombstone'],
    'tombstone'
  ),
  'delete.handling.mode': setting.oneOf(['drop', 'rewrite', 'none'], 'drop'),
  'drop.tombstones': setting.boolean(true),
  'route.by.field': text,
  'add.fields': setting.list(),
  'add.fields.prefix': setting.string('__'),
  'add.headers': setting.list(),
  'add.headers.prefix': setting.string('__'),
  'drop.fields.header.name': setting.string(),
  'drop.fields.from.key': setting.boolean(false),
  'drop.fields.keep.schema.compatible': setting.boolean(true),
  'add.source.fields': text,
  'operation.header': text,
  'replace.null.with.default': setting.boolean(true)
})

export const routerSettings = definePluginSettings({
  'topic.regex': requiredText,
  'topic.replacement': requiredText,
  'key.enforce.uniqueness': setting.boolean(true),
  'key.field.name': setting.string('__dbz__physicalTableIdentifier'),
  'key.field.regex': text,
  'key.field.replacement': text,
  'schema.name.adjustment.mode': adjustment,
  'logical.table.cache.size': text,
  'logical.destination.cache.size': text
})

export const outboxSettings = definePluginSettings({
  'table.op.invalid.behavior': onUpdate,
  'debezium.op.invalid.behavior': onUpdate,
  'table.field.event.id': column('id'),
  'table.field.event.key': text,
  'table.field.event.type': text,
  'table.field.event.timestamp': text,
  'table.field.event.payload': column('payload'),
  'table.field.event.payload.id': column('aggregateid'),
  'table.field.event.schema.version': text,
  'table.fields.additional.placement': setting.list(),
  'table.field.additional.missing': setting.oneOf(['error', 'ignore'], 'error'),
  'table.fields.additional.error.on.missing': setting.boolean(true),
  'route.by.field': column('aggregatetype'),
  'route.topic.regex': setting.string('(?<routedByValue>.*)'),
  'route.topic.replacement': setting.string(`outbox.event.\${routedByValue}`),
  'route.tombstone.on.empty.payload': setting.boolean(false),
  'table.expand.json.payload': setting.boolean(false),
  'table.json.payload.null.behavior': setting.oneOf(['ignore', 'optional_bytes'], 'ignore'),
  'table.json.payload.empty.array.behavior': setting.oneOf(['ignore', 'optional_string'], 'ignore'),
  'field.name.adjustment.mode': adjustment,
  'tracing.span.context.field': text,
  'tracing.operation.name': text,
  'tracing.with.context.field.only': text
})

export const scriptSettings = definePluginSettings({
  language: setting.required(setting.caseSensitive(setting.oneOf(['jsr223.groovy']))),
  'topic.regex': text,
  'null.handling.mode': setting.oneOf(['keep', 'drop', 'evaluate'], 'keep')
})

export const changedStateSettings = definePluginSettings({ 'header.changed.name': text, 'header.unchanged.name': text })

export const headerSettings = definePluginSettings({
  headers: requiredItems,
  fields: requiredItems,
  operation: setting.required(setting.oneOf(['move', 'copy']))
})

export const timezoneSettings = definePluginSettings({
  'converted.timezone': requiredText,
  'include.list': setting.list(),
  'exclude.list': setting.list()
})

export const partitionSettings = definePluginSettings({
  'partition.payload.fields': requiredItems,
  'partition.topic.num': setting.required(setting.int(undefined, { min: 1 })),
  'partition.hash.function': setting.oneOf(['java'], 'java')
})
