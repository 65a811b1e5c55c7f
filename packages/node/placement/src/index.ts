// Decides which brokers hold which replicas. The functions are pure, so the controller and the commands share them.
export {
  balanceSteps,
  type DiskMove,
  type Plan,
  planBalance,
  planDisks,
  planDrain,
  planSteps
} from './balance-plan.ts'
export type { BalancedBroker, BalancedPartition, Move, MoveReason } from './layout.ts'
export { CORES_MAX, CORES_NODE_ID_MAX, coreBrokerId, coreNumber, countMachines, machineId } from './machines.ts'
export { type PlacementRequest, placeReplicas, type UsableBroker } from './new-replicas.ts'
export { planReplicaCount } from './replica-count.ts'
export { type Disk, isOverfilled } from './space.ts'
export { type FailureDomain, type LocatedBroker, Spread } from './spread.ts'
