// The options of kafka-share-groups: their help texts and which of them go together.
import { bracketed, checkDescribe, checkDryRun, excludeScenarios, resetOptions } from '../groups/options.ts'
import {
  adminConfigOption,
  bootstrapServersOption,
  helpAndVersion,
  type OptionSpec,
  type Options,
  UsageError
} from '../tool/options.ts'
import { oneAction } from '../tool/options-tool.ts'

const scenarios = ['to-datetime', 'to-earliest', 'to-latest']
const unlistedScenarios = ['to-offset', 'to-current', 'from-file']

export const shareGroupsOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  ...resetOptions.filter(({ name }) => scenarios.includes(name)),
  ...resetOptions.filter(({ name }) => unlistedScenarios.includes(name)).map((spec) => ({ ...spec, isUnlisted: true })),
  { name: 'export', isUnlisted: true, description: 'Print the new offsets as CSV.' },
  bootstrapServersOption,
  {
    name: 'group',
    argument: { type: 'String', name: 'share group' },
    description: 'The id of a share group. Repeatable with --describe and --delete.'
  },
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description:
      'The topic for --reset-offsets or --delete-offsets. With --reset-offsets, jobs:0,2 selects only those partitions. Repeatable.'
  },
  {
    name: 'all-topics',
    description: 'With --reset-offsets, select every partition for which the group has an offset.'
  },
  { name: 'list', description: 'Print the ids of the share groups.' },
  { name: 'describe', description: 'Print a table about each group: see --offsets, --members and --state.' },
  { name: 'all-groups', description: 'Instead of --group: every share group.' },
  { name: 'delete', description: 'Delete groups and their delivery state. A group must have no members.' },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'timeout (ms)', default: '30000' },
    description: 'How long to wait for each operation on the cluster, in milliseconds.'
  },
  adminConfigOption,
  {
    name: 'reset-offsets',
    description:
      'Change the start offsets of one --group. Stop its consumers first.\nSelect partitions with --topic or --all-topics, and a target with --to-earliest, --to-latest or --to-datetime.\nNeeds --dry-run or --execute.'
  },
  {
    name: 'delete-offsets',
    description: 'Delete the offsets of one --group for each --topic. The group must have no members.'
  },
  {
    name: 'dry-run',
    description: 'With --reset-offsets, print the new offsets without committing them.'
  },
  { name: 'execute', description: 'With --reset-offsets, commit the new offsets.' },
  {
    name: 'members',
    availableWith: ['describe'],
    description: 'With --describe, print each member with its host and partitions.'
  },
  {
    name: 'offsets',
    availableWith: ['describe'],
    description: 'With --describe, print the start offset and lag of each partition. This is the default table.'
  },
  {
    name: 'state',
    argument: { type: 'String', isOptional: true },
    availableWith: ['describe', 'list'],
    description:
      'With --describe, print the coordinator, state and number of members.\nWith --list, add a column for the state. A list of stable, empty or dead, separated by commas, lists only those groups.'
  },
  {
    name: 'verbose',
    availableWith: ['describe'],
    description: 'With --describe, add epochs.'
  }
]

const actions = ['list', 'describe', 'delete', 'reset-offsets', 'delete-offsets'] as const
export type ShareGroupsAction = (typeof actions)[number]

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkShareGroupsOptions(options: Options): ShareGroupsAction {
  options.require('bootstrap-server')
  checkDescribe(options)
  if (options.has('delete')) checkDelete(options)
  if (options.has('delete-offsets') && !(options.has('group') && options.has('topic')))
    throw new UsageError(
      `Option ${bracketed('delete-offsets')} takes the following options: ${bracketed('group', 'topic')}`
    )
  if (options.has('reset-offsets')) checkReset(options)
  options.exclude('group', ['all-groups'])
  options.exclude('group', ['list'])
  options.exclude('topic', ['list', 'describe'])
  return oneAction(
    options,
    actions,
    `Command must include exactly one action: ${actions.map((name) => `--${name}`).join(', ')}.`
  )
}

function checkDelete(options: Options): void {
  const group = options.has('group')
  const allGroups = options.has('all-groups')
  if (!group && !allGroups)
    throw new UsageError(
      `Option ${bracketed('delete')} takes the options ${bracketed('group')} or ${bracketed('all-groups')}`
    )
  if (group && allGroups)
    throw new UsageError(
      `Option ${bracketed('delete')} takes either ${bracketed('group')} or ${bracketed('all-groups')}, not both.`
    )
  if (options.has('topic'))
    throw new UsageError(`Option ${bracketed('delete')} does not take the option: ${bracketed('topic')}`)
}

function checkReset(options: Options): void {
  checkDryRun(options)
  const takes = (what: string): UsageError => new UsageError(`Option ${bracketed('reset-offsets')} takes ${what}`)
  if (!options.has('dry-run') && !options.has('execute'))
    throw takes(`the option: ${bracketed('execute')} or ${bracketed('dry-run')}`)
  if (!options.has('group')) throw takes(`the option: ${bracketed('group')}`)
  if (!options.has('topic') && !options.has('all-topics') && !options.has('from-file'))
    throw takes(`one of these options: ${bracketed('all-topics', 'topic')}`)
  options.exclude('from-file', ['topic', 'all-topics'])
  const all = [...scenarios, ...unlistedScenarios]
  if (!all.some((name) => options.has(name))) throw takes(`one of these options: ${bracketed(...scenarios)}`)
  excludeScenarios(options, all)
}
