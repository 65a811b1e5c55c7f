export { queueNotices } from '../checkup/queues.ts'
export { type JobBreakdown, type JobGroupRow, type PriorityRow, readJobBreakdown } from './breakdown.ts'
export type { ErrorGroup, ErrorGroups } from './error-groups.ts'
export { type FailedJobsAction, listErrorGroups, resolveFailedJobs } from './failed-jobs.ts'
export { describeSkippedJobs, requireNoFailedJob, requireNoQueueGroups } from './guards.ts'
export {
  type Cancellation,
  cancelJobs,
  describeCancelled,
  describeRule,
  listSchedules,
  type ScheduleRow
} from './job-ids.ts'
export { digestValue, findRowsWithId, type JobPageQuery, readJobPage, readJobValue } from './job-pages.ts'
export { controlQueue, describeRate, parseLimits, parsePauseMs } from './limits.ts'
export { findQueueOfGroup, listQueueNames } from './queue-names.ts'
export {
  countQueues,
  JOB_ORDERS,
  JOB_STATES,
  type JobRow,
  listJobs,
  type QueueClients,
  type QueueRow,
  readJobs
} from './queues.ts'
export { deleteQueue, emptyQueue } from './removal.ts'
export { readShareProgress, tryBacklog } from './share-progress.ts'
export { findResultsTopic, readTicketStatus } from './tickets.ts'
