// Requests about one item, which must cost the same in a cluster of any size, and requests about all items.
import { ErrorCode, encodeBatch } from '@odradek/protocol'
import { placeReplicas, readAcl } from './build-rows.ts'
import { type Cluster, LOCAL, retry } from './cluster.ts'
import { Connection, CREDENTIAL, range } from './connection.ts'
import { type Row, row } from './row.ts'
import { randomUuid } from './stand-in.ts'

const REPEATS = 50
const timeoutMs = 60_000
const groupId = 'application-0'

/** Runs the work `REPEATS` times to warm the node up, and as often again to measure it. */
function one(name: string, work: (cluster: Cluster, index: number) => Promise<unknown>): Row {
  return {
    name: `${REPEATS} × ${name}`,
    growth: 1,
    async prepare(cluster) {
      const repeat = async (first: number) => {
        for (const index of range(REPEATS)) await work(cluster, first + index)
      }
      await repeat(0)
      return () => repeat(REPEATS)
    }
  }
}

const all = (name: string, work: (cluster: Cluster) => Promise<unknown>): Row => row(name, 10, work)

export const ANY_ACL = {
  resourceTypeFilter: 1,
  resourceNameFilter: null,
  patternTypeFilter: 1,
  principalFilter: null,
  hostFilter: null,
  operation: 1,
  permissionType: 1
}
const aclFilter = (topic: string, user: string) => ({
  ...ANY_ACL,
  resourceTypeFilter: 2,
  resourceNameFilter: topic,
  patternTypeFilter: 3,
  principalFilter: `User:${user}`
})

async function logIn({ ports }: Cluster, user: string): Promise<Connection> {
  const connection = await Connection.open(ports.sasl)
  await connection.logIn(user)
  return connection
}

const produce = ({ broker }: Cluster, indexes: number[], records: Buffer, transactionalId: string | null = null) => {
  const topicData = [{ name: LOCAL, partitionData: indexes.map((index) => ({ index, records })) }]
  return broker.call('Produce', 11, { acks: -1, timeoutMs, transactionalId, topicData })
}
const oneRecord = (fields = {}) => encodeBatch({ records: [{ value: 'value' }], timestamp: Date.now(), ...fields })

const fetchFrom = ({ broker }: Cluster, indexes: number[]) => {
  const partitions = indexes.map((partition) => ({ partition, fetchOffset: 0, partitionMaxBytes: 100 }))
  return broker.call('Fetch', 12, { maxWaitMs: 0, topics: [{ topic: LOCAL, partitions }] })
}

const RECORD_ROWS = [
  one('Produce, Fetch', async (cluster) => {
    await produce(cluster, [0], oneRecord())
    await fetchFrom(cluster, [0])
  }),
  one('ListOffsets, OffsetForLeaderEpoch, DescribeProducers, DeleteRecords', async ({ broker }) => {
    await broker.call('ListOffsets', 7, { replicaId: -1, topics: [{ name: LOCAL, partitions: [{ timestamp: -1 }] }] })
    await broker.call('OffsetForLeaderEpoch', 4, { topics: [{ topic: LOCAL, partitions: [{ leaderEpoch: 0 }] }] })
    await broker.call('DescribeProducers', 0, { topics: [{ name: LOCAL, partitionIndexes: [0] }] })
    await broker.call('DeleteRecords', 2, { timeoutMs, topics: [{ name: LOCAL, partitions: [{ offset: 0 }] }] })
  }),
  one('a transaction with offsets, DescribeTransactions', async ({ broker }, index) => {
    const transactionalId = `transaction-${index}`
    const initial = { transactionalId, transactionTimeoutMs: timeoutMs }
    const { producerId, producerEpoch } = await retry(() => broker.call('InitProducerId', 4, initial))
    const producer = { transactionalId, producerId, producerEpoch }
    await broker.call('AddPartitionsToTxn', 3, {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: producerId,
      v3AndBelowProducerEpoch: producerEpoch,
      v3AndBelowTopics: [{ name: LOCAL, partitions: [1] }]
    })
    await broker.call('AddOffsetsToTxn', 3, { ...producer, groupId })
    await broker.call('TxnOffsetCommit', 3, {
      ...producer,
      groupId,
      topics: [{ name: LOCAL, partitions: [{ committedOffset: 1 }] }]
    })
    await broker.call('EndTxn', 3, { ...producer, committed: true })
    await broker.call('DescribeTransactions', 0, { transactionalIds: [transactionalId] })
  }),
  one('ShareFetch, ShareAcknowledge', async (cluster) => {
    const member = { groupId: 'workers', memberId: randomUuid() }
    const topics = [{ topicId: cluster.topicId(LOCAL), partitions: [{ partitionIndex: 0 }] }]
    await cluster.broker.call('ShareFetch', 1, { ...member, topics, maxWaitMs: 0, maxRecords: 1, batchSize: 1 })
    await cluster.broker.call('ShareAcknowledge', 1, { ...member, shareSessionEpoch: -1 })
  }),
  one('FindCoordinator, OffsetCommit, OffsetFetch, OffsetDelete', async ({ broker }) => {
    await broker.call('FindCoordinator', 4, { coordinatorKeys: [groupId] })
    await broker.call('OffsetCommit', 9, { groupId, topics: [{ name: LOCAL, partitions: [{ partitionIndex: 2 }] }] })
    await broker.call('OffsetFetch', 8, { groups: [{ groupId, topics: [{ name: LOCAL, partitionIndexes: [2] }] }] })
    await broker.call('OffsetDelete', 0, { groupId, topics: [{ name: LOCAL, partitions: [{ partitionIndex: 2 }] }] })
  }),
  one('a new group, DeleteGroups', async (cluster) => {
    await cluster.commit('brief', [cluster.topics[0]])
    await cluster.broker.call('DeleteGroups', 2, { groupsNames: ['brief'] })
  })
]

