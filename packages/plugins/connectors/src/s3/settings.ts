// The settings of the S3 sink. All but `aws.session.token`, `s3.buffer.bytes` and `max.retries` have the names of
// Confluent's connector.

import { definePluginSettings, oneOf, type Settings, setting } from '@odradek/connect'
import { checkHeaderValue, checkHttpUrl, readProxy } from '../http-client.ts'
import { retryDefinitions } from '../retries.ts'
import { changeDefaults, type Definitions, readPairs, refuse, type SinkClass } from '../sink-class.ts'

const BUFFER_BYTES = 64 * 1024 * 1024

/** Aiven's connector class uses these too, after its settings are translated. */
export const s3Settings = definePluginSettings({
  's3.bucket.name': {
    ...setting.required(setting.string()),
    importance: 'HIGH',
    doc: 'The bucket to write to. It must already exist.'
  },
  's3.region': { ...setting.string('us-west-2'), importance: 'HIGH', doc: 'The region of the bucket.' },
  's3.proxy.url': {
    ...setting.string(),
    type: 'PASSWORD',
    doc: 'The URL of an HTTP proxy for S3 requests.'
  },
  's3.proxy.user': { ...setting.string(), doc: 'The user name, if the proxy needs one.' },
  's3.proxy.password': { ...setting.string(), type: 'PASSWORD', doc: 'The password for the proxy.' },
  'store.url': { ...setting.string(), doc: 'The endpoint of an S3-compatible store other than Amazon S3.' },
  's3.path.style.access.enabled': {
    ...setting.boolean(true),
    doc: 'Whether to use path-style URLs. With false, the bucket name is part of the host name.'
  },
  'aws.access.key.id': {
    ...setting.string(),
    importance: 'HIGH',
    doc: 'The access key id. If unset, the AWS credential provider chain is used.'
  },
  'aws.secret.access.key': {
    ...setting.string(),
    type: 'PASSWORD',
    importance: 'HIGH',
    doc: 'The secret access key.'
  },
  's3.credentials.provider.class': {
    ...setting.string(),
    doc: 'A provider class from the AWS credential provider chain, or AwsAssumeRoleCredentialsProvider.'
  },
  's3.credentials.provider.sts.role.arn': { ...setting.string(), doc: 'The ARN of the role to assume.' },
  's3.credentials.provider.sts.role.session.name': {
    ...setting.string(),
    doc: 'The session name for the assumed role.'
  },
  's3.credentials.provider.sts.role.external.id': { ...setting.string(), doc: 'The external id for the assumed role.' },
  's3.credentials.provider.sts.region': {
    ...setting.string(),
    doc: 'The region of the STS endpoint. Default: s3.region.'
  },
  'aws.session.token': { ...setting.string(), type: 'PASSWORD', doc: 'The session token for temporary credentials.' },
  's3.ssea.name': { ...setting.string(), doc: 'The server-side encryption algorithm: AES256 or aws:kms.' },
  's3.sse.kms.key.id': { ...setting.string(), doc: 'The KMS key id for aws:kms encryption.' },
  's3.acl.canned': { ...setting.string(), doc: 'The canned ACL of new objects.' },
  's3.object.tagging': {
    ...setting.boolean(false),
    doc: 'Whether files get the tags startOffset, endOffset and recordCount.'
  },
  's3.object.tagging.key.value.pairs': { ...setting.listOrEmpty(), doc: 'Additional tags, as a list of NAME:VALUE.' },
  's3.object.behavior.on.tagging.error': {
    ...setting.oneOf(['ignore', 'fail'], 'ignore'),
    doc: "What to do if the store rejects a file's tags. With ignore, the file is uploaded without them."
  },
  'format.class': {
    ...setting.string('JsonFormat'),
    importance: 'HIGH',
    doc: 'The file format: JsonFormat, AvroFormat, ParquetFormat or ByteArrayFormat. Avro and Parquet require schemas, and start a new file when the schema changes.'
  },
  'store.kafka.keys': {
    ...setting.boolean(false),
    doc: 'Whether to write record keys to a separate file next to each data file. A record without a key is then rejected.'
  },
  'store.kafka.headers': {
    ...setting.boolean(false),
    doc: 'Whether to write record headers to a separate file next to each data file. A record without headers is then rejected.'
  },
  'keys.format.class': { ...setting.string('AvroFormat'), doc: 'The format of the key files.' },
  'headers.format.class': { ...setting.string('AvroFormat'), doc: 'The format of the header files.' },
  's3.compression.type': {
    ...setting.oneOf(['none', 'gzip'], 'none'),
    doc: 'The compression codec for JsonFormat and ByteArrayFormat.'
  },
  's3.compression.level': {
    ...setting.int(-1, { min: -1, max: 9 }),
    doc: 'The gzip compression level, from 0 to 9; -1 for the default level.'
  },
  'schema.compatibility': {
    ...setting.oneOf(['NONE', 'BACKWARD', 'FORWARD', 'FULL'], 'NONE'),
    doc: 'Which schema versions are converted to the schema of the open file. BACKWARD and FULL convert older versions, and FORWARD converts newer ones. Any other change starts a new file.'
  },
  'report.null.values.to.dlq': {
    ...setting.boolean(false),
    doc: 'Whether ignored tombstones are sent to the dead letter queue.'
  },
  'enable.conditional.writes': {
    ...setting.boolean(true),
    doc: 'Whether to use conditional writes. Set it to false if the store does not support If-None-Match.'
  },
  'avro.codec': {
    ...setting.oneOf(['null', 'deflate', 'snappy', 'zstandard'], 'null'),
    doc: 'The compression codec for AvroFormat.'
  },
  'odradek.avro.schemas': {
    ...setting.oneOf(['plain', 'converter'], 'plain'),
    doc: "Which schemas AvroFormat writes. With plain, they use only Connect's types. With converter, they are the AvroConverter's schemas, with unions, enums and defaults."
  },
  'odradek.time.types.enabled': {
    ...setting.hidingDefault(setting.boolean(false)),
    doc: "Whether Debezium's dates and times and Avro's microsecond types get logical types in Parquet and in plain Avro schemas. Otherwise they are written as numbers. Default: true for a new S3Sink with empty folders, otherwise false."
  },
  'enhanced.avro.schema.support': {
    ...setting.boolean(true),
    doc: 'With odradek.avro.schemas=converter, whether schemas preserve enums.'
  },
  'connect.meta.data': {
    ...setting.boolean(true),
    doc: "With odradek.avro.schemas=converter, whether schemas include Connect's names and parameters."
  },
  'parquet.codec': {
    ...setting.oneOf(['none', 'uncompressed', 'snappy', 'gzip', 'zstd', 'brotli'], 'snappy'),
    doc: 'The compression codec for ParquetFormat.'
  },
  'json.decimal.format': {
    ...setting.hidingDefault(setting.oneOf(['BASE64', 'NUMERIC'], 'BASE64')),
    doc: 'How decimals are represented in JsonFormat. Default: NUMERIC for a new S3Sink with empty folders, otherwise BASE64.'
  },
  'format.bytearray.extension': { ...setting.string('.bin'), doc: 'The file extension for ByteArrayFormat.' },
  'behavior.on.null.values': {
    ...setting.oneOf(['fail', 'ignore'], 'fail'),
    doc: 'How to handle a record with a null value (a tombstone).'
  },
  'flush.size': {
    ...setting.required(setting.int(undefined, { min: 1 })),
    importance: 'HIGH',
    doc: "A partition's files are uploaded after this many records."
  },
  'rotate.interval.ms': {
    ...setting.long(-1, { min: -1 }),
    doc: "Files are uploaded when a record's timestamp is this much later than that of their first record."
  },
  'rotate.schedule.interval.ms': {
    ...setting.long(-1, { min: -1 }),
    doc: "Files are uploaded when their first record has waited this long; -1 for no limit. Under Confluent's class, the default is -1, and they are uploaded at each multiple of this interval since midnight."
  },
  's3.buffer.bytes': {
    ...setting.int(BUFFER_BYTES, { min: 1, max: 1024 ** 3 }),
    doc: 'When a task has buffered this many bytes, it uploads its largest files. This also limits the file size, and can be at most 1 GiB. An upload needs the same amount of memory again, and Parquet encoding blocks the task.'
  },
  'topics.dir': { ...setting.string('topics'), doc: 'The top-level folder for all topics. It may be empty.' },
  'file.delim': {
    ...setting.string('+'),
    doc: 'The separator between the topic, partition and offset in a file name.'
  },
  'filename.offset.zero.pad.width': {
    ...setting.int(10, { max: 64 }),
    doc: 'The offset in a file name is padded with zeros to this many digits.'
  },
  'partitioner.class': {
    ...setting.string('DefaultPartitioner'),
    doc: 'DefaultPartitioner, FieldPartitioner, TimeBasedPartitioner, DailyPartitioner or HourlyPartitioner.'
  },
  'partition.field.name': { ...setting.listOrEmpty(), doc: 'The fields that the FieldPartitioner partitions by.' },
  'path.format': {
    ...setting.string(),
    doc: "The folder pattern of the TimeBasedPartitioner, such as 'day'=YYYY-MM-dd/'hour'=HH."
  },
  'partition.duration.ms': {
    ...setting.hidingDefault(setting.long(1, { min: 1 })),
    doc: 'The TimeBasedPartitioner rounds times down to a multiple of this.'
  },
  timezone: { ...setting.string('UTC'), doc: 'The time zone for the times in folder names.' },
  'timestamp.extractor': {
    ...setting.oneOf(['Record', 'RecordField', 'Wallclock'], 'Record'),
    doc: "Where a record's timestamp is taken from."
  },
  'timestamp.field': {
    ...setting.string('timestamp'),
    doc: 'The field that contains the timestamp, for the RecordField extractor.'
  }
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

export const ownClass: SinkClass = {
  ...common,
  name: 'odradek.S3Sink',
  aliases: ['S3Sink'],
  // Without a time limit, a quiet topic's last records stay in memory until retention has deleted them from Kafka.
  served: changeDefaults(definitions, { 'rotate.schedule.interval.ms': '3600000' })
}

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
    refuse(named('s3.bucket.name'), 'specify only the bucket name, without s3:// or folders')
  if (!/^[\w-]+$/.test(settings['s3.region'])) refuse(named('s3.region'), 'specify a name such as eu-central-1')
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
