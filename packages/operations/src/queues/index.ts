export { queueNotices } from '../checkup/queues.ts'
export { requireNoFailedJob, requireNoQueueGroups } from './guards.ts'
export {
  type Cancellation,
  cancelJobs,
  describeCancelled,
  describeRule,
  listSchedules,
  type ScheduleRow
} from './job-ids.ts'
export { listQueueNames } from './queue-names.ts'
export {
  countQueues,
  type FailedJobsAction,
  JOB_ORDERS,
  JOB_STATES,
  type JobRow,
  listJobs,
  type QueueClients,
  type QueueRow,
  resolveFailedJobs
} from './queues.ts'
export { deleteQueue, emptyQueue } from './removal.ts'
export { readShareProgress, tryBacklog } from './share-progress.ts'
