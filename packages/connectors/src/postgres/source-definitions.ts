// The settings of the source, by the names of Debezium's connector, and what becomes of Debezium's other settings.

import { NAME_ADJUSTMENTS } from '@odradek/connect'
import { SSL_MODES } from './database.ts'
import { anyName, PLACEHOLDER, type Vocabulary, workerDefinitions } from './defined-settings.ts'

export const SOURCE_SETTINGS = {
  'topic.prefix': { importance: 'HIGH', doc: 'Topics are named PREFIX.SCHEMA.TABLE. Required.' },
  'record.format': {
    values: ['debezium', 'odradek'],
    doc: 'The format of records and the defaults. By default that of the offset, or else that of the class name.'
  },
  'topic.delimiter': { default: '.', doc: 'The text between the parts of the name of a topic.' },
  'topic.naming.strategy': { doc: "With Debezium's DefaultTopicNamingStrategy, topics are named PREFIX.TABLE." },
  'database.hostname': { required: true, importance: 'HIGH', doc: 'The host of the server.' },
  'database.port': { type: 'INT', default: '5432', doc: 'The port of the server.' },
  'database.dbname': { required: true, importance: 'HIGH', doc: 'The database with the tables.' },
  'database.user': { required: true, importance: 'HIGH', doc: 'A role with the attribute REPLICATION.' },
  'database.password': { type: 'PASSWORD', importance: 'HIGH', doc: 'The password of that role.' },
  'database.sslmode': { default: 'prefer', values: SSL_MODES, doc: 'Whether TLS is used and the server is verified.' },
  'database.sslrootcert': { doc: 'A PEM file with the trusted certificates.' },
  'database.sslcert': { doc: 'A PEM file with the certificate of the client.' },
  'database.sslkey': { doc: 'A PEM file with the key of the client.' },
  'plugin.name': {
    values: ['pgoutput', 'decoderbufs', 'wal2json'],
    doc: 'The log is decoded by pgoutput in any case.'
  },
  'slot.name': {
    default: 'debezium',
    doc: 'The replication slot. Each connector needs its own. A snapshot needs a further free slot at its start.'
  },
  'slot.failover': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether standbys synchronize the new slot. Needs PostgreSQL 17.'
  },
  'slot.drop.on.stop': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'For trials: each stop of the task drops the slot, and the next start is like the first.'
  },
  'publication.name': {
    default: 'dbz_publication',
    doc: 'The publication with the tables. Its column lists and row filters limit snapshots too. With an existing one the role only needs REPLICATION and SELECT.'
  },
  'publication.autocreate.mode': {
    values: ['filtered', 'all_tables', 'no_tables', 'disabled'],
    doc: "The tables of the publication. Default: all_tables in Debezium's format, otherwise filtered."
  },
  'publish.via.partition.root': {
    type: 'BOOLEAN',
    doc: "Whether a new publication gives partitions the topic of their table. Default: false in Debezium's format."
  },
  'replica.identity.autoset.values': { doc: 'Items PATTERN:IDENTITY, which are applied to tables at each start.' },
  'schema.include.list': { doc: 'Patterns for the captured schemas.' },
  'schema.exclude.list': { doc: 'Patterns for the schemas that are left out.' },
  'table.include.list': {
    doc: 'Patterns for the captured tables, as SCHEMA.TABLE. A pattern without a match gets a warning.'
  },
  'table.exclude.list': { doc: 'Patterns for the tables that are left out.' },
  'column.include.list': { doc: 'Patterns for the columns in values, as SCHEMA.TABLE.COLUMN.' },
  'column.exclude.list': { doc: 'Patterns for the columns that are left out of values.' },
  'message.key.columns': {
    doc: 'Other keys than the primary ones, as TABLE:COLUMN,COLUMN;TABLE:COLUMN. Deletes need these columns in the replica identity.'
  },
  'message.prefix.include.list': { doc: 'Patterns for the prefixes of the captured logical messages.' },
  'message.prefix.exclude.list': { doc: 'Patterns for the prefixes of the messages that are left out.' },
  'table.poll.interval.ms': { type: 'INT', default: '10000', doc: 'The time between searches for new tables.' },
  'snapshot.mode': {
    default: 'initial',
    values: ['initial', 'always', 'when_needed', 'no_data', 'never', 'exported'],
    doc: 'Whether existing rows are copied. no_data copies none, when_needed also starts anew after a lost slot, and always copies at each start.'
  },
  'snapshot.include.collection.list': { doc: 'Patterns for the only tables whose existing rows are copied.' },
  'signal.data.collection': { doc: 'The table for signals, as SCHEMA.TABLE.' },
  'signal.enabled.channels': {
    type: 'LIST',
    default: 'source',
    doc: 'The ways of signals: source (that table) and kafka.'
  },
  'signal.kafka.topic': { doc: 'The topic for signals, whose key is topic.prefix. Default: PREFIX-signal.' },
  'signal.kafka.bootstrap.servers': { doc: 'Its brokers. Other settings of the consumer are signal.consumer.*.' },
  'signal.kafka.groupId': {
    default: 'kafka-signal',
    doc: 'The group whose offset names the first signal. It gets no commits.'
  },
  'skip.messages.without.change': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether an update of no captured column is left out. Needs REPLICA IDENTITY FULL.'
  },
  'provide.transaction.metadata': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether records name their transaction, and a topic has the bounds of transactions.'
  },
  'topic.transaction': { default: 'transaction', doc: 'The name of that topic after the prefix.' },
  'extended.headers.enabled': { type: 'BOOLEAN', doc: "Whether headers name the connector, in Debezium's format." },
  'schema.name.adjustment.mode': { values: NAME_ADJUSTMENTS, doc: 'How the names of schemas are fitted to Avro.' },
  'field.name.adjustment.mode': { values: NAME_ADJUSTMENTS, doc: 'How the names of fields are fitted to Avro.' },
  'skipped.operations': { default: 't', doc: 'The operations without records: c, u, d, t (truncate), or none.' },
  'tombstones.on.delete': {
    type: 'BOOLEAN',
    default: 'true',
    doc: 'Whether a record without a value follows each delete.'
  },
  'decimal.handling.mode': {
    default: 'precise',
    values: ['precise', 'string', 'double'],
    doc: 'The form of numeric values.'
  },
  'time.precision.mode': {
    default: 'adaptive',
    values: ['adaptive', 'adaptive_time_microseconds', 'connect', 'microseconds', 'isostring'],
    doc: 'The form of dates and times without a zone.'
  },
  'binary.handling.mode': {
    default: 'bytes',
    values: ['bytes', 'base64', 'base64-url-safe', 'hex'],
    doc: 'The form of bytea values.'
  },
  'interval.handling.mode': {
    values: ['numeric', 'string'],
    doc: "The form of intervals; numeric in Debezium's format."
  },
  'hstore.handling.mode': { default: 'json', values: ['json', 'map'], doc: 'The form of hstore values.' },
  'money.fraction.digits': { type: 'INT', default: '2', doc: 'The scale of money.' },
  'include.unknown.datatypes': {
    type: 'BOOLEAN',
    default: 'false',
    doc: "Whether Debezium's format has columns of other types, as the bytes of their text."
  },
  'event.converting.failure.handling.mode': {
    values: ['fail', 'warn', 'skip'],
    doc: "Whether a value that its schema cannot hold ends the task, or becomes null. Default: warn in Debezium's format."
  },
  'array.handling.mode': { default: 'array', values: ['array', 'string'], doc: 'The form of arrays.' },
  'event.processing.failure.handling.mode': {
    default: 'fail',
    values: ['fail', 'warn', 'skip', 'ignore'],
    doc: "The default of event.converting.failure.handling.mode in Odradek's format."
  },
  'unavailable.value.placeholder': PLACEHOLDER,
  'unavailable.value.reselect': {
    type: 'BOOLEAN',
    default: 'false',
    doc: 'Whether such values are read from the table instead.'
  },
  'max.batch.size': { type: 'INT', default: '2048', doc: 'The number of records that ends a batch.' },
  'heartbeat.interval.ms': {
    type: 'INT',
    default: '0',
    doc: "The time between heartbeats: offsets, the action query, and records in Debezium's format. Without them the slot still advances every 10 s."
  },
  'heartbeat.action.query': { doc: 'A statement that runs with each heartbeat.' },
  'topic.heartbeat.prefix': {
    default: '__debezium-heartbeat',
    doc: 'The topic of heartbeats is this, and the prefix.'
  },
  'topic.heartbeat.name': { doc: 'The whole name of that topic instead.' },
  'errors.max.retries': {
    type: 'INT',
    default: '-1',
    doc: 'The number of attempts to connect again; -1 sets no limit. A connector that has never worked fails after five.'
  }
} as const

