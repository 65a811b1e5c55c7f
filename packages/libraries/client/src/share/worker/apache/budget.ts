// Apache Kafka counts every release as a delivery, and drops a record at the group's delivery limit. These functions
// decide what a worker can afford in each delivery.
import type { RequeueCost } from '../delivery.ts'
import type { WorkerRules } from '../group-rules.ts'

export function requeueCost(deliveryCount: number, { crashesToIsolate, lastRun }: WorkerRules): RequeueCost {
  if (deliveryCount >= lastRun) return 'last'
  return deliveryCount < crashesToIsolate ? 'spare' : 'scarce'
}

/** True if the job must be parked before it runs, so that crashes cannot make the broker drop it. */
export function mustPark(deliveryCount: number, rules: WorkerRules): boolean {
  const from = Math.max(2, Math.min(rules.lastRun, rules.deliveriesMax - 1))
  return !rules.hasBrokerDeadLetters && deliveryCount >= from && deliveryCount <= rules.crashesMax
}
