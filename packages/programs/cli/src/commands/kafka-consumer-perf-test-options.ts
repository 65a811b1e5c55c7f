import { commonPerfOptions } from '../perf/consumer-options.ts'
import { CLIENT_SETTING_HELP } from '../tool/help-texts.ts'
import { bootstrapServersOption, type OptionSpec } from '../tool/options.ts'

const randomGroup = `perf-consumer-${Math.floor(Math.random() * 100_000)}`

export const consumerPerfOptions: readonly OptionSpec[] = [
  ...commonPerfOptions,
  bootstrapServersOption,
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
    name: 'group',
    argument: { type: 'String', name: 'gid', default: randomGroup },
    description: 'The group to join.'
  },
  {
    name: 'fetch-size',
    argument: { type: 'Integer', name: 'size', default: '1048576' },
    description: 'Sets max.partition.fetch.bytes: the most bytes of one partition in a response.'
  },
  {
    name: 'command-property',
    argument: { type: 'String', name: 'prop1=val1' },
    description: `${CLIENT_SETTING_HELP} Repeatable.`
  },
  {
    name: 'from-latest',
    description: "Read only new records, instead of starting at the oldest. A group's committed offsets still apply."
  },
  {
    name: 'consumer.config',
    argument: { type: 'String', name: 'config file' },
    description: 'Deprecated name of --command-config.'
  }
]
