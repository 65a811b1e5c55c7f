export {
  BOOTSTRAP_FILE,
  bootstrapFeatureLevels,
  bootstrapFeatureRecords,
  readBootstrapRecords
} from './bootstrap.ts'
export { readRequiredRecords } from './committed-offset.ts'
export type { ApiError } from './controller/api-error.ts'
export { listableConfigResourceTypes, listConfigResources } from './controller/configs.ts'
export type { ControllerApi, ControllerRequest, ControllerResponse } from './controller/controller-api.ts'
export { isExpired, type Requester, type Signed, tokenOwner, tokenSecret } from './controller/delegation-tokens.ts'
export { encodeLinkReport, type LinkReport } from './controller/failover/link-reports.ts'
export { FAILOVER } from './controller/failover/thresholds.ts'
export { findGrowth, findWantedReplicas, isAnyTopicGrowing } from './controller/growth.ts'
export {
  DISK_DECISIONS_MAX,
  encodeDiskDecisions,
  encodeLoadReport,
  REPORT_INTERVAL_MS,
  REST_MS,
  SHEDDING_MS
} from './controller/healing/load-reports.ts'
export { encodeLogEnds, LOG_END_PENDING, type LogEnd } from './controller/log-ends.ts'
export { type Alteration, findRemovedMark } from './controller/restore-mark.ts'
export { encodeUsedDirectories } from './controller/used-directories.ts'
export type { ForwardedClient } from './controller-port.ts'
export { isNotController } from './controller-port.ts'
export { ClusterHistory, type DatedEvent } from './events/cluster-history.ts'
export { listLosslessRecoveries } from './events/notes.ts'
export { featureDefinition, featureDependencyProblem, type SupportedRange, supportedFeatures } from './features.ts'
export {
  type FormatOptions,
  formatStorage,
  isHalfFormatted,
  metadataIsMissing,
  releaseMetadataVersion,
  storageDirectories
} from './format.ts'
export { checkMetadataFolder, isSingleNode, readClusterId } from './formatted-directories.ts'
export {
  type BrokerRegistration,
  type ControllerRegistration,
  type Endpoint,
  hasOnlineDirectory,
  hasUncordonedDirectory,
  isActive
} from './image/cluster.ts'
export { countAclCandidates, findAcls } from './image/find-acls.ts'
export { decodeGroups, findGroupAclProblem, groupFeatures, hasGroupsClaim } from './image/group-acls.ts'
export type { Publication } from './image/image-chain.ts'
export { deltaFromEmpty } from './image/image-difference.ts'
export { imageHash, imageToRecords } from './image/image-writer.ts'
export { createIncarnationId, readIncarnation } from './image/incarnation.ts'
export { MetadataDelta, type TopicDelta } from './image/metadata-delta.ts'
export {
  type AccessControlEntry,
  type ClientQuotaImage,
  CONFIG_RESOURCE_BROKER,
  CONFIG_RESOURCE_BROKER_LOGGER,
  CONFIG_RESOURCE_CLIENT_METRICS,
  CONFIG_RESOURCE_GROUP,
  CONFIG_RESOURCE_TOPIC,
  type ConfigResource,
  type ConfigResourceImage,
  type DelegationToken,
  MetadataImage,
  type MetadataProvenance,
  quotaNameKey,
  type ScramCredential,
  scramCredentialKey,
  type TopicImage
} from './image/metadata-image.ts'
export {
  DIRECTORY_LOST,
  DIRECTORY_MIGRATING,
  DIRECTORY_UNASSIGNED,
  NO_LEADER,
  type PartitionRegistration,
  RECOVERED,
  RECOVERING,
  replicaDirectory,
  requiredIsrSize
} from './image/partition-registration.ts'
export type { MetadataPublisher } from './metadata-images.ts'
export { MetadataNode, type MetadataNodeOptions } from './metadata-node.ts'
export { metadataLogConfig, PartitionRaftLog } from './partition-raft-log.ts'
export { decodeBrokerProcess, encodeBrokerProcess, probePort } from './process-watch.ts'
export type { ControllerEndpoint } from './quorum-controller.ts'
export type { Peer, PeerAddress, QuorumListener, QuorumMember } from './quorum-member.ts'
export { decodeMetadataRecord, encodeMetadataRecord, type MetadataRecord, metadataRecord } from './records.ts'
export { epochGeneration, firstId, imageGeneration, predatesRecovery } from './recovery/generation.ts'
export { checkRecoveryFiles } from './recovery/recovery-files.ts'
export { scramKeys, scramMechanisms } from './scram-credentials.ts'
export { hasCollisionCharacters, topicNameProblem, unifyCollisionCharacters } from './topic-name.ts'
export { checkStoredData, checkTieredTopics, hasRemoteStorageEnabled, isTiered } from './unsupported-data.ts'
