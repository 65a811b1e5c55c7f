// The settings of the polling source: those of Confluent's and of Aiven's JDBC source together.

import type { Setting } from '@odradek/connect'
import {
  ConfigError,
  defineSettings,
  flag,
  isNewConnector,
  list,
  localTime,
  type Settings,
  setting,
  wholePattern
} from '@odradek/connect'
import { refuse } from '@odradek/connectors/shared'
import { parseAddress, parseUrls } from '../sink/sink-settings.ts'
import { anyName, GivenSettings, INT_MAX, invalidSetting, type Vocabulary, workerDefinitions } from '../vocabulary.ts'

export const AIVEN_CLASS = 'io.aiven.connect.jdbc.JdbcSourceConnector'

const exactLong = (byDefault: bigint): Setting<bigint> => ({
  default: byDefault,
  type: 'LONG',
  expected: 'a whole number',
  parse: (text) => (/^[+-]?\d{1,19}$/.test(text) ? BigInt(text) : undefined)
})

const pollingSettings = defineSettings(
  {
    'connection.url': {
      ...setting.required(setting.string()),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The JDBC URL of the database, in the same format as for PostgresSink.'
    },
    'connection.user': { ...setting.stringOrEmpty(), importance: 'HIGH', doc: 'The role to connect as.' },
    'connection.password': {
      ...setting.stringOrEmpty(),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The password for connection.user.'
    },
    'connection.attempts': {
      ...setting.int(3, { min: 1, max: INT_MAX }),
      doc: 'The number of consecutive failed connection attempts after which the task fails.'
    },
    'connection.backoff.ms': {
      ...setting.long(10000, { min: 0, max: INT_MAX }),
      doc: 'The delay between connection attempts.'
    },
    mode: {
      ...setting.required(setting.oneOf(['bulk', 'incrementing', 'timestamp', 'timestamp+incrementing'])),
      importance: 'HIGH',
      doc: 'How new rows are detected. With bulk, every poll reads all rows.'
    },
    'topic.prefix': {
      ...setting.matching(setting.stringOrEmpty(), /^[\w.-]{0,249}$/, 'letters, digits, dots, dashes and underscores'),
      importance: 'HIGH',
      doc: "The prefix that is added to a table's name to form its topic. With a query, this is the full topic name."
    },
    'incrementing.column.name': {
      ...setting.stringOrEmpty(),
      doc: 'The strictly increasing column that identifies new rows. Defaults to the first serial or identity column.'
    },
    'incrementing.column.mapping': {
      ...setting.listOrEmpty(),
      doc: 'The incrementing column of each table, as a list of PATTERN:COLUMN. An alternative to incrementing.column.name.'
    },
    'incrementing.initial': { ...exactLong(-1n), doc: 'A new source reads only rows with a greater id.' },
    'timestamp.column.name': { ...setting.listOrEmpty(), doc: 'Timestamp columns; the first non-null one is used.' },
    'timestamp.columns.mapping': {
      ...setting.listOrEmpty(),
      doc: 'The timestamp columns of each table, as a list of PATTERN:[COLUMNS], with vertical bars between the columns. An alternative to timestamp.column.name.'
    },
    'timestamp.initial': {
      ...setting.hidingDefault(exactLong(0n)),
      doc: 'A new source reads only rows with a later timestamp, in milliseconds since 1970; -1 means the current time.'
    },
    'timestamp.initial.ms': {
      ...exactLong(0n),
      doc: "Aiven's name for timestamp.initial, except that -1 does not mean the current time."
    },
    'timestamp.delay.interval.ms': {
      ...setting.hidingDefault(exactLong(0n)),
      doc: 'A row is read only once its timestamp is this old. The default is 0 for a table, whose late rows the source finds, and 5000 for a query or a view.'
    },
    'timestamp.sweep': {
      ...setting.hidingDefault(setting.boolean(true)),
      doc: 'Whether a changed row of a table is sent even if its timestamp is old or unchanged. The default is true, except for a source whose offsets were stored without it.'
    },
    'timestamp.granularity': {
      ...setting.oneOf(
        [
          'connect_logical',
          'micros_long',
          'micros_string',
          'micros_iso_datetime_string',
          'nanos_long',
          'nanos_string',
          'nanos_iso_datetime_string'
        ],
        'connect_logical'
      ),
      doc: 'How timestamps are represented.'
    },
    'db.timezone': {
      ...setting.string('UTC'),
      doc: 'The time zone in which timestamps without a zone are interpreted.'
    },
    'date.calendar.system': {
      ...setting.oneOf(['LEGACY', 'PROLEPTIC_GREGORIAN'], 'PROLEPTIC_GREGORIAN'),
      doc: "The calendar for dates. LEGACY is Julian before 1582, and is the default for Confluent's and Aiven's classes and for connectors that keep the older defaults."
    },
    'validate.non.null': {
      ...setting.boolean(true),
      doc: 'Whether to check that the incrementing column, and at least one timestamp column, is declared NOT NULL.'
    },
    query: { ...setting.stringOrEmpty(), doc: 'A SELECT statement to poll instead of tables.' },
    'query.masked': { ...setting.stringOrEmpty(), type: 'PASSWORD', doc: 'Like query, but hidden like a password.' },
    'query.suffix': { ...setting.stringOrEmpty(), doc: 'SQL that is appended to each query, such as LIMIT 1000.' },
    'query.retry.attempts': {
      ...setting.int(-1, { min: -1, max: INT_MAX }),
      doc: 'The number of consecutive failed polls after which the task fails; -1 for no limit.'
    },
    'table.whitelist': {
      ...setting.listOrEmpty(),
      doc: 'The tables to read, as TABLE or SCHEMA.TABLE. By default, all tables are read.'
    },
    'table.blacklist': { ...setting.listOrEmpty(), doc: 'The tables to exclude.' },
    'table.include.list': {
      ...setting.listOrEmpty(),
      doc: 'Regular expressions for the tables to read, matched against SCHEMA.TABLE. An alternative to table.whitelist.'
    },
    'table.exclude.list': {
      ...setting.listOrEmpty(),
      doc: 'Regular expressions for the tables to exclude. Requires table.include.list.'
    },
    'table.types': {
      ...setting.list(['TABLE']),
      doc: 'The table types to read: TABLE, VIEW, MATERIALIZED VIEW, PARTITIONED TABLE or FOREIGN TABLE.'
    },
    'table.names.qualify': {
      ...setting.boolean(true),
      doc: 'Whether queries qualify table names with their schema. With false, the search path resolves them.'
    },
    'table.poll.interval.ms': {
      ...setting.long(60000, { max: Number.MAX_SAFE_INTEGER }),
      doc: 'How often the source checks for new or removed tables.'
    },
    'schema.pattern': { ...setting.stringOrEmpty(), doc: 'A LIKE pattern for the schemas whose tables are read.' },
    'poll.interval.ms': { ...setting.int(5000, { min: 0, max: INT_MAX }), doc: 'The time between polls of a table.' },
    'batch.max.rows': {
      ...setting.int(1000, { min: 1, max: INT_MAX }),
      doc: "Maximum number of rows fetched at once. Aiven's class defaults to 100."
    },
    'numeric.mapping': {
      ...setting.oneOf(['none', 'precision_only', 'best_fit', 'best_fit_eager_double'], 'none'),
      doc: 'Which numeric columns are mapped to integers or floats instead of decimals.'
    },
    'quote.sql.identifiers': {
      ...setting.oneOf(['always', 'never'], 'always'),
      doc: 'With never, column names are treated as lowercase.'
    },
    'transaction.isolation.mode': {
      ...setting.oneOf(['DEFAULT', 'READ_UNCOMMITTED', 'READ_COMMITTED', 'REPEATABLE_READ', 'SERIALIZABLE'], 'DEFAULT'),
      doc: 'The transaction isolation level of each poll.'
    }
  },
  invalidSetting
)

