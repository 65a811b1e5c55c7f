// How far members have restored the state of tasks, as they report it. The assignor prefers members that have a task's state. The reports
// are only in memory, and members repeat them to a new coordinator.
import type { StreamsGroupHeartbeatRequest } from '@odradek/protocol'

export type TaskOffset = NonNullable<StreamsGroupHeartbeatRequest['taskOffsets']>[number]

export interface TaskOffsetReport {
  readonly taskOffsets: readonly TaskOffset[]
  readonly taskEndOffsets: readonly TaskOffset[]
}

type Reported = Pick<StreamsGroupHeartbeatRequest, keyof TaskOffsetReport>

/** For all groups of a shard. A report beyond it is dropped, which costs only restoration time. */
const OFFSETS_MAX = 20_000
/** Longer ids of subtopologies count as further offsets. */
const ID_LENGTH = 64
const NO_REPORT: TaskOffsetReport = { taskOffsets: [], taskEndOffsets: [] }

const memberKey = (groupId: string, memberId: string): string => `${groupId.length} ${groupId}${memberId}`

export class TaskOffsets {
  readonly #reports = new Map<string, TaskOffsetReport>()
  #count = 0

  get(groupId: string, memberId: string): TaskOffsetReport {
    return this.#reports.get(memberKey(groupId, memberId)) ?? NO_REPORT
  }

  /** A list that is null stays unchanged. */
  update(groupId: string, memberId: string, { taskOffsets, taskEndOffsets }: Reported): void {
    if (taskOffsets === null && taskEndOffsets === null) return
    const before = this.get(groupId, memberId)
    const report = {
      taskOffsets: taskOffsets?.toSorted(byTask) ?? before.taskOffsets,
      taskEndOffsets: taskEndOffsets?.toSorted(byTask) ?? before.taskEndOffsets
    }
    this.delete(groupId, memberId)
    const count = countOffsets(report)
    if (count === 0 || this.#count + count > OFFSETS_MAX) return
    this.#count += count
    this.#reports.set(memberKey(groupId, memberId), report)
  }

  delete(groupId: string, memberId: string): void {
    this.#count -= countOffsets(this.get(groupId, memberId))
    this.#reports.delete(memberKey(groupId, memberId))
  }
}

/** A task that one of the lists has twice. */
export function findRepeatedTask({ taskOffsets, taskEndOffsets }: Reported): TaskOffset | undefined {
  const find = (offsets: readonly TaskOffset[] | null) =>
    offsets?.toSorted(byTask).find((each, index, all) => index > 0 && byTask(each, all[index - 1]) === 0)
  return find(taskOffsets) ?? find(taskEndOffsets)
}

function countOffsets({ taskOffsets, taskEndOffsets }: TaskOffsetReport): number {
  return [...taskOffsets, ...taskEndOffsets].reduce(
    (sum, { subtopologyId }) => sum + 1 + Math.floor(subtopologyId.length / ID_LENGTH),
    0
  )
}

function byTask(a: TaskOffset, b: TaskOffset): number {
  if (a.subtopologyId === b.subtopologyId) return a.partition - b.partition
  return a.subtopologyId < b.subtopologyId ? -1 : 1
}
