// The options of kafka-streams-application-reset: their help texts and which of them go together.

import { excludeScenarios, resetOptions } from '../groups/options.ts'
import { BROKERS_HELP, CLIENT_FILE_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionArgument, type OptionSpec, type Options } from '../tool/options.ts'

const list: OptionArgument = { type: 'String', name: 'list', separator: ',' }
const file: OptionArgument = { type: 'String', name: 'file name' }
export const scenarios = [
  'to-offset',
  'to-datetime',
  'by-duration',
  'to-earliest',
  'to-latest',
  'from-file',
  'shift-by'
]

/** The help texts of the commands about groups, but without placeholders for most values. */
const reset = resetOptions
  .filter(({ name }) => scenarios.includes(name))
  .map((option): OptionSpec => {
    if (option.argument === undefined || option.name === 'shift-by') return option
    return { ...option, argument: { type: option.argument.type } }
  })

export const applicationResetOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  ...reset,
  {
    name: 'application-id',
    argument: { type: 'String', name: 'id' },
    isRequired: true,
    description: 'The application.id of the application to reset.'
  },
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: `${BROKERS_HELP} (default: localhost:9092)`
  },
  {
    name: 'input-topics',
    argument: list,
    description:
      'The topics to read again, separated by commas. They restart at their oldest record, unless another option gives a target.'
  },
  {
    name: 'intermediate-topics',
    argument: list,
    description:
      'Deprecated. Topics that the application both writes and reads, separated by commas. Their offsets move to the end.'
  },
  {
    name: 'internal-topics',
    argument: list,
    description:
      'Delete only these internal topics, separated by commas. Without it, the command deletes those that --dry-run lists.'
  },
  {
    name: 'config-file',
    argument: file,
    description: 'Deprecated name of --command-config.'
  },
  {
    name: 'command-config',
    argument: file,
    description: CLIENT_FILE_HELP
  },
  {
    name: 'force',
    description:
      'Remove the remaining members from the group instead of failing. Use it only if all instances have stopped and their sessions have not expired yet.'
  },
  { name: 'dry-run', description: 'Print the new offsets and the topics to delete, and change nothing.' }
]

/** Throws a UsageError when options do not go together. */
export function checkApplicationResetOptions(options: Options): void {
  excludeScenarios(options, scenarios)
  options.exclude('config-file', ['command-config'])
}

export const purpose = `Prepares a stopped Streams application to process its input again. It moves the
committed offsets of --input-topics, and permanently deletes the application's
changelog and repartition topics. Check the effect with --dry-run first.

Output topics keep their records, and the application writes its output again.
Local files stay too: Odradek rebuilds stores that have a changelog. For other
stores, and in a Java application, call cleanUp() before start().

Example:
  kafka-streams-application-reset --application-id word-count --input-topics lines --dry-run
`
