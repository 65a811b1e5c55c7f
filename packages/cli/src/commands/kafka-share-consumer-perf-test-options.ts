import { commonPerfOptions } from '../perf/consumer-options.ts'
import type { OptionSpec } from '../tool/options.ts'

export const sharePerfOptions: readonly OptionSpec[] = [
  ...commonPerfOptions,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: 'REQUIRED. The server(s) to connect to.'
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'prop1=val1' },
    description:
      'Kafka share consumer related configuration properties like client.id. These configs take precedence over those passed via --command-config or --consumer.config.'
  },
  {
    name: 'consumer.config',
    argument: { type: 'String', name: 'config file' },
    description:
      '(DEPRECATED) Share consumer config properties file. This option will be removed in a future version. Use --command-config instead.'
  },
  {
    name: 'fetch-size',
    argument: { type: 'Integer', name: 'size', default: '1048576' },
    description: 'The amount of data to fetch in a single request.'
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'gid', default: 'perf-share-consumer' },
    description: 'The group id to consume on.'
  },
  {
    name: 'show-consumer-stats',
    description: 'If set, stats are reported for each share consumer depending on the no. of threads.'
  },
  {
    name: 'threads',
    argument: { type: 'Integer', name: 'count', default: '1' },
    description: 'The number of share consumers to use for sharing the load.'
  },
  { name: 'topic', argument: { type: 'String', name: 'topic' }, description: 'REQUIRED: The topic to consume from.' }
]
