// The options of kafka-streams-groups: their help texts and which of them go together.
import {
  bracketed,
  checkDescribe,
  checkDryRun,
  excludeScenarios,
  requireGroups,
  resetOptions
} from '../groups/options.ts'
import {
  adminConfigOption,
  bootstrapServersOption,
  helpAndVersion,
  type OptionSpec,
  type Options,
  UsageError
} from '../tool/options.ts'
import { oneAction } from '../tool/options-tool.ts'

export const streamsGroupsOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  ...resetOptions,
  bootstrapServersOption,
  {
    name: 'group',
    argument: { type: 'String', name: 'streams group' },
    description: 'The id of a streams group, which is its application.id. Repeatable, except with --delete-offsets.'
  },
  {
    name: 'input-topic',
    argument: { type: 'String', name: 'topic' },
    description:
      'The topic for --reset-offsets or --delete-offsets. orders:0,2 selects only those partitions. Repeatable.'
  },
  {
    name: 'all-input-topics',
    description: 'Instead of --input-topic: every source topic for which the group has committed offsets.'
  },
  { name: 'list', description: 'Print the ids of the streams groups.' },
  { name: 'describe', description: 'Print a table about each group: see --offsets, --members and --state.' },
  { name: 'all-groups', description: 'Instead of --group: every streams group.' },
  {
    name: 'delete',
    description: 'Delete groups and their committed offsets. A group must have no members.'
  },
  {
    name: 'delete-offsets',
    description: 'Delete the committed offsets of one --group for --input-topic or --all-input-topics.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'timeout (ms)', default: '30000' },
    description: 'How long to wait for each operation on the cluster, in milliseconds.'
  },
  adminConfigOption,
  {
    name: 'state',
    argument: { type: 'String', isOptional: true },
    availableWith: ['list', 'describe'],
    description:
      'With --describe, print the coordinator, state and number of members.\nWith --list, add a column for the state. A value such as stable,notready lists only those groups.'
  },
  {
    name: 'members',
    availableWith: ['describe'],
    description: 'With --describe, print each member with its process and tasks.'
  },
  {
    name: 'offsets',
    availableWith: ['describe'],
    description:
      'With --describe, print the lag of each partition that an active task reads. This is the default table.'
  },
  {
    name: 'reset-offsets',
    description:
      'Change where applications continue reading. Stop all their instances first.\nSelect partitions with --input-topic or --all-input-topics, and a target with --to-earliest, --to-latest, --to-offset, --to-datetime, --to-current, --by-duration or --shift-by. --from-file gives both.\nNeeds --dry-run or --execute.'
  },
  {
    name: 'delete-internal-topic',
    argument: { type: 'String' },
    description: 'With --reset-offsets --execute, also delete this topic. Repeatable.'
  },
  {
    name: 'delete-all-internal-topics',
    description:
      'With --delete, or with --reset-offsets --execute, also delete the changelog and repartition topics of the group.'
  },
  {
    name: 'verbose',
    availableWith: ['describe'],
    description: 'With --describe, add epochs, committed and end offsets, and the target tasks of each member.'
  },
  {
    name: 'dry-run',
    description: 'With --reset-offsets, print the new offsets without committing them.'
  },
  { name: 'topology', isUnlisted: true, availableWith: ['describe'], description: 'Print the stored topology.' },
  { name: 'execute', description: 'With --reset-offsets, commit the new offsets.' },
  { name: 'export', description: 'With --reset-offsets, print the new offsets as CSV, which --from-file can read.' }
]

const actions = ['list', 'describe', 'reset-offsets', 'delete', 'delete-offsets'] as const
export type StreamsGroupsAction = (typeof actions)[number]

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkStreamsGroupsOptions(options: Options): StreamsGroupsAction {
  options.require('bootstrap-server')
  checkDescribe(options)
  options.exclude('topology', ['members', 'offsets', 'state'])
  if (options.has('delete')) {
    requireGroups(options, 'delete')
    if (options.has('input-topic') || options.has('all-input-topics'))
      throw new UsageError('Kafka Streams does not support topic-specific offset deletion from a streams group.')
  }
  if (options.has('delete-offsets')) checkDeleteOffsets(options)
  if (options.has('reset-offsets')) {
    checkDryRun(options)
    if (!options.has('dry-run') && !options.has('execute'))
      throw new UsageError(
        `Option ${bracketed('reset-offsets')} takes the option: ${bracketed('execute')} or ${bracketed('dry-run')}`
      )
    requireGroups(options, 'reset-offsets')
    excludeScenarios(options)
  }
  checkInternalTopics(options)
  if ((options.has('dry-run') || options.has('execute')) && !options.has('reset-offsets'))
    throw new UsageError(
      `Only Option ${bracketed('reset-offsets')} accepts ${bracketed('execute')} or ${bracketed('dry-run')}`
    )
  options.exclude('list', ['members', 'offsets'])
  options.exclude('group', ['all-groups'])
  options.exclude('group', ['list'])
  options.exclude('input-topic', ['list', 'describe', 'delete'])
  return oneAction(
    options,
    actions,
    'Command must include exactly one action: --list, --describe, --delete, --reset-offsets, or --delete-offsets.'
  )
}

function checkDeleteOffsets(options: Options): void {
  const hasTopics = options.has('input-topic') || options.has('all-input-topics')
  if (!hasTopics || !options.has('group'))
    throw new UsageError(
      `Option ${bracketed('delete-offsets')} takes the ${bracketed('group')} and one of these options: ${bracketed('all-input-topics', 'input-topic')}`
    )
  const groups = options.values('group')
  if (groups.length > 1)
    throw new UsageError(
      `Option ${bracketed('delete-offsets')} supports only one ${bracketed('group')} at a time, but found: [${groups.join(', ')}]`
    )
}

function checkInternalTopics(options: Options): void {
  const all = options.has('delete-all-internal-topics')
  const one = options.has('delete-internal-topic')
  const resets = options.has('reset-offsets')
  const executes = options.has('execute')
  if (all && !resets && !options.has('delete'))
    throw new UsageError(
      `Option ${bracketed('delete-all-internal-topics')} takes one of these options: ${bracketed('delete', 'reset-offsets')}`
    )
  if (all && resets && !executes)
    throw new UsageError(
      `Option ${bracketed('delete-all-internal-topics')} takes ${bracketed('execute')} when ${bracketed('reset-offsets')} is used.`
    )
  if (!all && one && !(resets && executes))
    throw new UsageError(
      `Option ${bracketed('delete-internal-topic')} takes ${bracketed('reset-offsets')} when ${bracketed('execute')} is used.`
    )
}
