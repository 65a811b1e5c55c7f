// Confluent's transforms, as its documentation describes them.

import { setting } from '@odradek/config/define'
import { DataError } from '../data/schema.ts'
import { type ConnectValue, describeKind, isObject } from '../data/value.ts'
import type { ConnectRecord } from '../record.ts'
import { ConfigError, definePluginSettings, type Settings } from '../settings.ts'
import { type CreateTransform, ownField, type Part, recordContent, type Transform, withContent } from './transform.ts'

const PATH_STEP = /\.([\w-]+)|\[(?:'([^']*)'|"([^"]*)")\]/g

const topicSettings = definePluginSettings({
  field: {
    ...setting.string(''),
    doc: 'The field or header that contains the topic name. Defaults to the entire key or value.'
  },
  'field.format': {
    ...setting.oneOf(['PLAIN', 'JSON_PATH', ''], 'PLAIN'),
    doc: 'With JSON_PATH, field is a path such as $.a.b.'
  },
  'skip.missing.or.null': {
    ...setting.boolean(false),
    doc: 'Whether a record without the field or header keeps its topic.'
  }
})
const dropSettings = definePluginSettings({
  'schema.behavior': {
    ...setting.oneOf(['nullify', 'retain', 'validate', 'force_optional'], 'nullify'),
    doc: 'How the schema is handled.'
  }
})
const tombstoneSettings = definePluginSettings({
  behavior: {
    ...setting.oneOf(['ignore', 'warn', 'fail'], 'warn'),
    doc: 'ignore and warn drop a record without a value, and fail refuses it.'
  }
})

export const confluentDescriptions = {
  Drop: dropSettings.descriptions,
  ExtractTopic: topicSettings.descriptions,
  TombstoneHandler: tombstoneSettings.descriptions
}

function extractTopic(settings: Settings, part: Part | 'header'): Transform {
  const { field, 'field.format': format, 'skip.missing.or.null': isSkipping } = topicSettings.read(settings)
  if (part === 'header' && (field === '' || format === 'JSON_PATH'))
    throw ConfigError.forSetting({ setting: 'field', value: field, problem: 'Expected the name of a header' })
  const steps = field === '' ? [] : format === 'JSON_PATH' ? parseJsonPath(field) : [field]
  const read = (record: ConnectRecord): ConnectValue =>
    part === 'header'
      ? (record.headers.findLast(({ name }) => name === field)?.value ?? null)
      : steps.reduce(nestedField, recordContent(record, part).value)
  return (record) => {
    const topic = read(record)
    if (topic === null && isSkipping) return record
    if (typeof topic === 'object')
      throw new DataError(`The ${part} has ${describeKind(topic)} for the topic${field && ` in ${field}`}`)
    return { ...record, topic: String(topic) }
  }
}

function nestedField(value: ConnectValue, name: string): ConnectValue {
  if (value === null) return null
  if (!isObject(value)) throw new DataError(`The field ${name} cannot be read from ${describeKind(value)}`)
  return ownField(value, name)
}

function parseJsonPath(text: string): string[] {
  if (text.replace(PATH_STEP, '') !== '$')
    throw ConfigError.forSetting({ setting: 'field', value: text, problem: 'Expected a path of names, such as $.a.b' })
  return [...text.matchAll(PATH_STEP)].map(([, bare, single, double]) => bare ?? single ?? double)
}

function drop(settings: Settings, part: Part): Transform {
  const behavior = dropSettings.get(settings, 'schema.behavior')
  return (record) => {
    const { schema } = recordContent(record, part)
    if (schema === null || behavior === 'nullify') return withContent(record, part, { schema: null, value: null })
    if (schema.optional || behavior === 'retain') return withContent(record, part, { schema, value: null })
    if (behavior === 'validate')
      throw new DataError(`The ${part} cannot be dropped, because its schema is not optional`)
    return withContent(record, part, { schema: { ...schema, optional: true }, value: null })
  }
}

function tombstoneHandler(settings: Settings): Transform {
  const isFailing = tombstoneSettings.get(settings, 'behavior') === 'fail'
  return (record) => {
    if (record.value !== null) return record
    if (isFailing) throw new DataError(`A record of ${record.topic} is a tombstone`)
    return null
  }
}

const classes: Readonly<Record<string, CreateTransform>> = {
  Drop$Key: (settings) => drop(settings, 'key'),
  Drop$Value: (settings) => drop(settings, 'value'),
  ExtractTopic$Header: (settings) => extractTopic(settings, 'header'),
  ExtractTopic$Key: (settings) => extractTopic(settings, 'key'),
  ExtractTopic$Value: (settings) => extractTopic(settings, 'value'),
  TombstoneHandler: tombstoneHandler
}

export const confluentTransforms = Object.entries(classes).map(([name, create]): [string, CreateTransform] => [
  `io.confluent.connect.transforms.${name}`,
  create
])
