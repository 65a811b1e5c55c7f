// The S3 sink for Aiven's connector class: its settings, its object names, and its formats, which write selected fields
// of each record.

import { promisify } from 'node:util'
import { gzip, zstdCompress } from 'node:zlib'
import type { ConnectValue, Schema, Settings, SinkRecord } from '@odradek/connect'
import { DataError, definePluginSettings, JsonConverter, localTime, oneOf, setting } from '@odradek/connect'
import { compress } from '@odradek/protocol'
import type { Clock } from '@odradek/world'
import { type Encoder, type Format, rowOfBytes } from '../formats/format.ts'
import { type Definitions, refuse, type SinkClass } from '../sink-class.ts'
import { checkProviderClass } from './credentials.ts'
import { type Layout, RELATIVE_FOLDER } from './partitioner.ts'
import { checkStore, definitions } from './settings.ts'

const FIELDS = ['key', 'value', 'offset', 'timestamp', 'headers'] as const
type FieldName = (typeof FIELDS)[number]
const COMPRESSIONS = {
  none: { extension: '', apply: (bytes: Buffer) => bytes },
  gzip: { extension: '.gz', apply: promisify(gzip) },
  snappy: { extension: '.snappy', apply: (bytes: Buffer) => compress('snappy', bytes) },
  zstd: { extension: '.zst', apply: promisify(zstdCompress) }
}
/** The character range of each unit in an ISO 8601 timestamp. */
const TIME_UNITS = { yyyy: [0, 4], YYYY: [0, 4], MM: [5, 7], dd: [8, 10], HH: [11, 13] }
/** Placeholders for a file's first offset until it is known. No topic name can contain these characters. */
const OFFSET = '\0'
const PADDED_OFFSET = '\x01'

/** The setting names of earlier versions of Aiven's connector. */
const OLD_NAMES: Settings = {
  'aws.access.key.id': 'aws_access_key_id',
  'aws.secret.access.key': 'aws_secret_access_key',
  'aws.s3.bucket.name': 'aws_s3_bucket',
  'aws.s3.endpoint': 'aws_s3_endpoint',
  'aws.s3.region': 'aws_s3_region',
  'aws.s3.prefix': 'aws_s3_prefix',
  'format.output.fields': 'output_fields',
  'file.compression.type': 'output_compression',
  'file.name.timestamp.timezone': 'timestamp.timezone',
  'file.name.timestamp.source': 'timestamp.source'
}

/** Maps each setting in settings.ts to Aiven's name for it. */
const TRANSLATED: Settings = {
  's3.bucket.name': 'aws.s3.bucket.name',
  's3.region': 'aws.s3.region',
  'store.url': 'aws.s3.endpoint',
  's3.ssea.name': 'aws.s3.sse.algorithm',
  'aws.access.key.id': 'aws.access.key.id',
  'aws.secret.access.key': 'aws.secret.access.key',
  's3.credentials.provider.sts.role.arn': 'aws.sts.role.arn',
  's3.credentials.provider.sts.role.session.name': 'aws.sts.role.session.name',
  's3.credentials.provider.sts.role.external.id': 'aws.sts.role.external.id',
  's3.buffer.bytes': 's3.buffer.bytes',
  'retry.backoff.ms': 'kafka.retry.backoff.ms',
  'errors.retry.timeout': 'errors.retry.timeout'
}

const aivenSettings = definePluginSettings({
  'aws.credentials.provider': { ...setting.string(), doc: 'A provider class from the AWS credential provider chain.' },
  'aws.sts.config.endpoint': { ...setting.string(), doc: 'The URL of the AWS STS endpoint.' },
  'aws.s3.prefix': {
    ...setting.string(),
    doc: 'The prefix of object names, before TOPIC-PARTITION-OFFSET. An alternative to file.name.template.'
  },
  'file.name.template': {
    ...setting.string(),
    doc: 'The name of an object, with {{topic}}, {{partition}} and {{start_offset}}.'
  },
  'file.name.timestamp.timezone': { ...setting.string(), doc: 'The zone of {{timestamp:unit=HH}}; default: UTC.' },
  'file.name.timestamp.source': {
    ...setting.oneOf(['wallclock', 'event']),
    doc: 'The source of the timestamp in object names; default: wallclock.'
  },
  'file.compression.type': {
    ...setting.hidingDefault(setting.oneOf(['none', 'gzip', 'snappy', 'zstd'], 'gzip')),
    doc: 'The compression of objects; default: gzip.'
  },
  'file.max.records': { ...setting.int(0), doc: 'Maximum number of records in an object; 0 for no limit.' },
  'format.output.type': { ...setting.oneOf(['csv', 'json', 'jsonl'], 'csv'), doc: 'The format of objects.' },
  'format.output.fields': {
    ...setting.hidingDefault(setting.list(['value'])),
    doc: `Some of ${FIELDS.join(', ')}; default: value.`
  },
  'format.output.fields.value.encoding': {
    ...setting.oneOf(['base64', 'none'], 'base64'),
    doc: 'The encoding of values in CSV output.'
  },
  'format.output.envelope': {
    ...setting.boolean(true),
    doc: 'With false, JSON output contains the single output field without an envelope.'
  }
})

