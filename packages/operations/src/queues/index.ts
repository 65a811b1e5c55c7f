export { requireNoFailedJob, requireNoQueueGroups } from './guards.ts'
export {
  countQueues,
  type FailedJobsAction,
  JOB_STATES,
  type JobRow,
  listJobs,
  listQueueNames,
  type QueueClients,
  type QueueRow,
  resolveFailedJobs
} from './queues.ts'
export { readShareProgress, tryBacklog } from './share-progress.ts'
