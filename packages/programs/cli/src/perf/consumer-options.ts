import { CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec } from '../tool/options.ts'

/** The options that the performance tests of consumers and of share consumers both have. */
export const commonPerfOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  { name: 'command-config', argument: { type: 'String', name: 'config file' }, description: CLIENT_FILE_HELP },
  {
    name: 'date-format',
    argument: { type: 'String', name: 'date format', default: 'yyyy-MM-dd HH:mm:ss:SSS' },
    description: "How times are printed, as a pattern of Java's SimpleDateFormat."
  },
  { name: 'hide-header', description: 'Omit the line with the column names.' },
  {
    name: 'messages',
    argument: { type: 'Long', name: 'count' },
    description: 'Deprecated name of --num-records.'
  },
  {
    name: 'num-records',
    argument: { type: 'Long', name: 'count' },
    description: 'Stop after reading this many records. Required.'
  },
  { name: 'print-metrics', description: "Print the consumer's metrics after the result." },
  {
    name: 'reporting-interval',
    argument: { type: 'Long', name: 'interval_ms', default: '5000' },
    description: 'The milliseconds between the lines of --show-detailed-stats.'
  },
  {
    name: 'show-detailed-stats',
    description: 'Print the throughput of each interval during the run.'
  },
  {
    name: 'socket-buffer-size',
    argument: { type: 'Integer', name: 'size', default: '2097152' },
    description: 'Sets receive.buffer.bytes, only if you give this option.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'milliseconds', default: '10000', isOptional: true },
    description: 'Stop early when no record has arrived for this many milliseconds.'
  }
]