const VOCABULARY: Vocabulary = {
  synonyms: {},
  // The first three are read without a definition. A connection has one catalog, and the others tune Java's threads and
  // queues.
  accepted: anyName(`
    numeric.precision.mapping sql.quote.identifiers tables
    catalog.pattern max.buffer.size poll.linger.ms table.monitoring.startup.polling.limit.ms tables.fetched engine.shutdown.timeout`),
  alwaysRefused: anyName('*'),
  unserved: [
    [anyName('dialect.name'), /^PostgreSqlDatabaseDialect$/i],
    [anyName('jdbc.credentials.provider.class'), /\.DefaultJdbcCredentialsProvider$/],
    [anyName('jdbc.credentials.* connection.ssl* connection.options connection.currentSchema connection.socketFactory')]
  ]
}

export const POLLING_DEFINITIONS = workerDefinitions(pollingSettings.descriptions, VOCABULARY, [
  'batch.max.rows',
  'date.calendar.system',
  'numeric.mapping',
  'quote.sql.identifiers'
])

/** JDBC's types of tables as `pg_class.relkind`. */
export const TABLE_KINDS: ReadonlyMap<string, string> = new Map([
  ['TABLE', 'r'],
  ['VIEW', 'v'],
  ['MATERIALIZED VIEW', 'm'],
  ['PARTITIONED TABLE', 'p'],
  ['FOREIGN TABLE', 'f']
])
const TABLE_LISTS = ['table.whitelist', 'table.blacklist', 'table.include.list', 'table.exclude.list'] as const

