// The settings of the sink, by the names of Confluent's JDBC sink. The names of Debezium's and Aiven's JDBC sinks are accepted too.

import { ConfigError, caseless, flag, list, localTime, type Settings, type SettingsOrigin } from '@odradek/connect'
import { type Address, SSL_MODES } from '../database.ts'
import {
  anyName,
  DefinedSettings,
  missingSetting,
  PLACEHOLDER,
  type Vocabulary,
  workerDefinitions
} from '../defined-settings.ts'
import { SINK_CLASSES } from './sink-dialect.ts'
import { placeholderTest } from './sink-placeholder.ts'
import type { Zone } from './sink-types.ts'

const SINK_SETTINGS = {
  // A URL may contain a password.
  'connection.url': {
    type: 'PASSWORD',
    required: true,
    importance: 'HIGH',
    doc: 'jdbc:postgresql://HOST:PORT/DATABASE, with or without jdbc:. Parameters: sslmode, sslrootcert, sslcert, sslkey, currentSchema.'
  },
  'connection.user': { importance: 'HIGH', doc: 'The role that writes.' },
  'connection.password': { type: 'PASSWORD', importance: 'HIGH', doc: 'The password of that role.' },
  'table.name.format': {
    default: `\${topic}`,
    doc: `TABLE or SCHEMA.TABLE, with \${topic}, \${source.schema} and \${source.table}. With the last two, tombstones delete nothing.`
  },
  'insert.mode': {
    default: 'insert',
    values: ['insert', 'upsert', 'update', 'multi'],
    doc: 'The statement for a record.'
  },
  'pk.mode': {
    default: 'none',
    values: ['none', 'kafka', 'record_key', 'record_value'],
    doc: 'The origin of the primary key. kafka is topic, partition and offset.'
  },
  'pk.fields': { type: 'LIST', doc: 'The fields of the primary key, or the column for a key without fields.' },
  'fields.whitelist': { type: 'LIST', doc: 'The fields of values that are written; by default all.' },
  'field.include.list': { type: 'LIST', doc: 'The same, as FIELD or TOPIC:FIELD.' },
  'field.exclude.list': { type: 'LIST', doc: 'The fields that are not written, as FIELD or TOPIC:FIELD.' },
  'table.name.normalize': { type: 'BOOLEAN', default: 'false', doc: 'Whether signs in names of tables become _.' },
  'topics.to.tables.mapping': { type: 'LIST', doc: 'Items TOPIC:TABLE, instead of table.name.format.' },
  'replace.null.with.default': {
    type: 'BOOLEAN',
    doc: "Whether null becomes the default of its schema. Default: true under Confluent's and Aiven's class."
  },
  'max.retries': { type: 'INT', doc: 'The number of repetitions of a batch; by default without a limit.' },
  'retry.backoff.ms': { type: 'INT', doc: 'The time between them; by default it grows.' },
  'delete.enabled': { type: 'BOOLEAN', default: 'false', doc: 'Whether tombstones and deletes remove rows.' },
  'truncate.enabled': { type: 'BOOLEAN', default: 'false', doc: 'Whether truncates empty the table.' },
  'auto.create': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether missing tables are created. Nested values become jsonb, and numbers without a schema numeric.'
  },
  'auto.evolve': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether missing columns are added. Types are never altered.'
  },
  'quote.sql.identifiers': {
    values: ['always', 'never'],
    doc: "With never, names are written in small letters; that is the default under Debezium's class."
  },
  'db.timezone': {
    default: 'UTC',
    doc: "The zone in which Connect's dates and times are written to columns without one. Under the class of Debezium only UTC."
  },
  'date.timezone': { default: 'DB_TIMEZONE', values: ['DB_TIMEZONE', 'UTC'], doc: 'The zone for dates.' },
  'batch.size': { type: 'INT', default: '500', doc: 'Maximum number of rows in a statement.' },
  'unavailable.value.placeholder': PLACEHOLDER
} as const

