// Settings that Apache Kafka does not have. They start with `odradek.` or have the name of another product, are left
// out of DescribeConfigs unless set, and keep Kafka's behaviour by default. An entry here is all that a setting needs.
import type { ConfigRow, ConfigValue, Importance } from './definition.ts'

interface Entry<T extends ConfigValue> extends Pick<ConfigRow, 'type' | 'valid' | 'dynamic'> {
  readonly default: T
  readonly doc: string
  readonly importance?: Importance
}

const flag = (byDefault: boolean, doc: string): Entry<boolean> => ({ type: 'BOOLEAN', default: byDefault, doc })
const text = (doc: string): Entry<string | null> => ({ type: 'STRING', default: null, doc })
const secret = (doc: string): Entry<string | null> => ({ type: 'PASSWORD', default: null, doc })
const list = (doc: string): Entry<readonly string[]> => ({ type: 'LIST', default: [], doc })
const long: typeof int = (values, doc) => ({ ...int(values, doc), type: 'LONG' })

function int(values: { default: number; min: number }, doc: string): Entry<number> {
  return { type: 'INT', default: values.default, valid: `[${values.min},...]`, doc }
}

/** The first value is the default. */
function choice(values: readonly string[], doc: string): Entry<string> {
  return { type: 'STRING', default: values[0], valid: `[${values.join(', ')}]`, doc }
}

const MIB = 1024 * 1024
export const STRATEGIES = 'TopicNameStrategy (unless set), RecordNameStrategy or TopicRecordNameStrategy'