const TOPIC_ROWS = [
  one('DescribeTopicPartitions of a topic', ({ broker, topics }, index) =>
    broker.call('DescribeTopicPartitions', 0, { topics: [{ name: topics[index] }] })
  ),
  one('CreateTopics, CreatePartitions, DeleteTopics', async ({ broker, standIns }, index) => {
    const [name, brokerIds] = [`brief-${index}`, [standIns[0].id]]
    const topics = [{ name, numPartitions: -1, replicationFactor: -1, assignments: [{ brokerIds }] }]
    await broker.call('CreateTopics', 7, { topics, timeoutMs })
    await broker.call('CreatePartitions', 3, { topics: [{ name, count: 2, assignments: [{ brokerIds }] }], timeoutMs })
    await broker.call('DeleteTopics', 5, { topicNames: [name], timeoutMs })
  }),
  one('CreateTopics, placed by the controller', ({ broker }) =>
    broker.call('CreateTopics', 7, {
      topics: [{ name: 'placed', numPartitions: 1, replicationFactor: 3 }],
      timeoutMs,
      validateOnly: true
    })
  ),
  one('AlterConfigs, IncrementalAlterConfigs, DescribeConfigs', async (cluster, index) => {
    const resource = { resourceType: 2, resourceName: cluster.topics[index] }
    await cluster.broker.call('AlterConfigs', 2, {
      resources: [{ ...resource, configs: [{ name: 'retention.ms', value: '900000000' }] }]
    })
    await cluster.configure(resource, 'retention.ms', '800000000')
    await cluster.broker.call('DescribeConfigs', 4, { resources: [{ ...resource, configurationKeys: null }] })
  }),
  one('start, list and cancel a reassignment, ElectLeaders', async (cluster, topic) => {
    const [{ broker }, name] = [cluster, cluster.topics[topic]]
    const holders = placeReplicas(cluster, { topic, partition: 0 })
    const added = cluster.standIns.filter((standIn) => !holders.includes(standIn)).slice(0, 1)
    for (const replicas of [[...holders, ...added].map(({ id }) => id), null]) {
      await broker.call('AlterPartitionReassignments', 0, { timeoutMs, topics: [{ name, partitions: [{ replicas }] }] })
      await broker.call('ListPartitionReassignments', 0, { timeoutMs, topics: null })
    }
    const topicPartitions = [{ topic: name, partitions: [0] }]
    await broker.call('ElectLeaders', 2, { topicPartitions, timeoutMs }, [ErrorCode.ELECTION_NOT_NEEDED])
  }),
  one('AlterPartition, AssignReplicasToDirs, AllocateProducerIds', async (cluster, topic) => {
    const [{ controller }, topicId] = [cluster, cluster.topicId(cluster.topics[topic])]
    const holders = placeReplicas(cluster, { topic, partition: 1 })
    const leader = { brokerId: holders[0].id, brokerEpoch: holders[0].epoch }
    for (const [partitionEpoch, isr] of [holders.slice(0, 2), holders].entries()) {
      const partitions = [{ partitionIndex: 1, partitionEpoch, newIsr: isr.map(({ id }) => id) }]
      await controller.call('AlterPartition', 2, { ...leader, topics: [{ topicId, partitions }] })
    }
    const directories = [{ id: holders[0].directory, topics: [{ topicId, partitions: [{ partitionIndex: 1 }] }] }]
    await controller.call('AssignReplicasToDirs', 0, { ...leader, directories })
    await controller.call('AllocateProducerIds', 0, leader)
  }),
  one('BrokerHeartbeat', ({ standIns, controller }) => standIns[0].beat(controller)),
  one('DescribeLogDirs, AlterReplicaLogDirs of a partition', async ({ broker, node }) => {
    await broker.call('DescribeLogDirs', 4, { topics: [{ topic: LOCAL, partitions: [0] }] })
    await broker.call('AlterReplicaLogDirs', 2, {
      dirs: [{ path: node.dataDir, topics: [{ name: LOCAL, partitions: [0] }] }]
    })
  }),
  one('ApiVersions, DescribeQuorum, UpdateFeatures, GetTelemetrySubscriptions', async ({ broker }) => {
    await broker.call('ApiVersions', 0, {})
    await broker.call('DescribeQuorum', 2, { topics: [{ topicName: '__cluster_metadata', partitions: [{}] }] })
    const featureUpdates = [{ feature: 'group.version', maxVersionLevel: 1, upgradeType: 1 }]
    await broker.call('UpdateFeatures', 1, { featureUpdates, validateOnly: true })
    await broker.call('GetTelemetrySubscriptions', 0, {})
  })
]

