// Confluent's transforms, as its documentation describes them.

import { DataError } from '../data/schema.ts'
import { type ConnectValue, describeKind, isObject } from '../data/value.ts'
import type { ConnectRecord } from '../record.ts'
import { ConfigError, caseless, flag, required, type Settings } from '../settings.ts'
import { type CreateTransform, ownField, type Part, recordContent, type Transform, withContent } from './transform.ts'

const PATH_STEP = /\.([\w-]+)|\[(?:'([^']*)'|"([^"]*)")\]/g

function extractTopic(settings: Settings, part: Part | 'header'): Transform {
  const field = part === 'header' ? required(settings, 'field') : (settings.field?.trim() ?? '')
  const formats = part === 'header' ? ['PLAIN'] : ['PLAIN', 'JSON_PATH']
  const isPath = settings['field.format']?.trim() && caseless(settings, 'field.format', formats, 'PLAIN') !== 'PLAIN'
  const steps = field === '' ? [] : isPath ? parseJsonPath(field) : [field]
  const isSkipping = flag(settings, 'skip.missing.or.null', false)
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
    throw new ConfigError(`Invalid value ${text} for configuration field: Expected a path of names, such as $.a.b`)
  return [...text.matchAll(PATH_STEP)].map(([, bare, single, double]) => bare ?? single ?? double)
}

function drop(settings: Settings, part: Part): Transform {
  const behavior = caseless(settings, 'schema.behavior', ['nullify', 'retain', 'validate', 'force_optional'], 'nullify')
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
  const isFailing = caseless(settings, 'behavior', ['ignore', 'warn', 'fail'], 'warn') === 'fail'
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
