// The settings of MirrorMaker's connectors, excluding client settings.

import { defineSettings, type Setting, setting } from '@odradek/config/define'
import { invalidValue } from '@odradek/connect'

const SIDES = ['source', 'target'] as const
const CONFIGS_EXCLUDED =
  'follower.replication.throttled.replicas,leader.replication.throttled.replicas,message.timestamp.difference.max.ms,' +
  'log.message.timestamp.before.max.ms,log.message.timestamp.after.max.ms,message.timestamp.type,unclean.leader.election.enable,min.insync.replicas,' +
  // The subjects of a topic are named after it, and are in the registry of its cluster.
  '.*\\.schema\\.(id\\.)?validation,.*\\.subject\\.name\\.strategy'

/** Stored connectors may have an empty value, which means 0. */
function signedNumber(byDefault: number): Setting<number> {
  const number = setting.wholeNumber(byDefault, { min: Number.MIN_SAFE_INTEGER, max: 2 ** 63 })
  return { ...number, parse: (text) => number.parse(text || '0') }
}

/** 0 selects MirrorMaker's default, capped at the number of brokers. A negative value selects the brokers' default. */
const replicas = signedNumber(0)

export const mirrorSettings = defineSettings(
  {
    enabled: setting.boolean(true),
    'target.cluster.alias': setting.string('target'),
    topics: setting.list(['.*']),
    'topics.exclude': setting.list(['mm2.*\\.internal', '.*\\.replica', '__.*']),
    groups: setting.list(['.*']),
    'groups.exclude': setting.list(['console-consumer-.*', 'connect-.*', '__.*']),
    'config.properties.exclude': setting.list(CONFIGS_EXCLUDED.split(',')),
    'replication.policy.class': setting.string('org.apache.kafka.connect.mirror.DefaultReplicationPolicy'),
    'replication.policy.separator': setting.string(),
    'heartbeats.replication.enabled': setting.boolean(true),
    'emit.offset-syncs.enabled': setting.boolean(true),
    'offset-syncs.topic.location': setting.oneOf(SIDES, 'source'),
    'use.defaults.from': setting.oneOf(SIDES, 'target'),
    /** `odradek mirror status` omits the gaps that were detected up to this time, in ms since the epoch. */
    'odradek.gaps.accepted.until': signedNumber(0),
    /** Skips topics whose names have the source's alias after another one. Unset, only those that have it twice. */
    'odradek.cycles.skip': setting.boolean(false),
    'offset.lag.max': setting.wholeNumber(100),
    /** 0 keeps the admin client's own timeouts. */
    'admin.timeout.ms': setting.wholeNumber(0),
    'consumer.poll.timeout.ms': setting.wholeNumber(500),
    'refresh.topics.enabled': setting.boolean(true),
    'refresh.topics.interval.seconds': signedNumber(600),
    'sync.topic.configs.enabled': setting.boolean(true),
    'sync.topic.configs.interval.seconds': signedNumber(600),
    'sync.topic.acls.enabled': setting.boolean(true),
    'sync.topic.acls.interval.seconds': signedNumber(600),
    'refresh.groups.enabled': setting.boolean(true),
    'refresh.groups.interval.seconds': signedNumber(0),
    'emit.checkpoints.enabled': setting.boolean(true),
    'emit.checkpoints.interval.seconds': signedNumber(60),
    'sync.group.offsets.enabled': setting.boolean(false),
    'sync.group.offsets.interval.seconds': signedNumber(60),
    'emit.heartbeats.enabled': setting.boolean(true),
    'emit.heartbeats.interval.seconds': signedNumber(1)
  },
  invalidValue
)

/** These are read only when their topic is created, so an invalid value does not stop an existing flow. */
export const topicSettings = defineSettings(
  {
    'replication.factor': replicas,
    'checkpoints.topic.replication.factor': replicas,
    'heartbeats.topic.replication.factor': replicas,
    'offset-syncs.topic.replication.factor': replicas,
    'offset.storage.replication.factor': replicas,
    'config.storage.replication.factor': replicas,
    'status.storage.replication.factor': replicas,
    'offset.storage.partitions': signedNumber(25),
    'status.storage.partitions': signedNumber(5)
  },
  invalidValue
)

/** The source connector adds these to its task configs. */
export const taskSettings = defineSettings(
  { 'odradek.task': setting.wholeNumber(0), 'odradek.tasks': setting.wholeNumber(1) },
  invalidValue
)

export const SELECTIONS = ['topics', 'topics.exclude', 'groups', 'groups.exclude', 'config.properties.exclude'] as const

type Before<Name, Suffix extends string> = Name extends `${infer Start}${Suffix}` ? Start : never

/** Periodic work, which has the settings NAME.enabled and NAME.interval.seconds. */
export type Work = Before<(typeof mirrorSettings.names)[number], '.interval.seconds'>
export type ReplicasSetting = Extract<(typeof topicSettings.names)[number], `${string}replication.factor`>
