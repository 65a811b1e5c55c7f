// Decides which brokers hold which replicas. The functions are pure, so the controller and the commands share them.
export { type BalancedBroker, type BalancedPartition, type Move, planBalance } from './balance-plan.ts'
export { type PlacementRequest, placeReplicas, type UsableBroker } from './new-replicas.ts'
