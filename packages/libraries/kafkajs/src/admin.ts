// Implements the kafkajs admin API. Each method converts its arguments and results for the native admin client.
import { setTimeout as delay } from 'node:timers/promises'
import type { KafkaError, Admin as NativeAdmin, TopicDescription } from '@odradek/client'
import { createAcls, deleteAcls, describeAcls } from './admin-acls.ts'
import { alterConfigs, describeConfigs } from './admin-configs.ts'
import {
  deleteGroups,
  describeGroups,
  fetchOffsets,
  offsetsByTimestamp,
  setOffsets,
  topicOffsets
} from './admin-groups.ts'
import { invalid, requireDistinctTopics, requireEntries, requireIds, requireList, requireString } from './arguments.ts'
import type { ClientBase } from './config.ts'
import { Connection } from './connection.ts'
import {
  KafkaJSAggregateError,
  KafkaJSAlterPartitionReassignmentsError,
  KafkaJSBrokerNotFound,
  KafkaJSCreateTopicError,
  KafkaJSDeleteTopicRecordsError,
  KafkaJSNonRetriableError,
  protocolError,
  translated
} from './errors.ts'
import { adminEvents, Events } from './events.ts'
import { parseCount, parseOffset, parsePartition } from './numbers.ts'
import { partitionMetadata } from './partition-metadata.ts'
import type {
  Admin,
  ITopicConfig,
  ITopicMetadata,
  ITopicPartitionConfig,
  ListPartitionReassignmentsResponse,
  OngoingPartitionReassignment,
  PartitionReassignment,
  SeekEntry,
  TopicPartitions
} from './types.ts'

const TIMEOUT_MS = 30_000

export function createAdmin(base: ClientBase): Admin {
  const logger = base.logger.namespace('Admin')
  const events = new Events(adminEvents, (event, error) =>
    logger.error(`A listener of ${event} failed`, { error: String(error) })
  )
  const connection = new Connection(base, events)
  // As in kafkajs, the first call connects if the application has not.
  const on = <T>(work: (admin: NativeAdmin) => PromiseLike<T>): Promise<T> =>
    translated(async () => work((await connection.open()).admin))
  return {
    connect: () =>
      translated(async () => {
        await connection.open()
        events.emit(adminEvents.CONNECT, null)
      }),
    disconnect: () =>
      translated(async () => {
        await connection.close()
        events.emit(adminEvents.DISCONNECT, null)
      }),
    listTopics: () => on(async (admin) => [...(await admin.listTopics({ listInternal: true })).keys()]),
    createTopics: (options) => on((admin) => createTopics(admin, options)),
    deleteTopics: ({ topics, timeout }) =>
      on(async (admin) => {
        requireList('topics', topics)
        if (topics.some((topic) => typeof topic !== 'string')) throw invalid('topics array', topics)
        await admin.deleteTopics(topics, { timeoutMs: toTimeoutMs(timeout) })
      }),
    createPartitions: (options) => on((admin) => createPartitions(admin, options)),
    fetchTopicMetadata: (options) => on((admin) => fetchTopicMetadata(admin, options?.topics ?? [])),
    fetchOffsets: (options) => {
      return on(async (admin) => {
        requireString('groupId', options.groupId)
        return fetchOffsets(admin, options)
      })
    },
    fetchTopicOffsets: (topic) => on(async (admin) => topicOffsets(admin, requireString('topic', topic))),
    fetchTopicOffsetsByTimestamp: (topic, timestamp) =>
      on(async (admin) => offsetsByTimestamp(admin, requireString('topic', topic), timestamp)),
    describeCluster: () =>
      on(async (admin) => {
        const { clusterId, controller, nodes } = await admin.describeCluster()
        return {
          brokers: nodes.map(({ id: nodeId, host, port }) => ({ nodeId, host, port })),
          controller: controller?.id ?? null,
          clusterId
        }
      }),
    setOffsets: (options) =>
      on(async (admin) => {
        requireString('groupId', options.groupId)
        requireString('topic', options.topic)
        requireEntries('partitions', options.partitions)
        await setOffsets(admin, options)
      }),
    resetOffsets: ({ groupId, topic, earliest = false }) =>
      on(async (admin) => {
        requireString('groupId', groupId)
        const ends = await topicOffsets(admin, requireString('topic', topic))
        const partitions = ends.map(({ partition, low, high }) => ({ partition, offset: earliest ? low : high }))
        await setOffsets(admin, { groupId, topic, partitions })
      }),
    describeConfigs: (options) => on((admin) => describeConfigs(admin, options)),
    alterConfigs: (options) => on((admin) => alterConfigs(admin, options)),
    listGroups: () =>
      on(async (admin) => ({
        groups: (await admin.listGroups()).map(({ groupId, protocol: protocolType }) => ({ groupId, protocolType }))
      })),
    deleteGroups: (groupIds) => on((admin) => deleteGroups(admin, groupIds)),
    describeGroups: (groupIds) => on(async (admin) => ({ groups: await describeGroups(admin, groupIds) })),
    describeAcls: (filter) => on((admin) => describeAcls(admin, filter)),
    deleteAcls: ({ filters }) => on((admin) => deleteAcls(admin, filters)),
    createAcls: ({ acl }) => on((admin) => createAcls(admin, acl)),
    deleteTopicRecords: (options) => on((admin) => deleteTopicRecords(admin, options)),
    alterPartitionReassignments: (options) => on((admin) => alterPartitionReassignments(admin, options)),
    listPartitionReassignments: (options) => on((admin) => listPartitionReassignments(admin, options)),
    logger: () => logger,
    on: events.on,
    events: adminEvents
  }
}

