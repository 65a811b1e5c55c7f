// The partitions that are affected by a change of brokers or directories, and their change records.
import type { Uuid } from '@odradek/base'
import type { TopicConfig } from '@odradek/config'
import { ELR_FEATURE } from '../features.ts'
import { hasOnlineDirectory, isActive } from '../image/cluster.ts'
import { CONFIG_RESOURCE_TOPIC, type MetadataImage, replicaMask, type TopicImage } from '../image/metadata-image.ts'
import {
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  NO_LEADER,
  type PartitionRegistration,
  replicaDirectory
} from '../image/partition-registration.ts'
import type { MetadataRecord } from '../records.ts'
import type { ControllerOptions } from './controller-state.ts'
import { type PartitionChange, partitionChangeRecord } from './partition-change.ts'

/** The part of the controller's state that decisions about a partition need. */
export interface LeadershipView {
  readonly image: MetadataImage
  readonly options: ControllerOptions
}

export interface PartitionAt {
  readonly topic: TopicImage
  readonly partitionId: number
  readonly partition: PartitionRegistration
}

export function isElrEnabled(image: MetadataImage): boolean {
  return (image.featureLevels.get(ELR_FEATURE) ?? 0) > 0 && image.metadataVersion.elr
}

function topicConfig(view: LeadershipView, topicName: string): TopicConfig {
  return view.options.configRules.topicConfig(view.image.configs(CONFIG_RESOURCE_TOPIC, topicName), view.image)
}

export function isUncleanElectionEnabled(view: LeadershipView, topicName: string): boolean {
  return topicConfig(view, topicName).get('unclean.leader.election.enable')
}

/** The directory of a new replica: the only one of its broker, or one that the broker chooses and reports later. */
export function defaultDirectory(image: MetadataImage, brokerId: number): Uuid {
  const directories = image.brokers.get(brokerId)?.directories
  if (directories === undefined) return DIRECTORY_UNASSIGNED
  if (directories.length === 0) return DIRECTORY_MIGRATING
  return directories.length === 1 ? directories[0] : DIRECTORY_UNASSIGNED
}

/** The basis for the record of a changed partition; the caller adds its targets. */
export function partitionChange(
  view: LeadershipView,
  at: PartitionAt,
  config = topicConfig(view, at.topic.name)
): PartitionChange {
  const { image } = view
  return {
    topicId: at.topic.id,
    partitionId: at.partitionId,
    partition: at.partition,
    metadataVersion: image.metadataVersion,
    isElrEnabled: isElrEnabled(image),
    minIsr: config.get('min.insync.replicas'),
    isAcceptableLeader: (brokerId) => {
      const broker = image.brokers.get(brokerId)
      return (
        isActive(broker) && hasOnlineDirectory(broker, replicaDirectory(at.partition, brokerId) ?? DIRECTORY_UNASSIGNED)
      )
    },
    defaultDirectory: (brokerId) => defaultDirectory(image, brokerId)
  }
}

/** Visits all partitions of `topics`, by default those of the whole cluster. */
export function* partitionsWhere(
  image: MetadataImage,
  matches: (partition: PartitionRegistration) => boolean,
  topics: Iterable<TopicImage> = image.topics()
): Generator<PartitionAt> {
  for (const topic of topics) yield* matchingPartitions(topic, matches)
}

function matchingPartitions(topic: TopicImage, matches: (partition: PartitionRegistration) => boolean): PartitionAt[] {
  const found: PartitionAt[] = []
  topic.partitions.forEach((partition, partitionId) => {
    if (matches(partition)) found.push({ topic, partitionId, partition })
  })
  return found
}

/** The partitions with a replica on the broker that match. */
export function* hostedPartitions(
  image: MetadataImage,
  brokerId: number,
  matches: (partition: PartitionRegistration) => boolean = () => true
): Generator<PartitionAt> {
  const bits = replicaMask([brokerId])
  for (const topic of image.topicsById.valuesWhere(() => true)) {
    for (const partitionId of findMasks(topic.replicaMasks, bits)) {
      const partition = topic.partitions.get(partitionId) as PartitionRegistration
      if (partition.replicas.includes(brokerId) && matches(partition)) yield { topic, partitionId, partition }
    }
  }
}

function findMasks(masks: TopicImage['replicaMasks'], bits: number): number[] {
  const found: number[] = []
  masks.forEach((mask, partitionId) => {
    if ((mask & bits) === bits) found.push(partitionId)
  })
  return found
}

/** Visits only the topics that have such a partition. */
export function leaderlessPartitions(image: MetadataImage): Generator<PartitionAt> {
  return partitionsWhere(image, ({ leader }) => leader === NO_LEADER, indexedTopics(image, image.leaderlessTopics))
}

export function indexedTopics(image: MetadataImage, index: MetadataImage['leaderlessTopics']): Iterable<TopicImage> {
  return index.keys().map((id) => image.topicById(id) as TopicImage)
}

export interface BrokerChange {
  /** The broker leaves every ISR and leads nothing. */
  readonly removed?: number
  /** A broker that counts as live although the image does not contain that yet. */
  readonly added?: number
  /** The broker leaves every ISR and leads nothing, and its unsynced records are lost. */
  readonly uncleanShutdown?: number
  /** That broker has lost the directories of the partitions too. */
  readonly isDirectoryLost?: boolean
}

/** New leaders and ISRs for `partitions` after a broker has started, stopped, or lost records. */
export function leaderAndIsrRecords(
  view: LeadershipView,
  partitions: Iterable<PartitionAt>,
  change: BrokerChange
): MetadataRecord[] {
  const { removed = NO_LEADER, added = NO_LEADER, uncleanShutdown = NO_LEADER, isDirectoryLost } = change
  const records: MetadataRecord[] = []
  const addedBroker = view.image.brokers.get(added)
  const stays = (replica: number): boolean => replica !== removed && replica !== uncleanShutdown
  for (const at of partitions) {
    const config = topicConfig(view, at.topic.name)
    const plan = partitionChange(view, at, config)
    // The fields are listed, because object spread is slow, and this loop may have thousands of partitions.
    const record = partitionChangeRecord({
      topicId: plan.topicId,
      partitionId: plan.partitionId,
      partition: plan.partition,
      metadataVersion: plan.metadataVersion,
      isElrEnabled: plan.isElrEnabled,
      minIsr: plan.minIsr,
      defaultDirectory: plan.defaultDirectory,
      isAcceptableLeader: (brokerId) => {
        if (!stays(brokerId)) return false
        if (brokerId !== added) return plan.isAcceptableLeader(brokerId)
        if (addedBroker === undefined || addedBroker.inControlledShutdown) return false
        return hasOnlineDirectory(addedBroker, replicaDirectory(at.partition, brokerId) ?? DIRECTORY_UNASSIGNED)
      },
      election: config.get('unclean.leader.election.enable') ? 'unclean' : 'online',
      targetIsr: at.partition.isr.filter(stays),
      uncleanShutdownReplica: uncleanShutdown === NO_LEADER ? undefined : uncleanShutdown,
      isDirectoryLost: uncleanShutdown === NO_LEADER ? undefined : isDirectoryLost
    })
    if (record !== undefined) records.push(record)
  }
  return records
}