const ofBrokers = {
  'confluent.basic.auth.user.info': secret('USER:PASSWORD for confluent.schema.registry.url.'),
  'confluent.schema.registry.url': secret(
    'The addresses of the schema registry for topics with schema validation. Unless it is set, the broker reads the topic _schemas.'
  ),
  'odradek.apply.fewer.replicas.enable': flag(
    false,
    'A start gives a declared topic at most one replica for each node of the cluster, so that the files of production serve a smaller one. Otherwise the topic waits for enough brokers.'
  ),
  'odradek.apply.files': list(
    'Files and folders with declared topics, users and schemas, as for odradek apply. A start creates those that are missing, and reports other differences.'
  ),
  'odradek.apply.topics': text(
    'Further topics that a start creates, as NAME:PARTITIONS:REPLICAS[:POLICY], separated by semicolons. The image sets it from KAFKA_CREATE_TOPICS.'
  ),
  'odradek.audit.log': text(
    'Audit log: a file with one line of JSON for each refusal and each administrative action; disabled unless set.'
  ),
  'odradek.backup.held': {
    ...list('The backups that have records which the cluster has lost, for the doctor. odradek backup sets it.'),
    dynamic: 'cluster-wide' as const
  },
  'odradek.backup.interval.ms': {
    ...long({ default: 0, min: 0 }, 'The time between the last two backups; 0: unknown. odradek backup sets it.'),
    dynamic: 'cluster-wide' as const
  },
  'odradek.backup.last.ms': {
    ...long({ default: 0, min: 0 }, 'The time of the last good backup, in ms since 1970. odradek backup sets it.'),
    dynamic: 'cluster-wide' as const
  },
  'odradek.backup.marks': {
    ...list(
      'The time of the newest backup in each location, by which odradek backup notices a return to older files. It sets this itself.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.backup.max.age.ms': {
    ...long(
      { default: 172_800_000, min: -1 },
      'Backup age at which the doctor warns; -1: never. If unset, it grows to twice the backup interval, or eight days after a first backup. If set, having no backup is a warning too.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.balance.enable': {
    ...flag(
      false,
      'Keeps moving replicas and leaders so that brokers, and the disks of each, have about equal bytes and traffic. It fills a new broker and relieves a filling disk.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.client.metrics.otlp.url': secret(
    'OTLP/HTTP address that receives the metrics that clients push, as https://collector:4318/v1/metrics; it may contain a name and a password.'
  ),
  'odradek.console.listener': text(
    'HOST:PORT of the console, or off. Unless it is set, odradek start uses 127.0.0.1:9080 or a free port, and kafka-server-start has no console.'
  ),
  'odradek.console.read.only': flag(false, 'The console shows the cluster and refuses every change.'),
  'odradek.console.ssl.keystore.location': text(
    'A PEM file with a private key and its certificates, with which the console serves HTTPS.'
  ),
  'odradek.cores': text(
    'The number of brokers that the node runs, one process each, or all for as many as its cores and memory allow; one unless set. With fewer than before, the partitions of the others move first.'
  ),
  'odradek.cores.port.step': int(
    { default: 10, min: 1 },
    'The distance between the ports of one broker of odradek.cores and those of the next, in listeners and advertised.listeners.'
  ),
  'odradek.decompression.ratio.max': int(
    { default: 32, min: 1 },
    'A batch may decompress to at most this many times max.message.bytes (1 MiB where that is less); more is refused as too large.'
  ),
  'odradek.default.replication.factor': {
    ...int(
      { default: 0, min: 0 },
      'Replaces default.replication.factor and the factors of internal topics without a restart, unless it is 0; odradek cluster replicas sets it.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.disk.isolation.enable': flag(
    false,
    'Keeps file operations out of the event loop on a busy node with a single log directory too, so that it still responds while its disk hangs. A small write takes about 70 µs longer.'
  ),
  'odradek.disk.reserve.bytes': long(
    { default: 64 * MIB, min: 0 },
    'Free disk space below which a log directory accepts no more records, so that metadata can still be written; at most a twentieth of the disk.'
  ),
  'odradek.disk.stall.ms': int(
    { default: 15000, min: 0 },
    'Time that a write may hang before other replicas lead the partitions of its log directory; 0: never.'
  ),
  'odradek.durability': {
    ...choice(
      ['page-cache', 'sync'],
      'When a write counts as written: page-cache (as Kafka: the operating system has it) or sync (after a grouped fdatasync, before the acknowledgement).'
    ),
    importance: 'HIGH' as const
  },
  'odradek.format.standalone': flag(
    false,
    'kafka-storage format acts as with --standalone when it gets no option for the quorum, and controller.quorum.bootstrap.servers names only this node.'
  ),
  'odradek.frame.timeout.ms': int(
    { default: 30000, min: 1 },
    'How long a client may take to send the rest of a request whose first bytes have come.'
  ),
  'odradek.heal.after.ms': {
    ...long(
      { default: -1, min: -1 },
      'Time after which the replicas of a missing broker or log directory are rebuilt on other brokers; -1: never.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.heal.spread.enable': {
    ...flag(
      true,
      'Lets healing move replicas that share a rack or a machine apart, even if they were assigned manually. Balancing always does so.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.http.listener': text(
    'HOST:PORT of the HTTP service, which is off unless this is set. odradek.http.NAME is its setting NAME.'
  ),
  'odradek.inherited.settings': text(
    'The settings that a joined node has from its cluster, as JSON. odradek start --join sets it, and the node keeps it current.'
  ),
  'odradek.internal.topics.unsafe.enable': flag(
    false,
    'Allows changes of internal topics that lose offsets or transactions: more partitions, deletion, another cleanup policy or retention.'
  ),
  'odradek.lost.directory.ids': list(
    'Ids of log directories that are lost for good. Their logs start again empty, even when no other replica has the records.'
  ),
  'odradek.lost.records': {
    ...list(
      'Damaged records that are given up unless a copy has them, as TOPIC-PARTITION:FIRST-LAST. odradek doctor --give-up sets it for a moment.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.metrics.listener': text(
    'HOST:PORT that serves GET /metrics in the text format of Prometheus; disabled unless set.'
  ),
  'odradek.move.bytes.per.second': {
    ...long(
      { default: 50 * MIB, min: 1 },
      'Bytes a second that a broker sends, and that it receives, for new replicas while healing or balancing is on. A replication throttle of the topic takes its place.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.network.threads.enable': flag(
    true,
    'Only causes a warning: odradek.cores has replaced the network threads.'
  ),
  'odradek.network.threads.start.bytes': long(
    { default: 8 * MIB, min: 0 },
    'Only causes a warning: odradek.cores has replaced the network threads.'
  ),
  'odradek.quorum.dynamic.enable': {
    ...flag(
      false,
      'A new cluster whose controllers start with this and controller.quorum.voters raises kraft.version to 1 as soon as all voters run. An existing cluster stays as it is.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.remote.cache.bytes': long(
    { default: 128 * MIB, min: 16384 },
    'Memory for records that were read from tiered storage, or are read ahead.'
  ),
  'odradek.remote.new.topics.enable': flag(
    false,
    'The controller gives new topics remote.storage.enable=true, unless they set it, are compacted or begin with an underscore.'
  ),
  'odradek.request.elements.max': int(
    { default: 25000, min: 2000 },
    'Array elements that one request may have besides four for each partition that its client can see; in some requests up to five times as many for clients that may describe the cluster.'
  ),
  'odradek.restore.state': {
    ...choice(
      ['new', 'restoring', 'used'],
      'A used cluster gets no settings, ACLs or quotas from a restore unasked. odradek backup and odradek restore set it.'
    ),
    dynamic: 'cluster-wide' as const
  },
  'odradek.schema.registry.listener': text(
    'HOST:PORT of the schema registry, or off. Unless it is set, odradek start uses 127.0.0.1:8081 or a free port, and kafka-server-start has no registry.'
  ),
  'odradek.schema.registry.ssl.keystore.location': text(
    'A PEM file with a private key and its certificates, with which the schema registry serves HTTPS. Unless it is set, it takes the key of a listener with TLS.'
  ),
  'odradek.scrub.bytes.per.second': long(
    { default: MIB, min: 0 },
    'Bytes a second at which the scrubber rereads the logs; 0 disables it. Unless it is set, the scrubber reads faster where odradek.scrub.interval.ms needs that.'
  ),
  'odradek.scrub.interval.ms': long(
    { default: 604800000, min: 1000 },
    'Time within which the scrubber rereads all logs. It replaces damaged records from another replica or from tiered storage.'
  ),
  'odradek.scrub.request': {
    ...text('Each new value makes the brokers check all their logs at full speed. odradek doctor --scrub sets it.'),
    dynamic: 'cluster-wide' as const
  },
  'odradek.throttle.earlier.rates': {
    ...text(
      'A command with --throttle keeps the earlier throttled rates of a broker here, as LEADER,FOLLOWER. The controller puts them back when the moves have ended.'
    ),
    dynamic: 'per-broker' as const
  },
  'odradek.unclean.recovery.timeout.ms': int(
    { default: 30000, min: 0 },
    'Time that the controller waits for replicas that were out of sync, after all others have stopped uncleanly, before it elects the most complete log without them.'
  ),
  'odradek.zero.copy.enable': flag(
    true,
    'Sends cached records to consumers and followers with sendfile. It needs Linux and a listener without TLS; otherwise records are copied.'
  )
}

const ofTopics = {
  'confluent.key.schema.validation': flag(false, 'The key of a record must carry a schema id of its subject.'),
  'confluent.key.subject.name.strategy': text(`Names the subject of a key: ${STRATEGIES}.`),
  'redpanda.key.schema.id.validation': flag(false, 'The same as confluent.key.schema.validation.'),
  'redpanda.key.subject.name.strategy': text('The same as confluent.key.subject.name.strategy.'),
  'odradek.key.schema.validation': choice(
    ['none', 'id', 'decode'],
    'id: the same as confluent.key.schema.validation; decode: the key must also decode by that schema.'
  ),
  'confluent.value.schema.validation': flag(false, 'The value of a record must carry a schema id of its subject.'),
  'confluent.value.subject.name.strategy': text(`Names the subject of a value: ${STRATEGIES}.`),
  'redpanda.value.schema.id.validation': flag(false, 'The same as confluent.value.schema.validation.'),
  'redpanda.value.subject.name.strategy': text('The same as confluent.value.subject.name.strategy.'),
  'odradek.value.schema.validation': choice(
    ['none', 'id', 'decode'],
    'id: the same as confluent.value.schema.validation; decode: the value must also decode by that schema.'
  ),
  'odradek.deliver.at.enable': flag(
    false,
    'Records with a header deliverAt (milliseconds since 1970) reach consumers at that time. Such a topic cannot be compacted.'
  )
}

export type OwnSettings = { [Name in keyof typeof ofBrokers]: (typeof ofBrokers)[Name]['default'] }
export type OwnTopicSettings = { [Name in keyof typeof ofTopics]: (typeof ofTopics)[Name]['default'] }

function toRows<Name extends string>(table: Record<Name, Entry<ConfigValue>>, importance: Importance) {
  return (Object.keys(table) as Name[]).map((name) => ({ name, importance, internal: true, ...table[name] }))
}

export const ownRows = toRows(ofBrokers, 'LOW')
export const ownTopicRows = toRows(ofTopics, 'MEDIUM')
