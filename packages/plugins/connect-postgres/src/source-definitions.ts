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
      doc: 'The prefix of topic names, which have the form PREFIX.SCHEMA.TABLE. Required.'
    },
    'record.format': {
      ...setting.hidingDefault(setting.oneOf(['debezium', 'odradek'], 'odradek')),
      doc: 'The record format, which also determines the defaults of other settings. If unset, the format stored in the offset is used, or else the format of the connector class.'
    },
    'topic.delimiter': { ...topicPart(setting.string('.')), doc: 'The separator between the parts of a topic name.' },
    'topic.naming.strategy': {
      ...setting.matching(
        setting.stringOrEmpty(),
        /^io\.debezium\.schema\.(?:Schema|Default)TopicNamingStrategy$/,
        "Debezium's SchemaTopicNamingStrategy or DefaultTopicNamingStrategy"
      ),
      doc: "With Debezium's DefaultTopicNamingStrategy, topics are named PREFIX.TABLE."
    },
    'database.hostname': {
      ...setting.required(setting.string()),
      importance: 'HIGH',
      doc: 'The host name of the PostgreSQL server.'
    },
    'database.port': { ...setting.int(5432, { min: 1, max: 65535 }), doc: 'The port of the PostgreSQL server.' },
    'database.dbname': {
      ...setting.required(setting.string()),
      importance: 'HIGH',
      doc: 'The database to capture changes from.'
    },
    'database.user': {
      ...setting.required(setting.string()),
      importance: 'HIGH',
      doc: 'The role to connect as. It needs the REPLICATION attribute.'
    },
    'database.password': {
      ...setting.stringOrEmpty(),
      type: 'PASSWORD',
      importance: 'HIGH',
      doc: 'The password for database.user.'
    },
    'database.sslmode': {
      ...setting.oneOf(SSL_MODES, 'prefer'),
      doc: "Whether to use TLS, and how to verify the server's certificate."
    },
    'database.sslrootcert': { ...setting.stringOrEmpty(), doc: 'A PEM file with the trusted certificates.' },
    'database.sslcert': { ...setting.stringOrEmpty(), doc: 'A PEM file with the client certificate.' },
    'database.sslkey': { ...setting.stringOrEmpty(), doc: "A PEM file with the client's private key." },
    'plugin.name': {
      ...setting.oneOf(['pgoutput', 'decoderbufs', 'wal2json']),
      doc: 'Accepted for compatibility. The source always uses pgoutput.'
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
      doc: 'Whether a new slot is created as a failover slot, which standbys synchronize. Requires PostgreSQL 17.'
    },
    'slot.upgraded.lsn': {
      ...setting.matching(
        setting.stringOrEmpty(),
        /^(?:[0-9A-F]{1,8}\/[0-9A-F]{1,8})?$/i,
        'a position such as 0/16B3748'
      ),
      doc: 'After pg_upgrade: the confirmed_flush_lsn of the preserved slot, from which the source continues without a snapshot. It has no effect once the source has stored an offset of the upgraded server.'
    },
    'slot.drop.on.stop': {
      ...setting.boolean(false),
      doc: 'For testing: drops the slot whenever the task stops, so that it starts from scratch the next time.'
    },
    'publication.name': {
      ...setting.matching(setting.string('dbz_publication'), /^[ -~]{1,63}$/, 'at most 63 ASCII characters'),
      doc: 'The publication to stream from. Its column lists and row filters also apply to snapshots. If it already exists, the role needs only REPLICATION and SELECT.'
    },
    'publication.autocreate.mode': {
      ...setting.hidingDefault(setting.oneOf(['filtered', 'all_tables', 'no_tables', 'disabled'], 'filtered')),
      doc: "Whether the source creates the publication, and for which tables. Default: all_tables in Debezium's format, otherwise filtered."
    },
    'publish.via.partition.root': {
      ...setting.hidingDefault(setting.boolean(true)),
      doc: "Whether a new publication sends the changes of partitions to the topic of their parent table. Default: false in Debezium's format, otherwise true."
    },
    'replica.identity.autoset.values': {
      ...setting.stringOrEmpty(),
      doc: 'Replica identities to set on matching tables at each startup, as a list of PATTERN:IDENTITY.'
    },
    'schema.include.list': { ...setting.stringOrEmpty(), doc: 'Regular expressions for the schemas to capture.' },
    'schema.exclude.list': { ...setting.stringOrEmpty(), doc: 'Regular expressions for the schemas to exclude.' },
    'table.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions for the tables to capture, matched against SCHEMA.TABLE. An expression that matches no table causes a warning.'
    },
    'table.exclude.list': { ...setting.stringOrEmpty(), doc: 'Regular expressions for the tables to exclude.' },
    'column.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions for the columns to include in record values, matched against SCHEMA.TABLE.COLUMN.'
    },
    'column.exclude.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions for the columns to exclude from record values. An expression without a wildcard that has never matched a column fails the task.'
    },
    'message.key.columns': {
      ...setting.matching(
        setting.stringOrEmpty(),
        /^(?:[^:;]+:[^:;]+(?:;\s*|$))*$/,
        'items TABLE:COLUMN,COLUMN with semicolons between them'
      ),
      doc: 'Columns to use as the record key instead of the primary key, as TABLE:COLUMN,COLUMN;TABLE:COLUMN. For deletes, the replica identity must include them.'
    },
    'message.prefix.include.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions for the prefixes of the logical decoding messages to capture.'
    },
    'message.prefix.exclude.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions for the prefixes of the logical decoding messages to exclude.'
    },
    'table.poll.interval.ms': {
      ...setting.int(10000, { min: 1, max: INT_MAX }),
      doc: 'The time between catalog polls, which find new tables and schema changes.'
    },
    'unlogged.changes': {
      ...setting.oneOf(['warn', 'snapshot', 'evolve'], 'snapshot'),
      doc: "Whether the source warns or updates the topic when rows change without being logged, as with ALTER TABLE. With evolve, sinks apply defaults, drops and renames from record headers, without a snapshot. The default is warn for Debezium's class, an outbox, snapshot.mode=no_data, and a connector that keeps the older defaults."
    },
    'unreadable.tables': {
      ...setting.oneOf(['fail', 'pause'], 'fail'),
      doc: 'What happens if the role may not read a table. With fail, the task fails, after a minute of retries if an incremental snapshot needs the table. With pause, only that table waits until it can be read.'
    },
    'resnapshot.tables': {
      ...setting.matching(setting.stringOrEmpty(), /^(?:[^&=]+=[^&=]+(?:&|$))*$/, 'SCHEMA.TABLE=TOKEN, separated by &'),
      doc: 'Set by odradek resnapshot: SCHEMA.TABLE=TOKEN, separated by &. A table gets one new snapshot whenever its token changes.'
    },
    'topic.escape.enabled': {
      ...setting.boolean(false),
      doc: 'Whether a character that is invalid in a topic name is escaped, as in _u00e4, instead of being replaced with an underscore.'
    },
    'snapshot.mode': {
      ...setting.oneOf(['initial', 'always', 'when_needed', 'no_data', 'never', 'exported'], 'initial'),
      doc: 'When to take a snapshot of the existing rows. With no_data, never; with initial, at the first startup; with when_needed, also after the slot is lost; with always, at every startup.'
    },
    'snapshot.include.collection.list': {
      ...setting.stringOrEmpty(),
      doc: 'Regular expressions that limit the snapshot to matching tables.'
    },
    'signal.data.collection': {
      ...setting.matching(setting.stringOrEmpty(), /^[^.,]+\.[^.,]+$/, 'one table, as SCHEMA.TABLE'),
      doc: 'The signal table, as SCHEMA.TABLE.'
    },
    'signal.enabled.channels': {
      ...setting.list(['source']),
      doc: 'Where signals are read from: source (the signal table), kafka, or both.'
    },
    'signal.kafka.topic': {
      ...setting.matching(setting.stringOrEmpty(), /^[\w.-]*$/, 'the name of a topic'),
      doc: "The signal topic. A signal's record key must equal topic.prefix. Default: PREFIX-signal."
    },
    'signal.kafka.bootstrap.servers': {
      ...setting.stringOrEmpty(),
      doc: 'The brokers that host the signal topic. Use signal.consumer.* for other consumer settings.'
    },
    'signal.kafka.groupId': {
      ...setting.string('kafka-signal'),
      doc: 'The consumer group whose committed offset determines the first signal to read. The source commits no offsets to it.'
    },
    'skip.messages.without.change': {
      ...setting.boolean(false),
      doc: 'Whether to skip an update that changes no captured column. Requires REPLICA IDENTITY FULL.'
    },
    'provide.transaction.metadata': {
      ...setting.boolean(false),
      doc: 'Whether to add transaction metadata to records, and to write BEGIN and END events to the transaction topic.'
    },
    'topic.transaction': {
      ...topicPart(setting.string('transaction')),
      doc: 'The name of the transaction topic, which is appended to topic.prefix.'
    },
    'extended.headers.enabled': {
      ...setting.hidingDefault(setting.boolean(false)),
      doc: "Whether records get headers that identify the connector. Applies only to Debezium's format, where the default is true."
    },
    'schema.name.adjustment.mode': {
      ...setting.hidingDefault(setting.oneOf(NAME_ADJUSTMENTS, 'none')),
      doc: 'How schema names are adjusted to be valid in Avro.'
    },
    'field.name.adjustment.mode': {
      ...setting.hidingDefault(setting.oneOf(NAME_ADJUSTMENTS, 'none')),
      doc: 'How field names are adjusted to be valid in Avro.'
    },
    'skipped.operations': {
      ...setting.matching(
        setting.string('none'),
        /^(?:none|[cudt](?:\s*,\s*[cudt])*)$/,
        'none, or a list of c, u, d and t'
      ),
      doc: 'The operations to skip: a list of c (insert), u (update), d (delete) and t (truncate), or none. The default is t wherever that of unlogged.changes is warn.'
    },
    'tombstones.on.delete': { ...setting.boolean(true), doc: 'Whether each delete event is followed by a tombstone.' },
    'decimal.handling.mode': {
      ...setting.oneOf(['precise', 'string', 'double'], 'precise'),
      doc: 'How numeric values are represented.'
    },
    'time.precision.mode': {
      ...setting.oneOf(['adaptive', 'adaptive_time_microseconds', 'connect', 'microseconds', 'isostring'], 'adaptive'),
      doc: 'How dates and times without a time zone are represented.'
    },
    'binary.handling.mode': {
      ...setting.oneOf(['bytes', 'base64', 'base64-url-safe', 'hex'], 'bytes'),
      doc: 'How bytea values are represented.'
    },
    'interval.handling.mode': {
      ...setting.hidingDefault(setting.oneOf(['numeric', 'string'], 'string')),
      doc: "How intervals are represented. Default: numeric in Debezium's format, otherwise string."
    },
    'hstore.handling.mode': { ...setting.oneOf(['json', 'map'], 'json'), doc: 'How hstore values are represented.' },
    'money.fraction.digits': { ...setting.int(2, { max: 100 }), doc: 'The number of decimal places in money values.' },
    'include.unknown.datatypes': {
      ...setting.boolean(false),
      doc: "In Debezium's format, whether to include columns of unknown types, as the bytes of their text representation."
    },
    'event.converting.failure.handling.mode': {
      ...setting.hidingDefault(setting.oneOf(['fail', 'warn', 'skip'], 'fail')),
      doc: "Whether a value that does not fit its schema fails the task or becomes null. Default: warn in Debezium's format."
    },
    'array.handling.mode': { ...setting.oneOf(['array', 'string'], 'array'), doc: 'How arrays are represented.' },
    'event.processing.failure.handling.mode': {
      ...setting.oneOf(['fail', 'warn', 'skip', 'ignore'], 'fail'),
      doc: "The default of event.converting.failure.handling.mode in Odradek's format."
    },
    'unavailable.value.placeholder': PLACEHOLDER,
    'unavailable.value.reselect': {
      ...setting.boolean(true),
      doc: "Whether to query the table for unchanged TOAST values instead of sending the placeholder. Debezium's format defaults to false."
    },
    'max.batch.size': {
      ...setting.int(2048, { min: 1, max: INT_MAX }),
      doc: 'Maximum number of records in a batch, and of rows in a snapshot chunk.'
    },
    'heartbeat.interval.ms': {
      ...setting.int(0, { min: 0, max: INT_MAX }),
      doc: "The time between heartbeats. A heartbeat updates the offset, runs heartbeat.action.query and, in Debezium's format, sends a record. Without heartbeats, the slot still advances every 10 s."
    },
    'heartbeat.action.query': { ...setting.stringOrEmpty(), doc: 'A statement that runs with each heartbeat.' },
    'topic.heartbeat.prefix': {
      ...topicPart(setting.string('__debezium-heartbeat')),
      doc: "The first part of the heartbeat topic's name, which is followed by topic.prefix."
    },
    'topic.heartbeat.name': {
      ...topicPart(setting.stringOrEmpty()),
      doc: 'The full name of the heartbeat topic. Overrides topic.heartbeat.prefix.'
    },
    'errors.max.retries': {
      ...setting.int(-1, { min: -1, max: INT_MAX }),
      doc: 'Maximum number of reconnection attempts; -1 for no limit. A connector that has never worked fails after five.'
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
  'unavailable.value.reselect': 'false',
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
  'unavailable.value.reselect',
  'unlogged.changes',
  'skipped.operations'
])
