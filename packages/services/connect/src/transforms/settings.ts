// The settings of Apache Kafka's transforms and predicates, by class name.

import { type Setting, setting } from '@odradek/config/define'
import { definePluginSettings, requiredItems, requiredText } from '../settings.ts'

export const TIMESTAMP_TARGETS = ['string', 'unix', 'Date', 'Time', 'Timestamp'] as const
const PRECISIONS = ['seconds', 'milliseconds', 'microseconds', 'nanoseconds'] as const

const verbatim = <T>(text: Setting<T>): Setting<T> => ({ ...text, isVerbatim: true })
const recordField = (name: string) => ({ ...setting.string(), doc: `The field for the record's ${name}.` })
const formerName = (name: string): Setting<readonly string[]> => ({
  ...setting.listOrEmpty(),
  doc: `The former name of ${name}.`
})
const topicPattern = { ...requiredText, doc: 'A pattern for the whole name of the topic.' }
const syntax = {
  'field.syntax.version': {
    ...setting.oneOf(['V1', 'V2'], 'V1'),
    doc: 'With V2, dots in a field name refer to nested fields.'
  }
}
const defaults = {
  'replace.null.with.default': {
    ...setting.boolean(true),
    doc: "Whether a null field is replaced with its schema's default value."
  }
}

export const transformSettings = {
  Cast: definePluginSettings({
    spec: { ...requiredItems, doc: 'The type for the entire key or value, or a list of FIELD:TYPE.' },
    ...defaults
  }),
  DropHeaders: definePluginSettings({ headers: { ...requiredItems, doc: 'The headers to remove.' } }),
  ExtractField: definePluginSettings({
    field: { ...requiredText, doc: 'The field to extract, which replaces the entire key or value.' },
    ...syntax,
    ...defaults
  }),
  Flatten: definePluginSettings({
    delimiter: { ...verbatim(setting.string('.')), doc: 'The separator between the names of nested fields.' }
  }),
  HeaderFrom: definePluginSettings({
    fields: { ...requiredItems, doc: 'The fields that become headers.' },
    headers: { ...requiredItems, doc: 'The name of the header for each field.' },
    operation: {
      ...setting.required(setting.caseSensitive(setting.oneOf(['move', 'copy']))),
      doc: 'Whether the fields are removed (move) or kept (copy).'
    },
    ...defaults
  }),
  HoistField: definePluginSettings({
    field: { ...requiredText, doc: 'The name of the field in which to wrap the key or value.' }
  }),
  InsertField: definePluginSettings({
    'topic.field': recordField('topic'),
    'partition.field': recordField('partition'),
    'offset.field': recordField('offset'),
    'timestamp.field': recordField('timestamp'),
    'static.field': { ...setting.string(), doc: 'The field for static.value.' },
    'static.value': { ...verbatim(setting.string()), doc: 'The text in static.field.' },
    ...defaults
  }),
  InsertHeader: definePluginSettings({
    header: { ...requiredText, doc: 'The name of the new header.' },
    'value.literal': { ...requiredText, doc: 'The value of the new header.' }
  }),
  MaskField: definePluginSettings({
    fields: { ...requiredItems, doc: 'The fields to mask.' },
    replacement: {
      ...verbatim(setting.string()),
      doc: "The replacement value. Defaults to the empty value of each field's type."
    },
    ...defaults
  }),
  RegexRouter: definePluginSettings({
    regex: topicPattern,
    replacement: { ...requiredText, doc: 'The new name, with $1 for a group.' }
  }),
  ReplaceField: definePluginSettings({
    exclude: { ...setting.list(), doc: 'The fields to remove.' },
    include: { ...setting.list(), doc: 'The only fields to keep.' },
    blacklist: formerName('exclude'),
    whitelist: formerName('include'),
    renames: { ...setting.list(), doc: 'The fields to rename, as a list of OLD:NEW.' },
    ...defaults
  }),
  SetSchemaMetadata: definePluginSettings({
    'schema.name': { ...verbatim(setting.string()), doc: 'The new name of the schema.' },
    'schema.version': {
      ...setting.int(undefined, { min: Number.NEGATIVE_INFINITY }),
      expected: 'a number of type INT',
      doc: 'The new version of the schema.'
    },
    ...defaults
  }),
  TimestampConverter: definePluginSettings({
    'target.type': {
      ...setting.required(setting.caseSensitive(setting.oneOf(TIMESTAMP_TARGETS))),
      hides: ['values'],
      doc: 'string, unix, Date, Time or Timestamp.'
    },
    field: {
      ...setting.string(''),
      doc: 'The field that contains the timestamp. Defaults to the entire key or value.'
    },
    format: {
      ...verbatim(setting.string('')),
      doc: 'The format of string timestamps, as a Java SimpleDateFormat pattern.'
    },
    'unix.precision': {
      ...setting.caseSensitive(setting.oneOf(PRECISIONS, 'milliseconds')),
      hides: ['values'],
      doc: 'The unit of Unix timestamps.'
    },
    ...defaults
  }),
  TimestampRouter: definePluginSettings({
    'topic.format': { ...verbatim(setting.string(`\${topic}-\${timestamp}`)), doc: 'The new name of the topic.' },
    'timestamp.format': {
      ...verbatim(setting.string('yyyyMMdd')),
      doc: 'The format of the timestamp in the topic name, as a Java SimpleDateFormat pattern.'
    }
  }),
  ValueToKey: definePluginSettings({
    fields: { ...requiredItems, doc: 'The fields of the value that become the key.' },
    ...defaults,
    ...syntax
  }),
  HasHeaderKey: definePluginSettings({ name: { ...requiredText, doc: 'The name of the header.' } }),
  TopicNameMatches: definePluginSettings({ pattern: topicPattern })
}
