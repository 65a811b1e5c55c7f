// Finds the replicas that would share a machine or a rack after a plan.
import { topicPartitionKey } from '@odradek/base'
import { type BalancedPartition, type FailureDomain, type LocatedBroker, Spread } from '@odradek/placement'
import { type Move, namePartitions } from './task.ts'

export type Target = Pick<Move, 'topic' | 'partition' | 'to'>

/** The replicas of every partition after the moves. */
export function applyMoves(partitions: readonly BalancedPartition[], moves: readonly Move[]): Target[] {
  const moved = new Map(moves.map((move) => [topicPartitionKey(move), move]))
  return partitions.map((one) => moved.get(topicPartitionKey(one)) ?? { ...one, to: one.replicas })
}

/** The targets that could be spread over more failure domains if all brokers stayed and accepted replicas. */
export function findCrowdedMoves(
  targets: readonly Target[],
  brokers: readonly LocatedBroker[]
): Map<FailureDomain, Target[]> {
  const spread = new Spread(brokers)
  const crowded = new Map<FailureDomain, Target[]>()
  for (const [domain, own] of Map.groupBy(targets, ({ to }) => spread.findNeedlessSharing(to, brokers))) {
    if (domain !== undefined) crowded.set(domain, own)
  }
  return crowded
}

export function sharingWarnings(targets: readonly Target[], brokers: readonly LocatedBroker[]): string[] {
  return Array.from(
    findCrowdedMoves(targets, brokers),
    ([domain, own]) => `Replicas of ${namePartitions(own)} will share a ${domain}, and fail together.`
  )
}
