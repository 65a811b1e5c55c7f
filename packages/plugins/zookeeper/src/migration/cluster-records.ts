// Converts a ZooKeeper cluster's metadata to KRaft metadata records, and reports anything that cannot be converted.

import { OdradekError, type Uuid } from '@odradek/base'
import {
  baseName,
  brokerConfigDefinitions,
  topicConfigDefinitions,
  usableDynamicConfigs,
  validateTopicConfig
} from '@odradek/config'
import {
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_TOPIC,
  DIRECTORY_MIGRATING,
  type MetadataRecord,
  metadataRecord,
  NO_LEADER
} from '@odradek/metadata'
import {
  AclOperation,
  AclPermissionType,
  type MetadataVersionLevel,
  PatternType,
  ResourceType
} from '@odradek/protocol'
import { deriveUuid } from '../derived-id.ts'
import type { OldAcl, OldCluster, OldEntityConfig, OldTopic } from './read-cluster.ts'

/** Kafka 3 allowed segments from 14 bytes on. */
const SEGMENT_BYTES_MIN = 1024 * 1024
/**
 * The old broker's listeners do not include the controller listener, and would override those in the new config file.
 */
const listenerSettings = ['listeners', 'advertised.listeners', 'listener.security.protocol.map']

export interface ClusterRecords {
  readonly records: readonly MetadataRecord[]
  /** Ids of all topics, by name. */
  readonly topicIds: ReadonlyMap<string, Uuid>
  /** Report lines for the data that is not migrated. */
  readonly leftOut: string[]
}

export function clusterRecords(cluster: OldCluster, metadataVersion: MetadataVersionLevel): ClusterRecords {
  const leftOut: string[] = []
  const topicIds = new Map(cluster.topics.map((topic) => [topic.name, migratedTopicId(cluster.clusterId, topic)]))
  const records = [
    ...cluster.topics.flatMap((topic) => topicRecords(topic, topicIds.get(topic.name) as Uuid, metadataVersion)),
    ...cluster.settings.flatMap((settings) => settingsRecords(settings, topicIds, leftOut)),
    ...cluster.acls.flatMap((acl, index) => aclRecord(acl, deriveUuid(`${cluster.clusterId} acl ${index}`), leftOut))
  ]
  if (cluster.nextProducerId > 0)
    records.push(
      metadataRecord('ProducerIdsRecord', 0, { brokerId: -1, brokerEpoch: -1, nextProducerId: cluster.nextProducerId })
    )
  for (const name of cluster.deletedTopics) leftOut.push(`topic ${name}: its deletion was in progress`)
  if (cluster.delegationTokens > 0) leftOut.push(`${cluster.delegationTokens} delegation tokens: recreate them`)
  for (const group of cluster.groupsInZooKeeper ?? [])
    leftOut.push(`group ${group}: its offsets are znodes under /consumers`)
  if (cluster.hasRequestedMoves)
    leftOut.push('/admin/reassign_partitions: check the replicas with kafka-reassign-partitions afterwards')
  return { records, topicIds, leftOut }
}

/**
 * Topics from before Kafka 2.8 have no id. The id is derived from the name, so that every node computes the same one.
 */
function migratedTopicId(clusterId: string, { name, topicId }: OldTopic): Uuid {
  return topicId ?? deriveUuid(`${clusterId} topic ${name}`)
}

/**
 * Partitions start without a leader. The first in-sync broker to register is elected, with an epoch above all epochs in
 * its log.
 */
function topicRecords({ name, partitions }: OldTopic, topicId: Uuid, version: MetadataVersionLevel): MetadataRecord[] {
  return [
    metadataRecord('TopicRecord', 0, { name, topicId }),
    ...partitions.map(({ partition, replicas, addingReplicas, removingReplicas, inSyncReplicas, leaderEpoch }) =>
      metadataRecord('PartitionRecord', version.partitionRecord, {
        topicId,
        partitionId: partition,
        replicas,
        isr: inSyncReplicas,
        addingReplicas,
        removingReplicas,
        leader: NO_LEADER,
        leaderEpoch,
        partitionEpoch: 0,
        ...(version.dirAssignment ? { directories: replicas.map(() => DIRECTORY_MIGRATING) } : {})
      })
    )
  ]
}

function settingsRecords(
  { entity, values }: OldEntityConfig,
  topicIds: ReadonlyMap<string, Uuid>,
  leftOut: string[]
): MetadataRecord[] {
  if ('topic' in entity) {
    const topic = entity.topic ?? ''
    return topicIds.has(topic) ? Object.entries(values).flatMap((setting) => topicSetting(topic, setting, leftOut)) : []
  }
  if ('broker' in entity)
    return Object.entries(values).flatMap((setting) => brokerSetting(entity.broker ?? '', setting, leftOut))
  const entityData = Object.entries(entity).map(([entityType, entityName]) => ({ entityType, entityName }))
  return Object.entries(values).flatMap(([key, value]) => {
    if (/^SCRAM-SHA-(256|512)$/.test(key)) return scramRecord(entity.user ?? '', key, value, leftOut)
    const quota = Number(value)
    if (Number.isFinite(quota))
      return [metadataRecord('ClientQuotaRecord', 0, { entity: entityData, key, value: quota })]
    leftOut.push(`${JSON.stringify(entity)}: ${key}=${value} is not a valid quota`)
    return []
  })
}

