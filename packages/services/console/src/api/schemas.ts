// JSON Schemas for the responses of the HTTP API. The compiler checks that each schema has exactly the required and
// optional fields of its type. Unknown values are omitted from a response, and later releases may add fields.

import type { AclBinding, ClientQuota, GroupListing, QuorumInfo } from '@odradek/client'
import type {
  Access,
  BrokerRow,
  BrokerView,
  Checkup,
  ClusterView,
  Content,
  Decoded,
  Finding,
  FoundInTopics,
  FoundRecords,
  Group,
  GroupMember,
  GroupPartition,
  ImportPreview,
  LogDirectory,
  Loss,
  Partition,
  ProducerRow,
  Reader,
  Reassignment,
  Rebalance,
  Rebalances,
  RecordView,
  Replayed,
  ResetTarget,
  SearchedTopic,
  SentRecord,
  Series,
  Setting,
  Subtopology,
  TopicList,
  TopicPartitionRow,
  TopicRecord,
  TopicRow,
  TopicView,
  TransactionList,
  TransactionRow,
  Unsearched,
  User
} from '@odradek/operations'
import type {
  Cancellation,
  CancelledCounts,
  ErrorGroup,
  ErrorGroups,
  JobBreakdown,
  JobGroupRow,
  JobRow,
  PriorityRow,
  QueueRow,
  ScheduleRow
} from '@odradek/operations/queues'
import type { Undecoded } from '@odradek/operations/undecoded'
import type { JobCounts, QueueLimits, QueuePause } from '@odradek/queue'

export interface Schema {
  readonly [keyword: string]: unknown
  readonly optional?: never
}

interface Optional {
  readonly optional: Schema
}

const optional = (schema: Schema): Optional => ({ optional: schema })

function objectOf<T>(
  fields: { readonly [K in keyof Required<T>]: undefined extends T[K] ? Optional : Schema }
): Schema {
  const entries = Object.entries<Schema | Optional>(fields)
  return {
    type: 'object',
    properties: Object.fromEntries(entries.map(([name, field]) => [name, field.optional ?? field])),
    required: entries.filter(([, field]) => field.optional === undefined).map(([name]) => name)
  }
}

/** Refers to an entry of `schemas`. */
export const named = (name: string): Schema => ({ $ref: `#/components/schemas/${name}` })
export const listOf = (items: Schema): Schema => ({ type: 'array', items })
const orNull = (schema: Schema): Schema => ({ anyOf: [schema, { type: 'null' }] })
const oneOf = (...values: readonly string[]): Schema => ({ type: 'string', enum: values })

const [text, flag, number, integer] = ['string', 'boolean', 'number', 'integer'].map((type): Schema => ({ type }))
const time: Schema = { type: 'integer', description: 'ms since 1970' }
const orReason = (items: Schema): Schema => ({
  anyOf: [listOf(items), { type: 'string', description: 'The reason for a refusal' }]
})
const partition = { topic: text, partition: integer }
const holdReason = oneOf('pause', 'concurrency', 'rate', 'group')
const position = { partition: integer, offset: integer }

