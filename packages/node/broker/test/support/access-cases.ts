// The permissions that each API needs, as in Apache Kafka 4.3: one table for the tests in this process and for those
// against Apache Kafka.
import { AclOperation, ResourceType } from '@odradek/protocol'
import type { RequestBody } from './requests.ts'

export interface Need {
  readonly operation: number
  readonly type: number
  readonly name: string
}

export interface AccessCase {
  /**
   * Alternative sets of permissions, each of which is enough. Tests of refusals remove a permission from the first set.
   */
  readonly ways: readonly (readonly Need[])[]
  /** Default: the newest. */
  readonly version?: number
  /** Default: the valid request of requests.ts. */
  readonly body?: RequestBody
  /** For responses that omit hidden items: returns whether the response contains the item. */
  readonly shows?: (response: Record<string, unknown[]>) => boolean
}

const {
  READ,
  WRITE,
  CREATE,
  DELETE,
  ALTER,
  DESCRIBE,
  CLUSTER_ACTION,
  DESCRIBE_CONFIGS,
  ALTER_CONFIGS,
  IDEMPOTENT_WRITE
} = AclOperation
const topic = (operation: number, name = 'topic'): Need => ({ operation, type: ResourceType.TOPIC, name })
const group = (operation: number, name = 'group'): Need => ({ operation, type: ResourceType.GROUP, name })
const transaction = (operation: number, name: string): Need => ({
  operation,
  type: ResourceType.TRANSACTIONAL_ID,
  name
})
const cluster = (operation: number): Need => ({ operation, type: ResourceType.CLUSTER, name: 'kafka-cluster' })
const only = (...needs: Need[]): AccessCase => ({ ways: [needs] })
const nothing = only()
const hasGroup = ({ groups }: Record<string, unknown[]>): boolean =>
  groups.some((item) => (item as { groupId: string }).groupId === 'group')

