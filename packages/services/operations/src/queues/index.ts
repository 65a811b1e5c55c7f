export { queueNotices } from '../checkup/queues.ts'
export { type JobBreakdown, type JobGroupRow, type PriorityRow, readJobBreakdown } from './breakdown.ts'
export type { ErrorGroup, ErrorGroups } from './error-groups.ts'
export { type FailedJobsAction, listErrorGroups, resolveFailedJobs } from './failed-jobs.ts'
export { describeFilter, isFiltered, readJobFilter } from './filters.ts'
export { describeSkippedJobs, requireNoFailedJob, requireNoQueueGroups } from './guards.ts'
export {
  type Cancellation,
  type CancelledCounts,
  cancelAllJobs,
  cancelJobs,
  describeCancelled,
  describeRule,
  findRowsWithId,
  listSchedules,
  type ScheduleRow
} from './job-ids.ts'
export { digestValue, type JobPage, type JobPageQuery, readJobPage, readJobValue } from './job-pages.ts'
export { controlQueue, describeRate, findGroupLimits, forGroup, parseLimits, parsePauseMs } from './limits.ts'
export { findQueueOfGroup, listQueueNames } from './queue-names.ts'
export {
  countJobs,
  countQueues,
  countWorkers,
  JOB_ORDERS,
  JOB_STATES,
  type JobRow,
  type QueueClients,
  type QueueRow,
  readJobs
} from './queues.ts'
export { deleteQueue, emptyQueue } from './removal.ts'
export { readShareProgress, tryBacklog } from './share-progress.ts'
export { findResultsTopic, readTicketStatus } from './tickets.ts'
