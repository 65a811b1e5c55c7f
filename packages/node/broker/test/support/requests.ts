// A good and a bad request of every API in every version.
import { DefaultPrincipalData, encodeRequestFrame, encodeVersioned, UnregisterBrokerRequest } from '@odradek/protocol'
import { batchOf, CLUSTER_ID } from './test-broker.ts'

export type RequestBody = Record<string, unknown>

const quorumRequest = (partition: RequestBody): RequestBody => ({
  topics: [{ topicName: '__cluster_metadata', partitions: [partition] }]
})

export interface Fixture {
  /** The id of a topic `topic` of one partition that exists. */
  readonly topicId: string
  /** The producer ids of the transactional ids `ended` and `open`, in epoch 0. */
  readonly producerIds?: { readonly ended: number; readonly open: number }
}

/** Enough fields of a version to be understood; fields that a version lacks are left out. */
export function requestBodies({
  topicId,
  producerIds = { ended: 0, open: 0 }
}: Fixture): Record<string, (version: number) => { good: RequestBody; bad: RequestBody }> {
  const unknownId = 'AAAAAAAAQACAAAAAAAAAAA'

  const group = { groupId: 'group', generationId: -1, memberId: '' }
  const fetchOf = (topic: RequestBody) => ({
    maxWaitMs: 0,
    minBytes: 1,
    topics: [{ ...topic, partitions: [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1000 }] }]
  })
  const produceTo = (topic: RequestBody) => ({
    acks: 1,
    timeoutMs: 1000,
    topicData: [{ ...topic, partitionData: [{ index: 0, records: batchOf('x') }] }]
  })
  const software = { clientSoftwareName: 'test', clientSoftwareVersion: '1' }
  const timeoutMs = 5000
  const ended = { transactionalId: 'ended', producerId: producerIds.ended, producerEpoch: 0 }
  const open = { transactionalId: 'open', producerId: producerIds.open, producerEpoch: 0 }
  const addTo = (name: string, v: number) => {
    const topics = [{ name, partitions: [0] }]
    if (v >= 4) return { transactions: [{ ...ended, topics }] }
    const { transactionalId, producerId } = ended
    return { v3AndBelowTransactionalId: transactionalId, v3AndBelowProducerId: producerId, v3AndBelowTopics: topics }
  }
  const commitIn = (name: string) => ({
    ...open,
    groupId: 'transactional',
    topics: [
      {
        name,
        topicId: name === 'topic' ? topicId : unknownId,
        partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: '' }]
      }
    ]
  })
  const assignment = [{ partitionIndex: 0, replicas: [1] }]
  /** Requests for share groups, at the share coordinator. */
  const stateOf = (fields: RequestBody) => {
    const body = (id: string) => ({
      groupId: 'stored',
      topics: [{ topicId: id, partitions: [{ partition: 0, ...fields }] }]
    })
    return { good: body(topicId), bad: body(unknownId) }
  }
  return {
    Produce: (v) => ({
      good: produceTo(v >= 13 ? { topicId } : { name: 'topic' }),
      bad: produceTo(v >= 13 ? { topicId: unknownId } : { name: 'none' })
    }),
    Fetch: (v) => ({
      good: fetchOf(v >= 13 ? { topicId } : { topic: 'topic' }),
      bad: fetchOf(v >= 13 ? { topicId: unknownId } : { topic: 'none' })
    }),
    ListOffsets: () => ({
      good: { replicaId: -1, topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, timestamp: -1 }] }] },
      bad: { replicaId: -1, topics: [{ name: 'none', partitions: [{ partitionIndex: 0, timestamp: 5 }] }] }
    }),
    Metadata: () => ({ good: { topics: [{ name: 'topic' }] }, bad: { topics: [{ name: 'no such/topic' }] } }),
    OffsetCommit: (v) => {
      const commit = (topic: RequestBody) => ({
        groupId: 'group',
        topics: [{ ...topic, partitions: [{ partitionIndex: 0, committedOffset: 1, committedMetadata: 'm' }] }]
      })
      return {
        good: commit(v >= 10 ? { topicId } : { name: 'topic' }),
        bad: commit(v >= 10 ? { topicId: unknownId } : { name: 'none' })
      }
    },
    OffsetFetch: (v) => {
      const fetch = (topic: RequestBody) =>
        v >= 8
          ? { groups: [{ groupId: 'group', topics: [{ ...topic, partitionIndexes: [0] }] }] }
          : { groupId: 'group', topics: [{ ...topic, partitionIndexes: [0] }] }
      return {
        good: fetch(v >= 10 ? { topicId } : { name: 'topic' }),
        bad: fetch(v >= 10 ? { topicId: unknownId } : { name: 'none' })
      }
    },
    FindCoordinator: (v) => ({
      good: v >= 4 ? { coordinatorKeys: ['group', 'other'] } : { key: 'group' },
      bad: { keyType: v >= 1 ? 1 : undefined, ...(v >= 4 ? { coordinatorKeys: ['tx'] } : { key: 'tx' }) }
    }),
    JoinGroup: () => {
      const join = (sessionTimeoutMs: number) => ({
        groupId: 'g2',
        sessionTimeoutMs,
        rebalanceTimeoutMs: 1000,
        protocolType: 'consumer',
        protocols: [{ name: 'range', metadata: Buffer.from('x') }]
      })
      return { good: join(6000), bad: join(1) }
    },
    Heartbeat: () => ({ good: group, bad: { ...group, groupId: '' } }),
    LeaveGroup: (v) => ({
      good: v >= 3 ? { groupId: 'group', members: [{ memberId: 'm' }] } : { groupId: 'group', memberId: 'm' },
      bad: { groupId: '' }
    }),
    SyncGroup: () => ({ good: group, bad: { ...group, groupId: '' } }),
    DescribeGroups: () => ({ good: { groups: ['group'] }, bad: { groups: ['none', ''] } }),
    ConsumerGroupHeartbeat: () => ({
      good: {
        groupId: 'modern',
        memberId: 'm',
        memberEpoch: 0,
        rebalanceTimeoutMs: 1,
        subscribedTopicNames: ['topic'],
        topicPartitions: []
      },
      bad: { groupId: '', memberId: 'm', memberEpoch: 0 }
    }),
    ConsumerGroupDescribe: () => ({ good: { groupIds: ['modern'] }, bad: { groupIds: ['group', ''] } }),
    ShareGroupHeartbeat: () => ({
      good: { groupId: 'sharing', memberId: 's', memberEpoch: 0, subscribedTopicNames: ['topic'] },
      bad: { groupId: 'sharing', memberId: '', memberEpoch: 0 }
    }),
    ShareGroupDescribe: () => ({ good: { groupIds: ['sharing'] }, bad: { groupIds: ['group', ''] } }),
    StreamsGroupHeartbeat: () => ({
      good: {
        groupId: 'streaming',
        memberId: 't',
        memberEpoch: 0,
        rebalanceTimeoutMs: 1_000,
        processId: 'p',
        topology: { subtopologies: [{ subtopologyId: '0', sourceTopics: ['topic'] }] },
        activeTasks: [],
        standbyTasks: [],
        warmupTasks: []
      },
      bad: { groupId: 'streaming', memberId: '', memberEpoch: 0 }
    }),
    StreamsGroupDescribe: () => ({ good: { groupIds: ['streaming'] }, bad: { groupIds: ['group', ''] } }),
    StreamsGroupTopologyDescriptionUpdate: () => ({ good: { groupId: 'streaming', memberId: 't' }, bad: {} }),
    ShareFetch: () => ({
      good: {
        groupId: 'sharing',
        memberId: 's',
        shareSessionEpoch: 0,
        maxWaitMs: 0,
        minBytes: 1,
        maxRecords: 10,
        batchSize: 10,
        topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }]
      },
      bad: { groupId: 'sharing', memberId: 'nobody', shareSessionEpoch: 4 }
    }),
    ShareAcknowledge: (v) => ({
      good: {
        groupId: 'sharing',
        memberId: 's',
        shareSessionEpoch: v,
        topics: [
          {
            topicId,
            partitions: [
              { partitionIndex: 0, acknowledgementBatches: [{ firstOffset: 1, lastOffset: 0, acknowledgeTypes: [1] }] }
            ]
          }
        ]
      },
      bad: { groupId: 'sharing', memberId: 's', shareSessionEpoch: 0 }
    }),
    InitializeShareGroupState: () => stateOf({ stateEpoch: 1, startOffset: 0 }),
    WriteShareGroupState: () =>
      stateOf({
        stateEpoch: 1,
        leaderEpoch: 0,
        startOffset: 0,
        stateBatches: [{ firstOffset: 0, lastOffset: 4, deliveryState: 2, deliveryCount: 1 }]
      }),
    ReadShareGroupState: () => stateOf({ leaderEpoch: 0 }),
    ReadShareGroupStateSummary: () => stateOf({ leaderEpoch: 0 }),
    DeleteShareGroupState: () => stateOf({}),
    DescribeShareGroupOffsets: () => ({
      good: { groups: [{ groupId: 'stored', topics: [{ topicName: 'topic', partitions: [0] }] }] },
      bad: { groups: [{ groupId: 'nobody', topics: null }] }
    }),
    AlterShareGroupOffsets: () => ({
      good: {
        groupId: 'altered',
        topics: [{ topicName: 'topic', partitions: [{ partitionIndex: 0, startOffset: 0 }] }]
      },
      bad: { groupId: '', topics: [] }
    }),
    DeleteShareGroupOffsets: () => ({
      good: { groupId: 'altered', topics: [{ topicName: 'topic' }] },
      bad: { groupId: 'altered', topics: [{ topicName: 'none' }] }
    }),
    ListGroups: () => ({ good: {}, bad: {} }),
    ApiVersions: (v) => ({
      good: v >= 3 ? software : {},
      bad: v >= 3 ? { clientSoftwareName: '?', clientSoftwareVersion: '' } : {}
    }),
    SaslHandshake: () => ({ good: { mechanism: 'PLAIN' }, bad: { mechanism: '' } }),
    SaslAuthenticate: () => ({ good: { authBytes: Buffer.from('x') }, bad: { authBytes: Buffer.alloc(0) } }),
    CreateTopics: () => ({
      good: { timeoutMs, topics: [{ name: 'topic', numPartitions: 1, replicationFactor: 1 }] },
      bad: { timeoutMs, topics: [{ name: '..', numPartitions: 0, replicationFactor: 9 }] }
    }),
    DeleteTopics: (v) => ({
      good: { timeoutMs, ...(v >= 6 ? { topics: [{ name: 'doomed' }] } : { topicNames: ['doomed'] }) },
      bad: { timeoutMs, ...(v >= 6 ? { topics: [{ topicId: unknownId }] } : { topicNames: ['none'] }) }
    }),
    DeleteRecords: () => ({
      good: { topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, offset: 0 }] }] },
      bad: { topics: [{ name: 'topic', partitions: [{ partitionIndex: 0, offset: 1 << 30 }] }] }
    }),
    InitProducerId: () => ({ good: { transactionalId: null }, bad: { transactionalId: '' } }),
    AddPartitionsToTxn: (v) => ({ good: addTo('topic', v), bad: addTo('none', v) }),
    AddOffsetsToTxn: () => ({
      good: { ...open, groupId: 'transactional' },
      bad: { ...open, transactionalId: '', groupId: 'transactional' }
    }),
    EndTxn: (v) => ({ good: { ...ended, committed: v < 5 }, bad: { ...ended, transactionalId: 'nobody' } }),
    WriteTxnMarkers: () => {
      const mark = (name: string) => ({
        markers: [{ producerId: 9, transactionResult: true, topics: [{ name, partitionIndexes: [0] }] }]
      })
      return { good: mark('__consumer_offsets'), bad: mark('none') }
    },
    TxnOffsetCommit: () => ({ good: commitIn('topic'), bad: commitIn('none') }),
    DescribeTransactions: () => ({ good: { transactionalIds: ['open'] }, bad: { transactionalIds: ['nobody', ''] } }),
    ListTransactions: () => ({ good: { stateFilters: ['Ongoing'] }, bad: { stateFilters: ['Odd'] } }),
    OffsetForLeaderEpoch: () => ({
      good: { topics: [{ topic: 'topic', partitions: [{ partition: 0, leaderEpoch: 0 }] }] },
      bad: { topics: [{ topic: 'none', partitions: [{ partition: 0, leaderEpoch: 0 }] }] }
    }),
    DescribeAcls: () => {
      const filter = {
        resourceTypeFilter: 2,
        resourceNameFilter: null,
        patternTypeFilter: 1,
        operation: 1,
        permissionType: 1
      }
      return { good: filter, bad: { ...filter, resourceTypeFilter: 0 } }
    },
    CreateAcls: () => {
      const entry = {
        resourceType: 2,
        resourceName: 'topic',
        principal: 'User:alice',
        host: '*',
        operation: 3,
        permissionType: 3
      }
      return { good: { creations: [entry] }, bad: { creations: [{ ...entry, principal: 'alice' }] } }
    },
    DeleteAcls: () => {
      const filter = {
        resourceTypeFilter: 2,
        resourceNameFilter: 'none',
        patternTypeFilter: 3,
        operation: 1,
        permissionType: 1
      }
      return { good: { filters: [filter] }, bad: { filters: [{ ...filter, operation: 0 }] } }
    },
    DescribeClientQuotas: () => ({
      good: { components: [{ entityType: 'user', matchType: 2, match: null }] },
      bad: { components: [{ entityType: 'user', matchType: 0, match: null }] }
    }),
    AlterClientQuotas: () => {
      const alter = (value: number) => ({
        entries: [
          { entity: [{ entityType: 'user', entityName: 'alice' }], ops: [{ key: 'producer_byte_rate', value }] }
        ]
      })
      return { good: alter(1024), bad: alter(-1) }
    },
    DescribeUserScramCredentials: () => ({ good: { users: null }, bad: { users: [{ name: 'nobody' }] } }),
    AlterUserScramCredentials: () => {
      const upsert = (iterations: number) => ({
        upsertions: [
          { name: 'alice', mechanism: 1, iterations, salt: Buffer.from('salt'), saltedPassword: Buffer.alloc(32) }
        ]
      })
      return { good: upsert(4096), bad: upsert(1) }
    },
    CreateDelegationToken: () => ({
      good: { renewers: [] },
      bad: { renewers: [{ principalType: 'Group', principalName: 'x' }] }
    }),
    RenewDelegationToken: () => ({ good: { hmac: Buffer.alloc(64) }, bad: { hmac: Buffer.alloc(0) } }),
    ExpireDelegationToken: () => ({ good: { hmac: Buffer.alloc(64) }, bad: { hmac: Buffer.alloc(0) } }),
    DescribeDelegationToken: () => ({ good: { owners: null }, bad: { owners: [] } }),
    DescribeConfigs: () => ({
      good: { resources: [{ resourceType: 2, resourceName: 'topic', configurationKeys: null }] },
      bad: { resources: [{ resourceType: 99, resourceName: 'x' }] }
    }),
    AlterConfigs: () => ({
      good: {
        resources: [{ resourceType: 2, resourceName: 'topic', configs: [{ name: 'retention.ms', value: '60000' }] }]
      },
      bad: {
        resources: [{ resourceType: 2, resourceName: 'topic', configs: [{ name: 'retention.ms', value: 'soon' }] }]
      }
    }),
    IncrementalAlterConfigs: () => ({
      good: {
        resources: [
          {
            resourceType: 2,
            resourceName: 'topic',
            configs: [{ name: 'retention.ms', configOperation: 0, value: '60000' }]
          }
        ]
      },
      bad: {
        resources: [{ resourceType: 4, resourceName: '77', configs: [{ name: 'x', configOperation: 9, value: null }] }]
      }
    }),
    AlterReplicaLogDirs: () => ({
      good: { dirs: [{ path: '/data', topics: [{ name: 'topic', partitions: [0] }] }] },
      bad: { dirs: [{ path: 'nowhere', topics: [{ name: 'none', partitions: [7] }] }] }
    }),
    DescribeLogDirs: () => ({ good: { topics: null }, bad: { topics: [{ topic: 'none', partitions: [0] }] } }),
    CreatePartitions: () => ({
      good: { timeoutMs, topics: [{ name: 'topic', count: 1, assignments: null }] },
      bad: { timeoutMs, topics: [{ name: 'none', count: -1, assignments: [] }] }
    }),
    DeleteGroups: () => ({ good: { groupsNames: ['nobody'] }, bad: { groupsNames: [''] } }),
    ElectLeaders: (v) => {
      const elect = (topic: string) => ({
        ...(v >= 1 ? { electionType: 0 } : {}),
        topicPartitions: [{ topic, partitions: [0] }]
      })
      return { good: elect('topic'), bad: elect('none') }
    },
    AlterPartitionReassignments: () => {
      const move = (name: string, replicas: number[] | null) => ({
        topics: [{ name, partitions: [{ ...assignment[0], replicas }] }]
      })
      return { good: move('topic', [1]), bad: move('none', [7, 7]) }
    },
    ListPartitionReassignments: () => ({
      good: { topics: null },
      bad: { topics: [{ name: 'none', partitionIndexes: [4] }] }
    }),
    OffsetDelete: () => ({
      good: { groupId: 'group', topics: [{ name: 'topic', partitions: [{ partitionIndex: 0 }] }] },
      bad: { groupId: 'nobody', topics: [{ name: 'none', partitions: [{ partitionIndex: 0 }] }] }
    }),
    DescribeQuorum: () => ({
      good: { topics: [{ topicName: '__cluster_metadata', partitions: [{ partitionIndex: 0 }] }] },
      bad: { topics: [{ topicName: 'none', partitions: [{ partitionIndex: 3 }] }] }
    }),
    AddRaftVoter: () => ({
      good: {
        clusterId: null,
        voterId: 1,
        voterDirectoryId: unknownId,
        listeners: [{ name: 'CONTROLLER', host: 'localhost', port: 9093 }]
      },
      bad: { clusterId: null, voterId: -1 }
    }),
    RemoveRaftVoter: () => ({
      good: { clusterId: null, voterId: 8, voterDirectoryId: unknownId },
      bad: { clusterId: null, voterId: -1 }
    }),
    UpdateRaftVoter: () => ({
      good: {
        clusterId: null,
        voterId: 8,
        voterDirectoryId: unknownId,
        listeners: [{ name: 'CONTROLLER', host: 'localhost', port: 9093 }]
      },
      bad: { clusterId: null, voterId: -1 }
    }),
    UpdateFeatures: () => ({
      good: { featureUpdates: [] },
      bad: { featureUpdates: [{ feature: 'no.such.feature', maxVersionLevel: 1 }] }
    }),
    DescribeCluster: (v) => ({ good: {}, bad: v >= 1 ? { endpointType: 7 } : {} }),
    DescribeProducers: () => ({
      good: { topics: [{ name: 'topic', partitionIndexes: [0] }] },
      bad: { topics: [{ name: 'none', partitionIndexes: [9] }] }
    }),
    Vote: (v) => ({
      good: quorumRequest({ replicaId: 8, replicaEpoch: 0, ...(v >= 1 ? { replicaDirectoryId: unknownId } : {}) }),
      bad: { topics: [] }
    }),
    BeginQuorumEpoch: () => ({ good: quorumRequest({ leaderId: 8, leaderEpoch: 0 }), bad: { topics: [] } }),
    EndQuorumEpoch: () => ({ good: quorumRequest({ leaderId: 8, leaderEpoch: 0 }), bad: { topics: [] } }),
    Envelope: () => {
      const frame = Buffer.concat(
        encodeRequestFrame(
          UnregisterBrokerRequest,
          { apiVersion: 0, correlationId: 7, clientId: 'a client' },
          { brokerId: 99 }
        )
      )
      const principal = encodeVersioned(DefaultPrincipalData, { type: 'User', name: 'ANONYMOUS' }, 0)
      const envelope = {
        requestData: frame.subarray(4),
        requestPrincipal: principal,
        clientHostAddress: Buffer.from([127, 0, 0, 1])
      }
      return { good: envelope, bad: { ...envelope, requestData: Buffer.alloc(3) } }
    },
    FetchSnapshot: () => ({
      good: { topics: [{ name: '__cluster_metadata', partitions: [{ snapshotId: { endOffset: 5, epoch: 1 } }] }] },
      bad: { topics: [] }
    }),
    BrokerRegistration: (v) => ({
      good: {
        brokerId: 7,
        clusterId: CLUSTER_ID,
        incarnationId: unknownId,
        features: [{ name: 'metadata.version', minSupportedVersion: 1, maxSupportedVersion: 30 }],
        ...(v >= 2 ? { logDirs: [unknownId] } : {})
      },
      bad: { brokerId: 7, clusterId: 'another' }
    }),
    BrokerHeartbeat: () => ({ good: { brokerId: 7, brokerEpoch: 0 }, bad: { brokerId: -1, brokerEpoch: -1 } }),
    AllocateProducerIds: () => ({ good: { brokerId: 7, brokerEpoch: 0 }, bad: { brokerId: -1, brokerEpoch: -1 } }),
    ControllerRegistration: () => ({ good: { controllerId: 8, incarnationId: unknownId }, bad: { controllerId: -1 } }),
    AlterPartition: (v) => ({
      good: {
        brokerId: 7,
        brokerEpoch: 0,
        topics: [{ topicId, partitions: [v >= 3 ? { newIsrWithEpochs: [{ brokerId: 1 }] } : { newIsr: [1] }] }]
      },
      bad: { brokerId: -1, topics: [{ topicId: unknownId, partitions: [{ partitionIndex: -1 }] }] }
    }),
    AssignReplicasToDirs: () => ({
      good: {
        brokerId: 7,
        directories: [{ id: unknownId, topics: [{ topicId, partitions: [{ partitionIndex: 0 }] }] }]
      },
      bad: { brokerId: -1 }
    }),
    UnregisterBroker: () => ({ good: { brokerId: 99 }, bad: { brokerId: -5 } }),
    UnregisterController: () => ({ good: { controllerId: 99 }, bad: { controllerId: -5 } }),
    GetTelemetrySubscriptions: () => ({ good: { clientInstanceId: unknownId }, bad: {} }),
    PushTelemetry: () => ({
      good: { clientInstanceId: unknownId, metrics: Buffer.alloc(0) },
      bad: { compressionType: 77, metrics: Buffer.alloc(0) }
    }),
    ListConfigResources: (v) => ({ good: {}, bad: v >= 1 ? { resourceTypes: [99] } : {} }),
    DescribeTopicPartitions: () => ({
      good: { topics: [{ name: 'topic' }] },
      bad: { topics: [{ name: 'none' }], cursor: { topicName: 'x', partitionIndex: -1 } }
    })
  }
}
