// The delta between two images without the records in between: after a snapshot of the leader, or after the log was
// read again. Publishers get it like any other change.
import { encodeMetadataRecord, metadataRecord } from '../records.ts'
import { imageToRecords } from './image-writer.ts'
import { MetadataDelta } from './metadata-delta.ts'
import type { MetadataImage } from './metadata-image.ts'

export function deltaBetween(base: MetadataImage, image: MetadataImage): MetadataDelta {
  const delta = new MetadataDelta(base)
  remove(delta, base, image)
  // A deletion may remove more than its resource, for example a topic's settings. Records are therefore compared after
  // the deletions.
  const known = new Set<string>()
  for (const record of imageToRecords(delta.apply(base.provenance)))
    known.add(encodeMetadataRecord(record).toString('latin1'))
  for (const record of imageToRecords(image)) {
    if (!known.has(encodeMetadataRecord(record).toString('latin1'))) delta.replay(record)
  }
  return delta
}

function remove(delta: MetadataDelta, base: MetadataImage, image: MetadataImage): void {
  for (const topic of base.topicsById.values()) {
    if (!image.topicsById.has(topic.id)) delta.replay(metadataRecord('RemoveTopicRecord', 0, { topicId: topic.id }))
  }
  for (const { id, epoch } of base.brokers.values()) {
    if (!image.brokers.has(id))
      delta.replay(metadataRecord('UnregisterBrokerRecord', 0, { brokerId: id, brokerEpoch: epoch }))
  }
  for (const { id } of base.controllers.values()) {
    if (!image.controllers.has(id)) delta.replay(metadataRecord('UnregisterControllerRecord', 0, { controllerId: id }))
  }
  for (const name of base.featureLevels.keys()) {
    if (!image.featureLevels.has(name)) delta.replay(metadataRecord('FeatureLevelRecord', 0, { name, featureLevel: 0 }))
  }
  removeConfigs(delta, base, image)
  removeSecurity(delta, base, image)
}

function removeConfigs(delta: MetadataDelta, base: MetadataImage, image: MetadataImage): void {
  for (const { type, name, values } of base.configResources.values()) {
    const left = image.configs(type, name)
    for (const key of values.keys()) {
      if (left.has(key)) continue
      delta.replay(
        metadataRecord('ConfigRecord', 0, { resourceType: type, resourceName: name, name: key, value: null })
      )
    }
  }
  for (const [key, { entity, quotas }] of base.clientQuotas) {
    const left = image.clientQuotas.get(key)?.quotas
    for (const name of quotas.keys()) {
      if (left?.has(name) === true) continue
      const entityData = Array.from(entity, ([entityType, entityName]) => ({ entityType, entityName }))
      delta.replay(metadataRecord('ClientQuotaRecord', 0, { entity: entityData, key: name, value: 0, remove: true }))
    }
  }
}

function removeSecurity(delta: MetadataDelta, base: MetadataImage, image: MetadataImage): void {
  for (const id of base.acls.keys()) {
    if (!image.acls.has(id)) delta.replay(metadataRecord('RemoveAccessControlEntryRecord', 0, { id }))
  }
  for (const [key, { user, mechanism }] of base.scramCredentials) {
    if (!image.scramCredentials.has(key))
      delta.replay(metadataRecord('RemoveUserScramCredentialRecord', 0, { name: user, mechanism }))
  }
  for (const tokenId of base.delegationTokens.keys()) {
    if (!image.delegationTokens.has(tokenId))
      delta.replay(metadataRecord('RemoveDelegationTokenRecord', 0, { tokenId }))
  }
}
