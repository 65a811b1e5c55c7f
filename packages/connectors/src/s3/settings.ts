// The settings of the S3 sink. All but `aws.session.token`, `s3.buffer.bytes` and `max.retries` have the names of
// Confluent's connector.

import { definePluginSettings, oneOf, type Settings, setting } from '@odradek/connect'
import { checkHeaderValue, checkHttpUrl, readProxy } from '../http-client.ts'
import { retryDefinitions } from '../retries.ts'
import { changeDefaults, type Definitions, readPairs, refuse, type SinkClass } from '../sink-class.ts'

const BUFFER_BYTES = 64 * 1024 * 1024

/** Aiven's connector class uses these too, after its settings are translated. */
export const s3Settings = definePluginSettings({
  's3.bucket.name': { ...setting.required(setting.string()), importance: 'HIGH', doc: 'An existing bucket.' },
  's3.region': { ...setting.string('us-west-2'), importance: 'HIGH', doc: 'The region of the bucket.' },
  's3.proxy.url': {
    ...setting.string(),
    type: 'PASSWORD',
    doc: 'The URL of an HTTP proxy for the requests to the bucket.'
  },
  's3.proxy.user': { ...setting.string(), doc: 'The user name, if the proxy needs one.' },
  's3.proxy.password': { ...setting.string(), type: 'PASSWORD', doc: 'The password of that user.' },
  'store.url': { ...setting.string(), doc: 'The address of a store other than Amazon S3.' },
  's3.path.style.access.enabled': {
    ...setting.boolean(true),
    doc: 'With false the bucket is a part of the host name.'
  },
  'aws.access.key.id': {
    ...setting.string(),
    importance: 'HIGH',
    doc: "The id of the access key; without it, AWS's chain of providers."
  },
  'aws.secret.access.key': {
    ...setting.string(),
    type: 'PASSWORD',
    importance: 'HIGH',
    doc: 'The secret of the access key.'
  },
  's3.credentials.provider.class': {
    ...setting.string(),
    doc: "A provider of AWS's chain, or AwsAssumeRoleCredentialsProvider."
  },
  's3.credentials.provider.sts.role.arn': { ...setting.string(), doc: 'The role to assume.' },
  's3.credentials.provider.sts.role.session.name': {
    ...setting.string(),
    doc: 'The name of the session of that role.'
  },
  's3.credentials.provider.sts.role.external.id': { ...setting.string(), doc: 'The external id of that role.' },
  's3.credentials.provider.sts.region': {
    ...setting.string(),
    doc: 'The region of the service that gives the role; default: s3.region.'
  },
  'aws.session.token': { ...setting.string(), type: 'PASSWORD', doc: 'The token of temporary credentials.' },
  's3.ssea.name': { ...setting.string(), doc: 'The encryption in the store: AES256 or aws:kms.' },
  's3.sse.kms.key.id': { ...setting.string(), doc: 'The key for aws:kms.' },
  's3.acl.canned': { ...setting.string(), doc: 'The canned ACL of new objects.' },
  's3.object.tagging': {
    ...setting.boolean(false),
    doc: 'Whether files get the tags startOffset, endOffset and recordCount.'
  },
  's3.object.tagging.key.value.pairs': { ...setting.listOrEmpty(), doc: 'Further tags, as NAME:VALUE.' },
  's3.object.behavior.on.tagging.error': {
    ...setting.oneOf(['ignore', 'fail'], 'ignore'),
    doc: 'With ignore, a file whose tags are refused is stored without them.'
  },
  'format.class': {
    ...setting.string('JsonFormat'),
    importance: 'HIGH',
    doc: 'JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat. Avro and Parquet need schemas, and start a new file when one changes.'
  },
  'store.kafka.keys': {
    ...setting.boolean(false),
    doc: 'Whether each file has a file of its keys. A record without a key is then rejected.'
  },
  'store.kafka.headers': {
    ...setting.boolean(false),
    doc: 'Whether each file has a file of its headers. A record without headers is then rejected.'
  },
  'keys.format.class': { ...setting.string('AvroFormat'), doc: 'The format of the files of keys.' },
  'headers.format.class': { ...setting.string('AvroFormat'), doc: 'The format of the files of headers.' },
  's3.compression.type': {
    ...setting.oneOf(['none', 'gzip'], 'none'),
    doc: 'The compression of JsonFormat and ByteArrayFormat.'
  },
  's3.compression.level': { ...setting.int(-1, { min: -1, max: 9 }), doc: 'The level of gzip, from 0 to 9.' },
  'schema.compatibility': {
    ...setting.oneOf(['NONE', 'BACKWARD', 'FORWARD', 'FULL'], 'NONE'),
    doc: 'Which other versions of a schema are converted to that of the open file. BACKWARD and FULL convert older ones, FORWARD newer ones; any other change starts a new file.'
  },
  'report.null.values.to.dlq': {
    ...setting.boolean(false),
    doc: 'Whether ignored records without a value go to the dead letter queue.'
  },
  'enable.conditional.writes': { ...setting.boolean(true), doc: 'False for a store without If-None-Match.' },
  'avro.codec': {
    ...setting.oneOf(['null', 'deflate', 'snappy', 'zstandard'], 'null'),
    doc: 'The compression of AvroFormat.'
  },
  'odradek.avro.schemas': {
    ...setting.oneOf(['plain', 'converter'], 'plain'),
    doc: "The schemas of AvroFormat: only Connect's types, or the AvroConverter's with unions, enums and defaults."
  },
  'odradek.time.types.enabled': {
    ...setting.boolean(false),
    doc: "Whether Debezium's dates and times and Avro's microseconds get their logical types in Parquet and in plain Avro schemas. Otherwise they are numbers."
  },
  'enhanced.avro.schema.support': { ...setting.boolean(true), doc: 'Whether the schemas of the converter keep enums.' },
  'connect.meta.data': {
    ...setting.boolean(true),
    doc: "Whether the schemas of the converter have Connect's names and parameters."
  },
  'parquet.codec': {
    ...setting.oneOf(['none', 'uncompressed', 'snappy', 'gzip', 'zstd', 'brotli'], 'snappy'),
    doc: 'The compression of ParquetFormat.'
  },
  'json.decimal.format': {
    ...setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64'),
    doc: 'The form of decimals in JsonFormat.'
  },
  'format.bytearray.extension': { ...setting.string('.bin'), doc: 'The end of the names in ByteArrayFormat.' },
  'behavior.on.null.values': {
    ...setting.oneOf(['fail', 'ignore'], 'fail'),
    doc: 'The effect of a record without a value.'
  },
  'flush.size': {
    ...setting.required(setting.int(undefined, { min: 1 })),
    importance: 'HIGH',
    doc: "A partition's files are stored after this many records."
  },
  'rotate.interval.ms': {
    ...setting.long(-1, { min: -1 }),
    doc: 'Files are stored when a record is this much later than their first.'
  },
  'rotate.schedule.interval.ms': {
    ...setting.long(-1, { min: -1 }),
    doc: 'Files are stored when their first record has waited this long. Under the class of Confluent: at each multiple since midnight.'
  },
  's3.buffer.bytes': {
    ...setting.int(BUFFER_BYTES, { min: 1, max: 1024 ** 3 }),
    doc: 'The largest files are stored when a task holds this much. It also limits the size of a file; at most 1 GiB. An upload needs that memory again, and encoding Parquet holds up the task.'
  },
  'topics.dir': { ...setting.string('topics'), doc: 'The folder for all topics; may be empty.' },
  'file.delim': { ...setting.string('+'), doc: 'The text between topic, partition and offset in a name.' },
  'filename.offset.zero.pad.width': {
    ...setting.int(10, { max: 64 }),
    doc: 'The least number of digits of the offset in a name.'
  },
  'partitioner.class': {
    ...setting.string('DefaultPartitioner'),
    doc: 'DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.'
  },
  'partition.field.name': { ...setting.listOrEmpty(), doc: 'The fields for the FieldPartitioner.' },
  'path.format': {
    ...setting.string(),
    doc: "The folders of the TimeBasedPartitioner, such as 'day'=YYYY-MM-dd/'hour'=HH."
  },
  'partition.duration.ms': {
    ...setting.hidingDefault(setting.long(1, { min: 1 })),
    doc: 'The TimeBasedPartitioner rounds times down to a multiple of this.'
  },
  timezone: { ...setting.string('UTC'), doc: 'The zone of the times in folders.' },
  'timestamp.extractor': {
    ...setting.oneOf(['Record', 'RecordField', 'Wallclock'], 'Record'),
    doc: "The source of a record's time."
  },
  'timestamp.field': { ...setting.string('timestamp'), doc: 'The field for RecordField.' }
})

