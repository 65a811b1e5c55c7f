// The settings of the sink, by the names of Confluent's JDBC sink. The names of Debezium's and Aiven's JDBC sinks are
// accepted too.

import {
  ConfigError,
  caseless,
  defineSettings,
  FOLLOW_COLUMNS_SETTING,
  flag,
  keyedCopySettings,
  list,
  localTime,
  missingSetting,
  type Settings,
  type SettingsOrigin,
  setting,
  sharesTopics
} from '@odradek/connect'
import { type Address, SSL_MODES } from '../database.ts'
import {
  anyName,
  GivenSettings,
  INT_MAX,
  invalidSetting,
  PLACEHOLDER,
  type Vocabulary,
  workerDefinitions
} from '../vocabulary.ts'
import { SINK_CLASSES } from './sink-dialect.ts'
import { placeholderTest } from './sink-placeholder.ts'
import type { Zone } from './sink-types.ts'

const NAME_PART = String.raw`(?:\$\{(?:topic|source\.(?:schema|table|db|name))\}|[^.{}])+`

const sinkSettings = defineSettings(
  {
    // A URL may contain a password.
    'connection.url': {
      ...setting.required(setting.string()),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The database URL, as jdbc:postgresql://HOST:PORT/DATABASE; the jdbc: prefix is optional. Parameters: sslmode, sslrootcert, sslcert, sslkey, currentSchema.'
    },
    'connection.user': { ...setting.stringOrEmpty(), importance: 'HIGH', doc: 'The role to connect as.' },
    'connection.password': {
      ...setting.stringOrEmpty(),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The password for connection.user.'
    },
    'table.name.format': {
      ...setting.matching(
        setting.string(`\${topic}`),
        new RegExp(`^${NAME_PART}(?:\\.${NAME_PART})?$`),
        'TABLE or SCHEMA.TABLE, with the variables topic, source.schema, source.table, source.db and source.name'
      ),
      doc: `TABLE or SCHEMA.TABLE, with \${topic}, \${source.schema} and \${source.table}. With the last two, tombstones delete nothing.`
    },
    'insert.mode': {
      ...setting.oneOf(['insert', 'upsert', 'update', 'multi'], 'insert'),
      doc: 'The kind of SQL statement that writes a record.'
    },
    'pk.mode': {
      ...setting.oneOf(['none', 'kafka', 'record_key', 'record_value'], 'none'),
      doc: 'Where the primary key comes from. With kafka, it consists of the topic, partition and offset.'
    },
    'pk.fields': {
      ...setting.listOrEmpty(),
      doc: 'The fields of the primary key, or the column name if the record key is a primitive value.'
    },
    'fields.whitelist': {
      ...setting.listOrEmpty(),
      doc: 'The value fields to write. By default, all fields are written.'
    },
    'field.include.list': { ...setting.listOrEmpty(), doc: 'The value fields to write, as FIELD or TOPIC:FIELD.' },
    'field.exclude.list': {
      ...setting.listOrEmpty(),
      doc: 'The fields to exclude, as FIELD or TOPIC:FIELD.'
    },
    'table.name.normalize': {
      ...setting.boolean(false),
      doc: 'Whether special characters in table names are replaced with underscores.'
    },
    'topics.to.tables.mapping': {
      ...setting.matching(setting.stringOrEmpty(), /^(?:[^:,]+:[^:,]+(?:,|$))*$/, 'items TOPIC:TABLE'),
      type: 'LIST',
      doc: 'The target table of each topic, as a list of TOPIC:TABLE. An alternative to table.name.format.'
    },
    'replace.null.with.default': {
      ...setting.hidingDefault(setting.boolean(false)),
      doc: "Whether a null is replaced with its schema's default value. Default: true under Confluent's and Aiven's classes."
    },
    'max.retries': {
      ...setting.int(undefined, { min: 0, max: INT_MAX }),
      doc: 'The maximum number of retries of a batch. Unlimited by default.'
    },
    'retry.backoff.ms': {
      ...setting.int(undefined, { min: 0, max: INT_MAX }),
      doc: 'The delay between retries. By default, exponential backoff.'
    },
    'delete.enabled': {
      ...setting.boolean(),
      doc: 'Whether tombstones and deletes remove rows. If unset, an upsert sink stops at the first one.'
    },
    'absent.fields': {
      ...setting.oneOf(['warn', 'keep', 'clear']),
      doc: 'What an upsert does to a column if the record has no field for it. With keep, the value is unchanged; warn also logs a warning; clear sets the column to null. If unset, PostgresSink stops when the row has a value there, and the other classes warn.'
    },
    'truncate.enabled': {
      ...setting.boolean(),
      doc: 'Whether truncate events empty the table. If unset, an upsert sink stops at the first one.'
    },
    'auto.create': {
      ...setting.boolean(false),
      doc: 'Whether to create missing tables. Nested values get jsonb columns, and numbers without a schema get numeric columns.'
    },
    'auto.evolve': {
      ...setting.boolean(false),
      doc: 'Whether to add missing columns. A new snapshot from PostgresSource can also change column types and the key.'
    },
    'quote.sql.identifiers': {
      ...setting.hidingDefault(setting.oneOf(['always', 'never'], 'always')),
      doc: "With never, names are written in lowercase; that is the default under Debezium's class."
    },
    'db.timezone': {
      ...setting.string('UTC'),
      doc: "The time zone in which Connect's dates and times are written to columns without a zone. Debezium's class supports only UTC."
    },
    'date.timezone': {
      ...setting.oneOf(['DB_TIMEZONE', 'UTC'], 'DB_TIMEZONE'),
      doc: 'The time zone for date values: that of db.timezone, or UTC.'
    },
    'batch.size': { ...setting.int(500, { min: 0, max: INT_MAX }), doc: 'Maximum number of rows in a statement.' },
    'unavailable.value.placeholder': PLACEHOLDER,
    ...keyedCopySettings
  },
  invalidSetting
)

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