const current: Definitions = {
  ...Object.fromEntries(
    Object.entries(TRANSLATED)
      .filter(([name]) => name in definitions)
      .map(([name, own]) => [own, { type: definitions[name].type ?? 'STRING', doc: definitions[name].doc ?? '' }])
  ),
  ...aivenSettings.descriptions
}

export const aivenClass: SinkClass = {
  name: 'io.aiven.kafka.connect.s3.AivenKafkaConnectS3SinkConnector',
  aliases: ['AivenKafkaConnectS3SinkConnector'],
  served: { ...current, ...Object.fromEntries(Object.entries(OLD_NAMES).map(([name, old]) => [old, current[name]])) },
  withoutEffect: [
    'aws.s3.part.size.bytes',
    'aws.s3.backoff.delay.ms',
    'aws.s3.backoff.max.delay.ms',
    'aws.s3.backoff.max.retries',
    'aws.s3.fetch.page.size',
    'aws.s3.fetch.buffer.size',
    'aws.sts.role.session.duration',
    'avro.codec'
  ],
  unsupported: {},
  families: /^(aws|file|format|output)[._]/
}

/** Translates old setting names to current ones, and adds the settings.ts equivalents for the store and the limits. */
export function translateAiven(given: Settings): Settings {
  const renamed = (names: Settings, from: Settings): Settings =>
    Object.fromEntries(Object.entries(names).flatMap(([name, other]) => (other in from ? [[name, from[other]]] : [])))
  const defaults = {
    'aws.s3.region': 'us-east-1',
    'file.name.timestamp.timezone': 'UTC'
  }
  const known = Object.entries(given).filter(([name]) => name in current || name.startsWith('errors.'))
  const own: Settings = { ...defaults, ...renamed(OLD_NAMES, given), ...Object.fromEntries(known) }
  if (own['aws.s3.bucket.name'] === undefined) refuse('aws.s3.bucket.name', 'specify the bucket')
  checkProviderClass(own, 'aws.credentials.provider')
  if (!/^(https:\/\/)?sts(\.[\w-]+)?\.amazonaws\.com\/?$/.test(own['aws.sts.config.endpoint'] ?? 'sts.amazonaws.com'))
    refuse('aws.sts.config.endpoint', 'set another service with AWS_ENDPOINT_URL_STS in the environment of the worker')
  const recordsMax = aivenSettings.get(own, 'file.max.records') || Number.MAX_SAFE_INTEGER
  const settings = { ...own, ...renamed(TRANSLATED, own), 'flush.size': String(recordsMax) }
  checkStore(settings, TRANSLATED)
  return settings
}

export function templateLayout(settings: Settings, clock: Clock, extension: string): Layout {
  const prefix = settings['aws.s3.prefix']
  const setting = prefix === undefined ? 'file.name.template' : 'aws.s3.prefix'
  const template =
    prefix === undefined
      ? (settings[setting] ?? `{{topic}}-{{partition}}-{{start_offset}}${extension}`)
      : `${prefix}{{topic}}-{{partition}}-{{start_offset:padding=true}}${extension}`
  if (RELATIVE_FOLDER.test(template)) refuse(setting, 'it cannot contain the folder "." or ".."')
  const toLocal = localTime(settings, 'file.name.timestamp.timezone')
  const used = new Set<string>()
  const parts = template.split(/\{\{(.*?)\}\}/).map((text, at): Part => {
    if (at % 2 === 0) return () => text
    const [variable, parameter = ''] = text.replace(/\s/g, '').split(':')
    used.add(variable)
    return toPart(variable, parameter, toLocal) ?? refuse(setting, `{{${text}}} is not supported`)
  })
  if (!['topic', 'partition', 'start_offset'].every((variable) => used.has(variable)))
    refuse(setting, 'a name needs {{topic}}, {{partition}} and {{start_offset}}')
  const isEventTime = settings['file.name.timestamp.source'] === 'event' && !used.has('utc_date')
  return {
    usesClock: !isEventTime && (used.has('timestamp') || used.has('utc_date')),
    recordTime: ({ timestamp }) => (isEventTime ? Math.max(timestamp ?? 0, 0) : clock.now()),
    encodePartition: (record, timeMs) => parts.map((part) => part(record, timeMs)).join(''),
    objectKey: (folder, _, offset) =>
      folder.replaceAll(OFFSET, String(offset)).replaceAll(PADDED_OFFSET, String(offset).padStart(20, '0'))
  }
}