const SECURITY_ROWS = [
  one('CreateAcls, DescribeAcls, DeleteAcls', async ({ broker }) => {
    await broker.call('CreateAcls', 3, { creations: [readAcl('brief', 'brief')] })
    await broker.call('DescribeAcls', 3, aclFilter('brief', 'brief'))
    await broker.call('DeleteAcls', 3, { filters: [aclFilter('brief', 'brief')] })
  }),
  one('DescribeAcls of a user', ({ broker }, index) =>
    broker.call('DescribeAcls', 3, { ...ANY_ACL, principalFilter: `User:user-${index}` })
  ),
  one('alter and describe a SCRAM user', async ({ broker }, index) => {
    await broker.call('AlterUserScramCredentials', 0, { upsertions: [{ name: `user-${index}`, ...CREDENTIAL }] })
    await broker.call('DescribeUserScramCredentials', 0, { users: [{ name: `user-${index}` }] })
  }),
  one('alter and describe a quota', async ({ broker }, index) => {
    const entity = [{ entityType: 'user', entityName: `user-${index}` }]
    await broker.call('AlterClientQuotas', 1, {
      entries: [{ entity, ops: [{ key: 'consumer_byte_rate', value: 1e9 }] }]
    })
    await broker.call('DescribeClientQuotas', 1, { components: [{ entityType: 'user', match: `user-${index}` }] })
  }),
  one('a SCRAM login, InitProducerId', async (cluster, index) => {
    using user = await logIn(cluster, `user-${index}`)
    await user.call('InitProducerId', 4, { transactionalId: null }, [ErrorCode.CLUSTER_AUTHORIZATION_FAILED])
  }),
  one('create, renew, describe and expire a delegation token', async (cluster, index) => {
    using user = await logIn(cluster, `user-${index}`)
    const { hmac } = await user.call('CreateDelegationToken', 2, { maxLifetimeMs: -1 })
    await user.call('RenewDelegationToken', 2, { hmac, renewPeriodMs: timeoutMs })
    await user.call('DescribeDelegationToken', 2, { owners: null })
    await user.call('ExpireDelegationToken', 2, { hmac, expiryTimePeriodMs: -1 })
  })
]

