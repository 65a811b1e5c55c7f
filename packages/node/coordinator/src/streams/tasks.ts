// Tasks of streams members. A task is a subtopology and a partition, and a member has it as an active task, a standby
// or a warm-up. They are stored by type and subtopology like the partitions of a consumer, so that both use the same
// reconciliation.
import type { HeldPartitions, Partitions } from '../consumer/member.ts'

export const TASK_KINDS = ['active', 'standby', 'warmup'] as const
export type TaskKind = (typeof TASK_KINDS)[number]

export interface TaskIds {
  readonly subtopologyId: string
  readonly partitions: readonly number[]
  /** The epoch in which each task was assigned to the member; absent in a target assignment. */
  readonly assignmentEpochs?: readonly number[] | null
}

/** Tasks in the form of requests and records. */
export interface TaskLists {
  readonly activeTasks: readonly TaskIds[]
  readonly standbyTasks: readonly TaskIds[]
  readonly warmupTasks: readonly TaskIds[]
}

export const NO_TASKS: Partitions = new Map()

/** The key for the tasks of one type and subtopology. */
export function taskListKey(kind: TaskKind, subtopologyId: string): string {
  return `${kind} ${subtopologyId}`
}

export function parseTaskKind(key: string): TaskKind {
  return key.slice(0, key.indexOf(' ')) as TaskKind
}

export function parseSubtopologyId(key: string): string {
  return key.slice(key.indexOf(' ') + 1)
}

export function tasksFrom(lists: TaskLists): Partitions {
  const tasks = new Map<string, Set<number>>()
  for (const kind of TASK_KINDS) {
    for (const { subtopologyId, partitions } of lists[`${kind}Tasks`]) {
      if (partitions.length > 0) tasks.set(taskListKey(kind, subtopologyId), new Set(partitions))
    }
  }
  return tasks
}

export function heldTasksFrom(lists: TaskLists, memberEpoch: number): HeldPartitions {
  const tasks = new Map<string, Map<number, number>>()
  for (const kind of TASK_KINDS) {
    for (const { subtopologyId, partitions, assignmentEpochs } of lists[`${kind}Tasks`]) {
      if (partitions.length === 0) continue
      const held = partitions.map((partition, index): [number, number] => [
        partition,
        assignmentEpochs?.[index] ?? memberEpoch
      ])
      tasks.set(taskListKey(kind, subtopologyId), new Map(held))
    }
  }
  return tasks
}

/** Sorted by subtopology and partition. */
export function listTasks(
  tasks: Partitions | HeldPartitions,
  kind: TaskKind
): { subtopologyId: string; partitions: number[] }[] {
  return taskKeys(tasks, kind).map((key) => ({
    subtopologyId: parseSubtopologyId(key),
    partitions: sorted(tasks.get(key)?.keys() ?? [])
  }))
}

/** The log stores assignment epochs only for active tasks, because they are used to validate offset commits. */
export function listHeldTasks(
  tasks: HeldPartitions
): { subtopologyId: string; partitions: number[]; assignmentEpochs: number[] }[] {
  return taskKeys(tasks, 'active').map((key) => {
    const partitions = sorted(tasks.get(key)?.keys() ?? [])
    const assignmentEpochs = partitions.map((partition) => tasks.get(key)?.get(partition) ?? 0)
    return { subtopologyId: parseSubtopologyId(key), partitions, assignmentEpochs }
  })
}

function taskKeys(tasks: Partitions | HeldPartitions, kind: TaskKind): string[] {
  return [...tasks.keys()].filter((key) => parseTaskKind(key) === kind).sort()
}

function sorted(partitions: Iterable<number>): number[] {
  return [...partitions].sort((a, b) => a - b)
}
