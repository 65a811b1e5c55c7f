import type { CommandLine, Group } from '../tool/command-line-definition.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'

const connectionGroup: Group = {
  isExclusive: true,
  required: true,
  title: 'connection'
}

export const verifiableConsumerLine: CommandLine = {
  program: 'verifiable-consumer',
  description: 'Reads a topic, and prints each assignment, poll and commit as a line of JSON for a test to check.',
  commands: [],
  options: [
    {
      long: '--bootstrap-server',
      metavar: 'HOST1:PORT1[,HOST2:PORT2[...]]',
      group: connectionGroup,
      help: BROKERS_HELP
    },
    {
      long: '--topic',
      metavar: 'TOPIC',
      required: true,
      help: 'Read this topic.'
    },
    {
      long: '--group-protocol',
      metavar: 'GROUP-PROTOCOL',
      help: 'Sets group.protocol: classic or consumer. (default: classic)'
    },
    {
      long: '--group-remote-assignor',
      metavar: 'GROUP-REMOTE-ASSIGNOR',
      help: 'Sets group.remote.assignor. Ignored with the classic protocol.'
    },
    {
      long: '--group-id',
      metavar: 'GROUP-ID',
      required: true,
      help: 'Join this consumer group.'
    },
    {
      long: '--group-instance-id',
      metavar: 'GROUP-INSTANCE-ID',
      help: 'Sets group.instance.id, for static membership.'
    },
    {
      long: '--max-messages',
      metavar: 'MAX-MESSAGES',
      type: 'Integer',
      help: 'Exit after this many records. -1 means no limit. (default: -1)'
    },
    {
      long: '--session-timeout',
      metavar: 'TIMEOUT-MS',
      type: 'Integer',
      help: 'Sets session.timeout.ms. Only for the classic protocol.'
    },
    {
      long: '--verbose',
      flag: true,
      help: 'Also print the key and value of each record. (default: false)'
    },
    {
      long: '--enable-autocommit',
      flag: true,
      help: 'Commit in the background, instead of after each poll. (default: false)'
    },
    {
      long: '--reset-policy',
      metavar: 'RESET-POLICY',
      help: 'Sets auto.offset.reset: earliest, latest or none. (default: earliest)'
    },
    {
      long: '--assignment-strategy',
      metavar: 'ASSIGNMENT-STRATEGY',
      help: 'Sets partition.assignment.strategy. Ignored with the consumer protocol. (default: org.apache.kafka.clients.consumer.RangeAssignor)'
    },
    {
      long: '--consumer.config',
      metavar: 'CONFIG-FILE',
      help: 'Deprecated name of --command-config.'
    },
    {
      long: '--command-config',
      metavar: 'CONFIG-FILE',
      help: `${CLIENT_FILE_HELP} The options override it.`
    },
    { long: '--close-timeout', type: 'Integer', isUnlisted: true, help: 'The longest time for closing, in ms.' }
  ]
}