/** The permissions that each API needs on broker listeners. */
export const brokerAccess: Readonly<Record<string, AccessCase>> = {
  Produce: only(topic(WRITE)),
  Fetch: only(topic(READ)),
  ListOffsets: only(topic(DESCRIBE)),
  Metadata: only(topic(DESCRIBE)),
  OffsetCommit: only(group(READ), topic(READ)),
  OffsetFetch: only(group(DESCRIBE), topic(DESCRIBE)),
  FindCoordinator: only(group(DESCRIBE), group(DESCRIBE, 'other')),
  JoinGroup: only(group(READ, 'g2')),
  Heartbeat: only(group(READ)),
  LeaveGroup: only(group(READ)),
  SyncGroup: {
    ...only(group(READ)),
    body: { groupId: 'group', generationId: 1, memberId: 'm', protocolType: 'consumer', protocolName: 'range' }
  },
  DescribeGroups: only(group(DESCRIBE)),
  ListGroups: { ways: [[group(DESCRIBE)], [cluster(DESCRIBE)]], shows: hasGroup },
  ApiVersions: nothing,
  SaslHandshake: nothing,
  SaslAuthenticate: nothing,
  CreateTopics: { ways: [[topic(CREATE)], [cluster(CREATE)]] },
  DeleteTopics: { ways: [[topic(DELETE, 'doomed')]] },
  DeleteRecords: only(topic(DELETE)),
  InitProducerId: { ways: [[cluster(IDEMPOTENT_WRITE)], [topic(WRITE, 'any')]] },
  OffsetForLeaderEpoch: { ways: [[topic(DESCRIBE)], [cluster(CLUSTER_ACTION)]] },
  AddPartitionsToTxn: {
    ways: [[transaction(WRITE, 'ended'), topic(WRITE)]],
    version: 3,
    body: { v3AndBelowTransactionalId: 'ended', v3AndBelowTopics: [{ name: 'topic', partitions: [0] }] }
  },
  AddOffsetsToTxn: only(transaction(WRITE, 'open'), group(READ, 'transactional')),
  EndTxn: only(transaction(WRITE, 'ended')),
  WriteTxnMarkers: { ways: [[cluster(CLUSTER_ACTION)], [cluster(ALTER)]] },
  TxnOffsetCommit: only(transaction(WRITE, 'open'), group(READ, 'transactional'), topic(READ)),
  DescribeAcls: only(cluster(DESCRIBE)),
  CreateAcls: {
    ...only(cluster(ALTER)),
    body: {
      creations: [
        { resourceType: 2, resourceName: 'x', principal: 'User:x', host: '*', operation: 3, permissionType: 3 }
      ]
    }
  },
  DeleteAcls: only(cluster(ALTER)),
  DescribeConfigs: only(topic(DESCRIBE_CONFIGS)),
  AlterConfigs: only(topic(ALTER_CONFIGS)),
  AlterReplicaLogDirs: only(cluster(ALTER)),
  DescribeLogDirs: only(cluster(DESCRIBE)),
  CreatePartitions: only(topic(ALTER)),
  DeleteGroups: only(group(DELETE, 'nobody')),
  ElectLeaders: only(cluster(ALTER)),
  IncrementalAlterConfigs: only(topic(ALTER_CONFIGS)),
  AlterPartitionReassignments: only(cluster(ALTER)),
  ListPartitionReassignments: only(cluster(DESCRIBE)),
  OffsetDelete: only(group(DELETE), topic(READ)),
  DescribeClientQuotas: only(cluster(DESCRIBE_CONFIGS)),
  AlterClientQuotas: {
    ...only(cluster(ALTER_CONFIGS)),
    body: { entries: [{ entity: [{ entityType: 'user', entityName: 'x' }], ops: [] }] }
  },
  // Apache Kafka returns an empty response to a client without the permission for all users
  DescribeUserScramCredentials: { ...only(cluster(DESCRIBE)), body: { users: [{ name: 'alice' }] } },
  AlterUserScramCredentials: only(cluster(ALTER)),
  CreateDelegationToken: {
    ...only({ operation: AclOperation.CREATE_TOKENS, type: ResourceType.USER, name: 'User:bob' }),
    body: { ownerPrincipalType: 'User', ownerPrincipalName: 'bob' }
  },
  RenewDelegationToken: nothing,
  ExpireDelegationToken: nothing,
  DescribeDelegationToken: nothing,
  DescribeQuorum: only(cluster(DESCRIBE)),
  AddRaftVoter: only(cluster(ALTER)),
  RemoveRaftVoter: only(cluster(ALTER)),
  UpdateFeatures: only(cluster(ALTER)),
  DescribeCluster: nothing,
  DescribeProducers: only(topic(READ)),
  UnregisterBroker: only(cluster(ALTER)),
  UnregisterController: only(cluster(ALTER)),
  DescribeTransactions: only(transaction(DESCRIBE, 'open')),
  ListTransactions: { ...nothing, body: {} },
  ConsumerGroupHeartbeat: only(group(READ, 'modern'), topic(DESCRIBE)),
  ConsumerGroupDescribe: { ...only(group(DESCRIBE, 'none')), body: { groupIds: ['none'] } },
  ShareGroupHeartbeat: only(group(READ, 'sharing'), topic(DESCRIBE)),
  ShareGroupDescribe: { ...only(group(DESCRIBE, 'none')), body: { groupIds: ['none'] } },
  StreamsGroupHeartbeat: only(group(READ, 'streaming'), topic(DESCRIBE)),
  StreamsGroupDescribe: { ...only(group(DESCRIBE, 'none')), body: { groupIds: ['none'] } },
  StreamsGroupTopologyDescriptionUpdate: only(group(READ, 'streaming')),
  ShareFetch: only(group(READ, 'sharing'), topic(READ)),
  ShareAcknowledge: only(group(READ, 'sharing'), topic(READ)),
  InitializeShareGroupState: only(cluster(CLUSTER_ACTION)),
  WriteShareGroupState: only(cluster(CLUSTER_ACTION)),
  ReadShareGroupState: only(cluster(CLUSTER_ACTION)),
  ReadShareGroupStateSummary: only(cluster(CLUSTER_ACTION)),
  DeleteShareGroupState: only(cluster(CLUSTER_ACTION)),
  DescribeShareGroupOffsets: only(group(DESCRIBE, 'stored'), topic(DESCRIBE)),
  AlterShareGroupOffsets: only(group(READ, 'altered'), topic(READ)),
  DeleteShareGroupOffsets: only(group(DELETE, 'altered'), topic(READ)),
  GetTelemetrySubscriptions: nothing,
  PushTelemetry: nothing,
  ListConfigResources: only(cluster(DESCRIBE_CONFIGS)),
  DescribeTopicPartitions: only(topic(DESCRIBE))
}

/** The cases for controller listeners, beside the common ones. */
export const controllerAccess: Readonly<Record<string, AccessCase>> = {
  ...Object.fromEntries(
    [
      'Fetch',
      'Vote',
      'BeginQuorumEpoch',
      'EndQuorumEpoch',
      'FetchSnapshot',
      'BrokerRegistration',
      'BrokerHeartbeat',
      'ControllerRegistration',
      'AlterPartition',
      'AllocateProducerIds',
      'AssignReplicasToDirs',
      'UpdateRaftVoter',
      'Envelope'
    ].map((name) => [name, only(cluster(CLUSTER_ACTION))])
  ),
  DescribeCluster: { ...only(cluster(ALTER)), body: { endpointType: 2 } }
}
