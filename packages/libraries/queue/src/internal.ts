// `@odradek/queue/internal`: what the other packages of this repository need beyond the public interface. It is not
// published.

export { hasErrorCode } from './context.ts'
export { type FailedJobSummary, SCAN_FAILED } from './failed/failed-log.ts'
export { jobId, type Message } from './jobs.ts'
export { findQueues, type QueueLayout, queueLayout } from './layout.ts'
export { toLimitSettings } from './limits/options.ts'
export {
  LINEAGE_REPORT_HEADER,
  type Lineage,
  parseLineage,
  readLineage,
  readMessageId,
  toLineageHeaders
} from './lineage.ts'
export { toDueTime, toRecord } from './new-jobs.ts'
export { jobHints } from './options.ts'
export { CALL_ID, createCallIds } from './order/batches.ts'
export { checkOrder, isOrdered } from './order/options.ts'
export { callerHeaders, countRetries, type JobOrigin, readRetryState, toRetryHeaders } from './retry-header.ts'
export { failedTopicSettings, IS_OPERATOR, KEEP_RECORDS, READ_ALL_JOBS, resultsTopicSettings } from './settings.ts'
