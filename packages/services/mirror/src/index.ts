export { type CutoverOptions, type CutoverReport, checkCutover } from './cutover/check.ts'
export { type FailoverOptions, type FailoverReport, failOver } from './failover/take-over.ts'
export { listUncopied, type UncopiedReport } from './failover/uncopied.ts'
export {
  type Checkpoint,
  type Heartbeat,
  type OffsetSync,
  parseCheckpoint,
  parseHeartbeat,
  parseOffsetSync
} from './formats.ts'
export { MirrorMaker, mirrorConnectors, parseRoutes, type Route } from './maker.ts'
export { DefaultPolicy, IdentityPolicy, type ReplicationPolicy } from './policy.ts'
export { type FlowStatus, statusOfFlow } from './status.ts'
export { listWarnings } from './warnings.ts'
