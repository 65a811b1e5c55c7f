import { commonPerfOptions } from '../perf/consumer-options.ts'
import { bootstrapServersOption, type OptionSpec } from '../tool/options.ts'

const randomGroup = `perf-consumer-${Math.floor(Math.random() * 100_000)}`

export const consumerPerfOptions: readonly OptionSpec[] = [
  ...commonPerfOptions,
  bootstrapServersOption,
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description: 'The topic to consume from.'
  },
  {
    name: 'include',
    argument: { type: 'String', name: 'Java regex (String)' },
    description: 'Regular expression specifying list of topics to include for consumption.'
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'gid', default: randomGroup },
    description: 'The group id to consume on.'
  },
  {
    name: 'fetch-size',
    argument: { type: 'Integer', name: 'size', default: '1048576' },
    description: 'The maximum amount of data to fetch from a single partition per request.'
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'prop1=val1' },
    description:
      'Kafka consumer related configuration properties like client.id. These configs take precedence over those passed via --command-config or --consumer.config.'
  },
  {
    name: 'from-latest',
    description:
      'If the consumer does not already have an established offset to consume from, start with the latest record present in the log rather than the earliest record.'
  },
  {
    name: 'consumer.config',
    argument: { type: 'String', name: 'config file' },
    description:
      '(DEPRECATED) Consumer config properties file. This option will be removed in a future version. Use --command-config instead.'
  }
]