export const definitions: Definitions = { ...s3Settings.descriptions, ...retryDefinitions }

const common = {
  verbatim: ['topics.dir'],
  withoutEffect: [
    's3.part.size',
    's3.part.retries',
    's3.retry.backoff.ms',
    's3.http.send.expect.continue',
    's3.send.digest',
    's3.elastic.buffer.enable',
    's3.elastic.buffer.init.capacity',
    'tombstone.encoded.partition',
    'max.write.duration.ms',
    'max.files.scan.limit',
    'rotate.file.on.partition.change',
    'partitioner.max.open.files',
    'shutdown.timeout.ms',
    'schemas.cache.config',
    'schema.cache.size',
    'schema.generator.class',
    'allow.optional.map.keys',
    'locale'
  ],
  unsupported: {
    'storage.class': 'io.confluent.connect.s3.storage.s3storage',
    'directory.delim': '/',
    'format.bytearray.separator': '',
    's3.schema.partition.affix.type': 'none',
    's3.sse.customer.key': '',
    's3.wan.mode': 'false'
  },
  toleratedWhenStored: ['storage.class', 's3.schema.partition.affix.type', 's3.wan.mode'],
  // The records would go to Amazon instead of the named store.
  mistaken: Object.fromEntries(
    ['s3.endpoint', 's3.endpoint.url', 'aws.s3.endpoint'].map((name) => [name, 'store.url'])
  ),
  families: /^(s3|store|format|rotate|behavior)\./
}

