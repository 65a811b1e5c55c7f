// Maps Strimzi's names in a KafkaUser to the names in Kafka's protocol.
export const ACL_RESOURCES = {
  topic: 'TOPIC',
  group: 'GROUP',
  cluster: 'CLUSTER',
  transactionalId: 'TRANSACTIONAL_ID'
} as const

export const ACL_OPERATIONS = {
  Read: 'READ',
  Write: 'WRITE',
  Create: 'CREATE',
  Delete: 'DELETE',
  Alter: 'ALTER',
  Describe: 'DESCRIBE',
  ClusterAction: 'CLUSTER_ACTION',
  AlterConfigs: 'ALTER_CONFIGS',
  DescribeConfigs: 'DESCRIBE_CONFIGS',
  IdempotentWrite: 'IDEMPOTENT_WRITE',
  All: 'ALL'
} as const

export const QUOTAS = {
  producerByteRate: 'producer_byte_rate',
  consumerByteRate: 'consumer_byte_rate',
  requestPercentage: 'request_percentage',
  controllerMutationRate: 'controller_mutation_rate'
} as const

/** Undefined if Strimzi has no such name, as for the ACLs of delegation tokens. */
export function strimziName(table: Readonly<Record<string, string>>, name: string): string | undefined {
  return Object.keys(table).find((key) => table[key] === name)
}
