// Settings that Apache Kafka does not have. They start with `odradek.` or have the name of another product, are internal (left out of DescribeConfigs unless set) and keep
// Kafka's behaviour by default.
import type { ConfigRow } from './definition.ts'
import { type SchemaValidationSettings, schemaValidationDocs, schemaValidationRows } from './schema-validation.ts'

export interface OwnSettings {
  'confluent.basic.auth.user.info': string | null
  'confluent.schema.registry.url': string | null
  'odradek.audit.log': string | null
  'odradek.client.metrics.otlp.url': string | null
  'odradek.console.listener': string | null
  'odradek.console.read.only': boolean
  'odradek.console.ssl.keystore.location': string | null
  'odradek.schema.registry.listener': string | null
  'odradek.schema.registry.ssl.keystore.location': string | null
  'odradek.disk.reserve.bytes': number
  'odradek.disk.stall.ms': number
  'odradek.durability': string
  'odradek.format.standalone': boolean
  'odradek.frame.timeout.ms': number
  'odradek.decompression.ratio.max': number
  'odradek.internal.topics.unsafe.enable': boolean
  'odradek.disk.isolation.enable': boolean
  'odradek.zero.copy.enable': boolean
  'odradek.network.threads.enable': boolean
  'odradek.network.threads.start.bytes': number
  'odradek.lost.directory.ids': readonly string[]
  'odradek.metrics.listener': string | null
  'odradek.remote.cache.bytes': number
  'odradek.remote.new.topics.enable': boolean
  'odradek.request.elements.max': number
  'odradek.scrub.bytes.per.second': number
  'odradek.scrub.interval.ms': number
  'odradek.unclean.recovery.timeout.ms': number
}

export interface OwnTopicSettings extends SchemaValidationSettings {
  'odradek.deliver.at.enable': boolean
}

export const ownTopicRows: readonly ConfigRow[] = [
  ...schemaValidationRows,
  { name: 'odradek.deliver.at.enable', type: 'BOOLEAN', default: false, importance: 'MEDIUM', internal: true }
]

export const ownRows: readonly ConfigRow[] = [
  { name: 'confluent.basic.auth.user.info', type: 'PASSWORD', default: null, importance: 'LOW', internal: true },
  { name: 'confluent.schema.registry.url', type: 'PASSWORD', default: null, importance: 'LOW', internal: true },
  { name: 'odradek.audit.log', type: 'STRING', default: null, importance: 'LOW', internal: true },
  { name: 'odradek.client.metrics.otlp.url', type: 'PASSWORD', default: null, importance: 'LOW', internal: true },
  { name: 'odradek.console.listener', type: 'STRING', default: null, importance: 'LOW', internal: true },
  { name: 'odradek.schema.registry.listener', type: 'STRING', default: null, importance: 'LOW', internal: true },
  {
    name: 'odradek.schema.registry.ssl.keystore.location',
    type: 'STRING',
    default: null,
    importance: 'LOW',
    internal: true
  },
  { name: 'odradek.console.read.only', type: 'BOOLEAN', default: false, importance: 'LOW', internal: true },
  { name: 'odradek.console.ssl.keystore.location', type: 'STRING', default: null, importance: 'LOW', internal: true },
  {
    name: 'odradek.disk.reserve.bytes',
    type: 'LONG',
    default: 67108864,
    valid: '[0,...]',
    importance: 'LOW',
    internal: true
  },
  { name: 'odradek.disk.stall.ms', type: 'INT', default: 15000, valid: '[0,...]', importance: 'LOW', internal: true },
  {
    name: 'odradek.durability',
    type: 'STRING',
    default: 'page-cache',
    valid: '[page-cache, sync]',
    importance: 'HIGH',
    internal: true
  },
  {
    name: 'odradek.frame.timeout.ms',
    type: 'INT',
    default: 30000,
    valid: '[1,...]',
    importance: 'LOW',
    internal: true
  },
  {
    name: 'odradek.decompression.ratio.max',
    type: 'INT',
    default: 32,
    valid: '[1,...]',
    importance: 'LOW',
    internal: true
  },
  { name: 'odradek.format.standalone', type: 'BOOLEAN', default: false, importance: 'LOW', internal: true },
  { name: 'odradek.disk.isolation.enable', type: 'BOOLEAN', default: false, importance: 'LOW', internal: true },
  { name: 'odradek.zero.copy.enable', type: 'BOOLEAN', default: true, importance: 'LOW', internal: true },
  { name: 'odradek.network.threads.enable', type: 'BOOLEAN', default: true, importance: 'LOW', internal: true },
  {
    name: 'odradek.network.threads.start.bytes',
    type: 'LONG',
    default: 8388608,
    valid: '[0,...]',
    importance: 'LOW',
    internal: true
  },
  { name: 'odradek.internal.topics.unsafe.enable', type: 'BOOLEAN', default: false, importance: 'LOW', internal: true },
  { name: 'odradek.lost.directory.ids', type: 'LIST', default: [], importance: 'LOW', internal: true },
  { name: 'odradek.metrics.listener', type: 'STRING', default: null, importance: 'LOW', internal: true },
  {
    name: 'odradek.remote.cache.bytes',
    type: 'LONG',
    default: 134217728,
    valid: '[16384,...]',
    importance: 'LOW',
    internal: true
  },
  { name: 'odradek.remote.new.topics.enable', type: 'BOOLEAN', default: false, importance: 'LOW', internal: true },
  {
    name: 'odradek.request.elements.max',
    type: 'INT',
    default: 25000,
    valid: '[2000,...]',
    importance: 'LOW',
    internal: true
  },
  {
    name: 'odradek.scrub.bytes.per.second',
    type: 'LONG',
    default: 1048576,
    valid: '[0,...]',
    importance: 'LOW',
    internal: true
  },
  {
    name: 'odradek.scrub.interval.ms',
    type: 'LONG',
    default: 604800000,
    valid: '[1000,...]',
    importance: 'LOW',
    internal: true
  },
  {
    name: 'odradek.unclean.recovery.timeout.ms',
    type: 'INT',
    default: 30000,
    valid: '[0,...]',
    importance: 'LOW',
    internal: true
  }
]

