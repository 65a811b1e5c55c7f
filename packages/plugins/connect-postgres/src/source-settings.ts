// Reads the settings of the source.

import { hash } from 'node:crypto'
import {
  adjustName,
  ConfigError,
  flag,
  isNewConnector,
  list,
  missingSetting,
  type Settings,
  type SettingsOrigin,
  wholePattern,
  withPrefix
} from '@odradek/connect'
import { readColumnMasks } from './columns/column-masks.ts'
import { type NamePattern, namePatterns } from './name-patterns.ts'
import { DEBEZIUM_DEFAULTS, DEBEZIUM_FORMAT_ONLY, SOURCE_VOCABULARY, sourceSettings } from './source-definitions.ts'
import { GivenSettings } from './vocabulary.ts'

const HEARTBEAT_MS = 10_000

/** The schemas and values of records: those of Debezium, or Odradek's own. */
export type Format = 'debezium' | 'odradek'

type Reader = GivenSettings<typeof sourceSettings.defaults>
type Table = { readonly schema: string; readonly name: string }

export type SourceSettings = ReturnType<typeof readSourceSettings>

/**
 * `begun` is the format of the connector's offset. The bytes of keys choose partitions, so topics keep their format.
 */
export function readSourceSettings(settings: Settings, begun?: Format, mayHaveRun = begun === 'odradek') {
  const format = chooseFormat(settings, begun)
  const read = reader(settings, format, mayHaveRun)
  if (!read.isGiven('topic.prefix')) throw missingSetting('topic.prefix')
  const snapshotMode = read.get('snapshot.mode')
  // Offsets are stored without heartbeats too, or the log would fill the disk.
  const heartbeatMs = read.get('heartbeat.interval.ms')
  const skipped = read.get('skipped.operations')
  const resnapshots = read.get('unlogged.changes') !== 'warn'
  return {
    format,
    unknown: read.unknown,
    ineffective: Object.entries(format === 'odradek' ? DEBEZIUM_FORMAT_ONLY : {})
      .filter(([name, idle]) => settings[name]?.trim() && !idle.test(settings[name].trim()))
      .map(([name]) => name),
    address: readAddress(read),
    ...readNames(read, format),
    ...readFilters(read),
    ...readSignalChannels(read, settings, mayHaveRun),
    slot: read.get('slot.name'),
    dropsSlot: read.get('slot.drop.on.stop'),
    isFailoverSlot: read.get('slot.failover'),
    upgradedSlotLsn: read.get('slot.upgraded.lsn'),
    publication: read.get('publication.name'),
    publicationMode: read.get('publication.autocreate.mode'),
    hasPublicationMode: read.isGiven('publication.autocreate.mode'),
    /** Debezium's other plug-ins need no publication, so their users do not expect one. */
    expectsPublication: read.get('plugin.name') === 'pgoutput',
    isViaRoot: read.get('publish.via.partition.root'),
    identities: readIdentities(read),
    customKeys: readCustomKeys(read),
    masks: readColumnMasks(settings),
    tablePollMs: read.get('table.poll.interval.ms'),
    hasSnapshots: snapshotMode !== 'no_data' && snapshotMode !== 'never',
    snapshotsAtEachStart: snapshotMode === 'always',
    canStartAnew: snapshotMode === 'when_needed' || snapshotMode === 'always' || read.get('slot.drop.on.stop'),
    skipped: new Set(list(skipped)),
    resnapshots,
    dropsTruncates: hasTransformThatDropsTruncates(settings),
    /** Only a source that keeps its topics equal to their tables does. An archive may omit deletes on purpose. */
    needsDeletes: resnapshots && !list(skipped).includes('d') && !hasTransformThatDropsDeletes(settings),
    /** An outbox and a connector with the defaults of Debezium or of an early release only report them. */
    stopsForOmissions: resnapshots || isNewTableSource(settings),
    pausesUnreadableTables: read.get('unreadable.tables') === 'pause',
    /** Whether the topic must stay correct for consumers that ignore the headers. */
    resendsRows: read.get('unlogged.changes') === 'snapshot',
    resnapshotTokens: new Map(new URLSearchParams(read.get('resnapshot.tables'))),
    routedTopic: readRouters(settings),
    skipsUnchanged: read.get('skip.messages.without.change'),
    hasTombstones: read.get('tombstones.on.delete'),
    hasTransactions: read.get('provide.transaction.metadata'),
    hasContextHeaders: format === 'debezium' && read.get('extended.headers.enabled'),
    modes: readModes(read),
    isStrict: read.get('event.converting.failure.handling.mode') === 'fail',
    placeholder: read.get('unavailable.value.placeholder'),
    isReselecting: read.get('unavailable.value.reselect'),
    batchSize: read.get('max.batch.size'),
    heartbeatMs: heartbeatMs || HEARTBEAT_MS,
    hasHeartbeatRecords: heartbeatMs > 0 && format === 'debezium',
    heartbeatQuery: heartbeatMs > 0 ? read.get('heartbeat.action.query') : '',
    retriesMax: read.get('errors.max.retries')
  }
}

