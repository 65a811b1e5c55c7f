// `@odradek/client/failed-jobs`: for the tools that examine all failed jobs of a queue.
export { type FailedJobSummary, SCAN_FAILED } from '../queue/failed-log.ts'
