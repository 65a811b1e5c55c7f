// One example of each call of the admin.
import type { Admin } from '../../src/admin/admin.ts'

export const uuid = 'AAAAAAAAQACAAAAAAAAAAQ'
const partition = { topic: 'a', partition: 0 }
const options = { timeoutMs: 2_000 }

export const calls: Record<string, (admin: Admin) => PromiseLike<unknown>> = {
  createTopics: (admin) => admin.createTopics(['a', 'b'], options),
  deleteTopics: (admin) => admin.deleteTopics(['a', 'b'], options),
  deleteTopicsById: (admin) => admin.deleteTopics({ topicIds: [uuid] }, options),
  createPartitions: (admin) => admin.createPartitions({ a: 2 }, options),
  listTopics: (admin) => admin.listTopics(options),
  describeTopics: (admin) => admin.describeTopics(['a', 'b'], options),
  describeTopicsById: (admin) => admin.describeTopics({ topicIds: [uuid] }, options),
  describeConfigs: (admin) => admin.describeConfigs([{ type: 'TOPIC', name: 'a' }], options),
  incrementalAlterConfigs: (admin) =>
    admin.incrementalAlterConfigs([{ type: 'BROKER', name: '1', ops: [{ name: 'x', value: 1 }] }], options),
  listConfigResources: (admin) => admin.listConfigResources([], options),
  listOffsets: (admin) => admin.listOffsets([{ ...partition, spec: 'latest' }], options),
  deleteRecords: (admin) => admin.deleteRecords([{ ...partition, beforeOffset: 1 }], options),
  listGroups: (admin) => admin.listGroups(options),
  describeConsumerGroups: (admin) => admin.describeConsumerGroups(['g', 'h'], options),
  describeClassicGroups: (admin) => admin.describeClassicGroups(['g'], options),
  describeShareGroups: (admin) => admin.describeShareGroups(['g'], options),
  describeStreamsGroups: (admin) => admin.describeStreamsGroups(['g'], options),
  deleteConsumerGroups: (admin) => admin.deleteConsumerGroups(['g'], options),
  removeMembers: (admin) => admin.removeMembersFromConsumerGroup('g', options),
  listConsumerGroupOffsets: (admin) => admin.listConsumerGroupOffsets(['g'], options),
  alterConsumerGroupOffsets: (admin) => admin.alterConsumerGroupOffsets('g', [{ ...partition, offset: 1 }], options),
  deleteConsumerGroupOffsets: (admin) => admin.deleteConsumerGroupOffsets('g', [partition], options),
  listShareGroupOffsets: (admin) => admin.listShareGroupOffsets(['g'], options),
  alterShareGroupOffsets: (admin) => admin.alterShareGroupOffsets('g', [{ ...partition, offset: 1 }], options),
  deleteShareGroupOffsets: (admin) => admin.deleteShareGroupOffsets('g', ['a'], options),
  describeCluster: (admin) => admin.describeCluster(options),
  unregisterController: (admin) => admin.unregisterController(1, options),
  unregisterBroker: (admin) => admin.unregisterBroker(1, options),
  describeMetadataQuorum: (admin) => admin.describeMetadataQuorum(options),
  describeApiVersions: (admin) => admin.describeApiVersions([1], options),
  describeFeatures: (admin) => admin.describeFeatures(options),
  updateFeatures: (admin) => admin.updateFeatures({ x: { maxVersionLevel: 1 } }, options),
  describeAcls: (admin) => admin.describeAcls({}, options),
  deleteAcls: (admin) => admin.deleteAcls([{}], options),
  createAcls: (admin) =>
    admin.createAcls([{ resourceType: 'TOPIC', resourceName: 'a', principal: 'User:a', operation: 'READ' }], options),
  describeClientQuotas: (admin) => admin.describeClientQuotas(undefined, options),
  alterClientQuotas: (admin) => admin.alterClientQuotas([{ entity: { user: 'a' }, ops: { x: 1 } }], options),
  describeUserScramCredentials: (admin) => admin.describeUserScramCredentials([], options),
  describeDelegationToken: (admin) => admin.describeDelegationToken(options),
  createDelegationToken: (admin) => admin.createDelegationToken(options),
  listTransactions: (admin) => admin.listTransactions(options),
  describeTransactions: (admin) => admin.describeTransactions(['t'], options),
  describeProducers: (admin) => admin.describeProducers([partition], options),
  fenceProducers: (admin) => admin.fenceProducers(['t'], options),
  abortTransaction: (admin) =>
    admin.abortTransaction({ ...partition, producerId: 1, producerEpoch: 0, coordinatorEpoch: 0 }, options),
  describeLogDirs: (admin) => admin.describeLogDirs([1], options),
  describeReplicaLogDirs: (admin) => admin.describeReplicaLogDirs([{ ...partition, brokerId: 1 }], options),
  alterPartitionReassignments: (admin) =>
    admin.alterPartitionReassignments([{ ...partition, targetReplicas: [1] }], options),
  listPartitionReassignments: (admin) => admin.listPartitionReassignments(undefined, options),
  electLeaders: (admin) => admin.electLeaders('PREFERRED', [partition], options)
}
