// Converts an image to the records of a snapshot. The order is Kafka's by kind (features first, so that a reader knows
// the metadata.version) and sorted within a kind, so that an image always gives the same records.
import { createHash } from 'node:crypto'
import type { Uuid } from '@odradek/base'
import { METADATA_VERSION_FEATURE } from '@odradek/protocol'
import { ELR_FEATURE } from '../features.ts'
import { encodeMetadataRecord, type MetadataRecord, metadataRecord } from '../records.ts'
import { brokerToRecord, controllerToRecord } from './cluster.ts'
import type { MetadataImage, TopicImage } from './metadata-image.ts'
import { type PartitionRegistration, partitionToRecord } from './partition-registration.ts'

const SORTED_AT_ONCE_MAX = 1000

function* sorted<K extends string | number, V>(map: {
  keys(): Iterable<K>
  get(key: K): V | undefined
}): Generator<[K, V]> {
  const keys = [...map.keys()]
  for (const part of keys.length > SORTED_AT_ONCE_MAX && typeof keys[0] === 'string' ? byInitial(keys) : [keys]) {
    // Strings sort much faster without a comparison function.
    part.sort(typeof part[0] === 'number' ? (a, b) => Number(a) - Number(b) : undefined)
    for (const key of part) yield [key, map.get(key) as V]
  }
}

/** Divides strings by their first character, in ascending order. Random ids give 64 parts that are sorted one by one. */
function byInitial<K>(keys: readonly K[]): K[][] {
  const parts = Map.groupBy(keys, (key) => String(key).charAt(0))
  return [...parts.keys()].sort().map((initial) => parts.get(initial) as K[])
}

export function* imageToRecords(image: MetadataImage): Generator<MetadataRecord> {
  yield* featureRecords(image)
  for (const [, broker] of sorted(image.brokers)) yield brokerToRecord(broker, image.metadataVersion)
  for (const [, controller] of sorted(image.controllers)) yield controllerToRecord(controller)
  for (const [, topic] of sorted(image.topicsById)) yield* topicRecords(image, topic)
  for (const [, resource] of sorted(image.configResources)) {
    for (const [name, value] of sorted(resource.values)) {
      yield metadataRecord('ConfigRecord', 0, { resourceType: resource.type, resourceName: resource.name, name, value })
    }
  }
  for (const [, { entity, quotas }] of sorted(image.clientQuotas)) {
    const entityData = Array.from(sorted(entity), ([entityType, entityName]) => ({ entityType, entityName }))
    for (const [key, value] of sorted(quotas))
      yield metadataRecord('ClientQuotaRecord', 0, { entity: entityData, key, value })
  }
  if (image.nextProducerId > 0) {
    yield metadataRecord('ProducerIdsRecord', 0, {
      brokerId: -1,
      brokerEpoch: -1,
      nextProducerId: image.nextProducerId
    })
  }
  for (const [, entry] of sorted(image.acls)) yield metadataRecord('AccessControlEntryRecord', 0, entry)
  for (const [, { user, ...credential }] of sorted(image.scramCredentials)) {
    yield metadataRecord('UserScramCredentialRecord', 0, { name: user, ...credential })
  }
  for (const [, token] of sorted(image.delegationTokens)) yield metadataRecord('DelegationTokenRecord', 0, token)
}

function* featureRecords(image: MetadataImage): Generator<MetadataRecord> {
  const metadataVersion = image.featureLevels.get(METADATA_VERSION_FEATURE)
  if (metadataVersion !== undefined)
    yield metadataRecord('FeatureLevelRecord', 0, { name: METADATA_VERSION_FEATURE, featureLevel: metadataVersion })
  for (const [name, featureLevel] of sorted(image.featureLevels)) {
    if (name !== METADATA_VERSION_FEATURE) yield metadataRecord('FeatureLevelRecord', 0, { name, featureLevel })
  }
}

function* topicRecords(image: MetadataImage, topic: TopicImage): Generator<MetadataRecord> {
  yield metadataRecord('TopicRecord', 0, { name: topic.name, topicId: topic.id })
  for (const [partitionId, partition] of topic.partitions.entries()) {
    yield partitionRecord(image, topic.id, partitionId, partition)
  }
}

/** Without the feature, remaining ELRs are not written (KIP-966). */
function partitionRecord(
  image: MetadataImage,
  topicId: Uuid,
  partitionId: number,
  partition: PartitionRegistration
): MetadataRecord {
  const isElrEnabled = (image.featureLevels.get(ELR_FEATURE) ?? 0) > 0
  return partitionToRecord(
    isElrEnabled ? partition : { ...partition, elr: [], lastKnownElr: [] },
    topicId,
    partitionId,
    image.metadataVersion
  )
}

/** A SHA-256 over the records, without the provenance: equal for images with the same content. */
export function imageHash(image: MetadataImage): string {
  const hash = createHash('sha256')
  for (const record of imageToRecords(image)) {
    const bytes = encodeMetadataRecord(record)
    const size = Buffer.alloc(4)
    size.writeUInt32BE(bytes.length)
    hash.update(size).update(bytes)
  }
  return hash.digest('hex')
}