export const SINK_DEFINITIONS = workerDefinitions(sinkSettings.descriptions, VOCABULARY, ['auto.create', 'auto.evolve'])

const KAFKA_KEY = ['__connect_topic', '__connect_partition', '__connect_offset']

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
  const read = new GivenSettings(sinkSettings, VOCABULARY, { settings: given, defaults, mayHaveRun: isStored })
  const urls = parseUrls(read.get('connection.url'))
  const chosen = read.get('insert.mode')
  const mode = chosen === 'multi' ? 'insert' : chosen
  const keyMode = read.get('pk.mode')
  const keyFields = read.get('pk.fields')
  const canDelete = read.get('delete.enabled') === true
  const isKeyed = keyMode !== 'kafka' && (mode !== 'insert' || canDelete)
  const invalid = (problem: string): Error =>
    ConfigError.forSetting({ setting: read.givenName('pk.mode'), value: keyMode, problem })
  if (mode !== 'insert' && keyMode === 'none') throw invalid(`insert.mode=${mode} needs a key`)
  if (canDelete && keyMode !== 'record_key' && !(dialect === 'debezium' && keyMode === 'record_value'))
    throw invalid('delete.enabled=true needs record_key')
  if (keyMode === 'kafka' && ![0, 3].includes(keyFields.length))
    throw invalid('pk.fields needs three names: topic, partition and offset')
  return {
    dialect,
    unknown: read.unknown,
    address: parseAddress(urls, { user: read.get('connection.user'), password: read.get('connection.password') }),
    zone: readZone(read, dialect === 'debezium'),
    hasJulianDates: given['date.calendar.system']?.trim().toUpperCase() === 'LEGACY',
    searchPath: urls[0].searchParams.get('currentSchema'),
    nameParts: read.get('table.name.format').split(/\.(?!\w+\})/),
    mode,
    keyMode,
    keyFields: keyMode === 'kafka' && keyFields.length === 0 ? KAFKA_KEY : keyFields,
    hasField: fieldFilter(read),
    tablesByTopic: new Map(
      list(read.get('topics.to.tables.mapping')).map(
        (item) => item.split(':').map((part) => part.trim()) as [string, string]
      )
    ),
    isNormalizing: read.get('table.name.normalize'),
    usesDefaults: read.get('replace.null.with.default'),
    retriesMax: read.get('max.retries') ?? Number.POSITIVE_INFINITY,
    retryDelayMs: read.get('retry.backoff.ms'),
    /** New names are lowercase, but a table or column with the exact name is used too. */
    prefersLowerCase:
      dialect === 'debezium' && !read.isGiven('quote.sql.identifiers') && !flag(given, 'quote.identifiers', false),
    canDelete,
    absentFields: read.get('absent.fields') ?? (dialect === 'odradek' ? undefined : 'warn'),
    canTruncate: read.get('truncate.enabled') === true,
    followsColumns: read.get(FOLLOW_COLUMNS_SETTING) === true,
    /** Whether the table has one row for each key of the source. */
    isKeyed,
    /** A copy must apply these events and an archive must not, so the sink stops until the user has chosen. */
    stopsAt: {
      delete: isKeyed && !read.isGiven('delete.enabled'),
      truncate: isKeyed && !read.isGiven('truncate.enabled'),
      drop: canDelete && !read.isGiven(FOLLOW_COLUMNS_SETTING)
    },
    sharesTopics: sharesTopics(given),
    canCreate: read.get('auto.create'),
    canEvolve: read.get('auto.evolve'),
    /** Whether the sink may have chosen the column types itself. */
    choosesTypes: read.get('auto.create') || read.get('auto.evolve'),
    isFolding: read.get('quote.sql.identifiers') === 'never',
    batchSize: read.get('batch.size') || 1,
    isPlaceholder: placeholderTest(read.get('unavailable.value.placeholder'))
  }
}