const VOCABULARY: Vocabulary = {
  synonyms: {
    'connection.username': 'connection.user',
    'collection.name.format': 'table.name.format',
    'primary.key.mode': 'pk.mode',
    'primary.key.fields': 'pk.fields',
    'flush.max.retries': 'max.retries',
    'flush.retry.delay.ms': 'retry.backoff.ms'
  },
  // The first three are read without a definition. The others tune pools and statements, or serve other databases.
  accepted: anyName(`
    schema.evolution quote.identifiers sql.quote.identifiers
    connection.pool.* connection.provider connection.attempts connection.backoff.ms connection.restart.on.errors
    hibernate.* use.reduction.buffer keyed.message.batch.mode dialect.postgres.* dialect.sqlserver.* dialect.starrocks.*
    mssql.use.merge.holdlock trim.sensitive.log table.types timestamp.precision.mode internal.*
    enable.sces`),
  alwaysRefused: anyName('*.naming.strategy'),
  unserved: [
    [anyName('*.naming.strategy'), /^io\.debezium\.[\w.]*\.Default(?:Collection|Table|Column)NamingStrategy$/],
    [anyName('use.time.zone database.time_zone'), /^(?:Etc\/)?(?:UTC|GMT)$/i],
    [anyName('collection.table.format'), /^\$\{table\}$/],
    [anyName('dialect.name'), /^PostgreSqlDatabaseDialect$/i],
    [anyName('date.calendar.system'), /^(?:legacy|proleptic_gregorian)$/i],
    [anyName('jdbc.credentials.provider.class'), /\.DefaultJdbcCredentialsProvider$/],
    [
      anyName(`
        timestamp.fields.list string.output.value.column.name cloud.events.schema.name.pattern jdbc.credentials.*
        hibernate.default_schema hibernate.connection.* connection.ssl* connection.options connection.currentSchema`)
    ]
  ]
}

export const SINK_DEFINITIONS = workerDefinitions(SINK_SETTINGS, VOCABULARY, ['auto.create', 'auto.evolve'])

const KAFKA_KEY = ['__connect_topic', '__connect_partition', '__connect_offset']
const NAME_PART = String.raw`(?:\$\{(?:topic|source\.(?:schema|table|db|name))\}|[^.{}])+`

export type SinkSettings = ReturnType<typeof readSinkSettings>

export function readSinkSettings(given: Settings, { isStored = false }: SettingsOrigin = {}) {
  const dialect = SINK_CLASSES[given['connector.class']?.trim()] ?? 'odradek'
  const evolves = String(caseless(given, 'schema.evolution', ['none', 'basic'], 'none') === 'basic')
  const isQuoting = flag(given, 'sql.quote.identifiers', true)
  const defaults = {
    'auto.create': evolves,
    'auto.evolve': evolves,
    'quote.sql.identifiers': isQuoting ? 'always' : 'never',
    'replace.null.with.default': String(dialect === 'confluent' || dialect === 'aiven')
  }
  const read = new DefinedSettings(SINK_SETTINGS, VOCABULARY, { settings: given, defaults, mayHaveRun: isStored })
  const url = parseUrl(read.text('connection.url'))
  const chosen = read.choice('insert.mode')
  const mode = chosen === 'multi' ? 'insert' : chosen
  const keyMode = read.choice('pk.mode')
  const keyFields = list(read.text('pk.fields'))
  const canDelete = read.flag('delete.enabled')
  const invalid = (why: string): Error =>
    new ConfigError(`Invalid value ${keyMode} for configuration ${read.givenName('pk.mode')}: ${why}`)
  if (mode !== 'insert' && keyMode === 'none') throw invalid(`insert.mode=${mode} needs a key`)
  if (canDelete && keyMode !== 'record_key' && !(dialect === 'debezium' && keyMode === 'record_value'))
    throw invalid('delete.enabled=true needs record_key')
  if (keyMode === 'kafka' && ![0, 3].includes(keyFields.length))
    throw invalid('pk.fields needs three names: topic, partition and offset')
  const expected = `TABLE or SCHEMA.TABLE, with the variables topic, source.schema, source.table, source.db and source.name`
  return {
    dialect,
    unknown: read.unknown,
    address: parseAddress(url, { user: read.text('connection.user'), password: read.text('connection.password') }),
    zone: readZone(read, dialect === 'debezium'),
    searchPath: url.searchParams.get('currentSchema'),
    nameParts: read
      .matching('table.name.format', new RegExp(`^${NAME_PART}(?:\\.${NAME_PART})?$`), expected)
      .split(/\.(?!\w+\})/),
    mode,
    keyMode,
    keyFields: keyMode === 'kafka' && keyFields.length === 0 ? KAFKA_KEY : keyFields,
    hasField: fieldFilter(read),
    tablesByTopic: new Map(
      list(read.matching('topics.to.tables.mapping', /^(?:[^:,]+:[^:,]+(?:,|$))*$/, 'items TOPIC:TABLE')).map(
        (item) => item.split(':').map((part) => part.trim()) as [string, string]
      )
    ),
    isNormalizing: read.flag('table.name.normalize'),
    usesDefaults: read.flag('replace.null.with.default'),
    retriesMax: read.isGiven('max.retries') ? read.number('max.retries', { min: 0 }) : Number.POSITIVE_INFINITY,
    retryDelayMs: read.isGiven('retry.backoff.ms') ? read.number('retry.backoff.ms', { min: 0 }) : undefined,
    /** New names are in small letters, but a table or column with the exact name is used too. */
    prefersLowerCase:
      dialect === 'debezium' && !read.isGiven('quote.sql.identifiers') && !flag(given, 'quote.identifiers', false),
    canDelete,
    canTruncate: read.flag('truncate.enabled'),
    canCreate: read.flag('auto.create'),
    canEvolve: read.flag('auto.evolve'),
    isFolding: read.choice('quote.sql.identifiers') === 'never',
    batchSize: read.number('batch.size', { min: 0 }) || 1,
    isPlaceholder: placeholderTest(read.text('unavailable.value.placeholder'))
  }
}

