// The options of kafka-reassign-partitions: their help texts and which of them go together.
import { BROKERS_HELP, CLIENT_FILE_HELP, CONTROLLERS_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec, type Options, UsageError } from '../tool/options.ts'
import { oneAction } from '../tool/options-tool.ts'

export const reassignOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'verify',
    description:
      'Report the progress of each partition in --reassignment-json-file. When nothing is moving any more, this also removes the throttles.'
  },
  {
    name: 'generate',
    description:
      'Print the current assignment and a proposed plan for --topics-to-move-json-file and --broker-list. Changes nothing.'
  },
  {
    name: 'execute',
    description: 'Start the plan in --reassignment-json-file, and print the previous assignment for a rollback.'
  },
  { name: 'cancel', description: 'Stop the moves in --reassignment-json-file, and remove the throttles.' },
  { name: 'list', description: 'Print the partitions that are moving.' },
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'Server(s) to use for bootstrapping', isOptional: true },
    description: BROKERS_HELP
  },
  {
    name: 'bootstrap-controller',
    argument: { type: 'String', name: 'bootstrap controller to connect to', isOptional: true },
    description: `${CONTROLLERS_HELP} Only with --list and --cancel.`
  },
  {
    name: 'command-config',
    argument: { type: 'String', name: 'Admin client property file' },
    description: CLIENT_FILE_HELP
  },
  {
    name: 'reassignment-json-file',
    argument: { type: 'String', name: 'manual assignment json file path' },
    description:
      'The plan, with the brokers of each partition:\n{"partitions": [{"topic": "orders", "partition": 0, "replicas": [2, 3]}]}\nTo choose disks too, add "log_dirs" to a partition, with an absolute path or "any" for each replica.'
  },
  {
    name: 'topics-to-move-json-file',
    argument: { type: 'String', name: 'topics to reassign json file path' },
    description: 'The topics for --generate, in a file such as:\n{"topics": [{"topic": "orders"}]}'
  },
  {
    name: 'broker-list',
    argument: { type: 'String', name: 'brokerlist' },
    description: 'The ids of the brokers on which --generate places replicas, separated by commas.'
  },
  { name: 'disable-rack-aware', description: 'With --generate, ignore the racks of the brokers.' },
  {
    name: 'throttle',
    argument: { type: 'Long', name: 'throttle', default: '-1' },
    description:
      'With --execute, limit the copying between brokers to this many bytes per second. The limit stays until --verify or --cancel removes it. -1 sets no limit.'
  },
  {
    name: 'replica-alter-log-dirs-throttle',
    argument: { type: 'Long', name: 'replicaAlterLogDirsThrottle', default: '-1' },
    description: 'Like --throttle, for copying between the log directories of one broker.'
  },
  {
    name: 'timeout',
    argument: { type: 'Long', name: 'timeout', default: '10000' },
    description:
      'How many milliseconds to keep retrying a move to a log directory while the broker does not have the replica yet.'
  },
  {
    name: 'additional',
    description:
      'Allow --execute while other partitions are moving. To change a throttle, execute the same plan again with this option.'
  },
  { name: 'preserve-throttles', description: 'With --verify or --cancel, keep the throttles.' },
  {
    name: 'disallow-replication-factor-change',
    description: 'With --execute, refuse to change the number of replicas of a partition.'
  }
]

const actions = ['generate', 'execute', 'verify', 'cancel', 'list'] as const
export type ReassignAction = (typeof actions)[number]

const required: Readonly<Record<ReassignAction, readonly string[]>> = {
  verify: ['reassignment-json-file'],
  generate: ['topics-to-move-json-file', 'broker-list'],
  execute: ['reassignment-json-file'],
  cancel: ['reassignment-json-file'],
  list: []
}

const permitted: Readonly<Record<ReassignAction, readonly string[]>> = {
  verify: ['preserve-throttles'],
  generate: ['disable-rack-aware'],
  execute: [
    'additional',
    'throttle',
    'replica-alter-log-dirs-throttle',
    'timeout',
    'disallow-replication-factor-change'
  ],
  cancel: ['bootstrap-controller', 'preserve-throttles', 'timeout'],
  list: ['bootstrap-controller']
}

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkReassignOptions(options: Options): ReassignAction {
  const action = oneAction(
    options,
    actions,
    `Command must include exactly one action: ${actions.map((name) => `--${name}`).join(', ')}`
  )
  const server = options.has('bootstrap-server')
  const controller = options.has('bootstrap-controller')
  if (server && controller)
    throw new UsageError("Please don't specify both --bootstrap-server and --bootstrap-controller")
  if (!server && !controller) throw new UsageError('Please specify either --bootstrap-server or --bootstrap-controller')
  options.require(...required[action])
  const fitting = [action, 'bootstrap-server', 'command-config', ...required[action], ...permitted[action]]
  const other = options.order.find((name) => !fitting.includes(name))
  if (other !== undefined) throw new UsageError(`Option "[${other}]" can't be used with action "[${action}]"`)
  return action
}
