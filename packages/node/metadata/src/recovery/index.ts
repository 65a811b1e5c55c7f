export { recoverQuorum } from './recover-quorum.ts'
export type { RecoveryPlan } from './recovery-plan.ts'
export { prepareRejoin } from './rejoin.ts'
