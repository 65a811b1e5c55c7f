// Swaps tasks between members so that each member reads partitions from its own rack (KIP-925). Each member keeps its
// number of tasks. The assignment is optimal when there is no negative cycle: no ring of members can lower the total
// cost by each passing one task to the next member.
import type { TaskId } from '../processor/task-id.ts'
import type { AssignableMember } from './assignable-member.ts'

export interface RackCosts {
  /** The racks of the replicas of each partition that the task reads. */
  readonly racksOf: (task: TaskId) => readonly (readonly string[])[]
  /** The cost of a partition that has no replica in the rack of the member that reads it. */
  readonly trafficCost: number
  /** The cost of moving a task to another member. */
  readonly moveCost: number
}

/** `from` and `to` are indexes of members. */
interface Move {
  readonly task: TaskId
  readonly from: number
  readonly to: number
}

/** Swaps only `tasks`. Each cycle that is applied lowers the integer cost, so the loop terminates. */
export function swapTasksByRack(
  members: readonly AssignableMember[],
  assigned: ReadonlyMap<string, TaskId[]>,
  tasks: readonly TaskId[],
  { racksOf, trafficCost, moveCost }: RackCosts
): void {
  const lists = members.map(({ id }) => assigned.get(id) as TaskId[])
  const rackCosts = (task: TaskId): number[] =>
    members.map(
      ({ rack = '' }, at) =>
        trafficCost * racksOf(task).filter((racks) => !racks.includes(rack)).length +
        (lists[at].includes(task) ? 0 : moveCost)
    )
  const costs = new Map(tasks.map((task) => [task, rackCosts(task)]))
  for (let cycle = findNegativeCycle(lists, costs); cycle !== undefined; cycle = findNegativeCycle(lists, costs)) {
    for (const { task, from, to } of cycle) {
      lists[from].splice(lists[from].indexOf(task), 1)
      lists[to].push(task)
    }
  }
}

/** Finds a cycle of negative cost with the Bellman-Ford algorithm. */
function findNegativeCycle(
  lists: readonly TaskId[][],
  costs: ReadonlyMap<TaskId, readonly number[]>
): Move[] | undefined {
  const distances = lists.map(() => 0)
  const arrivals: (Move | undefined)[] = []
  for (let hasChanged = true; hasChanged;) {
    hasChanged = false
    for (const [from, list] of lists.entries()) {
      for (const task of list) {
        const ofTask = costs.get(task) ?? []
        for (let to = 0; to < ofTask.length; to++) {
          const cost = ofTask[to] - ofTask[from]
          if (distances[from] + cost >= distances[to]) continue
          distances[to] = distances[from] + cost
          arrivals[to] = { task, from, to }
          hasChanged = true
          const cycle = findCycleThrough(to, arrivals)
          if (cycle !== undefined) return cycle
        }
      }
    }
  }
  return undefined
}

function findCycleThrough(member: number, arrivals: readonly (Move | undefined)[]): Move[] | undefined {
  const cycle: Move[] = []
  for (let move = arrivals[member]; move !== undefined; move = arrivals[move.from]) {
    cycle.push(move)
    if (move.from === member) return cycle
  }
  return undefined
}
