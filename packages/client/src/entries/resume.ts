// `@odradek/client/resume`: for the packages that keep the contents of a topic.
export { decideResume, STALE_EXPLANATIONS, type StaleReason } from '../consumer/resume/decide-resume.ts'
export { listEpochEnds, readTopicCleanup } from '../consumer/resume/evidence.ts'
export { type Freshness, GuardedReader } from '../consumer/resume/guarded-reader.ts'
export { FIND_LEADER_EPOCH } from '../consumer/resume/inspection.ts'
export { RebuildHistory } from '../consumer/resume/rebuild-history.ts'