const clusterSchemas = {
  Finding: objectOf<Finding>({
    check: text,
    severity: oneOf('error', 'warning'),
    what: text,
    advice: text,
    examples: listOf(text)
  }),
  Checkup: objectOf<Checkup>({
    findings: listOf(named('Finding')),
    unknown: listOf(objectOf<Checkup['unknown'][number]>({ part: text, why: text })),
    notices: optional(
      listOf(
        objectOf<NonNullable<Checkup['notices']>[number]>({
          check: text,
          what: text,
          advice: text,
          examples: listOf(text)
        })
      )
    )
  }),
  QuorumReplica: objectOf<QuorumInfo['voters'][number]>({
    replicaId: integer,
    replicaDirectoryId: text,
    logEndOffset: integer,
    lastFetchTimestamp: optional(time),
    lastCaughtUpTimestamp: optional(time)
  }),
  Quorum: objectOf<QuorumInfo>({
    leaderId: integer,
    leaderEpoch: integer,
    highWatermark: integer,
    voters: listOf(named('QuorumReplica')),
    observers: listOf(named('QuorumReplica')),
    nodes: listOf(
      objectOf<QuorumInfo['nodes'][number]>({
        nodeId: integer,
        listeners: listOf(
          objectOf<QuorumInfo['nodes'][number]['listeners'][number]>({ name: text, host: text, port: integer })
        )
      })
    )
  }),
  // The API never uses a cached listing, so its responses omit the cache fields.
  Cluster: objectOf<Omit<ClusterView, 'listedAtMs' | 'isOutdated'>>({
    clusterId: text,
    brokers: listOf(
      objectOf<BrokerRow>({
        id: integer,
        address: text,
        rack: orNull(text),
        isController: flag,
        isSilent: flag,
        leaders: integer,
        replicas: integer
      })
    ),
    down: listOf(objectOf<ClusterView['down'][number]>({ id: integer, replicas: integer })),
    topics: integer,
    internalTopics: integer,
    partitions: integer,
    hiddenTopics: optional(text),
    uncheckedTransactions: optional(text),
    quorum: optional(named('Quorum')),
    groups: optional(integer),
    problems: listOf(named('Finding'))
  }),
  Setting: objectOf<Setting>({
    name: text,
    value: orNull(text),
    source: text,
    isSensitive: flag,
    documentation: orNull(text),
    defaultValue: optional(text)
  }),
  LogDirectory: objectOf<LogDirectory>({
    path: text,
    error: optional(text),
    replicas: integer,
    bytes: integer,
    usableBytes: optional(integer),
    totalBytes: optional(integer)
  }),
  Broker: objectOf<BrokerView>({
    id: integer,
    address: text,
    directories: listOf(named('LogDirectory')),
    configs: listOf(named('Setting'))
  }),
  Series: objectOf<Series>({
    endMs: time,
    stepMs: integer,
    values: listOf(orNull(number)),
    source: { enum: ['brokers', 'samples'] },
    missingBrokers: listOf(integer),
    silentBrokers: listOf(integer)
  })
}

const recordFields = {
  ...position,
  timestamp: time,
  key: orNull(named('Content')),
  value: orNull(named('Content')),
  headers: listOf(objectOf<RecordView['headers'][number]>({ key: text, value: orNull(named('Content')) })),
  omittedHeaders: optional(integer),
  transaction: optional(oneOf('committed', 'aborted', 'pending', 'unknown'))
}