const allTopics = (connection: Connection) => connection.callUnread('Metadata', 12, { topics: null })

const LIST_ROWS: Row[] = [
  { ...all('Metadata of all topics', ({ broker }) => allTopics(broker)), isCompared: true },
  all('Metadata of all topics, for ten clients at once', ({ ports }) =>
    Promise.all(
      range(10).map(async () => {
        using client = await Connection.open(ports.broker)
        await allTopics(client)
      })
    )
  ),
  all('Metadata of all topics, for a user with ACLs', async (cluster) => {
    using user = await logIn(cluster, 'user-0')
    await allTopics(user)
  }),
  all('Metadata of all topics by name', ({ broker, topics }) =>
    broker.callUnread('Metadata', 12, {
      topics: topics.map((name) => ({ name })),
      includeTopicAuthorizedOperations: true
    })
  ),
  all('Metadata of a topic and DescribeCluster, 50 times', async ({ broker, topics }) => {
    for (const name of topics.slice(0, 50)) {
      await broker.call('Metadata', 12, { topics: [{ name }] })
      await broker.call('DescribeCluster', 1, {})
    }
  }),
  all('DescribeTopicPartitions, all pages', async ({ broker }) => {
    let page = await broker.call('DescribeTopicPartitions', 0, {})
    while (page.nextCursor !== null) page = await broker.call('DescribeTopicPartitions', 0, { cursor: page.nextCursor })
  }),
  all('DescribeConfigs of all topics', ({ broker, topics }) =>
    broker.callUnread('DescribeConfigs', 4, {
      resources: topics.map((resourceName) => ({ resourceType: 2, resourceName, configurationKeys: null }))
    })
  ),
  all('ListConfigResources, ListGroups, ListTransactions, DescribeLogDirs', async ({ broker }) => {
    await broker.call('ListConfigResources', 1, {})
    await broker.call('ListGroups', 5, {})
    await broker.call('ListTransactions', 1, {})
    await broker.call('DescribeLogDirs', 4, { topics: null })
  }),
  all("Produce and Fetch of all the node's partitions", async (cluster) => {
    await produce(cluster, range(cluster.size.localPartitions), oneRecord())
    await fetchFrom(cluster, range(cluster.size.localPartitions))
  }),
  all('OffsetFetch of all groups', ({ broker, size }) =>
    broker.callUnread('OffsetFetch', 8, {
      groups: range(size.groups).map((index) => ({ groupId: `application-${index}`, topics: null }))
    })
  ),
  all('ElectLeaders of all partitions', ({ broker }) =>
    broker.call('ElectLeaders', 2, { topicPartitions: null, timeoutMs })
  ),
  all('DescribeAcls of all', ({ broker }) => broker.callUnread('DescribeAcls', 3, ANY_ACL)),
  all('DescribeUserScramCredentials and DescribeClientQuotas of all', async ({ broker }) => {
    await broker.call('DescribeUserScramCredentials', 0, { users: null })
    await broker.call('DescribeClientQuotas', 1, {})
  }),
  {
    ...row('DeleteAcls with 100 filters', 1, async ({ broker, topics }) => {
      const filters = range(100).map((index) => aclFilter(topics[500 + index], `user-${100 + Math.floor(index / 5)}`))
      const { filterResults } = await broker.call('DeleteAcls', 3, { filters })
      if (filterResults.some(({ matchingAcls }) => matchingAcls.length !== 1))
        throw new Error('a filter matched no ACL')
    }),
    isCompared: true
  },
  all('change a cluster-wide default', (cluster) =>
    cluster.configure({ resourceType: 4, resourceName: '' }, 'log.retention.ms', '900000000')
  ),
  all('change the cluster-wide min.insync.replicas', (cluster) =>
    cluster.configure({ resourceType: 4, resourceName: '' }, 'min.insync.replicas', '1')
  ),
  all('/metrics', async ({ ports }) => (await fetch(`http://127.0.0.1:${ports.metrics}/metrics`)).arrayBuffer())
]

export const REQUEST_ROWS: readonly Row[] = [...RECORD_ROWS, ...TOPIC_ROWS, ...SECURITY_ROWS, ...LIST_ROWS]
