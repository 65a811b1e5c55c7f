import { BROKERS_HELP, CLIENT_FILE_HELP, CLIENT_SETTING_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec } from '../tool/options.ts'

export const consoleProducerOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description: 'Write to this topic. Required.'
  },
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: `${BROKERS_HELP} Required.`
  },
  {
    name: 'sync',
    description: "Wait for each record's acknowledgement before sending the next, and exit at the first failure."
  },
  {
    name: 'compression-codec',
    argument: { type: 'String', name: 'compression-codec', isOptional: true },
    description:
      'Compress batches with gzip, snappy, lz4 or zstd, or not at all with none. The option alone means gzip.'
  },
  {
    name: 'batch-size',
    argument: { type: 'Integer', name: 'size', default: '16384' },
    description: 'Sets batch.size: the bytes to collect for a partition before they are sent.'
  },
  {
    name: 'message-send-max-retries',
    argument: { type: 'Integer', default: '3' },
    description: 'Sets retries: how often a batch is sent again after a retriable error.'
  },
  {
    name: 'retry-backoff-ms',
    argument: { type: 'Long', default: '100' },
    description: 'Sets retry.backoff.ms: the milliseconds before a failed batch is sent again.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'timeout_ms', default: '1000' },
    description: 'Sets linger.ms: the milliseconds that a batch waits for more records.'
  },
  {
    name: 'request-required-acks',
    argument: { type: 'String', name: 'request required acks', default: '-1' },
    description: 'Sets acks: -1 or all waits for the in-sync replicas, 1 for the leader, and 0 for nobody.'
  },
  {
    name: 'request-timeout-ms',
    argument: { type: 'Integer', name: 'request timeout ms', default: '1500' },
    description: "Sets request.timeout.ms: the milliseconds to wait for a broker's response."
  },
  {
    name: 'metadata-expiry-ms',
    argument: { type: 'Long', name: 'metadata expiration interval', default: '300000' },
    description: 'Sets metadata.max.age.ms: the milliseconds between routine lookups of partitions and leaders.'
  },
  {
    name: 'max-block-ms',
    argument: { type: 'Long', name: 'max block on send', default: '60000' },
    description: 'Sets max.block.ms: the milliseconds that a record waits for its topic or for buffer space.'
  },
  {
    name: 'max-memory-bytes',
    argument: { type: 'Long', name: 'total memory in bytes', default: '33554432' },
    description: 'Sets buffer.memory: the limit for all unacknowledged records, in bytes.'
  },
  {
    name: 'max-partition-memory-bytes',
    argument: { type: 'Integer', name: 'memory in bytes per partition', default: '16384' },
    description: 'Deprecated name of --batch-size. It wins if both are given.'
  },
  {
    name: 'line-reader',
    argument: { type: 'String', name: 'reader_class', default: 'org.apache.kafka.tools.LineMessageReader' },
    description:
      "How lines become records. Only the default and Confluent's Avro, Protobuf and JSON Schema readers are available. Your own Java classes cannot be loaded."
  },
  {
    name: 'socket-buffer-size',
    argument: { type: 'Integer', name: 'size', default: '102400' },
    description: 'Sets send.buffer.bytes. Unless you give this option, the operating system sizes the buffer.'
  },
  {
    name: 'property',
    argument: { type: 'String', name: 'prop' },
    description: 'Deprecated name of --reader-property.'
  },
  {
    name: 'reader-property',
    argument: { type: 'String', name: 'prop' },
    description:
      'A setting for parsing lines, as name=value. Repeatable. A line has up to three parts: headers, key and value.\nparse.key: true if lines have a key.\nkey.separator: ends the key (a tab).\nparse.headers: true if lines start with headers, as in a:1,b:2.\nheaders.delimiter: ends the headers (a tab).\nheaders.separator: between headers (a comma).\nheaders.key.separator: ends the name of a header (a colon).\nnull.marker: the string that stands for null.\nignore.error: true accepts a line that lacks a separator.'
  },
  {
    name: 'reader-config',
    argument: { type: 'String', name: 'config file' },
    description: 'A properties file with settings for parsing lines. --reader-property overrides it.'
  },
  {
    name: 'producer-property',
    argument: { type: 'String', name: 'producer_prop' },
    description: 'Deprecated name of --command-property.'
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'producer_prop' },
    description: `${CLIENT_SETTING_HELP} Repeatable.`
  },
  {
    name: 'producer.config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'config file' },
    description: CLIENT_FILE_HELP
  }
]