const topicSchemas = {
  TopicSummary: objectOf<TopicRow>({
    name: text,
    partitions: integer,
    replicas: integer,
    underReplicated: integer,
    offline: integer,
    bytes: optional(integer),
    records: optional(integer)
  }),
  TopicList: objectOf<Omit<TopicList, 'listedAtMs'>>({
    topics: listOf(named('TopicSummary')),
    total: integer,
    page: integer,
    pages: integer
  }),
  TopicPartition: objectOf<TopicPartitionRow>({
    partition: integer,
    leader: optional(integer),
    replicas: listOf(integer),
    isr: listOf(integer),
    start: optional(integer),
    end: optional(integer),
    bytes: optional(integer),
    remoteBytes: optional(integer),
    heldUp: optional(text)
  }),
  Topic: objectOf<TopicView>({
    name: text,
    partitions: listOf(named('TopicPartition')),
    configs: listOf(named('Setting'))
  }),
  CreatedTopic: objectOf<Pick<TopicView, 'name'>>({ name: text }),
  Reader: objectOf<Reader>({ groupId: text, type: text, state: optional(text), lag: optional(integer) }),
  Content: objectOf<Content>({
    text: optional(text),
    base64: optional(text),
    size: integer,
    isCut: flag,
    decoded: optional(objectOf<Omit<Decoded, 'find'>>({ format: text, text })),
    problem: optional(text)
  }),
  Record: objectOf<RecordView>(recordFields),
  Undecoded: objectOf<Undecoded>({ count: integer, reason: text }),
  RecordList: objectOf<FoundRecords>({
    records: listOf(named('Record')),
    scanned: integer,
    remaining: integer,
    hasMore: flag,
    nextId: optional(text),
    endId: text,
    offline: listOf(integer),
    undecoded: optional(named('Undecoded'))
  }),
  FoundInTopics: objectOf<FoundInTopics>({
    records: listOf(objectOf<TopicRecord>({ topic: text, ...recordFields })),
    searched: listOf(
      objectOf<SearchedTopic>({
        topic: text,
        scanned: integer,
        remaining: integer,
        undecoded: optional(named('Undecoded'))
      })
    ),
    unsearched: listOf(objectOf<Unsearched>({ topic: text, reason: text })),
    topicCount: integer,
    remainingTopics: integer,
    nextId: optional(text)
  }),
  Loss: objectOf<Loss & { warning?: string }>({
    deleted: optional(integer),
    compacted: integer,
    warning: optional(text)
  }),
  Imported: objectOf<Pick<ImportPreview, 'records'> & Partial<ImportPreview>>({
    records: integer,
    notes: optional(listOf(text)),
    samples: optional(listOf(objectOf<ImportPreview['samples'][number]>({ key: orNull(text), value: orNull(text) })))
  }),
  Replayed: objectOf<Replayed>({ letters: integer, others: integer, topics: listOf(text) }),
  Queue: objectOf<QueueRow>({
    name: text,
    waiting: optional(integer),
    active: optional(integer),
    delayed: optional(integer),
    failed: optional(integer),
    isExact: optional(flag),
    problem: optional(text),
    pause: optional(named('QueuePause')),
    concurrency: optional(integer),
    concurrencyPerGroup: optional(integer),
    rate: optional(named('QueueRate')),
    heldBy: optional(holdReason),
    groups: optional(listOf(named('GroupLimits'))),
    limitsProblem: optional(text)
  }),
  QueuePause: objectOf<QueuePause>({ by: oneOf('operator', 'worker'), since: time, until: orNull(time) }),
  QueueRate: objectOf<NonNullable<QueueLimits['rate']>>({ jobs: integer, perMs: integer }),
  QueueLimits: objectOf<QueueLimits>({
    pause: orNull(named('QueuePause')),
    concurrency: orNull(integer),
    concurrencyPerGroup: orNull(integer),
    rate: orNull(named('QueueRate')),
    heldBy: orNull(holdReason),
    groups: optional(listOf(named('GroupLimits')))
  }),
  GroupLimits: objectOf<NonNullable<QueueLimits['groups']>[number]>({
    group: text,
    pause: orNull(named('QueuePause')),
    concurrency: orNull(integer)
  }),
  JobCounts: objectOf<JobCounts>({
    waiting: integer,
    active: integer,
    delayed: integer,
    failed: integer,
    isExact: flag
  }),
  Job: objectOf<JobRow & { next?: string }>({
    id: optional(text),
    customId: optional(text),
    priority: optional(integer),
    group: optional(text),
    batch: optional(text),
    isLast: optional(flag),
    ticket: optional(text),
    state: oneOf('waiting', 'active', 'delayed', 'failed'),
    time,
    key: orNull(text),
    value: orNull(named('Content')),
    attempts: optional(integer),
    error: optional(text),
    cause: optional(text),
    stack: optional(text),
    next: optional(text)
  }),
  JobBreakdown: objectOf<JobBreakdown>({
    priorities: listOf(objectOf<PriorityRow>({ priority: integer, waiting: integer })),
    groups: listOf(
      objectOf<JobGroupRow>({
        group: text,
        waiting: integer,
        active: integer,
        delayed: integer,
        pause: optional(named('QueuePause')),
        concurrency: optional(integer)
      })
    ),
    groupCount: integer
  }),
  ErrorGroups: objectOf<ErrorGroups>({
    groups: listOf(
      objectOf<ErrorGroup>({
        id: text,
        error: text,
        count: integer,
        firstFailedAt: time,
        lastFailedAt: time,
        example: text,
        messages: listOf(objectOf<ErrorGroup['messages'][number]>({ error: text, count: integer }))
      })
    ),
    otherCount: integer
  }),
  Schedule: objectOf<ScheduleRow>({
    id: text,
    cron: optional(text),
    timeZone: optional(text),
    everyMs: optional(integer),
    nextRunAt: time,
    value: orNull(named('Content'))
  }),
  Cancellation: objectOf<Cancellation>({
    id: text,
    hadJob: flag,
    jobCount: integer,
    hadSchedule: flag,
    isRunning: flag
  }),
  CancelledCounts: objectOf<CancelledCounts>({ waiting: integer, active: integer, delayed: integer }),
  JobCount: objectOf<{ count: number }>({ count: integer }),
  Reassignment: objectOf<Reassignment>({
    ...partition,
    from: listOf(integer),
    to: listOf(integer),
    bytes: optional(integer),
    copiedBytes: optional(integer)
  }),
  SentRecord: objectOf<SentRecord>(position),
  ReplayedRecord: objectOf<SentRecord & Partition>({ ...partition, ...position }),
  Producer: objectOf<ProducerRow>({
    partition: integer,
    producerId: integer,
    producerEpoch: integer,
    lastSequence: integer,
    lastTimestamp: time,
    coordinatorEpoch: optional(integer),
    currentTransactionStartOffset: optional(integer)
  }),
  Transaction: objectOf<TransactionRow>({
    transactionalId: text,
    state: text,
    producerId: integer,
    openSince: optional(time),
    partitions: listOf(text)
  }),
  TransactionList: objectOf<TransactionList>({ transactions: listOf(named('Transaction')), total: integer })
}