/** Treats a timeout of 0 or less as unset. kafkajs passes such a value to the broker, which then does not wait. */
const toTimeoutMs = (timeout: number | undefined): number | undefined => (Number(timeout) > 0 ? timeout : undefined)

interface CreateTopics {
  readonly validateOnly?: boolean
  readonly waitForLeaders?: boolean
  readonly timeout?: number
  readonly topics: readonly ITopicConfig[]
}

/** Resolves to false if at least one topic already existed, and there was no other error. */
async function createTopics(
  admin: NativeAdmin,
  { topics, validateOnly, timeout, waitForLeaders = true }: CreateTopics
): Promise<boolean> {
  const names = requireDistinctTopics(topics)
  const wanted = topics.map((given) => {
    const { topic, replicaAssignment, configEntries } = given
    requireList('configEntries', configEntries ?? [])
    for (const entry of configEntries ?? []) {
      if (typeof entry?.name !== 'string' || entry.value === undefined || typeof entry.value === 'object') {
        throw invalid(`entry in configEntries of topic ${topic}:`, entry)
      }
    }
    const numPartitions = parseCount('numPartitions', given.numPartitions)
    const replicationFactor = parseCount('replicationFactor', given.replicationFactor)
    const replicasAssignments = replicaAssignment?.length
      ? Object.fromEntries(replicaAssignment.map(({ partition, replicas }) => [partition, replicas]))
      : undefined
    return {
      name: topic,
      ...(numPartitions !== undefined && { numPartitions }),
      ...(replicationFactor !== undefined && { replicationFactor }),
      ...(replicasAssignments !== undefined && { replicasAssignments }),
      configs: Object.fromEntries((configEntries ?? []).map(({ name, value }) => [name, value]))
    }
  })
  const { errors } = await admin.createTopics(wanted, { validateOnly, timeoutMs: toTimeoutMs(timeout) }).outcomes()
  if (errors.size > 0) {
    // A broker checks the Create permission before it looks for the topic.
    const denied = names.filter((name) => errors.get(name)?.code === 'TOPIC_AUTHORIZATION_FAILED')
    const existing = denied.length === 0 ? undefined : (await admin.describeTopics(denied).outcomes()).values
    if ([...errors].every(([name, { code }]) => code === 'TOPIC_ALREADY_EXISTS' || existing?.has(name))) return false
    const list = [...errors].map(([topic, error]) => new KafkaJSCreateTopicError(protocolError(error), topic))
    throw new KafkaJSAggregateError('Topic creation errors', list)
  }
  if (waitForLeaders && validateOnly !== true) await awaitLeaders(admin, names, toTimeoutMs(timeout) ?? TIMEOUT_MS)
  return true
}

async function awaitLeaders(admin: NativeAdmin, names: readonly string[], timeoutMs: number): Promise<void> {
  for (const deadlineMs = Date.now() + timeoutMs; ; await delay(50)) {
    const { values } = await admin.describeTopics(names).outcomes()
    const isLed = (topic: TopicDescription): boolean => topic.partitions.every(({ leader }) => leader !== undefined)
    if (values.size === names.length && values.values().every(isLed)) return
    if (Date.now() > deadlineMs)
      throw new KafkaJSNonRetriableError(`The topics ${names} have no leaders after ${timeoutMs} ms`)
  }
}

