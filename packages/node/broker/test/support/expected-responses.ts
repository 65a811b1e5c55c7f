// The expected answers to the requests of requests.ts: every error code of the response, in its order, and the fields
// that matter in the good one. test/broker/answers.e2e.ts compares the same and more with Apache Kafka; this one needs
// no Java.
import { ZERO_UUID } from '@odradek/base'

export interface ResponseFixture {
  readonly topicId: string
  /** The end of the log of `topic` before the request. */
  readonly end: number
  readonly port: number
}

export interface ExpectedResponse {
  readonly good: readonly string[]
  readonly bad: readonly string[]
  /** The expected fields of the response to the valid request. */
  readonly fields: object
}

const NONE = 'NONE'
const NO_TOKENS = 'DELEGATION_TOKEN_REQUEST_NOT_ALLOWED'
const UNKNOWN = 'UNKNOWN_TOPIC_OR_PARTITION'

export function expectedResponse(api: string, version: number, fixture: ResponseFixture): ExpectedResponse {
  const [good, bad, fields] = ANSWERS[api](version, fixture)
  return { good, bad, fields }
}

type Reply = readonly [good: readonly string[], bad: readonly string[], fields: object]

/** Identifies a topic by name in older versions, and by id from `idsSince` on. */
function topicAt(version: number, idsSince: number, topicId: string, key = 'name'): object {
  return version >= idsSince ? { [key]: '', topicId } : { [key]: 'topic', topicId: ZERO_UUID }
}

const unknownAt = (version: number, idsSince: number) => (version >= idsSince ? 'UNKNOWN_TOPIC_ID' : UNKNOWN)
const altered: Reply[2] = { responses: [{ resourceType: 2, resourceName: 'topic', errorMessage: null }] }
const onePartition = { partitionIndex: 0, leaderId: 1, replicaNodes: [1], isrNodes: [1], offlineReplicas: [] }

