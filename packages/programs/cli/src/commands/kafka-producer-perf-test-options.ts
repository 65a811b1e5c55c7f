import type { CommandLine, Group } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'

const payloadOptions: Group = {
  isExclusive: true,
  required: true,
  description: 'Choose one source of record values:'
}

export const producerPerfLine: CommandLine = {
  program: 'kafka-producer-perf-test',
  description:
    'Sends records, and prints the throughput and latency. It uses transactions if you give a transactional id or --transaction-duration-ms.',
  example:
    'kafka-producer-perf-test --bootstrap-server localhost:9092 --topic load --num-records 1000000 --record-size 100 --throughput -1',
  commands: [],
  options: [
    {
      long: '--bootstrap-server',
      metavar: 'BOOTSTRAP-SERVER',
      help: `${BROKERS_HELP} Overrides bootstrap.servers.`
    },
    {
      long: '--topic',
      metavar: 'TOPIC',
      required: true,
      help: 'Write to this topic.'
    },
    {
      long: '--num-records',
      metavar: 'NUM-RECORDS',
      type: 'Long',
      required: true,
      help: 'How many records to send.'
    },
    {
      long: '--record-size',
      metavar: 'RECORD-SIZE',
      type: 'Integer',
      group: payloadOptions,
      help: 'Send this many random letters in each value.'
    },
    {
      long: '--payload-file',
      metavar: 'PAYLOAD-FILE',
      group: payloadOptions,
      help: 'Send a random line of this text file as each value.'
    },
    {
      long: '--payload-monotonic',
      flag: true,
      group: payloadOptions,
      help: 'Send consecutive numbers as the values. (default: false)'
    },
    {
      long: '--payload-delimiter',
      metavar: 'PAYLOAD-DELIMITER',
      help: 'A regular expression that separates the values in --payload-file. (default: \\n)'
    },
    {
      long: '--throughput',
      metavar: 'THROUGHPUT',
      type: 'Double',
      required: true,
      help: 'The target rate in records per second, or -1 for no limit.'
    },
    {
      long: '--producer-props',
      metavar: 'PROP-NAME=PROP-VALUE',
      isList: true,
      help: 'Deprecated name of --command-property.'
    },
    {
      long: '--command-property',
      metavar: 'PROP-NAME=PROP-VALUE',
      isList: true,
      help: 'Client settings, which override the file of --command-config.'
    },
    {
      long: '--producer.config',
      metavar: 'CONFIG-FILE',
      help: 'Deprecated name of --command-config.'
    },
    {
      long: '--command-config',
      metavar: 'CONFIG-FILE',
      help: CLIENT_FILE_HELP
    },
    {
      long: '--print-metrics',
      flag: true,
      help: "Print the producer's metrics after the result. (default: false)"
    },
    {
      long: '--transactional-id',
      metavar: 'TRANSACTIONAL-ID',
      help: 'Send in transactions with this id. Overrides transactional.id.'
    },
    {
      long: '--transaction-duration-ms',
      metavar: 'TRANSACTION-DURATION',
      type: 'Long',
      help: 'Commit each transaction after this many milliseconds; 3000 if absent. Without a transactional id, this option generates one.'
    },
    {
      long: '--warmup-records',
      metavar: 'WARMUP-RECORDS',
      type: 'Long',
      help: 'Also print a result that excludes this many records at the start. (default: 0)'
    },
    {
      long: '--reporting-interval',
      metavar: 'INTERVAL-MS',
      type: 'Long',
      help: 'The milliseconds between progress lines. (default: 5000)'
    },
    {
      long: '--key-distribution',
      choices: ['none', 'range', 'random'],
      isUnlisted: true,
      help: 'The order of the keys.'
    },
    { long: '--record-key-range', type: 'Integer', isUnlisted: true, help: 'The number of different keys.' },
    { long: '--random-seed', type: 'Long', isUnlisted: true, help: 'The seed of random keys and values.' }
  ]
}
