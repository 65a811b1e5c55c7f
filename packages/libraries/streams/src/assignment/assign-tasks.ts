// Distributes tasks evenly over the members. Tasks stay where they are if possible, because a task that moves has to
// restore its stores.

import { topologyInvalid } from '../errors.ts'
import type { TaskId } from '../processor/task-id.ts'
import { type RackCosts, swapTasksByRack } from './assign-by-rack.ts'
import type { AssignableMember } from './assignable-member.ts'
import { parseTaskId } from './subscription-info.ts'

export interface ApplicationState {
  readonly members: readonly AssignableMember[]
  readonly tasks: readonly TaskId[]
  /** Tasks whose stores are restored from changelogs. */
  readonly stateful: ReadonlySet<TaskId>
  /** The racks of the replicas of each partition that the task reads. */
  readonly racksOf?: RackCosts['racksOf']
}

/** Returns the tasks of each member, by member id. Every task must be in exactly one list. */
export type TaskAssignor = (application: ApplicationState) => ReadonlyMap<string, readonly TaskId[]>

/** Building blocks for a custom `taskAssignor`. */
export const TaskAssignmentUtils = {
  /** Each member keeps its tasks. Tasks without an owner are in no list. */
  identityAssignment: ({ members }: ApplicationState): Map<string, TaskId[]> =>
    new Map(members.map(({ id, owned }) => [id, [...owned]])),

  /** An even assignment that keeps tasks with their state, like Java's `StickyTaskAssignor`. */
  stickyAssignment: ({ members, tasks, stateful }: ApplicationState): Map<string, TaskId[]> =>
    assignTasks(members, tasks, stateful),

  /**
   * Exchanges tasks in `assigned` so that members read from their own racks. Does nothing unless every member has a
   * rack.
   */
  optimizeRackAwareActiveTasks(
    { members, tasks: all, racksOf }: ApplicationState,
    assigned: Map<string, TaskId[]>,
    { tasks = all, trafficCost = 10, nonOverlapCost = 1 }: RackAwareOptimizationParams = {}
  ): void {
    if (![trafficCost, nonOverlapCost].every((cost) => Number.isInteger(cost) && cost >= 0))
      throw topologyInvalid(
        `trafficCost and nonOverlapCost are ${trafficCost} and ${nonOverlapCost}: they must be whole numbers of at least 0`
      )
    if (racksOf === undefined || members.some(({ rack }) => !rack)) return
    const listed = members.filter(({ id }) => assigned.has(id))
    swapTasksByRack(listed, assigned, tasks, { racksOf, trafficCost, moveCost: nonOverlapCost })
  }
}

export interface RackAwareOptimizationParams {
  /** The tasks that may move. Default: all. */
  readonly tasks?: readonly TaskId[]
  /** The cost of a partition in another rack. Default 10. */
  readonly trafficCost?: number
  /** The cost of a moved task. Default 1. */
  readonly nonOverlapCost?: number
}

/** Throws when the custom assignor has omitted a task, or has assigned it twice. */
export function runCustomAssignor(
  assignor: TaskAssignor,
  application: ApplicationState
): Map<string, readonly TaskId[]> {
  const assigned = assignor(application)
  const given = [...assigned.values()].flat()
  const missing = application.tasks.filter((task) => !given.includes(task))
  const unknownMembers = [...assigned.keys()].filter((id) => application.members.every((member) => member.id !== id))
  if (missing.length > 0 || unknownMembers.length > 0 || given.length !== application.tasks.length)
    throw topologyInvalid(
      `taskAssignor has to give each task to one member: ${missing.join(', ') || unknownMembers.join(', ') || 'some tasks'} ${missing.length > 0 ? 'went to none' : 'are wrong'}`
    )
  return new Map(application.members.map(({ id }) => [id, assigned.get(id) ?? []]))
}

/** Stateful tasks are distributed first, so that they are balanced independently of the stateless tasks. */
export function assignTasks(
  members: readonly AssignableMember[],
  tasks: Iterable<TaskId>,
  stateful: ReadonlySet<TaskId>,
  racks?: RackCosts & { readonly isBySubtopology: boolean }
): Map<string, TaskId[]> {
  const assigned = new Map(members.map(({ id }) => [id, [] as TaskId[]]))
  const all = [...tasks]
  const kinds = [all.filter((task) => stateful.has(task)), all.filter((task) => !stateful.has(task))]
  for (const group of racks?.isBySubtopology
    ? Map.groupBy(kinds.flat(), (task) => parseTaskId(task).topicGroupId).values()
    : kinds) {
    spread(members, group, assigned)
    if (racks !== undefined) swapTasksByRack(members, assigned, group, racks)
  }
  return assigned
}