/** Undefined for UTC. Debezium's sink has no such setting. */
function readZone(read: DefinedSettings<typeof SINK_SETTINGS>, isDebezium: boolean): Zone | undefined {
  const utc = /^(?:Etc\/)?(?:UTC|GMT)$/i
  const name = isDebezium ? read.matching('db.timezone', utc, 'UTC') : read.text('db.timezone')
  if (utc.test(name)) return undefined
  return {
    toLocalMs: localTime({ 'db.timezone': name }, 'db.timezone'),
    hasDates: read.choice('date.timezone') !== 'UTC'
  }
}

function fieldFilter(read: DefinedSettings<typeof SINK_SETTINGS>): (topic: string, field: string) => boolean {
  const included = new Set([...list(read.text('fields.whitelist')), ...list(read.text('field.include.list'))])
  const excluded = new Set(list(read.text('field.exclude.list')))
  const has = (names: ReadonlySet<string>, topic: string, field: string): boolean =>
    names.size > 0 && (names.has(field) || names.has(`${topic}:${field}`))
  return (topic, field) => (included.size === 0 || has(included, topic, field)) && !has(excluded, topic, field)
}

const invalidUrl = (why: string): Error =>
  new ConfigError(`Invalid value [hidden] for configuration connection.url: ${why}`)

export function parseUrl(text: string): URL {
  const url = URL.parse(text.replace(/^jdbc:/, ''))
  if (url === null || !/^postgres(?:ql)?:$/.test(url.protocol) || !/^[^,]+$/.test(url.hostname))
    throw invalidUrl('Expected jdbc:postgresql://HOST:PORT/DATABASE, with one host')
  if (url.hash !== '' || /%(?![0-9a-f]{2})/i.test(text)) throw invalidUrl('Write # as %23 and % as %25')
  for (const name of ['options', 'sslpassword', 'socketFactory', 'readOnly'])
    if (url.searchParams.has(name)) throw invalidUrl(`This connector does not support the parameter ${name}`)
  return url
}

export function parseAddress(url: URL, login: { user: string; password: string }): Address {
  const option = (name: string): string | undefined => url.searchParams.get(name) ?? undefined
  const wanted = option('sslmode') ?? (option('ssl') === 'true' || option('ssl') === '' ? 'verify-full' : 'prefer')
  const sslMode = SSL_MODES.find((mode) => mode === wanted)
  if (sslMode === undefined) throw invalidUrl(`sslmode must be one of: ${SSL_MODES.join(', ')}`)
  const user = login.user || option('user') || decodeURIComponent(url.username)
  if (user === '') throw missingSetting('connection.user')
  return {
    host: url.hostname.replace(/^\[|\]$/g, ''),
    port: Number(url.port || 5432),
    database: decodeURIComponent(url.pathname.slice(1)) || user,
    user,
    password: login.password || option('password') || decodeURIComponent(url.password),
    sslMode,
    sslFiles: { ca: option('sslrootcert'), cert: option('sslcert'), key: option('sslkey') }
  }
}