/**
 * Throws for an invalid value: Apache Kafka 4 cannot open such a log, and substituting the default could delete
 * records.
 */
function topicSetting(topic: string, [name, given]: [string, string], leftOut: string[]): MetadataRecord[] {
  if (!topicConfigDefinitions.has(name)) {
    leftOut.push(`topic ${topic}: ${name}: Kafka 4 has no such setting`)
    return []
  }
  const isRaised = name === 'segment.bytes' && Number(given) < SEGMENT_BYTES_MIN
  const value = isRaised ? String(SEGMENT_BYTES_MIN) : given
  if (isRaised) leftOut.push(`topic ${topic}: ${name}=${given}: it becomes ${value}, the minimum that Kafka 4 allows`)
  const problem = validateTopicConfig(name, value)
  if (problem !== undefined)
    throw new OdradekError(
      'MIGRATION_REFUSED',
      `Kafka 4 refuses a setting of topic ${topic}; correct it in /config/topics/${topic}. ${problem}`
    )
  return [metadataRecord('ConfigRecord', 0, { resourceType: CONFIG_RESOURCE_TOPIC, resourceName: topic, name, value })]
}

function brokerSetting(broker: string, [name, value]: [string, string], leftOut: string[]): MetadataRecord[] {
  const obstacle = findObstacle(name, value)
  if (obstacle === undefined)
    return [
      metadataRecord('ConfigRecord', 0, { resourceType: CONFIG_RESOURCE_BROKER, resourceName: broker, name, value })
    ]
  leftOut.push(`broker ${broker || '(default)'}: ${name}: ${obstacle}`)
  return []
}

function findObstacle(name: string, value: string): string | undefined {
  const definition = brokerConfigDefinitions.get(baseName(name))
  if (definition === undefined) return 'Kafka 4 has no such setting'
  if (definition.sensitive) return 'it is encrypted by the old cluster; set it again'
  if (listenerSettings.includes(name)) return 'set it in server.properties'
  const { ignored } = usableDynamicConfigs(new Map([[name, value]]))
  return ignored.length === 0 ? undefined : `Kafka 4 does not accept ${value} as its dynamic value`
}

/** `salt=…,stored_key=…,server_key=…,iterations=4096` */
function scramRecord(name: string, mechanism: string, text: string, leftOut: string[]): MetadataRecord[] {
  const parts = new Map(
    text.split(',').map((part) => [part.slice(0, part.indexOf('=')), part.slice(part.indexOf('=') + 1)])
  )
  const [salt, storedKey, serverKey] = ['salt', 'stored_key', 'server_key'].map((key) =>
    Buffer.from(parts.get(key) ?? '', 'base64')
  )
  const iterations = Number(parts.get('iterations'))
  if (salt.length === 0 || storedKey.length === 0 || serverKey.length === 0 || !(iterations > 0)) {
    leftOut.push(`user ${name}: its credential for ${mechanism} is damaged`)
    return []
  }
  const number = mechanism === 'SCRAM-SHA-256' ? 1 : 2
  return [
    metadataRecord('UserScramCredentialRecord', 0, { name, mechanism: number, salt, storedKey, serverKey, iterations })
  ]
}

/** Converts `IdempotentWrite` to `IDEMPOTENT_WRITE`. */
const constantName = (name: string): string => name.replace(/(?<=[a-z])(?=[A-Z])/g, '_').toUpperCase()

function lookUpCode(table: Readonly<Record<string, number>>, name: string): number | undefined {
  return Object.hasOwn(table, constantName(name)) ? table[constantName(name)] : undefined
}

function aclRecord(acl: OldAcl, id: Uuid, leftOut: string[]): MetadataRecord[] {
  const { resourceName, principal, host } = acl
  const resourceType = lookUpCode(ResourceType, acl.resourceType)
  const operation = lookUpCode(AclOperation, acl.operation)
  const permissionType = lookUpCode(AclPermissionType, acl.permissionType)
  if (resourceType === undefined || operation === undefined || permissionType === undefined) {
    leftOut.push(
      `ACL for ${principal}: ${acl.permissionType} ${acl.operation} on ${acl.resourceType} ${resourceName} is not known`
    )
    return []
  }
  const patternType = acl.patternType === 'Literal' ? PatternType.LITERAL : PatternType.PREFIXED
  const entry = { id, resourceType, resourceName, patternType, principal, host, operation, permissionType }
  return [metadataRecord('AccessControlEntryRecord', 0, entry)]
}