export interface WarmUpOptions {
  /** The number of changelog records that the member's process would have to restore for the task. */
  readonly taskLag: (member: AssignableMember, task: TaskId) => number
  readonly acceptableLag: number
}

/**
 * Assigns a task that would need a long restoration to the most caught-up member instead (KIP-441). Modifies `active`,
 * and returns the intended owner of each delayed task.
 */
export function delayMoves(
  members: readonly AssignableMember[],
  active: ReadonlyMap<string, TaskId[]>,
  { taskLag, acceptableLag }: WarmUpOptions
): Map<TaskId, AssignableMember> {
  const delayed = new Map<TaskId, AssignableMember>()
  const memberTasks = ({ id }: AssignableMember): TaskId[] => active.get(id) as TaskId[]
  for (const target of members) {
    for (const task of memberTasks(target).filter((each) => taskLag(target, each) > acceptableLag)) {
      const stateAffinity = ({ owned, state }: AssignableMember): number =>
        Number(owned.has(task)) + Number(state.has(task))
      const [best] = members.toSorted(
        (a, b) =>
          taskLag(a, task) - taskLag(b, task) ||
          stateAffinity(b) - stateAffinity(a) ||
          memberTasks(a).length - memberTasks(b).length
      )
      if (taskLag(best, task) === taskLag(target, task)) continue
      memberTasks(target).splice(memberTasks(target).indexOf(task), 1)
      memberTasks(best).push(task)
      delayed.set(task, target)
    }
  }
  return delayed
}

function spread(members: readonly AssignableMember[], tasks: readonly TaskId[], assigned: Map<string, TaskId[]>): void {
  const before = assigned.values().reduce((count, each) => count + each.length, 0)
  const total = before + tasks.length
  const least = Math.floor(total / members.length)
  /** The number of members that may have one task more than the others. */
  let extra = total - least * members.length
  const left = new Set(tasks)
  const memberTasks = (member: AssignableMember): TaskId[] => assigned.get(member.id) as TaskId[]
  const give = (member: AssignableMember, task: TaskId): void => {
    const list = memberTasks(member)
    if (list.length >= least) extra--
    list.push(task)
    left.delete(task)
  }
  const hasRoom = (member: AssignableMember): boolean =>
    memberTasks(member).length < least || (memberTasks(member).length === least && extra > 0)
  for (const prefers of ['owned', 'state'] as const) {
    for (const member of members) {
      for (const task of [...member[prefers]].sort(byPartition)) {
        if (left.has(task) && hasRoom(member)) give(member, task)
      }
    }
  }
  for (const task of left) {
    const free = members.filter(hasRoom)
    give(
      (free.length > 0 ? free : members).reduce((a, b) => (memberTasks(b).length < memberTasks(a).length ? b : a)),
      task
    )
  }
}

/**
 * Orders tasks by partition, so that a member gives up some tasks of each subtopology. This balances the load, because
 * the tasks of one subtopology do similar work.
 */
function byPartition(a: TaskId, b: TaskId): number {
  const one = parseTaskId(a)
  const other = parseTaskId(b)
  return one.partition - other.partition || one.topicGroupId - other.topicGroupId
}

/**
 * Assigns `count` standbys for each stateful task, to processes that do not run the task. Prefers processes with
 * different values for `tags` (KIP-708), then processes that already have the state.
 */
export function assignStandbys(
  members: readonly AssignableMember[],
  active: ReadonlyMap<string, readonly TaskId[]>,
  stateful: ReadonlySet<TaskId>,
  count: number,
  tags: readonly string[] = []
): Map<string, TaskId[]> {
  const standbys = new Map(members.map(({ id }) => [id, [] as TaskId[]]))
  for (const task of stateful) {
    const activeOwner = members.find(({ id }) => active.get(id)?.includes(task))
    const taken = new Set([activeOwner?.processId])
    const standbyCost = (member: AssignableMember): number =>
      (standbys.get(member.id)?.length ?? 0) - (member.state.has(task) ? 1.5 : 0)
    for (let left = count; left > 0; left--) {
      const free = members.filter(({ processId }) => !taken.has(processId))
      if (free.length === 0) break
      const holders = members.filter(({ processId }) => taken.has(processId))
      const sharedTags = ({ clientTags }: AssignableMember): number =>
        tags.filter((tag) => holders.some((holder) => holder.clientTags?.get(tag) === clientTags?.get(tag))).length
      const chosen = free.reduce((a, b) =>
        (sharedTags(b) - sharedTags(a) || standbyCost(b) - standbyCost(a)) < 0 ? b : a
      )
      taken.add(chosen.processId)
      standbys.get(chosen.id)?.push(task)
    }
  }
  return standbys
}
