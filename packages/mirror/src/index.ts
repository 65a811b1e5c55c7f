export { type CutoverOptions, type CutoverReport, checkCutover } from './cutover/check.ts'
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