/**
 * Validates the settings before startup, when the offset is unknown. For a stored connector, the task rejects later
 * whatever is invalid for the format in its offset.
 */
export function checkSourceSettings(settings: Settings, { isStored = false }: SettingsOrigin = {}): void {
  const [name] = readSourceSettings(settings, undefined, isStored).ineffective
  if (name !== undefined && !isStored)
    throw ConfigError.forSetting({ setting: name, value: settings[name], problem: 'It needs record.format=debezium' })
}

const isOwnClass = (settings: Settings): boolean =>
  /PostgresSource$/.test(settings['connector.class']?.trim() ?? 'PostgresSource')

/** An existing connector may feed an archive, which a snapshot would duplicate or empty. So may a stream of events. */
function keepsCopiesByDefault(settings: Settings): boolean {
  const hasOnlyChanges = /^(?:no_data|never)$/i.test(settings['snapshot.mode']?.trim() ?? '')
  return isNewTableSource(settings) && !hasOnlyChanges
}

function isNewTableSource(settings: Settings): boolean {
  const isOutbox = list(settings.transforms ?? '').some((alias) => isEventRouter(settings[`transforms.${alias}.type`]))
  return isNewConnector(settings) && isOwnClass(settings) && !isOutbox
}

const isEventRouter = (type = ''): boolean => /EventRouter$/.test(type.trim())

function chooseFormat(settings: Settings, begun: Format | undefined): Format {
  const defaults = { 'record.format': begun ?? (isOwnClass(settings) ? 'odradek' : 'debezium') }
  return new GivenSettings(sourceSettings, SOURCE_VOCABULARY, { settings, defaults, mayHaveRun: true }).get(
    'record.format'
  )
}

function reader(settings: Settings, format: Format, mayHaveRun: boolean): Reader {
  // Debezium 1, which has no topic.prefix, always adjusts the names of schemas.
  const isVersion1 = !settings['topic.prefix']?.trim()
  const hasAvroConverter = /Avro/.test(`${settings['key.converter']}${settings['value.converter']}`)
  const keepsCopies = keepsCopiesByDefault(settings)
  const truncateMode = settings['truncate.handling.mode']?.trim().toLowerCase() || (keepsCopies ? 'include' : 'skip')
  const defaults = {
    'unlogged.changes': keepsCopies ? 'snapshot' : 'warn',
    'event.converting.failure.handling.mode':
      (settings['event.processing.failure.handling.mode']?.trim().toLowerCase() || 'fail') === 'fail' ? 'fail' : 'warn',
    ...(format === 'debezium' && DEBEZIUM_DEFAULTS),
    'schema.name.adjustment.mode': isVersion1 ? 'avro' : 'none',
    'field.name.adjustment.mode': flag(settings, 'sanitize.field.names', isVersion1 && hasAvroConverter)
      ? 'avro'
      : 'none',
    'skipped.operations': truncateMode === 'include' ? 'none' : 't'
  }
  return new GivenSettings(sourceSettings, SOURCE_VOCABULARY, { settings, defaults, mayHaveRun })
}

function readAddress(read: Reader) {
  return {
    host: read.get('database.hostname'),
    port: read.get('database.port'),
    database: read.get('database.dbname'),
    user: read.get('database.user'),
    password: read.get('database.password'),
    sslMode: read.get('database.sslmode'),
    sslFiles: {
      ca: read.get('database.sslrootcert'),
      cert: read.get('database.sslcert'),
      key: read.get('database.sslkey')
    }
  }
}