const ANSWERS: Record<string, (version: number, fixture: ResponseFixture) => Reply> = {
  Produce: (v, { topicId, end }) => [
    [NONE],
    [unknownAt(v, 13)],
    {
      responses: [
        {
          ...topicAt(v, 13, topicId),
          partitionResponses: [
            { index: 0, baseOffset: end, logAppendTimeMs: -1, logStartOffset: v >= 5 ? 0 : -1, recordErrors: [] }
          ]
        }
      ]
    }
  ],
  Fetch: (v, { topicId, end }) => [
    [NONE, NONE],
    [NONE, unknownAt(v, 13)],
    {
      sessionId: 0,
      responses: [
        {
          ...topicAt(v, 13, topicId, 'topic'),
          partitions: [
            { partitionIndex: 0, highWatermark: end, lastStableOffset: end, logStartOffset: v >= 5 ? 0 : -1 }
          ]
        }
      ]
    }
  ],
  ListOffsets: (v, { end }) => [
    [NONE],
    [UNKNOWN],
    {
      topics: [
        { name: 'topic', partitions: [{ partitionIndex: 0, timestamp: -1, offset: end, leaderEpoch: v >= 4 ? 0 : -1 }] }
      ]
    }
  ],
  Metadata: (v, { topicId, port }) => [
    [NONE, NONE, NONE],
    ['INVALID_TOPIC_EXCEPTION', NONE],
    {
      brokers: [{ nodeId: 1, host: '127.0.0.1', port }],
      controllerId: v >= 1 ? 1 : -1,
      topics: [{ name: 'topic', topicId: v >= 10 ? topicId : ZERO_UUID, isInternal: false, partitions: [onePartition] }]
    }
  ],
  OffsetCommit: (v, { topicId }) => [
    [NONE],
    [unknownAt(v, 10)],
    { topics: [{ ...topicAt(v, 10, topicId), partitions: [{ partitionIndex: 0 }] }] }
  ],
  OffsetFetch: (v, { topicId }) => {
    const partitions = [{ partitionIndex: 0, committedOffset: 1, metadata: 'm' }]
    if (v < 8) return [[NONE, NONE], [NONE, NONE], { topics: [{ name: 'topic', partitions }] }]
    const bad = [NONE, v >= 10 ? 'UNKNOWN_TOPIC_ID' : NONE, NONE]
    return [
      [NONE, NONE, NONE],
      bad,
      { groups: [{ groupId: 'group', topics: [{ ...topicAt(v, 10, topicId), partitions }] }] }
    ]
  },
  FindCoordinator: (v, { port }) => {
    const node = { nodeId: 1, host: '127.0.0.1', port }
    if (v < 4) return [[NONE], [NONE], node]
    const coordinators = ['group', 'other'].map((key) => ({ key, ...node }))
    return [[NONE, NONE, NONE], [NONE, NONE], { coordinators }]
  },
  JoinGroup: (v) => {
    const bad = ['INVALID_SESSION_TIMEOUT']
    if (v >= 4) return [['MEMBER_ID_REQUIRED'], bad, { generationId: -1, leader: '', members: [] }]
    return [[NONE], bad, { generationId: v + 1, protocolName: 'range', members: [{ metadata: Buffer.from('x') }] }]
  },
  Heartbeat: () => [['UNKNOWN_MEMBER_ID'], ['INVALID_GROUP_ID'], {}],
  LeaveGroup: (v) => [
    v >= 3 ? [NONE, 'UNKNOWN_MEMBER_ID'] : ['UNKNOWN_MEMBER_ID'],
    ['INVALID_GROUP_ID'],
    { members: v >= 3 ? [{ memberId: 'm', groupInstanceId: null }] : [] }
  ],
  SyncGroup: (v) => [
    [v >= 5 ? 'INCONSISTENT_GROUP_PROTOCOL' : 'UNKNOWN_MEMBER_ID'],
    [v >= 5 ? 'INCONSISTENT_GROUP_PROTOCOL' : 'INVALID_GROUP_ID'],
    { assignment: Buffer.alloc(0) }
  ],
  DescribeGroups: (v) => [
    [NONE],
    Array.from({ length: 2 }, () => (v >= 6 ? 'GROUP_ID_NOT_FOUND' : NONE)),
    { groups: [{ groupId: 'group', groupState: 'Empty', members: [] }] }
  ],
  ConsumerGroupHeartbeat: () => [
    [NONE],
    ['INVALID_REQUEST'],
    { memberId: 'm', memberEpoch: 2, heartbeatIntervalMs: 5000 }
  ],
  ConsumerGroupDescribe: (v) => [
    [NONE],
    ['GROUP_ID_NOT_FOUND', 'GROUP_ID_NOT_FOUND'],
    {
      groups: [
        {
          groupId: 'modern',
          groupState: 'Stable',
          groupEpoch: 2,
          assignorName: 'uniform',
          members: [{ memberId: 'm', memberType: v >= 1 ? 1 : -1 }]
        }
      ]
    }
  ],
  ShareGroupHeartbeat: () => [[NONE], ['INVALID_REQUEST'], { memberId: 's', heartbeatIntervalMs: 5000 }],
  ShareGroupDescribe: () => [
    [NONE],
    ['GROUP_ID_NOT_FOUND', 'GROUP_ID_NOT_FOUND'],
    {
      groups: [
        {
          groupId: 'sharing',
          groupState: 'Stable',
          assignorName: 'simple',
          members: [{ memberId: 's', subscribedTopicNames: ['topic'] }]
        }
      ]
    }
  ],
  ShareFetch: () => [[NONE, NONE], ['SHARE_SESSION_NOT_FOUND'], { acquisitionLockTimeoutMs: 30_000 }],
  ShareAcknowledge: () => [[NONE, 'INVALID_REQUEST'], ['INVALID_SHARE_SESSION_EPOCH'], {}],
  StreamsGroupHeartbeat: () => [[NONE], ['INVALID_REQUEST'], { memberId: 't', heartbeatIntervalMs: 5000 }],
  StreamsGroupDescribe: () => [
    [NONE],
    ['GROUP_ID_NOT_FOUND', 'GROUP_ID_NOT_FOUND'],
    { groups: [{ groupId: 'streaming' }] }
  ],
  InitializeShareGroupState: () => [[NONE], [UNKNOWN], { results: [{ partitions: [{ partition: 0 }] }] }],
  WriteShareGroupState: () => [[NONE], ['INVALID_REQUEST'], { results: [{ partitions: [{ partition: 0 }] }] }],
  ReadShareGroupState: () => [
    [NONE],
    ['INVALID_REQUEST'],
    { results: [{ partitions: [{ partition: 0, stateEpoch: 1, startOffset: 0 }] }] }
  ],
  ReadShareGroupStateSummary: () => [
    [NONE],
    [UNKNOWN],
    { results: [{ partitions: [{ partition: 0, startOffset: -1 }] }] }
  ],
  DeleteShareGroupState: () => [[NONE], [UNKNOWN], { results: [{ partitions: [{ partition: 0 }] }] }],
  DescribeShareGroupOffsets: () => [
    [NONE, NONE],
    [NONE],
    { groups: [{ groupId: 'stored', topics: [{ topicName: 'topic', partitions: [{ partitionIndex: 0 }] }] }] }
  ],
  AlterShareGroupOffsets: () => [[NONE, NONE], ['INVALID_GROUP_ID'], { responses: [{ topicName: 'topic' }] }],
  DeleteShareGroupOffsets: () => [[NONE, NONE], [NONE, UNKNOWN], { responses: [{ topicName: 'topic' }] }],
  ListGroups: (v) => [
    [NONE],
    [NONE],
    {
      groups: [
        { groupId: 'group', groupState: v >= 4 ? 'Empty' : '', groupType: v >= 5 ? 'classic' : '' },
        // The state of this group depends on how long ago its member joined.
        { groupId: 'g2', protocolType: 'consumer' }
      ]
    }
  ],
  ApiVersions: (v) => [
    [NONE],
    [v >= 3 ? 'INVALID_REQUEST' : NONE],
    {
      apiKeys: [
        { apiKey: 0, minVersion: 0, maxVersion: 13 },
        { apiKey: 1, minVersion: 4, maxVersion: 18 }
      ]
    }
  ],
  // on a listener without SASL
  SaslHandshake: () => [['ILLEGAL_SASL_STATE'], ['ILLEGAL_SASL_STATE'], { mechanisms: [] }],
  SaslAuthenticate: () => [['ILLEGAL_SASL_STATE'], ['ILLEGAL_SASL_STATE'], { sessionLifetimeMs: 0 }],
  CreateTopics: () => [
    ['TOPIC_ALREADY_EXISTS', NONE],
    ['INVALID_TOPIC_EXCEPTION', NONE],
    { topics: [{ name: 'topic', errorMessage: "Topic 'topic' already exists." }] }
  ],
  DeleteTopics: (v) => [[NONE], [v >= 6 ? 'UNKNOWN_TOPIC_ID' : UNKNOWN], { responses: [{ name: 'doomed' }] }],
  DeleteRecords: () => [
    [NONE],
    ['OFFSET_OUT_OF_RANGE'],
    { topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, lowWatermark: 0 }] }] }
  ],
  InitProducerId: () => [[NONE], ['INVALID_REQUEST'], { producerEpoch: 0 }],
  AddPartitionsToTxn: () => [[NONE, NONE], [NONE, UNKNOWN], {}],
  AddOffsetsToTxn: () => [[NONE], ['INVALID_REQUEST'], {}],
  EndTxn: (v) => [[NONE], ['INVALID_PRODUCER_ID_MAPPING'], { producerEpoch: v >= 5 ? 1 : -1 }],
  WriteTxnMarkers: () => [[NONE], [UNKNOWN], { markers: [{ producerId: 9 }] }],
  TxnOffsetCommit: (v, { topicId }) => [
    [NONE],
    [v >= 6 ? 'UNKNOWN_TOPIC_ID' : UNKNOWN],
    { topics: [{ ...(v >= 6 ? { topicId } : { name: 'topic' }), partitions: [{ partitionIndex: 0 }] }] }
  ],
  DescribeTransactions: () => [
    [NONE],
    ['TRANSACTIONAL_ID_NOT_FOUND', 'INVALID_REQUEST'],
    { transactionStates: [{ transactionalId: 'open', transactionState: 'Ongoing' }] }
  ],
  ListTransactions: () => [
    [NONE],
    [NONE],
    { transactionStates: [{ transactionalId: 'open', transactionState: 'Ongoing' }] }
  ],
  OffsetForLeaderEpoch: (_, { end }) => [
    [NONE],
    [UNKNOWN],
    { topics: [{ topic: 'topic', partitions: [{ partition: 0, leaderEpoch: 0, endOffset: end }] }] }
  ],
  // without an authorizer
  DescribeAcls: () => [
    ['SECURITY_DISABLED'],
    ['SECURITY_DISABLED'],
    { errorMessage: 'No Authorizer is configured on the broker', resources: [] }
  ],
  CreateAcls: () => [
    ['SECURITY_DISABLED'],
    ['SECURITY_DISABLED'],
    { results: [{ errorMessage: 'No Authorizer is configured.' }] }
  ],
  DeleteAcls: () => [
    ['SECURITY_DISABLED'],
    ['SECURITY_DISABLED'],
    { filterResults: [{ errorMessage: 'No Authorizer is configured.' }] }
  ],
  DescribeClientQuotas: () => [[NONE], ['INVALID_REQUEST'], { errorMessage: null, entries: [] }],
  AlterClientQuotas: () => [
    [NONE],
    ['INVALID_REQUEST'],
    { entries: [{ entity: [{ entityType: 'user', entityName: 'alice' }] }] }
  ],
  DescribeUserScramCredentials: () => [[NONE], [NONE, 'RESOURCE_NOT_FOUND'], { results: [] }],
  AlterUserScramCredentials: () => [[NONE], ['UNACCEPTABLE_CREDENTIAL'], { results: [{ user: 'alice' }] }],
  // without authentication
  CreateDelegationToken: () => [[NO_TOKENS], [NO_TOKENS], { principalType: 'User', principalName: 'ANONYMOUS' }],
  RenewDelegationToken: () => [[NO_TOKENS], [NO_TOKENS], { expiryTimestampMs: -1 }],
  ExpireDelegationToken: () => [[NO_TOKENS], [NO_TOKENS], { expiryTimestampMs: -1 }],
  DescribeDelegationToken: () => [[NO_TOKENS], [NO_TOKENS], { tokens: [] }],
  DescribeConfigs: () => [
    [NONE],
    ['INVALID_REQUEST'],
    {
      results: [
        {
          resourceType: 2,
          resourceName: 'topic',
          configs: [{ name: 'cleanup.policy', value: 'delete', readOnly: false }]
        }
      ]
    }
  ],
  AlterConfigs: () => [[NONE], ['INVALID_CONFIG'], altered],
  IncrementalAlterConfigs: () => [[NONE], ['INVALID_REQUEST'], altered],
  AlterReplicaLogDirs: () => [
    [NONE],
    ['LOG_DIR_NOT_FOUND'],
    { results: [{ topicName: 'topic', partitions: [{ partitionIndex: 0 }] }] }
  ],
  DescribeLogDirs: () => [
    [NONE, NONE],
    [NONE, NONE],
    {
      results: [
        {
          logDir: '/data',
          topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, offsetLag: 0, isFutureKey: false }] }]
        }
      ]
    }
  ],
  CreatePartitions: () => [
    ['INVALID_PARTITIONS'],
    [UNKNOWN],
    { results: [{ name: 'topic', errorMessage: 'Topic already has 1 partition(s).' }] }
  ],
  DeleteGroups: () => [['GROUP_ID_NOT_FOUND'], ['GROUP_ID_NOT_FOUND'], { results: [{ groupId: 'nobody' }] }],
  ElectLeaders: () => [
    [NONE, 'ELECTION_NOT_NEEDED'],
    [NONE, UNKNOWN],
    { replicaElectionResults: [{ topic: 'topic', partitionResult: [{ partitionId: 0 }] }] }
  ],
  AlterPartitionReassignments: () => [
    [NONE, NONE],
    [NONE, UNKNOWN],
    { responses: [{ name: 'topic', partitions: [{ partitionIndex: 0, errorMessage: null }] }] }
  ],
  ListPartitionReassignments: () => [[NONE], [NONE], { topics: [] }],
  OffsetDelete: () => [
    [NONE, NONE],
    ['GROUP_ID_NOT_FOUND'],
    { topics: [{ name: 'topic', partitions: [{ partitionIndex: 0 }] }] }
  ],
  DescribeQuorum: () => [
    [NONE, NONE],
    [NONE, UNKNOWN],
    {
      topics: [
        {
          topicName: '__cluster_metadata',
          partitions: [{ partitionIndex: 0, leaderId: 1, currentVoters: [{ replicaId: 1 }] }]
        }
      ]
    }
  ],
  AddRaftVoter: () => [['DUPLICATE_VOTER'], ['INVALID_REQUEST'], {}],
  RemoveRaftVoter: () => [['VOTER_NOT_FOUND'], ['INVALID_REQUEST'], {}],
  UpdateFeatures: () => [[NONE], ['INVALID_UPDATE_VERSION'], { results: [] }],
  DescribeCluster: (v, { port }) => [
    [NONE],
    [v >= 1 ? 'UNSUPPORTED_ENDPOINT_TYPE' : NONE],
    { controllerId: 1, brokers: [{ brokerId: 1, host: '127.0.0.1', port, rack: null, isFenced: false }] }
  ],
  DescribeProducers: () => [
    [NONE],
    [UNKNOWN],
    {
      topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, activeProducers: [{ currentTxnStartOffset: -1 }] }] }]
    }
  ],
  UnregisterBroker: () => [
    ['BROKER_ID_NOT_REGISTERED'],
    ['BROKER_ID_NOT_REGISTERED'],
    { errorMessage: 'Broker ID 99 is not currently registered' }
  ],
  UnregisterController: () => [
    ['CONTROLLER_ID_NOT_REGISTERED'],
    ['CONTROLLER_ID_NOT_REGISTERED'],
    { errorMessage: 'Controller ID 99 is not currently registered.' }
  ],
  StreamsGroupTopologyDescriptionUpdate: () => [['UNSUPPORTED_VERSION'], ['UNSUPPORTED_VERSION'], {}],
  GetTelemetrySubscriptions: () => [
    [NONE],
    [NONE],
    { acceptedCompressionTypes: [4, 3], requestedMetrics: [], deltaTemporality: true }
  ],
  PushTelemetry: () => [[NONE], ['INVALID_REQUEST'], {}],
  ListConfigResources: (v) => [
    [NONE],
    [v >= 1 ? 'UNSUPPORTED_VERSION' : NONE],
    { configResources: v >= 1 ? [{ resourceName: '1', resourceType: 8 }] : [] }
  ],
  DescribeTopicPartitions: (_, { topicId }) => [
    [NONE, NONE],
    ['INVALID_REQUEST'],
    { topics: [{ name: 'topic', topicId, isInternal: false, partitions: [onePartition] }], nextCursor: null }
  ]
}
