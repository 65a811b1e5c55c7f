// The client with job queues. The build publishes this entry point as `@odradek/client`, and `odradek` re-exports it.

export * from '@odradek/client'
export type { AddManyError, JobOutcome } from './add-outcomes.ts'
export type { FailedJobSelection, ListFailedOptions } from './failed/options.ts'
export type {
  DelayedJob,
  FailedJob,
  Job,
  JobBreakdown,
  JobCounts,
  JobList,
  JobStatus,
  ListedJob,
  Schedule,
  WaitingJob
} from './jobs.ts'
export { Kafka } from './kafka.ts'
export type {
  GroupLimitChanges,
  GroupLimits,
  GroupOptions,
  PauseOptions,
  QueueLimits,
  QueuePause
} from './limits/options.ts'
export type {
  AddManyOptions,
  AddOptions,
  CountsOptions,
  JobFilter,
  JobIdOptions,
  JobOptions,
  LimitChanges,
  ListJobsOptions,
  ListSchedulesOptions,
  NewJob,
  QueueOptions,
  ScheduleOptions
} from './options.ts'
export type { CancelOptions } from './order/batches.ts'
export type { Queue } from './queue.ts'
export type {
  ResultContext,
  ResultHandler,
  ResultQueueOptions,
  ResultsOptions,
  TicketStatus,
  WaitOptions
} from './results/options.ts'
export type { ResultQueue } from './results/result-queue.ts'
export type { JobContext, JobFailure, JobHandler, WorkOptions } from './work-options.ts'
