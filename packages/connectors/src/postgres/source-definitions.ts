// The source's settings, under the names of Debezium's connector, and the handling of Debezium's other settings.

import type { Setting } from '@odradek/connect'
import { defineSettings, NAME_ADJUSTMENTS, setting } from '@odradek/connect'
import { SSL_MODES } from './database.ts'
import { anyName, INT_MAX, invalidSetting, PLACEHOLDER, type Vocabulary, workerDefinitions } from './vocabulary.ts'

const topicPart = (text: Setting<string>) =>
  setting.matching(text, /^[\w.-]*$/, 'letters, digits, dots, hyphens and underscores')

export const sourceSettings = defineSettings(
  {
    'topic.prefix': {
      ...topicPart(setting.stringOrEmpty()),
      importance: 'HIGH',
      doc: 'Topics are named PREFIX.SCHEMA.TABLE. Required.'
    },
    'record.format': {
      ...setting.hidingDefault(setting.oneOf(['debezium', 'odradek'], 'odradek')),
      doc: 'The format of records and the defaults. By default that of the offset, or else that of the class name.'
    },
    'topic.delimiter': { ...topicPart(setting.string('.')), doc: 'The text between the parts of the name of a topic.' },
    'topic.naming.strategy': {
      ...setting.matching(
        setting.stringOrEmpty(),
        /^io\.debezium\.schema\.(?:Schema|Default)TopicNamingStrategy$/,
        "Debezium's SchemaTopicNamingStrategy or DefaultTopicNamingStrategy"
      ),
      doc: "With Debezium's DefaultTopicNamingStrategy, topics are named PREFIX.TABLE."
    },
    'database.hostname': { ...setting.required(setting.string()), importance: 'HIGH', doc: 'The host of the server.' },
    'database.port': { ...setting.int(5432, { min: 1, max: 65535 }), doc: 'The port of the server.' },
    'database.dbname': {
      ...setting.required(setting.string()),
      importance: 'HIGH',
      doc: 'The database with the tables.'
    },
    'database.user': {
      ...setting.required(setting.string()),
      importance: 'HIGH',
      doc: 'A role with the attribute REPLICATION.'
    },
    'database.password': {
      ...setting.stringOrEmpty(),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The password of that role.'
    },
    'database.sslmode': {
      ...setting.oneOf(SSL_MODES, 'prefer'),
      doc: 'Whether TLS is used and the server is verified.'
    },
    'database.sslrootcert': { ...setting.stringOrEmpty(), doc: 'A PEM file with the trusted certificates.' },
    'database.sslcert': { ...setting.stringOrEmpty(), doc: 'A PEM file with the certificate of the client.' },
    'database.sslkey': { ...setting.stringOrEmpty(), doc: 'A PEM file with the key of the client.' },
    'plugin.name': {
      ...setting.oneOf(['pgoutput', 'decoderbufs', 'wal2json']),
      doc: 'The log is decoded by pgoutput in any case.'
    },
    'slot.name': {
      ...setting.matching(
        setting.string('debezium'),
        /^[a-z0-9_]{1,63}$/,
        'at most 63 lowercase letters, digits and underscores'
      ),
      doc: 'The replication slot. Each connector needs its own. A blocking snapshot briefly needs a second slot.'
    },
    'slot.failover': {
      ...setting.boolean(false),
      doc: 'Whether standbys synchronize the new slot. Needs PostgreSQL 17.'
    },
    'slot.drop.on.stop': {
      ...setting.boolean(false),
      doc: 'For testing: each stop of the task drops the slot, and the next start is like the first.'
    },
    'publication.name': {
      ...setting.matching(setting.string('dbz_publication'), /^[ -~]{1,63}$/, 'at most 63 ASCII characters'),
      doc: 'The publication with the tables. Its column lists and row filters limit snapshots too. With an existing one the role only needs REPLICATION and SELECT.'
    },
    'publication.autocreate.mode': {
      ...setting.hidingDefault(setting.oneOf(['filtered', 'all_tables', 'no_tables', 'disabled'], 'filtered')),
      doc: "The tables of the publication. Default: all_tables in Debezium's format, otherwise filtered."
    },
    'publish.via.partition.root': {
      ...setting.hidingDefault(setting.boolean(true)),
      doc: "Whether a new publication gives partitions the topic of their table. Default: false in Debezium's format."
    },
    'replica.identity.autoset.values': {
      ...setting.stringOrEmpty(),
      doc: 'Items PATTERN:IDENTITY, which are applied to tables at each start.'
    },
    'schema.include.list': { ...setting.stringOrEmpty(), doc: 'Patterns for the captured schemas.' },
    'schema.exclude.list': { ...setting.stringOrEmpty(), doc: 'Patterns for the schemas that are excluded.' },
    'table.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Patterns for the captured tables, as SCHEMA.TABLE. A pattern without a match gets a warning.'
    },
    'table.exclude.list': { ...setting.stringOrEmpty(), doc: 'Patterns for the tables that are excluded.' },
    'column.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Patterns for the columns in values, as SCHEMA.TABLE.COLUMN.'
    },
    'column.exclude.list': { ...setting.stringOrEmpty(), doc: 'Patterns for the columns that are left out of values.' },
    'message.key.columns': {
      ...setting.matching(
        setting.stringOrEmpty(),
        /^(?:[^:;]+:[^:;]+(?:;\s*|$))*$/,
        'items TABLE:COLUMN,COLUMN with semicolons between them'
      ),
      doc: 'Other keys than the primary ones, as TABLE:COLUMN,COLUMN;TABLE:COLUMN. Deletes need these columns in the replica identity.'
    },
    'message.prefix.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Patterns for the prefixes of the captured logical messages.'
    },
    'message.prefix.exclude.list': {
      ...setting.stringOrEmpty(),
      doc: 'Patterns for the prefixes of the messages that are excluded.'
    },
    'table.poll.interval.ms': {
      ...setting.int(10000, { min: 1, max: INT_MAX }),
      doc: 'The time between catalog polls, which find new tables and schema changes.'
    },
    'unlogged.changes': {
      ...setting.oneOf(['warn', 'snapshot', 'evolve'], 'warn'),
      doc: 'Whether the source warns or updates the topic when rows change without being logged, as with ALTER TABLE. With evolve, sinks apply defaults, drops and renames from record headers, without a snapshot.'
    },
    'resnapshot.tables': {
      ...setting.matching(setting.stringOrEmpty(), /^(?:[^&=]+=[^&=]+(?:&|$))*$/, 'SCHEMA.TABLE=TOKEN, separated by &'),
      doc: 'Set by odradek resnapshot: SCHEMA.TABLE=TOKEN, separated by &. A table gets one new snapshot whenever its token changes.'
    },
    'topic.escape.enabled': {
      ...setting.boolean(false),
      doc: 'Whether a character that no topic can have becomes its code, such as _u00e4, and not _.'
    },
    'snapshot.mode': {
      ...setting.oneOf(['initial', 'always', 'when_needed', 'no_data', 'never', 'exported'], 'initial'),
      doc: 'Whether existing rows are copied. no_data copies none, when_needed also starts anew after a lost slot, and always copies at each start.'
    },
    'snapshot.include.collection.list': {
      ...setting.stringOrEmpty(),
      doc: 'Patterns for the only tables whose existing rows are copied.'
    },
    'signal.data.collection': {
      ...setting.matching(setting.stringOrEmpty(), /^[^.,]+\.[^.,]+$/, 'one table, as SCHEMA.TABLE'),
      doc: 'The table for signals, as SCHEMA.TABLE.'
    },
    'signal.enabled.channels': {
      ...setting.list(['source']),
      doc: 'The signal channels: source (that table) and kafka.'
    },
    'signal.kafka.topic': {
      ...setting.matching(setting.stringOrEmpty(), /^[\w.-]*$/, 'the name of a topic'),
      doc: 'The topic for signals, whose key is topic.prefix. Default: PREFIX-signal.'
    },
    'signal.kafka.bootstrap.servers': {
      ...setting.stringOrEmpty(),
      doc: 'Its brokers. Other settings of the consumer are signal.consumer.*.'
    },
    'signal.kafka.groupId': {
      ...setting.string('kafka-signal'),
      doc: 'The group whose offset names the first signal. It gets no commits.'
    },
    'skip.messages.without.change': {
      ...setting.boolean(false),
      doc: 'Whether an update of no captured column is left out. Needs REPLICA IDENTITY FULL.'
    },
    'provide.transaction.metadata': {
      ...setting.boolean(false),
      doc: 'Whether records name their transaction, and a topic has the bounds of transactions.'
    },
    'topic.transaction': {
      ...topicPart(setting.string('transaction')),
      doc: 'The name of that topic after the prefix.'
    },
    'extended.headers.enabled': {
      ...setting.hidingDefault(setting.boolean(false)),
      doc: "Whether headers name the connector, in Debezium's format."
    },
    'schema.name.adjustment.mode': {
      ...setting.hidingDefault(setting.oneOf(NAME_ADJUSTMENTS, 'none')),
      doc: 'How the names of schemas are fitted to Avro.'
    },
    'field.name.adjustment.mode': {
      ...setting.hidingDefault(setting.oneOf(NAME_ADJUSTMENTS, 'none')),
      doc: 'How the names of fields are fitted to Avro.'
    },
    'skipped.operations': {
      ...setting.matching(
        setting.string('t'),
        /^(?:none|[cudt](?:\s*,\s*[cudt])*)$/,
        'none, or a list of c, u, d and t'
      ),
      doc: 'The operations without records: c, u, d, t (truncate), or none.'
    },
    'tombstones.on.delete': { ...setting.boolean(true), doc: 'Whether a record without a value follows each delete.' },
    'decimal.handling.mode': {
      ...setting.oneOf(['precise', 'string', 'double'], 'precise'),
      doc: 'The form of numeric values.'
    },
    'time.precision.mode': {
      ...setting.oneOf(['adaptive', 'adaptive_time_microseconds', 'connect', 'microseconds', 'isostring'], 'adaptive'),
      doc: 'The form of dates and times without a zone.'
    },
    'binary.handling.mode': {
      ...setting.oneOf(['bytes', 'base64', 'base64-url-safe', 'hex'], 'bytes'),
      doc: 'The form of bytea values.'
    },
    'interval.handling.mode': {
      ...setting.hidingDefault(setting.oneOf(['numeric', 'string'], 'string')),
      doc: "The form of intervals; numeric in Debezium's format."
    },
    'hstore.handling.mode': { ...setting.oneOf(['json', 'map'], 'json'), doc: 'The form of hstore values.' },
    'money.fraction.digits': { ...setting.int(2, { max: 100 }), doc: 'The scale of money.' },
    'include.unknown.datatypes': {
      ...setting.boolean(false),
      doc: "Whether Debezium's format has columns of other types, as the bytes of their text."
    },
    'event.converting.failure.handling.mode': {
      ...setting.hidingDefault(setting.oneOf(['fail', 'warn', 'skip'], 'fail')),
      doc: "Whether a value that its schema cannot hold ends the task, or becomes null. Default: warn in Debezium's format."
    },
    'array.handling.mode': { ...setting.oneOf(['array', 'string'], 'array'), doc: 'The form of arrays.' },
    'event.processing.failure.handling.mode': {
      ...setting.oneOf(['fail', 'warn', 'skip', 'ignore'], 'fail'),
      doc: "The default of event.converting.failure.handling.mode in Odradek's format."
    },
    'unavailable.value.placeholder': PLACEHOLDER,
    'unavailable.value.reselect': {
      ...setting.boolean(false),
      doc: 'Whether such values are read from the table instead.'
    },
    'max.batch.size': {
      ...setting.int(2048, { min: 1, max: INT_MAX }),
      doc: 'The number of records in a batch, and of rows in a snapshot chunk.'
    },
    'heartbeat.interval.ms': {
      ...setting.int(0, { min: 0, max: INT_MAX }),
      doc: "The time between heartbeats: offsets, the action query, and records in Debezium's format. Without them the slot still advances every 10 s."
    },
    'heartbeat.action.query': { ...setting.stringOrEmpty(), doc: 'A statement that runs with each heartbeat.' },
    'topic.heartbeat.prefix': {
      ...topicPart(setting.string('__debezium-heartbeat')),
      doc: 'The topic of heartbeats is this, and the prefix.'
    },
    'topic.heartbeat.name': { ...topicPart(setting.stringOrEmpty()), doc: 'The whole name of that topic instead.' },
    'errors.max.retries': {
      ...setting.int(-1, { min: -1, max: INT_MAX }),
      doc: 'The number of attempts to connect again; -1 sets no limit. A connector that has never worked fails after five.'
    }
  },
  invalidSetting
)

/** The table has the defaults of Odradek's format. */
export const DEBEZIUM_DEFAULTS = {
  'publication.autocreate.mode': 'all_tables',
  'publish.via.partition.root': 'false',
  'interval.handling.mode': 'numeric',
  'extended.headers.enabled': 'true',
  'event.converting.failure.handling.mode': 'warn'
}

/** Settings that have no effect in Odradek's format, each with the values that match its behaviour anyway. */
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

export const SOURCE_DEFINITIONS = workerDefinitions(sourceSettings.descriptions, SOURCE_VOCABULARY, [
  ...Object.keys(DEBEZIUM_FORMAT_ONLY),
  'skipped.operations'
])
