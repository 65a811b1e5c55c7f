// The options of kafka-topics: their help texts and which of them go together.
import { BROKERS_HELP } from '../tool/help-texts.ts'
import { adminConfigOption, helpAndVersion, type OptionSpec, type Options, UsageError } from '../tool/options.ts'
import { ToolError } from '../tool/tool.ts'

const topicConfigs = [
  'cleanup.policy',
  'compression.gzip.level',
  'compression.lz4.level',
  'compression.type',
  'compression.zstd.level',
  'delete.retention.ms',
  'file.delete.delay.ms',
  'flush.messages',
  'flush.ms',
  'follower.replication.throttled.replicas',
  'index.interval.bytes',
  'leader.replication.throttled.replicas',
  'local.retention.bytes',
  'local.retention.ms',
  'max.compaction.lag.ms',
  'max.message.bytes',
  'message.timestamp.after.max.ms',
  'message.timestamp.before.max.ms',
  'message.timestamp.type',
  'min.cleanable.dirty.ratio',
  'min.compaction.lag.ms',
  'min.insync.replicas',
  'preallocate',
  'remote.log.copy.disable',
  'remote.log.delete.on.disable',
  'remote.storage.enable',
  'retention.bytes',
  'retention.ms',
  'segment.bytes',
  'segment.index.bytes',
  'segment.jitter.ms',
  'segment.ms',
  'unclean.leader.election.enable'
]

export const topicsOptions: readonly OptionSpec[] = [
  ...helpAndVersion,
  {
    name: 'alter',
    description: 'Add partitions to the topics of --topic. Needs --partitions. To change settings, use kafka-configs.'
  },
  {
    name: 'at-min-isr-partitions',
    description: 'With --describe, print only partitions that have exactly min.insync.replicas replicas in sync.'
  },
  {
    name: 'bootstrap-server',
    argument: { type: 'String', name: 'server to connect to' },
    description: `${BROKERS_HELP} Required.`
  },
  adminConfigOption,
  {
    name: 'config',
    argument: { type: 'String', name: 'name=value' },
    description: `With --create, a topic-level override. Repeatable. The settings include:\n${topicConfigs.map((name) => `\t${name}`).join('\n')}`
  },
  { name: 'create', description: 'Create the topic of --topic.' },
  { name: 'delete', description: 'Delete the topics of --topic, with all their records.' },
  {
    name: 'delete-config',
    argument: { type: 'String', name: 'name' },
    description: 'Ignored, with a warning. Use kafka-configs instead.'
  },
  { name: 'describe', description: 'Print the settings of topics, and the leader and replicas of each partition.' },
  {
    name: 'exclude-internal',
    description: 'With --list or --describe, omit topics such as __consumer_offsets.'
  },
  {
    name: 'if-exists',
    description: 'With --alter, --delete or --describe, succeed even if no topic matches.'
  },
  {
    name: 'if-not-exists',
    description: 'With --create, succeed even if the topic exists. It stays unchanged.'
  },
  { name: 'list', description: 'Print the names of topics.' },
  {
    name: 'partition-size-limit-per-response',
    argument: { type: 'Integer', name: 'maximum number of partitions per response' },
    description: 'With --describe, ask for at most this many partitions in each request.'
  },
  {
    name: 'partitions',
    argument: { type: 'Integer', name: '# of partitions' },
    description:
      'With --create, the number of partitions; num.partitions of the cluster if absent. With --alter, the new total. Adding partitions sends existing keys to other partitions, so their old and new records are not read in order.'
  },
  {
    name: 'replica-assignment',
    argument: {
      type: 'String',
      name: 'broker_id_for_part1_replica1 : broker_id_for_part1_replica2 , broker_id_for_part2_replica1 : broker_id_for_part2_replica2 , ...'
    },
    description:
      'Choose the brokers yourself. Commas separate partitions, and colons the broker ids of one partition: 1:2,2:3 is two partitions with two replicas each. With --alter, list the existing partitions too.'
  },
  {
    name: 'replication-factor',
    argument: { type: 'Integer', name: 'replication factor' },
    description:
      'With --create, the number of replicas of each partition; default.replication.factor of the cluster if absent.'
  },
  {
    name: 'topic',
    argument: { type: 'String', name: 'topic' },
    description:
      'With --create, the name of the topic. Otherwise a name or a regular expression, which may match several topics.'
  },
  {
    name: 'topic-id',
    argument: { type: 'String', name: 'topic-id' },
    description: 'With --describe, select a topic by its id.'
  },
  {
    name: 'topics-with-overrides',
    description:
      'With --describe, print only topics that have a setting other than the default, without their partitions.'
  },
  {
    name: 'unavailable-partitions',
    description: 'With --describe, print only partitions without a live leader.'
  },
  {
    name: 'under-min-isr-partitions',
    description: 'With --describe, print only partitions that have fewer than min.insync.replicas replicas in sync.'
  },
  {
    name: 'under-replicated-partitions',
    description: 'With --describe, print only partitions that have a replica out of sync.'
  }
]

const actions = ['list', 'describe', 'create', 'alter', 'delete'] as const
export type TopicsAction = (typeof actions)[number]

const reports = [
  'under-replicated-partitions',
  'under-min-isr-partitions',
  'at-min-isr-partitions',
  'unavailable-partitions'
]

/** The actions that allow each option. */
const belongsTo: Readonly<Record<string, readonly TopicsAction[]>> = {
  config: ['alter', 'create'],
  partitions: ['alter', 'create'],
  'replication-factor': ['create'],
  'replica-assignment': ['create', 'alter'],
  'under-replicated-partitions': ['describe'],
  'under-min-isr-partitions': ['describe'],
  'at-min-isr-partitions': ['describe'],
  'unavailable-partitions': ['describe'],
  'topics-with-overrides': ['describe'],
  'if-exists': ['alter', 'delete', 'describe'],
  'if-not-exists': ['create'],
  'exclude-internal': ['list', 'describe']
}

/** Returns the requested action. Throws a UsageError when options contradict each other. */
export function checkTopicsOptions(options: Options): TopicsAction {
  const asked = actions.filter((action) => options.has(action))
  if (asked.length !== 1)
    throw new UsageError('Command must include exactly one action: --list, --describe, --create, --alter or --delete')
  const [action] = asked
  if (!options.has('bootstrap-server')) throw new ToolError('--bootstrap-server must be specified')
  if (action !== 'list' && action !== 'describe') options.require('topic')
  if (action === 'alter') {
    if (options.has('config'))
      throw new UsageError(
        'Option combination "[[bootstrap-server], [config]]" can\'t be used with option "[alter]" (To alter topic configurations, the kafka-configs tool can be used.)'
      )
    options.require('partitions')
  }
  for (const [name, owners] of Object.entries(belongsTo)) {
    options.exclude(name, [
      ...actions.filter((one) => !owners.includes(one)),
      ...(reports.includes(name) ? [...reports.filter((one) => one !== name), 'topics-with-overrides'] : [])
    ])
  }
  if (action === 'create') options.exclude('replica-assignment', ['partitions', 'replication-factor'])
  return action
}
