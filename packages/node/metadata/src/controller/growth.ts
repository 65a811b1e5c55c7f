// Makes a cluster safer as machines join: new topics and internal topics get a replica on each machine, up to three.
//
// Growth never makes a topic refuse a creation or a write. A minimum ISR of 2 is only set while every partition has two
// replicas in sync. Existing topics of users are left alone, because copying them could fill disks.
import {
  type BrokerConfig,
  followsMachines,
  GROWING_TOPICS,
  GROWN_REPLICAS_MAX,
  type GrowingSetting,
  isGrowingTopic
} from '@odradek/config'
import { countMachines, placeReplicas, planReplicaCount } from '@odradek/placement'
import { hasUncordonedDirectory, isActive } from '../image/cluster.ts'
import { CONFIG_RESOURCE_TOPIC, type TopicImage } from '../image/metadata-image.ts'
import { isReassigning } from '../image/partition-registration.ts'
import type { MetadataRecord } from '../records.ts'
import { changedConfigRecords } from './configs.ts'
import type { ControllerState } from './controller-state.ts'
import { partitionChange } from './leadership.ts'
import { partitionChangeRecord, reassignmentTo } from './partition-change.ts'

const MIN_ISR = 'min.insync.replicas'

const configOf = ({ options, image }: ControllerState): BrokerConfig => options.configRules.brokerConfig(image)

/**
 * The replicas of a new topic without a replication factor, or undefined if the configured default applies. A machine
 * that is down counts, so that a topic that is created during a restart does not keep fewer replicas.
 */
export function placeOnMachines(
  state: ControllerState,
  partitions: number
): readonly (readonly number[])[] | undefined {
  if (!followsMachines(configOf(state), 'default.replication.factor')) return undefined
  const brokers = [...state.image.brokers.values()]
    .filter(hasUncordonedDirectory)
    .map((broker) => ({ ...broker, fenced: !isActive(broker) }))
  const replicationFactor = Math.min(GROWN_REPLICAS_MAX, countMachines(brokers))
  if (replicationFactor < 2) return undefined

  const randomBelow = (bound: number): number => state.randomBelow(bound)
  const placement = placeReplicas({ partitions, replicationFactor, brokers, randomBelow })
  return 'problem' in placement ? undefined : placement.replicas
}

/** The topic-level override for partitions that get `replicas` replicas, unless `setting` is explicit. */
export function grownMinIsr(
  state: ControllerState,
  partitions: readonly { readonly isr: readonly number[] }[],
  { replicas, setting = MIN_ISR }: { replicas: number; setting?: GrowingSetting }
): Map<string, string> {
  const isSafe = replicas === GROWN_REPLICAS_MAX && partitions.every(({ isr }) => isr.length >= 2)
  return new Map(isSafe && followsMachines(configOf(state), setting) ? [[MIN_ISR, '2']] : [])
}

/** Starts the reassignments that add one replica to each internal topic that has fewer than the running machines. */
export function growInternalTopics(state: ControllerState): MetadataRecord[] {
  const config = configOf(state)
  return [...GROWING_TOPICS].flatMap(([name, [, minIsr]]) => {
    const topic = state.image.topic(name)
    const overrides = state.image.configs(CONFIG_RESOURCE_TOPIC, name)
    return topic !== undefined && isGrowingTopic(config, name, overrides) ? addReplica(state, topic, minIsr) : []
  })
}

/** With one replica at a time, the second is in sync when the third raises the minimum ISR. */
function addReplica(state: ControllerState, topic: TopicImage, setting: GrowingSetting): MetadataRecord[] {
  const entries = [...topic.partitions.entries()]
  const registrations = entries.map(([, partition]) => partition)
  const count = Math.min(...registrations.map(({ replicas }) => replicas.length)) + 1
  if (count > GROWN_REPLICAS_MAX || registrations.some(isReassigning)) return []

  const brokers = [...state.image.brokers.values()].map((broker) => ({
    id: broker.id,
    rack: broker.rack ?? undefined,
    isClosed: !isActive(broker) || !hasUncordonedDirectory(broker)
  }))
  if (countMachines(brokers.filter(({ isClosed }) => !isClosed)) < count) return []

  const partitions = entries
    .filter(([, { replicas, leader }]) => replicas.length < count && leader >= 0)
    .map(([partition, { replicas, isr }]) => ({ topic: topic.name, partition, replicas, isr, bytes: 0 }))
  const moves = planReplicaCount({ partitions, topics: new Set([topic.name]), count, brokers })
  const records = moves.flatMap(({ partition: partitionId, to }) => {
    const partition = topic.partitions.get(partitionId)
    if (partition === undefined) return []
    const { replicas: targetReplicas, adding: targetAdding } = reassignmentTo(partition, to)
    const change = partitionChange(state, { topic, partitionId, partition })
    return partitionChangeRecord({ ...change, targetReplicas, targetAdding }) ?? []
  })

  const resource = { type: CONFIG_RESOURCE_TOPIC, name: topic.name }
  const current = Number(state.image.configs(resource.type, resource.name).get(MIN_ISR) ?? 1)
  const raised = grownMinIsr(state, registrations, { replicas: count, setting })
  if (current > 1 || raised.size === 0) return records
  const settings = changedConfigRecords(state, resource, raised, { isNewResource: false })
  return 'errorCode' in settings ? records : [...settings, ...records]
}
