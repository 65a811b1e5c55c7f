import type { CommandLine, Group } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'

const connectionGroup: Group = {
  isExclusive: true,
  required: true,
  title: 'connection'
}

export const verifiableProducerLine: CommandLine = {
  program: 'verifiable-producer',
  description:
    'Sends consecutive numbers, and prints each acknowledgement or failure as a line of JSON for a test to check.',
  commands: [],
  options: [
    {
      long: '--topic',
      metavar: 'TOPIC',
      required: true,
      help: 'Write to this topic.'
    },
    {
      long: '--bootstrap-server',
      metavar: 'HOST1:PORT1[,HOST2:PORT2[...]]',
      group: connectionGroup,
      help: BROKERS_HELP
    },
    {
      long: '--max-messages',
      metavar: 'MAX-MESSAGES',
      type: 'Integer',
      help: 'Exit after this many records. -1 means no limit. (default: -1)'
    },
    {
      long: '--throughput',
      metavar: 'THROUGHPUT',
      type: 'Integer',
      help: 'The target rate in records per second, or -1 for no limit. (default: -1)'
    },
    {
      long: '--acks',
      metavar: 'ACKS',
      type: 'Integer',
      choices: ['0', '1', '-1'],
      help: '-1 waits for the in-sync replicas, 1 for the leader, and 0 for nobody. (default: -1)'
    },
    {
      long: '--producer.config',
      metavar: 'CONFIG-FILE',
      help: 'Deprecated name of --command-config.'
    },
    {
      long: '--message-create-time',
      metavar: 'CREATE-TIME',
      type: 'Long',
      help: 'The timestamp of the first record, in milliseconds since 1970. -1 uses the clock. (default: -1)'
    },
    {
      long: '--value-prefix',
      metavar: 'VALUE-PREFIX',
      type: 'Integer',
      help: 'Put this number and a period before each value: 7.0, 7.1 and so on.'
    },
    {
      long: '--repeating-keys',
      metavar: 'REPEATING-KEYS',
      type: 'Integer',
      help: 'Cycle through this many keys, starting at 0. Without it, keys are null.'
    },
    {
      long: '--command-config',
      metavar: 'CONFIG-FILE',
      help: `${CLIENT_FILE_HELP} It overrides the options.`
    }
  ]
}