type Part = (record: SinkRecord, timeMs: number) => string

function toPart(variable: string, parameter: string, toLocal: (timeMs: number) => number): Part | undefined {
  const isPadded = parameter === 'padding=true'
  if (variable === 'timestamp') {
    const range = Object.entries(TIME_UNITS).find(([unit]) => parameter === `unit=${unit}`)?.[1]
    return range && ((_, timeMs) => new Date(toLocal(timeMs)).toISOString().slice(range[0], range[1]))
  }
  if (!isPadded && parameter !== '' && parameter !== 'padding=false') return undefined
  if (variable === 'topic') return ({ topic }) => topic
  if (variable === 'partition') return ({ partition }) => String(partition).padStart(isPadded ? 10 : 0, '0')
  if (variable === 'start_offset') return () => (isPadded ? PADDED_OFFSET : OFFSET)
  return variable === 'utc_date' ? (_, timeMs) => new Date(timeMs).toISOString().slice(0, 10) : undefined
}

export function fieldsFormat(settings: Settings): Format {
  const fields = aivenSettings
    .get(settings, 'format.output.fields')
    .map((field) => oneOf({ 'format.output.fields': field.toLowerCase() }, 'format.output.fields', FIELDS))
  const type = aivenSettings.get(settings, 'format.output.type')
  const hasEnvelope = type === 'csv' || aivenSettings.get(settings, 'format.output.envelope')
  if (fields.length === 0 || (!hasEnvelope && fields.length > 1))
    refuse('format.output.fields', 'specify at least one field, and only one with format.output.envelope=false')
  const { extension, apply } = COMPRESSIONS[aivenSettings.get(settings, 'file.compression.type')]
  const valueEncoding =
    aivenSettings.get(settings, 'format.output.fields.value.encoding') === 'none' ? 'latin1' : 'base64'
  const toLine = (record: SinkRecord): Buffer => {
    if (type === 'csv') return Buffer.from(fields.map((field) => toCsv(field, record, valueEncoding)).join(), 'latin1')
    if (!hasEnvelope) return Buffer.from(toJson(fields[0], record))
    return Buffer.from(`{${fields.map((field) => `"${field}":${toJson(field, record)}`).join()}}`)
  }
  const encoder: Encoder<string> = {
    row: (_value, _schema, record) => rowOfBytes(toLine(record)),
    file: (rows) => apply(Buffer.from(type === 'json' ? `[\n${rows.join(',\n')}\n]` : rows.join('\n'), 'latin1'))
  }
  return { extension, storesNulls: true, encoderFor: () => encoder }
}

const converter = new JsonConverter({ 'schemas.enable': 'false' }, { keepsValues: true })

function toJson(field: FieldName, record: SinkRecord): string {
  const json = (schema: Schema | null, value: ConnectValue): string => String(converter.fromConnect(schema, value))
  const { key, keySchema, value, valueSchema, offset, timestamp, headers } = record
  if (field === 'key') return json(keySchema, key)
  if (field === 'value') return json(valueSchema, value)
  if (field === 'offset') return String(offset)
  if (field === 'timestamp')
    return timestamp === null ? 'null' : `"${new Date(timestamp).toISOString().replace('.000Z', 'Z')}"`
  return `[${headers.map(({ name, schema, value }) => `{"key":${JSON.stringify(name)},"value":${json(schema, value)}}`).join()}]`
}

function toCsv(field: FieldName, record: SinkRecord, valueEncoding: 'latin1' | 'base64'): string {
  const bytes = (value: ConnectValue, setting: string): Buffer => {
    if (value === null || typeof value === 'string') return Buffer.from(value ?? '')
    if (value instanceof Uint8Array) return Buffer.from(value)
    throw new DataError(`csv needs bytes or text: set ${setting} to the ByteArrayConverter`)
  }
  if (field === 'key') return bytes(record.key, 'key.converter').toString('base64')
  if (field === 'value') return bytes(record.value, 'value.converter').toString(valueEncoding)
  if (field !== 'headers') return String(record[field] ?? '')
  const base64 = (value: ConnectValue): string => bytes(value, 'header.converter').toString('base64')
  return record.headers.map(({ name, value }) => `${base64(name)}:${base64(value)};`).join('')
}
