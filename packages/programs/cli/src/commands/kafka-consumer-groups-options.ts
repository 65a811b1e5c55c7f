// The options of kafka-consumer-groups: their help texts and which of them go together.

import {
  bracketed,
  checkDescribe,
  checkDryRun,
  excludeScenarios,
  requireGroups,
  resetOptions
} from '../groups/options.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec, type Options, UsageError } from '../tool/options.ts'
import { oneAction } from '../tool/options-tool.ts'
import type { ToolIo } from '../tool/tool.ts'

export const consumerGroupsOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  ...resetOptions,
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: `${BROKERS_HELP} Required, except with --validate-regex.`
  },
  {
    name: 'group',
    argument: { type: 'String', name: 'consumer group' },
    description: 'The id of a group. Repeatable, except with --delete-offsets.'
  },
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description:
      'The topic for --reset-offsets or --delete-offsets. orders:0,2 selects only those partitions. Repeatable.'
  },
  {
    name: 'all-topics',
    description: 'With --reset-offsets, select every partition for which the group has committed an offset.'
  },
  { name: 'list', description: 'Print the ids of the consumer groups.' },
  {
    name: 'describe',
    description: 'Print a table about each group: see --offsets, --members and --state.'
  },
  { name: 'all-groups', description: 'Instead of --group: every consumer group.' },
  {
    name: 'delete',
    description: 'Delete groups and their committed offsets. A group must have no members.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'timeout (ms)', default: '30000' },
    description: 'How long to wait for each operation on the cluster, in milliseconds.'
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'command config property file' },
    description: CLIENT_FILE_HELP
  },
  {
    name: 'reset-offsets',
    description:
      'Change where groups continue reading. Stop their consumers first.\nSelect partitions with --topic or --all-topics, and a target with --to-earliest, --to-latest, --to-offset, --to-datetime, --to-current, --by-duration or --shift-by. --from-file gives both.\nNothing changes without --execute.'
  },
  {
    name: 'delete-offsets',
    description:
      'Delete the committed offsets of one --group for each --topic. The group must not be subscribed to the topic.'
  },
  {
    name: 'dry-run',
    description: 'With --reset-offsets, print the new offsets without committing them.'
  },
  { name: 'execute', description: 'With --reset-offsets, commit the new offsets.' },
  { name: 'export', description: 'With --reset-offsets, print the new offsets as CSV, which --from-file can read.' },
  {
    name: 'members',
    availableWith: ['describe'],
    description: 'With --describe, print each member with its host and number of partitions.'
  },
  {
    name: 'verbose',
    availableWith: ['describe'],
    description: 'With --describe, add epochs, and the partitions of each member.'
  },
  {
    name: 'offsets',
    availableWith: ['describe'],
    description:
      'With --describe, print the committed offset, end offset, lag and consumer of each partition. This is the default table.'
  },
  {
    name: 'state',
    argument: { type: 'String', isOptional: true },
    availableWith: ['describe', 'list'],
    description:
      'With --describe, print the coordinator, assignor, state and number of members.\nWith --list, add a column for the state. A value such as stable,empty lists only those groups.'
  },
  {
    name: 'type',
    argument: { type: 'String', isOptional: true },
    availableWith: ['list'],
    description:
      'With --list, add a column for the group protocol. The value classic or consumer lists only those groups.'
  },
  {
    name: 'validate-regex',
    argument: { type: 'String', name: 'regex' },
    description: 'Report whether a subscription pattern is a valid RE2 expression. Needs no broker.'
  }
]

const actions = ['list', 'describe', 'delete', 'reset-offsets', 'delete-offsets', 'validate-regex'] as const
export type ConsumerGroupsAction = (typeof actions)[number]

const withoutExecute =
  'WARN: No action will be performed as the --execute option is missing. In version 5.0, this command will require either --dry-run or --execute to be specified. You should add the --dry-run option explicitly if you are scripting this command and want to keep the current default behavior without prompting.\n'

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkConsumerGroupsOptions(options: Options, io: ToolIo): ConsumerGroupsAction {
  if (!options.has('validate-regex')) options.require('bootstrap-server')
  checkDescribe(options)
  if (options.has('delete')) {
    requireGroups(options, 'delete')
    if (options.has('topic'))
      throw new UsageError('--delete removes whole groups. For the offsets of one --topic, use --delete-offsets.')
  }
  if (options.has('delete-offsets') && !(options.has('group') && options.has('topic')))
    throw new UsageError(
      `Option ${bracketed('delete-offsets')} takes the following options: ${bracketed('group', 'topic')}`
    )
  if (options.has('reset-offsets')) {
    checkDryRun(options)
    if (!options.has('dry-run') && !options.has('execute')) io.err(withoutExecute)
    requireGroups(options, 'reset-offsets')
    excludeScenarios(options)
  }
  options.exclude('group', ['all-groups'])
  options.exclude('group', ['list'])
  options.exclude('topic', ['list', 'describe'])
  return oneAction(
    options,
    actions,
    `Command must include exactly one action: ${actions.map((name) => `--${name}`).join(', ')}`
  )
}
