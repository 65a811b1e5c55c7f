// The common options of the commands about groups, and the checks of options that need each other.
import { type OptionSpec, type Options, UsageError } from '../tool/options.ts'
import type { Target } from '../tool/tool.ts'

/** The options for the target of a reset. */
export const resetOptions: readonly OptionSpec[] = [
  {
    name: 'to-offset',
    argument: { type: 'Long', name: 'offset' },
    description: 'Move to this offset, or to the nearest end of a partition that does not have it.'
  },
  {
    name: 'from-file',
    argument: { type: 'String', name: 'path to CSV file' },
    description: 'Move to the offsets in a CSV file with lines of topic,partition,offset.'
  },
  {
    name: 'to-datetime',
    argument: { type: 'String', name: 'datetime' },
    description:
      'Move to the first record at or after a time, such as 2026-01-31T08:00:00.000. The time is in UTC unless it ends with an offset such as +01:00.'
  },
  {
    name: 'by-duration',
    argument: { type: 'String', name: 'duration' },
    description:
      'Move to the first record that is at most this old. The duration is in ISO 8601 format, such as PT15M or P2D.'
  },
  { name: 'to-earliest', description: 'Move to the oldest record.' },
  { name: 'to-latest', description: 'Move to the end, skipping all existing records.' },
  { name: 'to-current', description: 'Keep the committed offsets. A partition without one moves to its end.' },
  {
    name: 'shift-by',
    argument: { type: 'Long', name: 'number-of-offsets' },
    description: 'Add this number to each committed offset. A negative number rewinds.'
  }
]

/** The names of these options; one of them is given. */
export const scenarios = [
  'to-offset',
  'to-datetime',
  'by-duration',
  'to-earliest',
  'to-latest',
  'to-current',
  'shift-by',
  'from-file'
]

export function excludeScenarios(options: Options, names: readonly string[] = scenarios): void {
  for (const name of names) options.exclude(name, without(names, name))
}

const without = (names: readonly string[], name: string): string[] => names.filter((one) => one !== name)

export const groupTarget = (options: Options): Target => ({
  bootstrapServer: options.value('bootstrap-server'),
  commandConfig: options.value('command-config')
})

/** `[group]`, as Kafka's tools name an option in a message. */
export const bracketed = (...names: readonly string[]): string => names.map((name) => `[${name}]`).join(', ')

export function requireGroups(options: Options, action: string): void {
  if (!options.has('group') && !options.has('all-groups'))
    throw new UsageError(`Option ${bracketed(action)} takes one of these options: ${bracketed('all-groups', 'group')}`)
}

/** --describe prints one of three tables. */
export function checkDescribe(options: Options): void {
  if (!options.has('describe')) return
  requireGroups(options, 'describe')
  const views = ['members', 'offsets', 'state']
  if (views.filter((name) => options.has(name)).length > 1)
    throw new UsageError(`Option ${bracketed('describe')} takes at most one of these options: ${bracketed(...views)}`)
  if (options.value('state') !== undefined)
    throw new UsageError(`Option ${bracketed('describe')} does not take a value for ${bracketed('state')}`)
}

export function checkDryRun(options: Options): void {
  if (options.has('dry-run') && options.has('execute'))
    throw new UsageError(
      `Option ${bracketed('reset-offsets')} only accepts one of ${bracketed('execute')} and ${bracketed('dry-run')}`
    )
}
