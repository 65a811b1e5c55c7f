import { commonPerfOptions } from '../perf/consumer-options.ts'
import { BROKERS_HELP, CLIENT_SETTING_HELP } from '../tool/help-texts.ts'
import type { OptionSpec } from '../tool/options.ts'

export const sharePerfOptions: readonly OptionSpec[] = [
  ...commonPerfOptions,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: `${BROKERS_HELP} Required.`
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'prop1=val1' },
    description: `${CLIENT_SETTING_HELP} Repeatable.`
  },
  {
    name: 'consumer.config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'fetch-size',
    argument: { type: 'Integer', name: 'size', default: '1048576' },
    description: 'Sets max.partition.fetch.bytes: the most bytes of one partition in a response.'
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'gid', default: 'perf-share-consumer' },
    description: 'The group to join.'
  },
  {
    name: 'show-consumer-stats',
    description: 'Also print a result for each of the consumers.'
  },
  {
    name: 'threads',
    argument: { type: 'Integer', name: 'count', default: '1' },
    description: 'How many consumers read at the same time, all in this process.'
  },
  { name: 'topic', argument: { type: 'String', name: 'topic' }, description: 'Read this topic. Required.' }
]
