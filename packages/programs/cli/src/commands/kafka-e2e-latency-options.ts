import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec } from '../tool/options.ts'

export const e2eLatencyOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'bootstrap-server' },
    description: `${BROKERS_HELP} Required.`
  },
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic-name' },
    description:
      'The topic to write and read, which is created if it is missing. Nothing else may write to it. Required.'
  },
  {
    name: 'num-records',
    argument: { type: 'Integer', name: 'count' },
    description: 'How many round trips to measure. Required.'
  },
  {
    name: 'producer-acks',
    argument: { type: 'String', name: 'producer-acks' },
    description: '1 waits for the leader, and all for the in-sync replicas. Required.'
  },
  {
    name: 'record-size',
    argument: { type: 'Integer', name: 'bytes' },
    description: 'The length of each value. Required.'
  },
  {
    name: 'record-key-size',
    argument: { type: 'Integer', name: 'bytes', default: '0', isOptional: true },
    description: 'The length of each key.'
  },
  {
    name: 'record-header-key-size',
    argument: { type: 'Integer', name: 'bytes', default: '0', isOptional: true },
    description: 'The length of each header name.'
  },
  {
    name: 'record-header-size',
    argument: { type: 'Integer', name: 'bytes', default: '0', isOptional: true },
    description: 'The length of each header value, or -1 for null.'
  },
  {
    name: 'num-headers',
    argument: { type: 'Integer', name: 'count', default: '0', isOptional: true },
    description: 'How many headers each record has.'
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'config-file', isOptional: true },
    description: CLIENT_FILE_HELP
  }
]