export const ownDocs: Readonly<Record<string, string>> = {
  ...schemaValidationDocs,
  'confluent.basic.auth.user.info': 'USER:PASSWORD for confluent.schema.registry.url.',
  'confluent.schema.registry.url':
    'The addresses of the schema registry for topics with schema validation. Unless it is set, the broker reads the topic _schemas.',
  'odradek.deliver.at.enable':
    'Records with a header deliverAt (milliseconds since 1970) reach consumers at that time. Such a topic cannot be compacted.',
  'odradek.audit.log':
    'Audit log: a file with one line of JSON for each refusal and each administrative action; disabled unless set.',
  'odradek.client.metrics.otlp.url':
    'OTLP/HTTP address that receives the metrics that clients push, as https://collector:4318/v1/metrics; it may contain a name and a password.',
  'odradek.console.listener':
    'HOST:PORT of the console, or off. Unless it is set, odradek start uses 127.0.0.1:9080 or a free port, and kafka-server-start has no console.',
  'odradek.schema.registry.listener':
    'HOST:PORT of the schema registry, or off. Unless it is set, odradek start uses 127.0.0.1:8081 or a free port, and kafka-server-start has no registry.',
  'odradek.schema.registry.ssl.keystore.location':
    'A PEM file with a private key and its certificates, with which the schema registry serves HTTPS. Unless it is set, it takes the key of a listener with TLS.',
  'odradek.console.read.only': 'The console shows the cluster and refuses every change.',
  'odradek.console.ssl.keystore.location':
    'A PEM file with a private key and its certificates, with which the console serves HTTPS.',
  'odradek.disk.reserve.bytes':
    'Free disk space below which a log directory accepts no more records, so that metadata can still be written; at most a twentieth of the disk.',
  'odradek.disk.stall.ms':
    'Time that a write may hang before other replicas lead the partitions of its log directory; 0: never.',
  'odradek.durability':
    'When a write counts as written: page-cache (as Kafka: the operating system has it) or sync (after a grouped fdatasync, before the acknowledgement).',
  'odradek.format.standalone':
    'kafka-storage format acts as with --standalone when it gets no option for the quorum, and controller.quorum.bootstrap.servers names only this node.',
  'odradek.frame.timeout.ms': 'How long a client may take to send the rest of a request whose first bytes have come.',
  'odradek.request.elements.max':
    'Array elements that one request may have besides four for each partition that its client can see; in some requests up to five times as many for clients that may describe the cluster.',
  'odradek.decompression.ratio.max':
    'A batch may decompress to at most this many times max.message.bytes (1 MiB where that is less); more is refused as too large.',
  'odradek.disk.isolation.enable':
    'Keeps file operations out of the event loop on a busy node with a single log directory too, so that it still responds while its disk hangs. A small write takes about 70 µs longer.',
  'odradek.zero.copy.enable':
    'Sends cached records to consumers and followers with sendfile. It needs Linux and a listener without TLS; otherwise records are copied.',
  'odradek.network.threads.enable':
    'Moves busy connections to threads, which read, write, encrypt and check their records. It needs Linux; otherwise the event loop does all of that.',
  'odradek.network.threads.start.bytes':
    'The bytes a second of all busy connections from which they use network threads. Below four cores, one must be free and the event loop busy. With 0 every connection does.',
  'odradek.internal.topics.unsafe.enable':
    'Allows changes of internal topics that lose offsets or transactions: more partitions, deletion, another cleanup policy or retention.',
  'odradek.lost.directory.ids':
    'Ids of log directories that are lost for good. Their logs start again empty, even when no other replica has the records.',
  'odradek.metrics.listener':
    'HOST:PORT that serves GET /metrics in the text format of Prometheus; disabled unless set.',
  'odradek.remote.cache.bytes': 'Memory for records that were read from tiered storage, or are read ahead.',
  'odradek.remote.new.topics.enable':
    'The controller gives new topics remote.storage.enable=true, unless they set it, are compacted or begin with an underscore.',
  'odradek.scrub.bytes.per.second':
    'Bytes a second at which the scrubber rereads closed segments; 0 disables it. Unless it is set, the scrubber reads faster where odradek.scrub.interval.ms needs that.',
  'odradek.scrub.interval.ms':
    'Time within which the scrubber rereads all closed segments. It replaces damaged records from another replica or from tiered storage.',
  'odradek.unclean.recovery.timeout.ms':
    'Time that the controller waits for replicas that were out of sync, after all others have stopped uncleanly, before it elects the most complete log without them.'
}
