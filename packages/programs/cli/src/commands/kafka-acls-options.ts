// The options of kafka-acls: their help texts and which of them go together.
import { BROKERS_HELP, CLIENT_FILE_HELP, CONTROLLERS_HELP } from '../tool/help-texts.ts'
import { helpAndVersion, type OptionSpec, type Options, UsageError } from '../tool/options.ts'
import { oneAction } from '../tool/options-tool.ts'

const operations = [
  'Write',
  'ClusterAction',
  'DescribeTokens',
  'Alter',
  'AlterConfigs',
  'TwoPhaseCommit',
  'Describe',
  'DescribeConfigs',
  'Read',
  'CreateTokens',
  'IdempotentWrite',
  'Delete',
  'All',
  'Create'
]
const text = (name: string, what: string, description: string): OptionSpec => ({
  name,
  argument: { type: 'String', name: what },
  description
})

export const aclsOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  text('bootstrap-server', 'server to connect to', BROKERS_HELP),
  text('bootstrap-controller', 'controller to connect to', CONTROLLERS_HELP),
  {
    name: 'command-config',
    argument: { type: 'String', name: 'command-config', isOptional: true },
    description: CLIENT_FILE_HELP
  },
  text('topic', 'topic', "Select a topic, or all topics with '*'. Repeatable."),
  { name: 'cluster', description: 'Select the cluster itself as a resource.' },
  text('group', 'group', "Select a group, or all groups with '*'. Repeatable."),
  text('transactional-id', 'transactional-id', "Select a transactional id, or all of them with '*'. Repeatable."),
  {
    name: 'idempotent',
    description: 'With --producer, also include IdempotentWrite on the cluster.'
  },
  text(
    'delegation-token',
    'delegation-token',
    "Select a delegation token by its id, or all tokens with '*'. Repeatable."
  ),
  {
    name: 'resource-pattern-type',
    argument: { type: 'String', pattern: 'ANY|MATCH|LITERAL|PREFIXED', default: 'LITERAL' },
    description:
      'How resource names are compared. LITERAL is the exact name, and PREFIXED is every name that starts with it. --list and --remove also take ANY, which finds ACLs of both types with this name, and MATCH, which finds every ACL that applies to the name. With MATCH, --remove also deletes wildcard and prefix ACLs that cover other resources.'
  },
  { name: 'add', description: 'Create ACLs on the selected resources. Needs --allow-principal or --deny-principal.' },
  {
    name: 'remove',
    description:
      'Delete ACLs from the selected resources, after asking. Without a principal, all their ACLs are deleted.'
  },
  {
    name: 'list',
    description: 'Print the ACLs of the selected resources, or all ACLs if none is selected.'
  },
  {
    name: 'operation',
    argument: { type: 'String', default: 'All' },
    description: `What the ACLs allow or deny. Repeatable. One of:\n${operations.map((name) => `\t${name}\n`).join('')}`
  },
  text(
    'allow-principal',
    'allow-principal',
    "Whom the ACLs allow, such as User:alice, or 'User:*' for everyone. Repeatable."
  ),
  text(
    'deny-principal',
    'deny-principal',
    'Whom the ACLs deny, such as User:bob. A denial overrides every ACL that allows the same access. Repeatable.'
  ),
  {
    name: 'principal',
    argument: { type: 'String', name: 'principal', isOptional: true },
    description: 'With --list, print only the ACLs of this principal, such as User:alice. Repeatable.'
  },
  text(
    'allow-host',
    'allow-host',
    'Limit --allow-principal to clients with this IP address. Repeatable. Without it, the ACLs apply to every address.'
  ),
  text(
    'deny-host',
    'deny-host',
    'Limit --deny-principal to clients with this IP address. Repeatable. Without it, the ACLs apply to every address.'
  ),
  {
    name: 'producer',
    description:
      'Instead of --operation: Write, Create and Describe on each --topic, and Write and Describe on each --transactional-id.'
  },
  {
    name: 'consumer',
    description: 'Instead of --operation: Read and Describe on each --topic, and Read on each --group.'
  },
  { name: 'force', description: 'With --remove, do not ask for confirmation.' },
  text(
    'user-principal',
    'user-principal',
    'Select a user as a resource, to control who may create or describe delegation tokens for that user. Repeatable.'
  )
]

export type AclsAction = 'add' | 'remove' | 'list'

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkAclsOptions(options: Options): AclsAction {
  const server = options.has('bootstrap-server')
  const controller = options.has('bootstrap-controller')
  if (server === controller)
    throw new UsageError(
      `${server ? 'Only one' : 'One'} of --bootstrap-server or --bootstrap-controller must be specified`
    )
  const action = oneAction<AclsAction>(
    options,
    ['add', 'remove', 'list'],
    'Command must include exactly one action: --list, --add, --remove. '
  )
  options.exclude('list', ['producer', 'consumer', 'allow-host', 'allow-principal', 'deny-host', 'deny-principal'])
  for (const role of ['producer', 'consumer']) options.exclude(role, ['operation', 'deny-principal', 'deny-host'])
  const isProducer = options.has('producer')
  const isConsumer = options.has('consumer')
  const hasTopic = options.has('topic')
  if (options.has('principal') && action !== 'list')
    throw new UsageError('The --principal option is only available if --list is set')
  if (isProducer && !hasTopic) throw new UsageError('With --producer you must specify a --topic')
  if (options.has('idempotent') && !isProducer)
    throw new UsageError('The --idempotent option is only available if --producer is set')
  const hasMore = !isProducer && (options.has('cluster') || options.has('transactional-id'))
  if (isConsumer && (!hasTopic || !options.has('group') || hasMore))
    throw new UsageError(
      'With --consumer you must specify a --topic and a --group and no --cluster or --transactional-id option should be specified.'
    )
  return action
}
