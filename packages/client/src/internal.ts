// `@odradek/client/internal`: what the other packages of this repository need beyond the public interface. It is not
// published. Commands load it, so it must not import `Kafka`, `Producer` or `Consumer` as values.

export { producerConfigDefinitions } from '@odradek/config'
export { QUEUE_SETTINGS } from '@odradek/protocol'
export { aclKey } from './admin/acls.ts'
export { Admin } from './admin/admin.ts'
export { PROBE_TRANSACTIONS } from './admin/cluster-info.ts'
export { configResourceKey } from './admin/configs.ts'
export { ACCEPT_EXISTING } from './admin/declared-retention.ts'
export { findDifferences, findLackingAcls, ownSettings, toPresent } from './admin/differences.ts'
export { DELETE_RECORDS_BY_ID } from './admin/offsets.ts'
export { openAdmin, openCluster } from './admin/open-admin.ts'
export { quotaEntityKey } from './admin/quotas.ts'
export { replicaKey } from './admin/replicas.ts'
export type { NamesOf } from './call-checks.ts'
export { requireNames } from './call-checks.ts'
export { AFTER_CLOSE } from './close-hook.ts'
export { RESUME_AT_LOG_START } from './consumer/fetch/positions.ts'
export { WATCH_RESET } from './consumer/fetch/reset-warnings.ts'
export { RENEW_OFFSETS } from './consumer/group/commits.ts'
export { HAS_LOST_PARTITIONS } from './consumer/group/membership.ts'
export { RenewalTimer } from './consumer/group/renewal-timer.ts'
export {
  type Coverage,
  decideRemovals,
  type FetchedSpan,
  FULL_COVERAGE,
  NO_COVERAGE
} from './consumer/resume/decide-removals.ts'
export { decideResume, STALE_EXPLANATIONS, type StaleReason } from './consumer/resume/decide-resume.ts'
export { DELETE_RETENTION_MS, listEpochEnds, readTopicCleanup } from './consumer/resume/evidence.ts'
export { type Freshness, GuardedReader } from './consumer/resume/guarded-reader.ts'
export {
  FIND_LEADER_EPOCH,
  INSPECT,
  type TakeSpans,
  type Watchable,
  watchRemovals
} from './consumer/resume/inspection.ts'
export { RebuildHistory } from './consumer/resume/rebuild-history.ts'
export { explainError, illegalState } from './errors.ts'
export {
  type Identity,
  identify,
  MESSAGE_ID_HEADER,
  type Message,
  SerializedResult,
  trackJobs
} from './failures/identity.ts'
export { checkReplayGroup, replayDeadLetters } from './failures/replay.ts'
export type { GroupMember, GroupRound } from './group/group-member.ts'
export { openGroupMember } from './group/open-group-member.ts'
export type { Waiter } from './health/waits.ts'
export type { Work, WorkTracker } from './health/work-tracker.ts'
export { guardLogger, toLogger } from './logging.ts'
export { findReadTopicIds } from './metadata-sources.ts'
export { type ClientMetric, MetricsSnapshot } from './metrics/client-metrics.ts'
export { findSupervision, workTracker } from './metrics/measured-client.ts'
export { Sensor } from './metrics/sensor.ts'
export { Cluster } from './network/cluster.ts'
export { shareKnownBrokers } from './network/known-brokers.ts'
export { linked } from './network/retry.ts'
export { invalidConfig, mergeOptions } from './options.ts'
export { listDeniedTopics, permissionDenied, requireTopicPermission } from './permissions.ts'
export { type CallPart, measureRecord, PLAN_CALL, type RawRecord, singleBatchBytes } from './producer/call-plan.ts'
export { createRecordPreparer } from './producer/create-record-preparer.ts'
export { Interceptors } from './producer/interceptors.ts'
export type { RecordPreparer } from './producer/prepared-record.ts'
export { copyBytes, toHeaders } from './producer/prepared-record.ts'
export type { ProducerBatch } from './producer/producer-batch.ts'
export { createSeparation } from './producer/separation.ts'
export { checkInterceptors } from './producer/settings.ts'
export { forCopies, IDEMPOTENCE_IS_OPTIONAL, SHARING } from './producer/sharing.ts'
export { hasErrorCode } from './queue/context.ts'
export { type FailedJobSummary, SCAN_FAILED } from './queue/failed-log.ts'
export { jobId } from './queue/jobs.ts'
export { findQueues, type QueueLayout, queueLayout } from './queue/layout.ts'
export { toLimitSettings } from './queue/limits/options.ts'
export { LINEAGE_REPORT_HEADER, type Lineage, parseLineage, readLineage } from './queue/lineage.ts'
export { toDueTime, toRecord } from './queue/new-jobs.ts'
export { jobHints, requireOptions } from './queue/options.ts'
export { checkOrder, isOrdered } from './queue/order/options.ts'
export { callerHeaders, countRetries, type JobOrigin, readRetryState, toRetryHeaders } from './queue/retry-header.ts'
export { failedTopicSettings, KEEP_RECORDS, READ_ALL_JOBS, resultsTopicSettings } from './queue/settings.ts'
export { jsonDetails, serializeValue } from './serdes/json.ts'
export { builtInKind, contents, isFields, isPlainJson, isSameValue, parseBuffer } from './serdes/json-values.ts'
export { readBack, UNREADABLE } from './serdes/schema-reader.ts'
export { partitionKey } from './types.ts'
export { worldOf } from './world.ts'