export const ownClass: SinkClass = { ...common, name: 'odradek.S3Sink', aliases: ['S3Sink'], served: definitions }

export const confluentClass: SinkClass = {
  ...common,
  name: 'io.confluent.connect.s3.S3SinkConnector',
  aliases: ['S3SinkConnector'],
  // timestamp.extractor stays Record, because Confluent's Wallclock would move the records of running connectors to
  // other folders.
  served: changeDefaults(definitions, {
    'odradek.avro.schemas': 'converter',
    'report.null.values.to.dlq': 'true',
    'retry.backoff.ms': '5000'
  })
}

/** The name of a Java class, with or without its package. */
export function readClassName<T extends string>(settings: Settings, name: string, classes: readonly T[]): T {
  return oneOf({ [name]: settings[name].replace(/^io\.confluent\..*\./, '') }, name, classes)
}

export function readLimits(settings: Settings) {
  const interval = (name: 'rotate.interval.ms' | 'rotate.schedule.interval.ms'): number =>
    Math.max(s3Settings.get(settings, name), 0) || Infinity
  return {
    records: s3Settings.get(settings, 'flush.size'),
    bytes: s3Settings.get(settings, 's3.buffer.bytes'),
    spanMs: interval('rotate.interval.ms'),
    waitMs: interval('rotate.schedule.interval.ms')
  }
}

/** `names` maps settings to the names that the user wrote, for error messages. */
export function checkStore(settings: Settings, names: Settings = {}): void {
  const named = (name: string): string => names[name] ?? name
  // Both become part of the URL, where other characters could redirect to another host.
  if (!/^\w[\w.-]*$/.test(s3Settings.get(settings, 's3.bucket.name')))
    refuse(named('s3.bucket.name'), 'give the name alone, without s3:// or folders')
  if (!/^[\w-]+$/.test(settings['s3.region'])) refuse(named('s3.region'), 'give a name such as eu-central-1')
  if ('aws.access.key.id' in settings !== 'aws.secret.access.key' in settings)
    refuse('aws.access.key.id', 'set it together with aws.secret.access.key')
  // Validate now, because the error for an invalid header would reveal its value.
  for (const setting of ['aws.session.token', 'aws.access.key.id'])
    checkHeaderValue(settings[setting] ?? '', { setting })
  if (settings['store.url'] !== undefined) checkHttpUrl(settings['store.url'], { setting: named('store.url') })
  s3Settings.get(settings, 's3.compression.level')
  readBucketProxy(settings)
  readTags(settings)
}

/** Returns the tags common to all files, or undefined if tagging is disabled. */
export function readTags(settings: Settings): Record<string, string> | undefined {
  if (!s3Settings.get(settings, 's3.object.tagging')) return undefined
  return Object.fromEntries(readPairs(settings, 's3.object.tagging.key.value.pairs'))
}

export function readBucketProxy(settings: Settings): string | undefined {
  return readProxy(settings, { address: 's3.proxy.url', user: 's3.proxy.user', password: 's3.proxy.password' })
}
