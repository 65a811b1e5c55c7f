// The permissions that each kind of program needs. `odradek apply`, `odradek acl grant`, `kafka-acls` and the console
// grant them, docs/reference/permissions.md is generated from them, and test/security/restricted runs each program with exactly
// these permissions, and without each of them. A resource name is a template, in which `{queue}` stands for a name that
// the administrator provides. A cluster stores only the resulting ACLs, and knows no roles.
import { replayProgressGroup, SCHEMAS_TOPIC, setAsideTopic } from '@odradek/base'
import { type AclOperation, OUTBOX_TOPIC, queueNames, resultsTopic } from '@odradek/protocol'
import { CLUSTER_NAME, WILDCARD } from './acls.ts'

interface Parameter {
  readonly label: string
  /** The name is a topic name, or part of one. */
  readonly isTopicLike: boolean
}

export const ROLE_PARAMETERS = {
  topic: { label: 'Topic', isTopicLike: true },
  group: { label: 'Group', isTopicLike: false },
  transactionalId: { label: 'Transactional id', isTopicLike: false },
  deadLetterTopic: { label: 'Dead letter topic', isTopicLike: true },
  queue: { label: 'Queue', isTopicLike: true },
  applicationId: { label: 'Application id', isTopicLike: true },
  input: { label: 'Input topic', isTopicLike: true },
  output: { label: 'Output topic', isTopicLike: true },
  source: { label: 'Source cluster alias', isTopicLike: true },
  target: { label: 'Target cluster alias', isTopicLike: true }
} as const satisfies Record<string, Parameter>

export type RoleParameter = keyof typeof ROLE_PARAMETERS

export interface RolePermission {
  readonly resourceType: 'TOPIC' | 'GROUP' | 'TRANSACTIONAL_ID' | 'CLUSTER'
  readonly template: string
  readonly isPrefix: boolean
  readonly operations: readonly (keyof typeof AclOperation)[]
  /** What the permission is for, if the program can also run without it. */
  readonly purpose: string | undefined
  /** What the permission allows beyond the role's job. Completes the sentence "The user can also …". */
  readonly risk?: string
}

export interface Role {
  /** Completes the sentence "The user …". */
  readonly summary: string
  readonly required: readonly RoleParameter[]
  /** Without such a name, the permissions that mention it are omitted. */
  readonly optional?: readonly RoleParameter[]
  readonly permissions: readonly RolePermission[]
  /** The permission that the role also had in 0.11. No grant adds it, and a revocation removes it. */
  readonly retired?: RolePermission
}

/** A template that ends with `…` is a prefix. */
const on =
  (resourceType: RolePermission['resourceType']) =>
  (name: string, operations: RolePermission['operations'], purpose?: string): RolePermission => ({
    resourceType,
    template: name.replace(/…$/, ''),
    isPrefix: name.endsWith('…'),
    operations,
    purpose
  })
const topic = on('TOPIC')
const group = on('GROUP')
const transactionalId = on('TRANSACTIONAL_ID')
const cluster = on('CLUSTER').bind(undefined, CLUSTER_NAME)

const risky = (permission: RolePermission, risk: string): RolePermission => ({ ...permission, risk })

const queue = queueNames('{queue}')
const parked = setAsideTopic(queue.topic)
const results = resultsTopic(queue.name)
const CREATING = 'creating a missing topic'
const CHANGING_QUEUE = "change any setting of the queue's topic, such as a retention that deletes waiting jobs"

/** The state of the flow from the cluster `alias`, which MirrorMaker keeps in the flow's target. */
function flowState(alias: string, purpose?: string): RolePermission[] {
  const topics = ['odradek-configs', 'offsets', 'odradek-status'].map((kind) => `mm2-${kind}.${alias}.internal`)
  const [configs, ...others] = topics.map((name) => topic(name, ['READ', 'WRITE', 'DESCRIBE_CONFIGS'], purpose))
  return [
    group(`${alias}-mm2-odradek`, ['READ'], purpose),
    risky(configs, "write MirrorMaker's config topic, and so reconfigure its connectors"),
    ...others,
    topic('heartbeats', ['WRITE'], 'heartbeats'),
    ...[...topics, 'heartbeats'].map((name) => topic(name, ['CREATE'], CREATING))
  ]
}