const groupSchemas = {
  GroupListing: objectOf<GroupListing>({
    groupId: text,
    protocol: text,
    type: optional(text),
    groupState: optional(text),
    isSimpleConsumerGroup: flag
  }),
  GroupPartition: objectOf<GroupPartition>({
    ...partition,
    offset: optional(integer),
    end: optional(integer),
    lag: optional(integer),
    member: optional(text)
  }),
  Subtopology: objectOf<Subtopology>({
    id: text,
    sources: listOf(text),
    sinks: listOf(text),
    changelogs: listOf(text)
  }),
  Group: objectOf<Omit<Group, 'offsets'> & { readonly partitions: readonly GroupPartition[] }>({
    kind: text,
    type: oneOf('consumer', 'share', 'streams'),
    state: text,
    subtopologies: optional(listOf(named('Subtopology'))),
    members: listOf(objectOf<GroupMember>({ name: text, partitions: listOf(objectOf<Partition>(partition)) })),
    partitions: listOf(named('GroupPartition'))
  }),
  Rebalances: objectOf<Rebalances>({
    rebalances: listOf(objectOf<Rebalance>({ timestamp: time, epoch: integer, causes: listOf(text) })),
    sinceMs: optional(time),
    isPartial: optional(flag)
  }),
  ResetTarget: objectOf<ResetTarget>({ ...partition, offset: integer, end: integer })
}

const accessSchemas = {
  Acl: objectOf<Required<AclBinding>>({
    principal: text,
    host: text,
    resourceType: text,
    resourceName: text,
    patternType: text,
    operation: text,
    permission: text
  }),
  Quota: objectOf<ClientQuota>({
    entity: { type: 'object', additionalProperties: orNull(text) },
    quotas: { type: 'object', additionalProperties: number }
  }),
  Access: objectOf<Access>({
    acls: orReason(named('Acl')),
    users: orReason(objectOf<User>({ name: text, mechanisms: listOf(text) })),
    quotas: orReason(named('Quota'))
  })
}

export const schemas: Readonly<Record<string, Schema>> = {
  Error: objectOf<{
    code: string
    message: string
    lineMessage?: string
    unsentLines?: number[]
    uncertainLines?: number[]
  }>({
    code: text,
    message: text,
    lineMessage: optional(text),
    unsentLines: optional(listOf(integer)),
    uncertainLines: optional(listOf(integer))
  }),
  ...clusterSchemas,
  ...topicSchemas,
  ...groupSchemas,
  ...accessSchemas
}
