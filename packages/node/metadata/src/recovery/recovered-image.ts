// The metadata with which a generation begins: a pure function of the surviving metadata and the lost nodes.
//
// The survivor may have missed any number of elections, so its leaders and in-sync replicas prove nothing. Partitions
// begin without them, and the controller elects the most complete surviving log (controller/unclean-recovery.ts).
import { machineId } from '@odradek/placement'
import { isElrEnabled, partitionsWhere } from '../controller/leadership.ts'
import { brokerToRecord, controllerToRecord } from '../image/cluster.ts'
import { MetadataDelta } from '../image/metadata-delta.ts'
import type { MetadataImage } from '../image/metadata-image.ts'
import { NO_LEADER, type PartitionRegistration, partitionToRecord } from '../image/partition-registration.ts'
import { metadataRecord } from '../records.ts'
import {
  firstEpoch,
  firstId,
  firstProducerId,
  GIVEN_UP_INCARNATION,
  generationAbove,
  generationAt,
  imageGeneration
} from './generation.ts'

export interface PartitionsAtRisk {
  /** All their replicas were on lost nodes. */
  readonly withoutReplica: string[]
  /** No surviving replica was in sync. */
  readonly outOfSync: string[]
}

/** The first generation that is above every counter of the image. */
export function nextGeneration(image: MetadataImage): number {
  let { epoch } = image.provenance
  for (const { partition } of partitionsWhere(image, () => true)) {
    epoch = Math.max(epoch, partition.leaderEpoch, partition.partitionEpoch)
  }
  return Math.max(imageGeneration(image) + 1, generationAt(image.nextProducerId) + 1, generationAbove(epoch))
}

export function recoveredImage(
  image: MetadataImage,
  { lost, generation, nowMs }: { lost: readonly number[]; generation: number; nowMs: number }
): MetadataImage {
  const { metadataVersion } = image
  const delta = new MetadataDelta(image)
  const offset = firstId(generation) - 1
  const epoch = firstEpoch(generation)

  // No process has this broker epoch, so every broker must register again.
  for (const broker of image.brokers.values()) {
    const incarnationId = lost.includes(machineId(broker.id)) ? GIVEN_UP_INCARNATION : broker.incarnationId
    const stopped = { ...broker, incarnationId, epoch: offset, fenced: true, inControlledShutdown: false }
    delta.replay(brokerToRecord(stopped, metadataVersion))
  }

  for (const controller of image.controllers.values()) {
    delta.replay(controllerToRecord({ ...controller, incarnationId: GIVEN_UP_INCARNATION }))
  }

  for (const { topic, partitionId, partition } of partitionsWhere(image, () => true)) {
    const candidates = leaderCandidates(image, partition)
    // See `awaitsLostNodes`.
    const leaderEpoch = hasSurvivor(partition.replicas, lost) ? epoch + 1 : epoch
    const leaderless = { ...partition, ...candidates, leader: NO_LEADER, leaderEpoch, partitionEpoch: epoch }
    delta.replay(partitionToRecord(leaderless, topic.id, partitionId, metadataVersion))
  }

  const nextProducerId = firstProducerId(generation, nowMs)
  delta.replay(metadataRecord('ProducerIdsRecord', 0, { brokerId: -1, brokerEpoch: -1, nextProducerId }))

  return delta.apply({ offset, epoch, timestampMs: image.provenance.timestampMs })
}

function leaderCandidates(
  image: MetadataImage,
  { replicas, leader, isr, elr, lastKnownElr }: PartitionRegistration
): Pick<PartitionRegistration, 'isr' | 'elr' | 'lastKnownElr'> {
  if (replicas.length > 1) return { isr: [], elr: [], lastKnownElr: [] }

  // There are no logs to compare. The partition waits for its replica, as if that had been fenced.
  if (!isElrEnabled(image)) return { isr, elr, lastKnownElr }
  return { isr: [], elr: [...isr, ...elr], lastKnownElr: leader === NO_LEADER ? lastKnownElr : [leader] }
}

export function findPartitionsAtRisk(image: MetadataImage, lost: readonly number[]): PartitionsAtRisk {
  const atRisk: PartitionsAtRisk = { withoutReplica: [], outOfSync: [] }

  for (const { topic, partitionId, partition } of partitionsWhere(image, () => true)) {
    const name = `${topic.name}-${partitionId}`
    if (!hasSurvivor(partition.replicas, lost)) atRisk.withoutReplica.push(name)
    else if (!hasSurvivor([...partition.isr, ...partition.elr], lost)) atRisk.outOfSync.push(name)
  }
  return atRisk
}

function hasSurvivor(brokerIds: readonly number[], lost: readonly number[]): boolean {
  return brokerIds.some((id) => !lost.includes(machineId(id)))
}