/**
 * Returns the topic name after the routing transforms, to detect tables that share a topic. Predicates are assumed to
 * be true.
 */
export function readRouters(settings: Settings): (topic: string) => string {
  const routers = list(settings.transforms ?? '').flatMap((alias) => {
    const own = withPrefix(settings, `transforms.${alias}.`)
    const prefix = own['topic.regex'] === undefined ? '' : 'topic.'
    const replacement = own[`${prefix}replacement`]
    if (!/Router$/.test(own.type?.trim() ?? '') || replacement === undefined) return []
    return [{ pattern: wholePattern(own, `${prefix}regex`), replacement }]
  })
  return (topic) => routers.reduce((name, { pattern, replacement }) => name.replace(pattern, replacement), topic)
}

function hasTransformThatDropsDeletes(settings: Settings): boolean {
  return list(settings.transforms ?? '').some((alias) => {
    const own = withPrefix(settings, `transforms.${alias}.`)
    const mode = own['delete.tombstone.handling.mode'] ?? own['delete.handling.mode']
    return isEventRouter(own.type) || mode?.trim().toLowerCase() === 'drop'
  })
}

function hasTransformThatDropsTruncates(settings: Settings): boolean {
  return list(settings.transforms ?? '').some((alias) => {
    const { type = '', predicate } = withPrefix(settings, `transforms.${alias}.`)
    return /ExtractNewRecordState$/.test(type.trim()) && !predicate
  })
}

function readModes(read: Reader) {
  return {
    decimal: read.get('decimal.handling.mode'),
    time: read.get('time.precision.mode'),
    binary: read.get('binary.handling.mode'),
    array: read.get('array.handling.mode'),
    interval: read.get('interval.handling.mode'),
    hstore: read.get('hstore.handling.mode'),
    moneyScale: read.get('money.fraction.digits'),
    hasUnknownTypes: read.get('include.unknown.datatypes')
  }
}

function readNames(read: Reader, format: Format) {
  const [prefix, delimiter] = [read.get('topic.prefix'), read.get('topic.delimiter')]
  const hasSchema = !read.get('topic.naming.strategy').includes('Default')
  const adjuster = (kind: 'schema' | 'field') => {
    const mode = format === 'debezium' ? read.get(`${kind}.name.adjustment.mode`) : 'none'
    return (name: string) => adjustName(name, mode, kind)
  }
  const plainTopic = ({ schema, name }: Table) => (hasSchema ? [prefix, schema, name] : [prefix, name]).join(delimiter)
  const isEscaping = read.get('topic.escape.enabled')
  const replaceCharacter = (character: string): string =>
    isEscaping ? `_u${character.codePointAt(0)?.toString(16).padStart(4, '0')}` : '_'
  return {
    prefix,
    plainTopic,
    tableTopic: (table: Table) => plainTopic(table).replace(/[^\w.-]/gu, replaceCharacter),
    transactionTopic: prefix + delimiter + read.get('topic.transaction'),
    heartbeatTopic: read.get('topic.heartbeat.name') || read.get('topic.heartbeat.prefix') + delimiter + prefix,
    schemaName: adjuster('schema'),
    fieldName: adjuster('field')
  }
}

