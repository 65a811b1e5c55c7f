import { helpAndVersion, type OptionSpec } from '../tool/options.ts'

/** The options that the performance tests of consumers and of share consumers both have. */
export const commonPerfOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  { name: 'command-config', argument: { type: 'String', name: 'config file' }, description: 'Config properties file.' },
  {
    name: 'date-format',
    argument: { type: 'String', name: 'date format', default: 'yyyy-MM-dd HH:mm:ss:SSS' },
    description: 'The date format to use for formatting the time field. See java.text.SimpleDateFormat for options.'
  },
  { name: 'hide-header', description: 'If set, skips printing the header for the stats.' },
  {
    name: 'messages',
    argument: { type: 'Long', name: 'count' },
    description:
      '(DEPRECATED) The number of records to consume. This option will be removed in a future version. Use --num-records instead.'
  },
  {
    name: 'num-records',
    argument: { type: 'Long', name: 'count' },
    description: 'REQUIRED: The number of records to consume.'
  },
  { name: 'print-metrics', description: 'Print out the metrics.' },
  {
    name: 'reporting-interval',
    argument: { type: 'Long', name: 'interval_ms', default: '5000' },
    description: 'Interval in milliseconds at which to print progress info.'
  },
  {
    name: 'show-detailed-stats',
    description: 'If set, stats are reported for each reporting interval as configured by reporting-interval.'
  },
  {
    name: 'socket-buffer-size',
    argument: { type: 'Integer', name: 'size', default: '2097152' },
    description: 'The size of the tcp RECV size.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'milliseconds', default: '10000', isOptional: true },
    description: 'The maximum allowed time in milliseconds between returned records.'
  }
]