async function createPartitions(
  admin: NativeAdmin,
  options: { topicPartitions: readonly ITopicPartitionConfig[]; validateOnly?: boolean; timeout?: number }
): Promise<boolean> {
  const { topicPartitions, validateOnly, timeout } = options
  requireEntries('topic partitions', topicPartitions)
  requireDistinctTopics(topicPartitions)
  const wanted = topicPartitions.map(({ topic, count, assignments }) => [
    topic,
    { totalCount: parseCount('count', count), assignments: assignments?.length ? assignments : undefined }
  ])
  await admin.createPartitions(Object.fromEntries(wanted), { validateOnly, timeoutMs: toTimeoutMs(timeout) })
  return true
}

async function fetchTopicMetadata(
  admin: NativeAdmin,
  topics: readonly string[]
): Promise<{ topics: ITopicMetadata[] }> {
  requireList('topics', topics)
  for (const topic of topics) requireString('topic', topic)
  const names = topics.length > 0 ? topics : [...(await admin.listTopics({ listInternal: true })).keys()]
  const described = await admin.describeTopics(names)
  return {
    topics: [...described.values()].map(({ name, partitions }) => ({ name, partitions: partitionMetadata(partitions) }))
  }
}

async function deleteTopicRecords(
  admin: NativeAdmin,
  options: { topic: string; partitions: readonly SeekEntry[] }
): Promise<void> {
  const topic = requireString('topic', options.topic)
  requireEntries('partitions', options.partitions)
  const wanted = options.partitions.map(({ partition, offset }) => ({
    topic,
    partition: parsePartition(partition),
    beforeOffset: parseOffset(offset)
  }))
  await admin.describeTopics([topic])
  const { errors } = await admin.deleteRecords(wanted).outcomes()
  if (errors.size === 0) return
  const partitions = options.partitions.flatMap(({ partition, offset }) => {
    const error = errors.get(`${topic}-${partition}`)
    if (error === undefined) return []
    if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') return [{ partition, offset, error: protocolError(error) }]
    return [{ partition, offset, error: new KafkaJSBrokerNotFound(error.message, { retriable: false }) }]
  })
  throw new KafkaJSDeleteTopicRecordsError({ topic, partitions })
}

async function alterPartitionReassignments(
  admin: NativeAdmin,
  { topics, timeout }: { topics: readonly PartitionReassignment[]; timeout?: number }
): Promise<void> {
  requireDistinctTopics(topics)
  for (const { topic, partitionAssignment } of topics) {
    requireList('partitions', partitionAssignment)
    for (const { partition, replicas } of partitionAssignment) {
      requireIds(`partition of topic ${topic}:`, [partition])
      requireIds(`replicas of topic ${topic}:`, replicas)
    }
  }
  const wanted = topics.flatMap(({ topic, partitionAssignment }) =>
    partitionAssignment.map(({ partition, replicas }) => ({
      topic,
      partition,
      targetReplicas: replicas.length === 0 ? null : replicas
    }))
  )
  const { errors } = await admin.alterPartitionReassignments(wanted, { timeoutMs: toTimeoutMs(timeout) }).outcomes()
  if (errors.size === 0) return
  const failed = wanted.flatMap(({ topic, partition }) => {
    const error: KafkaError | undefined = errors.get(`${topic}-${partition}`)
    return error === undefined
      ? []
      : [new KafkaJSAlterPartitionReassignmentsError(protocolError(error), topic, partition)]
  })
  throw new KafkaJSAggregateError('Errors altering partition reassignments', failed)
}

async function listPartitionReassignments(
  admin: NativeAdmin,
  { topics, timeout }: { topics?: readonly TopicPartitions[]; timeout?: number }
): Promise<ListPartitionReassignmentsResponse> {
  requireDistinctTopics(topics ?? [])
  for (const { topic, partitions } of topics ?? []) requireIds(`partitions of topic ${topic}:`, partitions)
  const asked = (topics?.length ? topics : undefined)?.flatMap(({ topic, partitions }) =>
    partitions.map((partition) => ({ topic, partition }))
  )
  const ongoing = await admin.listPartitionReassignments(asked, { timeoutMs: toTimeoutMs(timeout) })
  const byTopic = Map.groupBy(ongoing.values(), ({ topic }) => topic)
  const listPartitions = (
    list: {
      partition: number
      replicas: readonly number[]
      addingReplicas: readonly number[]
      removingReplicas: readonly number[]
    }[]
  ) =>
    list.map(
      ({ partition, replicas, addingReplicas, removingReplicas }): OngoingPartitionReassignment => ({
        // kafkajs returns `partition`, but its types declare `partitionIndex`, so both are set.
        ...{ partition },
        partitionIndex: partition,
        replicas: [...replicas],
        addingReplicas: [...addingReplicas],
        removingReplicas: [...removingReplicas]
      })
    )
  return { topics: [...byTopic].map(([topic, list]) => ({ topic, partitions: listPartitions(list) })) }
}