export const FORMAT_DEFAULTS = {
  debezium: {
    'publication.autocreate.mode': 'all_tables',
    'publish.via.partition.root': 'false',
    'interval.handling.mode': 'numeric',
    'extended.headers.enabled': 'true',
    'event.converting.failure.handling.mode': 'warn'
  },
  odradek: {
    'publication.autocreate.mode': 'filtered',
    'publish.via.partition.root': 'true',
    'interval.handling.mode': 'string',
    'extended.headers.enabled': 'false'
  }
} as const

/** Settings without an effect in Odradek's format, each with the values that ask for nothing else. */
export const DEBEZIUM_FORMAT_ONLY = {
  'schema.name.adjustment.mode': /^none$/i,
  'field.name.adjustment.mode': /^none$/i,
  'interval.handling.mode': /^string$/i,
  'extended.headers.enabled': /^false$/i,
  'hstore.handling.mode': /^$/,
  'money.fraction.digits': /^$/,
  'message.prefix.include.list': /^$/
} as const

export const SOURCE_VOCABULARY: Vocabulary = {
  synonyms: {
    'database.server.name': 'topic.prefix',
    'heartbeat.topics.prefix': 'topic.heartbeat.prefix',
    'toasted.value.placeholder': 'unavailable.value.placeholder',
    'schema.whitelist': 'schema.include.list',
    'schema.blacklist': 'schema.exclude.list',
    'table.whitelist': 'table.include.list',
    'table.blacklist': 'table.exclude.list',
    'column.whitelist': 'column.include.list',
    'column.blacklist': 'column.exclude.list'
  },
  // Sizes, waiting times, metrics, and settings that only Debezium's connectors for other databases use.
  accepted: anyName(`
    column.mask.* column.truncate.* sanitize.field.names truncate.handling.mode
    database.query.timeout.ms database.tcpKeepAlive database.include.list database.exclude.list database.history*
    schema.history.* include.schema.changes schema.refresh.mode table.ignore.builtin read.only memory.management.*
    incremental.snapshot.* signal.poll.interval.ms signal.consumer.* signal.kafka.poll.timeout.ms signal.emit.* notification.* openlineage.* custom.metric.tags
    custom.sanitize.pattern statistics.metrics.enabled guardrail.collections.max internal.* topic.cache.size
    snapshot.delay.ms snapshot.fetch.size snapshot.max.threads* legacy.snapshot.max.threads snapshot.lock.timeout.ms
    snapshot.tables.order.by.row.count snapshot.isolation.mode snapshot.mode.* *.mode.custom.name streaming.delay.ms
    query.fetch.size retriable.restart.connector.wait.ms max.queue.size* poll.interval.ms poll.dispatch.interval.ms
    queue.provider.type connection.validation.timeout.ms executor.shutdown.timeout.ms slot.max.retries
    slot.retry.delay.ms status.update.interval.ms lsn.flush.timeout.*`),
  alwaysRefused: anyName('converters post.processors snapshot.select.*'),
  unserved: [
    [anyName('transaction.metadata.factory'), /^io\.debezium\..*\.DefaultTransactionMetadataFactory$/],
    [anyName('sourceinfo.struct.maker'), /^io\.debezium\..*\.PostgresSourceInfoStructMaker$/],
    [anyName('source.struct.version'), /^v2$/i],
    [anyName('notification.enabled.channels'), /^log$/i],
    [anyName('snapshot.query.mode'), /^select_all$/i],
    [anyName('snapshot.locking.mode'), /^(?:none|shared)$/i],
    [anyName('flush.lsn.source'), /^true$/i],
    [anyName('lsn.flush.mode'), /^connector(?:_and_driver)?$/i],
    [anyName('offset.mismatch.strategy'), /^(?:no_validation|trust_offset)$/i],
    [anyName('guardrail.collections.limit.action'), /^warn$/i],
    [anyName('xmin.fetch.interval.ms'), /^0$/],
    [
      anyName(`
        converters post.processors openlineage.integration.enabled
        include.schema.comments column.propagate.source.type datatype.propagate.source.type snapshot.select.*
        snapshot.custom.class slot.drop_on_stop slot.stream.params transaction.topic driver.*
        database.initial.statements database.ssl* database.options database.targetServerType database.socketFactory
        database.channelBinding database.gss* database.authenticationPluginClassName`)
    ]
  ]
}

export const SOURCE_DEFINITIONS = workerDefinitions(SOURCE_SETTINGS, SOURCE_VOCABULARY, [
  ...Object.keys(DEBEZIUM_FORMAT_ONLY),
  'skipped.operations'
])
