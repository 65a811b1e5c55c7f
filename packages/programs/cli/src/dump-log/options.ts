// The options of kafka-dump-log.
import { helpAndVersion, type OptionSpec } from '../tool/options.ts'

const decoder = (name: string, what: string): OptionSpec => ({
  name,
  argument: { type: 'String', isOptional: true, default: 'org.apache.kafka.tools.api.StringDecoder' },
  description: `How to print ${what}: StringDecoder, IntegerDecoder or LongDecoder, with the package name of the default. Implies --print-data-log.`
})

export const dumpLogOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'print-data-log',
    description: 'Print the key and value of each record. Every decoder option implies this.'
  },
  {
    name: 'verify-index-only',
    description: 'Compare an index with its segment, and print mismatches but not the entries.'
  },
  {
    name: 'index-sanity-check',
    description: 'Check only the size and the last entry of an index, without reading its segment.'
  },
  {
    name: 'files',
    argument: { type: 'String', name: 'file1, file2, ...' },
    description:
      'The files to print, separated by commas: .log, .index, .timeindex, .txnindex, .snapshot or .checkpoint. Required.'
  },
  {
    name: 'max-message-size',
    argument: { type: 'Integer', name: 'size', default: '5242880' },
    description: 'Accepted for existing scripts, and ignored.'
  },
  {
    name: 'max-bytes',
    argument: { type: 'Integer', name: 'size', default: '2147483647' },
    description: 'Print only the batches within this many bytes from the start of each segment.'
  },
  {
    name: 'deep-iteration',
    description: 'Print a line for each record, and not only for each batch.'
  },
  decoder('value-decoder-class', 'values'),
  decoder('key-decoder-class', 'keys'),
  {
    name: 'offsets-decoder',
    description: 'Decode the records of __consumer_offsets.'
  },
  {
    name: 'transaction-log-decoder',
    description: 'Decode the records of __transaction_state.'
  },
  {
    name: 'cluster-metadata-decoder',
    description: 'Decode the records of __cluster_metadata and its snapshots.'
  },
  {
    name: 'remote-log-metadata-decoder',
    description: 'Decode the records of __remote_log_metadata.'
  },
  {
    name: 'share-group-state-decoder',
    description: 'Decode the records of __share_group_state.'
  },
  {
    name: 'skip-record-metadata',
    description: 'Omit the offset, timestamp and sizes of each record, and the content of control records.'
  }
]