/** Undefined for UTC. Debezium's sink has no such setting. */
function readZone(read: GivenSettings<typeof sinkSettings.defaults>, isDebezium: boolean): Zone | undefined {
  const utc = /^(?:Etc\/)?(?:UTC|GMT)$/i
  const name = read.get('db.timezone')
  if (utc.test(name)) return undefined
  if (isDebezium) throw invalidSetting({ name: 'db.timezone', text: name, expected: 'UTC' })
  return {
    toLocalMs: localTime({ 'db.timezone': name }, 'db.timezone'),
    hasDates: read.get('date.timezone') !== 'UTC'
  }
}

function fieldFilter(read: GivenSettings<typeof sinkSettings.defaults>): (topic: string, field: string) => boolean {
  const included = new Set([...read.get('fields.whitelist'), ...read.get('field.include.list')])
  const excluded = new Set(read.get('field.exclude.list'))
  const has = (names: ReadonlySet<string>, topic: string, field: string): boolean =>
    names.size > 0 && (names.has(field) || names.has(`${topic}:${field}`))
  return (topic, field) => (included.size === 0 || has(included, topic, field)) && !has(excluded, topic, field)
}

const invalidUrl = (problem: string): Error =>
  ConfigError.forSetting({ setting: 'connection.url', value: '[hidden]', problem })

/** One URL for each host. */
export function parseUrls(text: string): URL[] {
  const [, before = '', hosts = '', after = ''] =
    /^(?:jdbc:)?(\w+:\/\/(?:[^/?#]*@)?)([^/?#]*)(.*)$/s.exec(text.trim()) ?? []
  return hosts.split(',').map((host) => parseUrl(before + host + after))
}

function parseUrl(text: string): URL {
  const url = URL.parse(text)
  if (url === null || !/^postgres(?:ql)?:$/.test(url.protocol) || url.hostname === '')
    throw invalidUrl('Expected jdbc:postgresql://HOST:PORT/DATABASE')
  if (url.hash !== '' || /%(?![0-9a-f]{2})/i.test(text)) throw invalidUrl('Write # as %23 and % as %25')
  for (const name of ['options', 'sslpassword', 'socketFactory', 'readOnly']) {
    if (url.searchParams.has(name)) throw invalidUrl(`This connector does not support the parameter ${name}`)
  }
  return url
}

export function parseAddress(urls: readonly URL[], login: { user: string; password: string }): Address {
  const [url] = urls
  const servers = urls.map(({ hostname, port }) => ({
    host: hostname.replace(/^\[|\]$/g, ''),
    port: Number(port || 5432)
  }))
  const option = (name: string): string | undefined => url.searchParams.get(name) ?? undefined
  const wanted = option('sslmode') ?? (option('ssl') === 'true' || option('ssl') === '' ? 'verify-full' : 'prefer')
  const sslMode = SSL_MODES.find((mode) => mode === wanted)
  if (sslMode === undefined) throw invalidUrl(`sslmode must be one of: ${SSL_MODES.join(', ')}`)
  const user = login.user || option('user') || decodeURIComponent(url.username)
  if (user === '') throw missingSetting('connection.user')
  const serverType = option('targetServerType') ?? 'any'
  if (servers.length > 1 && !/^(any|primary|master|secondary|slave|prefer(Primary|Secondary|Slave))$/.test(serverType))
    throw invalidUrl('targetServerType must be one of: any, primary, secondary, preferPrimary, preferSecondary')
  return {
    ...servers[0],
    ...(servers.length > 1 && { choice: { servers, serverType } }),
    database: decodeURIComponent(url.pathname.slice(1)) || user,
    user,
    password: login.password || option('password') || decodeURIComponent(url.password),
    sslMode,
    sslFiles: { ca: option('sslrootcert'), cert: option('sslcert'), key: option('sslkey') }
  }
}