function readFilters(read: Reader) {
  const patterns = (name: keyof typeof sourceSettings.defaults & `${string}.list`) =>
    namePatterns(read.givenName(name), read.get(name))
  const filter = (kind: 'schema' | 'table' | 'column' | 'message.prefix') => {
    const [included, excluded] = [patterns(`${kind}.include.list`), patterns(`${kind}.exclude.list`)]
    if (included.length > 0 && excluded.length > 0)
      throw ConfigError.forSetting({ setting: `${kind}.exclude.list`, problem: `${kind}.include.list is set too` })
    const has = (name: string): boolean =>
      (included.length === 0 || included.some(({ matches }) => matches(name))) &&
      !excluded.some(({ matches }) => matches(name))
    return { included, excluded, all: [...included, ...excluded], has }
  }
  const [schemas, tables, columns] = [filter('schema'), filter('table'), filter('column')]
  const snapshotted = patterns('snapshot.include.collection.list')
  const signalTable = read.get('signal.data.collection').replaceAll('"', '')
  const isSignalTable = ({ schema, name }: Table): boolean => `${schema}.${name}` === signalTable
  const tableFilters = [...schemas.all, ...tables.all].map(({ setting, text }) => [setting, text])
  return {
    patterns: {
      schemas: schemas.all,
      tables: [...tables.all, ...snapshotted],
      columns: columns.all,
      excludedSchemas: schemas.excluded,
      excludedTables: tables.excluded,
      excludedColumns: columns.excluded
    },
    filterHash: hash('sha256', JSON.stringify(tableFilters)).slice(0, 12),
    hasTableList: tables.included.length > 0,
    /** Whether the list has the table's name, and not only a wildcard that matches it. */
    isListedByName: ({ schema, name }: Table) =>
      tables.included.some(
        ({ text }) => text.replace(/[\\[\]]/g, '').toLowerCase() === `${schema}.${name}`.toLowerCase()
      ),
    /** Snapshots follow the order of the list of tables. */
    listIndex: ({ schema, name }: Table) => tables.included.findIndex(({ matches }) => matches(`${schema}.${name}`)),
    signalTable,
    isSignalTable,
    isCaptured: (table: Table) =>
      isSignalTable(table) || (schemas.has(table.schema) && tables.has(`${table.schema}.${table.name}`)),
    isSnapshotted: ({ schema, name }: Table) =>
      snapshotted.length === 0 || snapshotted.some(({ matches }) => matches(`${schema}.${name}`)),
    hasColumn: columns.has,
    hasMessage: filter('message.prefix').has
  }
}

/** A connector that may have run with other channels, or without brokers for its signals, continues without them. */
function readSignalChannels(read: Reader, settings: Settings, mayHaveRun: boolean) {
  const name = 'signal.enabled.channels'
  const channels = read.get(name).map((channel) => channel.toLowerCase())
  const brokers = read.get('signal.kafka.bootstrap.servers')
  const served = brokers === '' ? ['source'] : ['source', 'kafka']
  const isServed = channels.every((channel) => served.includes(channel))
  if (!isServed && !mayHaveRun)
    throw ConfigError.forSetting({
      setting: name,
      value: channels.join(),
      problem: 'The supported channels are source, and kafka with signal.kafka.bootstrap.servers'
    })
  if (!isServed) read.unknown.push(name)
  // The author of a connector must not read the worker's files through further providers.
  const own = Object.entries(withPrefix(settings, 'signal.consumer.')).filter(
    ([setting]) => !/^config\.providers|\.deserializer$/.test(setting)
  )
  const consumer = {
    'bootstrap.servers': brokers,
    'group.id': read.get('signal.kafka.groupId'),
    ...Object.fromEntries(own)
  }
  const topic = read.get('signal.kafka.topic') || `${read.get('topic.prefix')}-signal`
  return {
    followsSignalTable: channels.includes('source'),
    signalTopic: brokers !== '' && channels.includes('kafka') ? { topic, consumer } : undefined
  }
}

/** One pattern for each column of each key, in the order of the key. */
function readCustomKeys(read: Reader): NamePattern[] {
  const name = 'message.key.columns'
  const text = read.get(name)
  return text.split(';').flatMap((item) => {
    const [table, columns] = item.split(':')
    return list(columns).flatMap((column) => namePatterns(name, `${table.trim()}\\.${column}`))
  })
}

function readIdentities(read: Reader) {
  const name = 'replica.identity.autoset.values'
  return list(read.get(name)).map((item) => {
    const [, table, identity, index] = /^(.+):\s*(DEFAULT|FULL|NOTHING|INDEX\s+(\w+))$/i.exec(item) ?? []
    if (table === undefined)
      throw ConfigError.forSetting({
        setting: name,
        value: item,
        problem: 'Expected TABLE:DEFAULT|FULL|NOTHING|INDEX NAME'
      })
    return {
      ...namePatterns(name, table)[0],
      code: identity[0].toLowerCase(),
      sql: index ? `USING ${identity}` : identity
    }
  })
}
