// Adds the missing permission to an authorization error. A broker reports only the type of the resource, so the client
// supplies the operation and the name from what it has asked for. The code of the error stays Kafka's.
import { ErrorCode } from '@odradek/protocol'
import { explainError, KafkaError } from './errors.ts'

type ResourceType = 'topic' | 'group' | 'transactional id' | 'cluster'
/** The operation that a request needs on each type of resource, and the name of that resource if there is only one. */
type Needs = Partial<Record<ResourceType, readonly [operation: string, name?: string | undefined]>>

const DENIED_TYPES = new Map<number, ResourceType>([
  [ErrorCode.TOPIC_AUTHORIZATION_FAILED, 'topic'],
  [ErrorCode.GROUP_AUTHORIZATION_FAILED, 'group'],
  [ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, 'transactional id'],
  [ErrorCode.CLUSTER_AUTHORIZATION_FAILED, 'cluster']
])

const partitionTopic = (key: string): string => key.replace(/-\d+$/, '')
const ofTopic =
  (operation: string) =>
  (key: string): Needs => ({ topic: [operation, key] })
const ofPartition =
  (operation: string) =>
  (key: string): Needs => ({ topic: [operation, partitionTopic(key)] })
const ofGroup =
  (operation: string) =>
  (key: string): Needs => ({ group: [operation, key] })
const ofCluster = (operation: string) => (): Needs => ({ cluster: [operation] })
const ofConfig =
  (operation: string) =>
  (key: string): Needs => {
    const name = key.slice(key.indexOf(':') + 1)
    return { topic: [operation, name], group: [operation, name], cluster: [operation] }
  }

/** By admin call, for the key of one item. */
const ADMIN_NEEDS: Readonly<Record<string, (key: string) => Needs>> = {
  createTopics: ofTopic('Create'),
  deleteTopics: ofTopic('Delete'),
  describeTopics: ofTopic('Describe'),
  createPartitions: ofTopic('Alter'),
  describeConfigs: ofConfig('DescribeConfigs'),
  incrementalAlterConfigs: ofConfig('AlterConfigs'),
  listOffsets: ofPartition('Describe'),
  deleteRecords: ofPartition('Delete'),
  describeProducers: ofPartition('Read'),
  listConsumerGroupOffsets: ofGroup('Describe'),
  listShareGroupOffsets: ofGroup('Describe'),
  describeConsumerGroups: ofGroup('Describe'),
  describeShareGroups: ofGroup('Describe'),
  alterConsumerGroupOffsets: (key) => ({ group: ['Read'], topic: ['Read', partitionTopic(key)] }),
  describeTransactions: (key) => ({ 'transactional id': ['Describe', key] }),
  fenceProducers: (key) => ({ 'transactional id': ['Write', key] }),
  createAcls: ofCluster('Alter'),
  deleteAcls: ofCluster('Alter'),
  describeLogDirs: ofCluster('Describe'),
  alterReplicaLogDirs: ofCluster('Alter'),
  alterPartitionReassignments: ofCluster('Alter'),
  alterClientQuotas: ofCluster('AlterConfigs'),
  alterUserScramCredentials: ofCluster('Alter'),
  updateFeatures: ofCluster('Alter')
}

/** By request, for the admin calls that are denied as a whole: the operation on the cluster. */
const CLUSTER_NEEDS: Readonly<Record<string, string>> = {
  DescribeAcls: 'Describe',
  DescribeClientQuotas: 'DescribeConfigs',
  DescribeQuorum: 'Describe',
  DescribeUserScramCredentials: 'Describe',
  ElectLeaders: 'Alter',
  ListConfigResources: 'DescribeConfigs',
  ListPartitionReassignments: 'Describe'
}

/** Returns a denial with the reason PERMISSION_MISSING, and any other error unchanged. */
function withReason(error: KafkaError, needs: Needs, resourceType = DENIED_TYPES.get(error.errorCode)): KafkaError {
  const need = resourceType && needs[resourceType]
  if (resourceType === undefined || need === undefined || error.reason !== undefined) return error

  const details = { operation: need[0], resourceType, resourceName: need[1] }
  const { errorCode, message, cause } = error
  return new KafkaError(errorCode, { message, cause, reason: 'PERMISSION_MISSING', details })
}

function namePermission(error: KafkaError, needs: Needs, resourceType?: ResourceType): KafkaError {
  const denial = withReason(error, needs, resourceType)
  return denial === error ? error : Object.assign(denial, { message: explainError(denial), cause: error })
}

/** The message of an item stays the broker's, because Kafka's commands print it. */
export function nameAdminPermission(error: KafkaError, { call, key }: { call: string; key: string }): KafkaError {
  // The lookup of a coordinator has assumed that a member asks.
  const original = error.reason === 'PERMISSION_MISSING' && error.cause instanceof KafkaError ? error.cause : error
  return withReason(original, ADMIN_NEEDS[call]?.(key) ?? {})
}

export function nameClusterPermission(error: KafkaError, api: string): KafkaError {
  return Object.hasOwn(CLUSTER_NEEDS, api) ? namePermission(error, { cluster: [CLUSTER_NEEDS[api]] }) : error
}

/** The message of a denied fetch has its topic already. */
export function nameReadPermission(error: KafkaError, groupId: string | null | undefined, topic?: string): KafkaError {
  return namePermission(error, { topic: ['Read', topic], group: ['Read', groupId ?? undefined] })
}

export function nameDescribePermission(error: KafkaError, topic: string): KafkaError {
  return namePermission(error, { topic: ['Describe', topic] })
}

export function nameWritePermission(error: KafkaError, topic: string): KafkaError {
  // A user who may not write to any topic is refused a producer id, before the topic is checked.
  const resourceType = error.errorCode === ErrorCode.CLUSTER_AUTHORIZATION_FAILED ? 'topic' : undefined
  const denial = namePermission(error, { topic: ['Write', topic], 'transactional id': ['Write'] }, resourceType)
  if (resourceType === undefined || denial === error) return denial
  const others =
    'Some brokers also require IdempotentWrite on the cluster, which is the IAM action kafka-cluster:WriteDataIdempotently on Amazon MSK.'
  return Object.assign(denial, { message: `${denial.message} ${others}` })
}

/** The error for a writer whose topic is missing. Without a `cause`, the broker has denied its auto-creation. */
export function missingTopicError(topic: string, cause?: KafkaError): KafkaError {
  const errorCode = cause?.errorCode ?? ErrorCode.TOPIC_AUTHORIZATION_FAILED
  if (errorCode !== ErrorCode.TOPIC_AUTHORIZATION_FAILED) {
    const message = `Topic ${topic} is missing, and cannot be created with the config of its topic(): ${cause?.message}`
    return new KafkaError(errorCode, { message, cause })
  }
  const message = `Topic ${topic} is missing, and this user may not create it. Create the topic, or grant the user the permission Create on it`
  return withReason(new KafkaError(errorCode, { message, cause }), { topic: ['Create', topic] })
}

/** For a member of the group, or the producer with the transactional id, whose coordinator has denied it. */
export function nameCoordinatorPermission(error: KafkaError, key: string): KafkaError {
  return namePermission(error, { group: ['Read', key], 'transactional id': ['Write', key] })
}