/** The settings by which PostgresSource hides columns. */
const HIDING_SETTING = /^column\.(?:exclude|include|blacklist|whitelist|mask|truncate)\b/

type Read = GivenSettings<typeof pollingSettings.defaults>
export type PollingSettings = ReturnType<typeof readPollingSettings>

export function readPollingSettings(given: Settings) {
  const isAiven = given['connector.class']?.trim() === AIVEN_CLASS
  // Otherwise records are those of the JDBC sources, as they were for every connector before 0.12.
  const hasOwnFormat = isNewConnector(given) && /PostgresPollingSource$/.test(given['connector.class']?.trim() ?? '')
  const defaults = {
    ...(!hasOwnFormat && { 'date.calendar.system': 'LEGACY' }),
    ...(isAiven && { 'batch.max.rows': '100' }),
    'numeric.mapping': flag(given, 'numeric.precision.mapping', false) ? 'precision_only' : 'none',
    'quote.sql.identifiers': flag(given, 'sql.quote.identifiers', true) ? 'always' : 'never'
  }
  const read = new GivenSettings(pollingSettings, VOCABULARY, { settings: given, defaults })
  const urls = parseUrls(read.get('connection.url'))
  const mode = read.get('mode')
  const query = fromJdbc(read.get('query') || read.get('query.masked'))
  const hasIds = mode.endsWith('incrementing')
  const hasTimes = mode.startsWith('timestamp')
  refuseContradictions(read, { hasQuery: query !== '', hasIds, hasTimes })
  const hiding = Object.keys(given).find((name) => HIDING_SETTING.test(name) && given[name].trim() !== '')
  if (hiding !== undefined) refuse(hiding, 'this source would publish the columns. Select columns in a query or a view')
  const zone = read.get('db.timezone')
  const suffix = fromJdbc(read.get('query.suffix'))
  return {
    isAiven,
    hasAllTypes: hasOwnFormat,
    unknown: read.unknown,
    address: parseAddress(urls, { user: read.get('connection.user'), password: read.get('connection.password') }),
    searchPath: urls[0].searchParams.get('currentSchema'),
    connectionAttempts: read.get('connection.attempts'),
    backoffMs: read.get('connection.backoff.ms'),
    queryAttempts: read.get('query.retry.attempts'),
    topicPrefix: read.get('topic.prefix'),
    query,
    isQuerySecret: read.isGiven('query.masked'),
    suffix: hasIds || hasTimes ? withTies(suffix) : suffix,
    hasIds,
    hasTimes,
    idColumn: read.get('incrementing.column.name'),
    timeColumns: read.get('timestamp.column.name'),
    idMappings: columnMappings(read, 'incrementing.column.mapping', /^([^:]+):([^:]+)$/),
    timeMappings: columnMappings(read, 'timestamp.columns.mapping', /^([^:]+):\s*\[([^:]+)\]$/),
    initialId: read.get('incrementing.initial'),
    initialTimeUs: read.get(read.isGiven('timestamp.initial') ? 'timestamp.initial' : 'timestamp.initial.ms') * 1000n,
    startsNow: read.get('timestamp.initial') === -1n,
    delayUs: read.isGiven('timestamp.delay.interval.ms') ? read.get('timestamp.delay.interval.ms') * 1000n : undefined,
    isSwept: read.isGiven('timestamp.sweep') ? read.get('timestamp.sweep') : undefined,
    toLocalMs: /^(?:Etc\/)?(?:UTC|GMT)$/i.test(zone) ? undefined : localTime({ 'db.timezone': zone }, 'db.timezone'),
    granularity: read.get('timestamp.granularity'),
    hasJulianDates: read.get('date.calendar.system') === 'LEGACY',
    numericMapping: read.get('numeric.mapping'),
    needsNotNull: read.get('validate.non.null') && query === '',
    isFolding: read.get('quote.sql.identifiers') === 'never',
    isolation: read.get('transaction.isolation.mode'),
    pollMs: read.get('poll.interval.ms'),
    batchRows: read.get('batch.max.rows'),
    ...readTableSettings(read, given)
  }
}

