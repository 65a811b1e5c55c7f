import { CLIENT_FILE_HELP, CLIENT_SETTING_HELP } from '../tool/help-texts.ts'
import { bootstrapServersOption, helpAndVersion, type OptionSpec } from '../tool/options.ts'

export const consoleConsumerOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description: 'Read this topic. Either this or --include is required.'
  },
  {
    name: 'include',
    argument: { type: 'String', name: 'Java regex (String)' },
    description: 'Read every topic whose whole name matches this regular expression.'
  },
  {
    name: 'partition',
    argument: { type: 'Integer', name: 'partition' },
    description: 'Read only this partition of --topic, without joining a group.'
  },
  {
    name: 'offset',
    argument: { type: 'String', name: 'consume offset', default: 'latest' },
    description: 'Where to start in --partition: an offset, earliest or latest.'
  },
  {
    name: 'consumer-property',
    argument: { type: 'String', name: 'consumer_prop' },
    description: 'Deprecated name of --command-property.'
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'consumer_prop' },
    description: `${CLIENT_SETTING_HELP} Repeatable.`
  },
  {
    name: 'consumer.config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'config file' },
    description: CLIENT_FILE_HELP
  },
  {
    name: 'formatter',
    argument: { type: 'String', name: 'class', default: 'org.apache.kafka.tools.consumer.DefaultMessageFormatter' },
    description:
      "How records are printed, as the class name of one of Kafka's built-in formatters. OffsetsMessageFormatter in the same package decodes __consumer_offsets, for example. Your own Java classes cannot be loaded."
  },
  {
    name: 'property',
    argument: { type: 'String', name: 'prop' },
    description: 'Deprecated name of --formatter-property.'
  },
  {
    name: 'formatter-property',
    argument: { type: 'String', name: 'prop' },
    description:
      'A formatter setting as name=value. Repeatable.\nprint.timestamp, print.partition, print.offset, print.delivery (the delivery count in a share group), print.headers, print.key: true adds the column.\nprint.value: false omits the value.\nkey.separator: between columns (a tab).\nline.separator: after each record.\nheaders.separator: between headers.\nnull.literal: printed instead of null.\nkey.deserializer, value.deserializer, headers.deserializer: see --key-deserializer. Their own settings use these names as a prefix, as in value.deserializer.encoding.'
  },
  {
    name: 'formatter-config',
    argument: { type: 'String', name: 'config file' },
    description: 'A properties file with formatter settings. --formatter-property overrides it.'
  },
  {
    name: 'from-beginning',
    description: "Start at the oldest record instead of waiting for new ones. A group's committed offsets still apply."
  },
  {
    name: 'max-messages',
    argument: { type: 'Integer', name: 'num_messages' },
    description: 'Exit after this many records.'
  },
  {
    name: 'timeout-ms',
    argument: { type: 'Long', name: 'timeout_ms' },
    description: 'Exit when no record has arrived for this many milliseconds.'
  },
  {
    name: 'skip-message-on-error',
    description: 'Log a record that cannot be formatted and continue, instead of exiting.'
  },
  bootstrapServersOption,
  {
    name: 'key-deserializer',
    argument: { type: 'String', name: 'deserializer for keys' },
    description:
      "Decode keys with one of Kafka's built-in deserializers, such as org.apache.kafka.common.serialization.LongDeserializer. Without it, the bytes are printed unchanged."
  },
  {
    name: 'value-deserializer',
    argument: { type: 'String', name: 'deserializer for values' },
    description: 'Like --key-deserializer, for values.'
  },
  {
    name: 'enable-systest-events',
    description: 'Print shutdown_complete when a signal stops the command, for test harnesses.'
  },
  {
    name: 'isolation-level',
    argument: { type: 'String', default: 'read_uncommitted' },
    description:
      'read_committed hides the records of aborted transactions, and waits for open ones. read_uncommitted prints them.'
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'consumer group id' },
    description: 'Join this consumer group and commit offsets, so that the next run continues from there.'
  }
]
