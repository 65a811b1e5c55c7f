// The brokers and replicas that tasks are planned from.
import { topicPartitionKey } from '@odradek/base'
import type { Admin, ConfigEntry } from '@odradek/client'
import type { BalancedBroker, BalancedPartition } from '@odradek/placement'
import { BRIEFLY } from '../briefly.ts'
import { listAllTopics } from '../cluster/whole-lists.ts'
import { Refusal } from '../refusal.ts'
import { ignoring } from './task.ts'

export interface PartitionState extends BalancedPartition {
  /** During a reassignment, `replicas` is the target assignment, and `holders` also includes the outgoing replicas. */
  readonly holders: readonly number[]
  readonly isMoving: boolean
  readonly isr: readonly number[]
  readonly leader: number | undefined
}

export interface Layout {
  readonly partitions: readonly PartitionState[]
  /** All registered brokers. Unusable brokers have `isClosed` set. */
  readonly brokers: readonly BalancedBroker[]
  /** The brokers that respond and have a log directory that accepts replicas. */
  readonly usable: readonly BalancedBroker[]
}

export const MIN_ISR = 'min.insync.replicas'

/** Skips topics that were deleted concurrently, and throws any other error. */
export function withoutDeleted<T>(outcomes: {
  readonly values: ReadonlyMap<string, T>
  readonly errors: ReadonlyMap<string, Error & { readonly code: string }>
}): T[] {
  for (const error of outcomes.errors.values()) {
    if (error.code !== 'UNKNOWN_TOPIC_OR_PARTITION') throw error
  }
  return [...outcomes.values.values()]
}

/** For a task that makes no claims about topics that are hidden from the user. */
export async function listVisibleTopics(admin: Admin): Promise<string[]> {
  return [...(await admin.listTopics({ listInternal: true })).keys()]
}

/** Does not read sizes. By default reads all topics, and throws if the user cannot see them all. */
export async function readStates(admin: Admin, topics?: readonly string[]): Promise<PartitionState[]> {
  const running = await admin.listPartitionReassignments()
  const names = topics ?? (await listAllTopics(admin))
  return withoutDeleted(await admin.describeTopics(names).outcomes()).flatMap(({ name: topic, partitions }) =>
    partitions.map(({ partition, replicas, isr, leader }) => {
      const move = running.get(topicPartitionKey({ topic, partition }))
      const holders = move?.replicas ?? replicas.map(({ id }) => id)
      return {
        topic,
        partition,
        holders,
        replicas: holders.filter((id) => !move?.removingReplicas.includes(id)),
        isMoving: move !== undefined,
        isr: isr.map(({ id }) => id),
        leader: leader?.id,
        bytes: 0
      }
    })
  )
}

/** All brokers with their racks. Apache Kafka before 4.0 lists only running brokers. */
export async function readBrokers(admin: Admin): Promise<BalancedBroker[]> {
  const { nodes } = await admin.describeCluster({ includeFencedBrokers: true }).catch((error) => {
    ignoring('UNSUPPORTED_VERSION')(error)
    return admin.describeCluster()
  })
  return nodes.map(({ id, rack }) => ({ id, rack: rack ?? undefined }))
}

export async function readLayout(admin: Admin, topics?: readonly string[]): Promise<Layout> {
  const { nodes } = await admin.describeCluster()
  const ids = nodes.map(({ id }) => id)
  const { values, errors } = await admin.describeLogDirs(ids, BRIEFLY).outcomes()
  // Missing permissions must not look like a cluster without usable brokers.
  if (values.size === 0) {
    for (const error of errors.values()) {
      if (error.fatal) throw error
    }
  }
  const sizes = new Map<string, number>()
  for (const { replicas } of [...values.values()].flat()) {
    for (const [key, { size }] of replicas) sizes.set(key, Math.max(size, sizes.get(key) ?? 0))
  }

  const acceptsReplicas = (id: number) =>
    values.get(String(id))?.some(({ error, isCordoned }) => error === undefined && !isCordoned)
  const brokers = await readBrokers(admin)
  return {
    partitions: (await readStates(admin, topics)).map((one) => ({
      ...one,
      bytes: sizes.get(topicPartitionKey(one)) ?? 0
    })),
    brokers: brokers.map((broker) => ({ ...broker, isClosed: !acceptsReplicas(broker.id) })),
    usable: brokers.filter(({ id }) => acceptsReplicas(id))
  }
}

export async function readMinimums(
  admin: Admin,
  topics: Iterable<string>
): Promise<Map<string, { readonly minIsr: number; readonly isOwn: boolean }>> {
  const resources = Array.from(new Set(topics), (name) => ({ type: 'TOPIC' as const, name }))
  const outcomes = await admin.describeConfigs(resources, { names: [MIN_ISR] }).outcomes()

  const forbidden = resources.find(
    ({ name }) => outcomes.errors.get(`TOPIC:${name}`)?.code === 'TOPIC_AUTHORIZATION_FAILED'
  )
  if (forbidden !== undefined)
    throw new Refusal(
      'PROTECTED',
      `This user needs the DescribeConfigs permission on ${forbidden.name}, to read its ${MIN_ISR}`
    )

  return new Map(
    withoutDeleted(outcomes).map(({ name, entries }) => {
      const entry = entries.get(MIN_ISR)
      return [name, { minIsr: Number(entry?.value ?? 1), isOwn: entry?.source === 'DYNAMIC_TOPIC_CONFIG' }]
    })
  )
}

export async function readBrokerSettings(admin: Admin, id: number): Promise<ReadonlyMap<string, ConfigEntry>> {
  const [{ entries }] = (await admin.describeConfigs([{ type: 'BROKER', name: String(id) }])).values()
  return entries
}

/** A broker that has just died must not stop a task. */
export const withoutTimedOut: typeof withoutDeleted = ({ values, errors }) => {
  for (const error of errors.values()) {
    if (error.code !== 'REQUEST_TIMED_OUT') throw error
  }
  return [...values.values()]
}

/** Empty unless the value is a per-broker dynamic setting. */
export const brokerOverrideValue = (entry: ConfigEntry | undefined): string =>
  entry?.source === 'DYNAMIC_BROKER_CONFIG' ? (entry.value ?? '') : ''

export const setOrDelete = (name: string, value = '') =>
  value === '' ? { name, op: 'DELETE' as const } : { name, value }