function readTableSettings(read: Read, given: Settings) {
  const patterns = (name: (typeof TABLE_LISTS)[number]) =>
    read.get(name).map((text) => ({ text, pattern: wholePattern({ [name]: text }, name) }))
  const [taskIndex, taskCount] = (given['task.share'] ?? '0/1').split('/').map(Number)
  return {
    whitelist: read.get('table.whitelist'),
    blacklist: read.get('table.blacklist'),
    included: patterns('table.include.list'),
    excluded: patterns('table.exclude.list'),
    kinds: read
      .get('table.types')
      .map(
        (type) =>
          TABLE_KINDS.get(type.toUpperCase()) ??
          refuse('table.types', `the types are ${[...TABLE_KINDS.keys()].join(', ')}`)
      ),
    schemaPattern: read.get('schema.pattern') || '%',
    isQualifying: read.get('table.names.qualify'),
    tablePollMs: read.get('table.poll.interval.ms'),
    taskIndex,
    taskCount,
    /** The config topic may still have the task configs of a Java worker, which list their tables. */
    assigned: given.tables === undefined || 'task.share' in given ? undefined : list(given.tables)
  }
}

/** Each task searches for tables itself and takes its share, so a new table needs no new task configs. */
export function taskConfigs(given: Settings, maxTasks: number): Settings[] {
  const { query, whitelist } = readPollingSettings(given)
  const count = query === '' ? Math.min(maxTasks, whitelist.length || maxTasks) : 1
  return Array.from({ length: count }, (_, index) => ({ ...given, 'task.share': `${index}/${count}` }))
}

function refuseContradictions(
  read: Read,
  { hasQuery, hasIds, hasTimes }: Record<'hasQuery' | 'hasIds' | 'hasTimes', boolean>
): void {
  const [first, second] = TABLE_LISTS.filter((name) => read.isGiven(name))
  if (read.isGiven('query') && read.isGiven('query.masked')) refuse('query.masked', 'query is set too')
  if (hasQuery && first !== undefined) refuse(first, 'a source has either a query or tables')
  if (first === 'table.exclude.list') refuse(first, 'it needs table.include.list')
  if (second !== undefined && first !== 'table.include.list') refuse(second, `${first} is set too`)
  if (hasQuery && !read.isGiven('topic.prefix')) refuse('topic.prefix', 'it must name the topic of the query')
  if (hasQuery && hasIds && !read.isGiven('incrementing.column.name'))
    refuse('incrementing.column.name', 'this mode needs it for a query')
  const hasTimeMappings = !hasQuery && read.isGiven('timestamp.columns.mapping')
  if (hasTimes && read.get('timestamp.column.name').length === 0 && !hasTimeMappings)
    refuse('timestamp.column.name', 'this mode needs it')
}

function columnMappings(
  read: Read,
  setting: 'incrementing.column.mapping' | 'timestamp.columns.mapping',
  form: RegExp
) {
  const items = read.get(setting).map((item) => {
    const [, tables, columns] =
      form.exec(item) ??
      refuse(
        setting,
        setting === 'incrementing.column.mapping'
          ? 'Items PATTERN:COLUMN are expected.'
          : 'Items PATTERN:[COLUMNS] are expected, with bars between columns.'
      )
    return {
      pattern: wholePattern({ [setting]: tables.trim() }, setting),
      columns: columns.split('|').map((name) => name.trim())
    }
  })
  /** Undefined without mappings. */
  return (table: string): string[] | undefined => {
    const found = items.filter(({ pattern }) => pattern.test(table))
    if (items.length > 0 && found.length !== 1)
      throw new ConfigError(`${found.length} patterns of ${setting} match the table ${table}; exactly one must`)
    return found[0]?.columns
  }
}

/**
 * JDBC escapes a question mark operator by doubling it. A trailing semicolon would terminate the enclosing statement.
 */
function fromJdbc(sql: string): string {
  return sql.replace(/;$/, '').replace(/'[^']*'|"[^"]*"|\?\?/g, (found) => (found === '??' ? '?' : found))
}

/**
 * A limit between rows of one position would lose the rest of them, because the next poll starts after that position.
 */
function withTies(suffix: string): string {
  const rewritten = suffix.replace(
    /\bLIMIT\s+(\d+)|\bFETCH\s+(?:FIRST|NEXT)\s+(\d+)\s+ROWS?\s+ONLY/i,
    'FETCH FIRST $1$2 ROWS WITH TIES'
  )
  if (/\b(?:LIMIT|OFFSET|ONLY|DESC)\b/i.test(rewritten))
    refuse('query.suffix', 'it could skip rows; a limit must be LIMIT and a number')
  return rewritten
}