export const ROLES = {
  producer: {
    summary: 'produces to a topic',
    required: ['topic'],
    optional: ['transactionalId'],
    permissions: [
      topic('{topic}', ['WRITE']),
      topic('{topic}', ['CREATE'], CREATING),
      topic('{topic}', ['DESCRIBE']),
      transactionalId('{transactionalId}', ['WRITE', 'DESCRIBE'])
    ]
  },
  consumer: {
    summary: 'consumes a topic in a group',
    required: ['topic', 'group'],
    permissions: [topic('{topic}', ['READ', 'DESCRIBE']), group('{group}', ['READ'])]
  },
  'dead-letter-consumer': {
    summary: 'consumes with retry topics and dead letters, and replays them',
    required: ['topic', 'group', 'deadLetterTopic'],
    permissions: [
      topic('{topic}', ['READ']),
      group('{group}', ['READ']),
      risky(
        topic('{deadLetterTopic}', ['WRITE']),
        "write a dead letter that names any topic as its origin, to which an operator's replay then sends it"
      ),
      risky(
        topic('{topic}.retry.…', ['READ', 'WRITE'], '`retryTopics`'),
        'read and add the retries, replays and dead letters of other groups that share these topics'
      ),
      topic('{topic}.retry.…', ['DESCRIBE_CONFIGS'], 'checking that retention outlasts the delay'),
      topic('{topic}.replay', ['READ'], '`replayTopics`'),
      topic('{topic}.retry.…', ['CREATE'], CREATING),
      topic('{topic}.replay', ['CREATE'], CREATING),
      topic('{topic}', ['DESCRIBE_CONFIGS'], 'copying its settings to a new retry or replay topic'),
      topic('{deadLetterTopic}', ['READ'], '`replayDeadLetters`'),
      topic('{topic}.replay', ['WRITE'], '`replayDeadLetters`'),
      group(replayProgressGroup('{deadLetterTopic}', '{group}'), ['READ'], '`replayDeadLetters`')
    ]
  },
  'queue-producer': {
    summary: 'adds jobs to a queue, and schedules or cancels them',
    required: ['queue'],
    permissions: [topic(queue.topic, ['WRITE', 'DESCRIBE_CONFIGS'])]
  },
  'queue-worker': {
    summary: 'works on a queue',
    required: ['queue'],
    permissions: [
      risky(
        topic(queue.topic, ['READ', 'WRITE', 'DELETE', 'DESCRIBE_CONFIGS']),
        "add and cancel jobs, and delete the queue's topic with its waiting jobs"
      ),
      topic(queue.failedTopic, ['WRITE', 'DESCRIBE_CONFIGS']),
      group(queue.groupId, ['READ', 'DESCRIBE_CONFIGS']),
      topic(parked, ['READ', 'WRITE']),
      topic(parked, ['CREATE', 'DESCRIBE_CONFIGS'], 'parking jobs on Apache Kafka')
    ]
  },
  'queue-operator': {
    summary: 'counts and lists the jobs of a queue, retries or removes failed jobs, and pauses or limits the queue',
    required: ['queue'],
    permissions: [
      topic(queue.topic, ['READ', 'DESCRIBE_CONFIGS']),
      topic(queue.failedTopic, ['READ']),
      group(queue.groupId, ['DESCRIBE']),
      topic(parked, ['READ']),
      risky(topic(queue.topic, ['WRITE'], '`retryFailed`'), 'add and cancel jobs'),
      risky(topic(queue.topic, ['ALTER_CONFIGS'], '`pause`, `resume` and `setLimits`'), CHANGING_QUEUE),
      risky(
        topic(queue.failedTopic, ['WRITE', 'DELETE'], '`retryFailed` and `removeFailed`'),
        'delete the topic of failed jobs'
      ),
      transactionalId(queue.transactionalId, ['WRITE'], '`retryFailed` and `removeFailed`')
    ]
  },
  'queue-creator': {
    summary: 'creates a queue with `setUp`, and corrects its settings',
    required: ['queue'],
    permissions: [
      risky(topic(queue.topic, ['CREATE', 'DESCRIBE', 'ALTER_CONFIGS']), CHANGING_QUEUE),
      topic(queue.failedTopic, ['CREATE', 'DESCRIBE', 'ALTER_CONFIGS']),
      group(queue.groupId, ['ALTER_CONFIGS'])
    ]
  },
  'queue-results-writer': {
    summary: 'stores tickets and results, as a producer or worker of a queue with results',
    required: ['queue'],
    permissions: [
      risky(topic(results, ['WRITE', 'DESCRIBE_CONFIGS']), 'store a false outcome for any ticket that it knows'),
      topic(results, ['CREATE'], CREATING)
    ]
  },
  'queue-results-reader': {
    summary: 'reads the states of tickets, and waits for results',
    required: ['queue'],
    permissions: [
      risky(topic(results, ['READ']), 'read all tickets and results of the queue'),
      risky(topic(queue.topic, ['READ', 'DESCRIBE_CONFIGS']), 'read all jobs of the queue'),
      topic(queue.failedTopic, ['READ']),
      group(queue.groupId, ['DESCRIBE']),
      topic(parked, ['READ'])
    ]
  },
  'outbox-relay': {
    summary: 'runs the relay of `odradek/postgres`',
    required: [],
    optional: ['topic'],
    permissions: [
      topic('{topic}', ['WRITE']),
      topic(OUTBOX_TOPIC, ['READ']),
      topic(OUTBOX_TOPIC, ['CREATE'], CREATING),
      risky(
        group(`${OUTBOX_TOPIC}-…`, ['READ']),
        'make the relays of other databases repeat a batch, or skip one whose id it knows'
      ),
      transactionalId(`${OUTBOX_TOPIC}-…`, ['WRITE'])
    ]
  },
  'streams-application': {
    summary: 'runs a Streams application',
    required: ['applicationId', 'input'],
    optional: ['output'],
    permissions: [
      topic('{input}', ['READ']),
      topic('{output}', ['WRITE']),
      group('{applicationId}', ['READ']),
      risky(
        topic('{applicationId}-…', ['READ', 'WRITE']),
        'read, write, reconfigure and delete every topic whose name starts with the application id and a hyphen'
      ),
      topic('{applicationId}-…', ['DESCRIBE_CONFIGS'], 'expiring old windows from an existing changelog'),
      topic('{applicationId}-…', ['CREATE'], CREATING),
      topic('{applicationId}-…', ['DELETE'], 'purging repartition topics, and `acceptStateLoss`'),
      topic('{applicationId}-…', ['ALTER_CONFIGS'], 'updating the settings of an existing changelog'),
      transactionalId('{applicationId}-…', ['WRITE'], '`exactly_once_v2`, the default with a store')
    ]
  },
  'connect-worker': {
    summary: 'runs a distributed Connect worker, with its config, offset and status topics',
    required: ['group', 'topic'],
    permissions: [
      group('{group}', ['READ']),
      risky(
        topic('{topic}', ['READ', 'WRITE', 'DESCRIBE_CONFIGS']),
        "read the passwords in connector configs, and write the config topic to run any connector with the workers' files and secrets"
      ),
      topic('{topic}', ['CREATE'], CREATING),
      transactionalId('connect-cluster-{group}', ['WRITE'], 'exactly-once sources'),
      transactionalId('{group}-…', ['WRITE'], 'exactly-once sources')
    ]
  },
  'mirror-source': {
    summary: 'runs MirrorMaker, in the source cluster',
    required: ['topic', 'target'],
    optional: ['group'],
    permissions: [
      topic('{topic}', ['READ', 'DESCRIBE_CONFIGS']),
      group('{group}', ['DESCRIBE'], 'copying committed offsets'),
      topic('mm2-offset-syncs.{target}.internal', ['READ', 'WRITE']),
      topic('mm2-offset-syncs.{target}.internal', ['CREATE'], CREATING),
      topic('heartbeats', ['READ', 'DESCRIBE_CONFIGS'], 'heartbeats'),
      ...flowState('{target}', 'heartbeats')
    ],
    retired: cluster(['DESCRIBE'])
  },
  'mirror-target': {
    summary: 'runs MirrorMaker, in the target cluster',
    required: ['source'],
    optional: ['group'],
    permissions: [
      ...flowState('{source}'),
      topic('{source}.…', ['READ', 'WRITE', 'DESCRIBE_CONFIGS']),
      topic('{source}.…', ['CREATE'], CREATING),
      topic('{source}.…', ['ALTER', 'ALTER_CONFIGS'], 'copying new partitions and changed settings'),
      group('{group}', ['READ'], 'copying committed offsets')
    ],
    retired: cluster(['ALTER'])
  },
  'mirror-acls': {
    summary: 'administers the target cluster, so that MirrorMaker can copy ACLs to it',
    required: [],
    permissions: [risky(cluster(['ALTER']), "grant itself any permission, set any user's password, and move replicas")]
  },
  'schema-registry': {
    summary: 'runs a schema registry',
    required: [],
    permissions: [
      risky(
        topic(SCHEMAS_TOPIC, ['READ', 'WRITE', 'DESCRIBE_CONFIGS']),
        "change or delete any schema without the registry's permission and compatibility checks"
      ),
      topic(SCHEMAS_TOPIC, ['CREATE'], CREATING),
      transactionalId(`schema-registry-${SCHEMAS_TOPIC}`, ['WRITE']),
      group('schema-registry', ['DESCRIBE'], 'detecting a running Confluent registry')
    ]
  },
  'http-service': {
    summary: 'sends and follows records through the HTTP service',
    required: ['topic'],
    permissions: [
      topic('{topic}', ['READ', 'WRITE']),
      topic('{topic}', ['DESCRIBE_CONFIGS'], 'detecting gaps in compacted topics')
    ]
  },
  backup: {
    summary: 'backs up the whole cluster',
    required: [],
    permissions: [
      risky(cluster(['DESCRIBE', 'DESCRIBE_CONFIGS']), 'report a backup to the doctor that it has not taken'),
      risky(
        topic(WILDCARD, ['READ', 'DESCRIBE_CONFIGS']),
        "read secrets in any topic, such as the passwords in Connect's config topic"
      ),
      group(WILDCARD, ['DESCRIBE', 'DESCRIBE_CONFIGS'])
    ],
    retired: cluster(['ALTER_CONFIGS'])
  }
} as const satisfies Record<string, Role>

export type RoleName = keyof typeof ROLES
