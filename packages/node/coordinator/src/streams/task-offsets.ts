// How far members have restored the state of tasks, as they report it. The assignor prefers members that have a task's
// state. The reports are only in memory, and members repeat them to a new coordinator.
import type { StreamsGroupHeartbeatRequest } from '@odradek/protocol'

export type TaskOffset = NonNullable<StreamsGroupHeartbeatRequest['taskOffsets']>[number]

export interface TaskOffsetReport {
  readonly taskOffsets: readonly TaskOffset[]
  readonly taskEndOffsets: readonly TaskOffset[]
}

type Reported = Pick<StreamsGroupHeartbeatRequest, keyof TaskOffsetReport>

/** The memory accounting of groups. A report is charged to the owner of its group. */
export interface ReportMemory {
  owner(groupId: string): string
  hasRoomFor(groupId: string): boolean
  count(owner: string, change: number): void
}

interface GroupReports {
  readonly owner: string
  readonly byMember: Map<string, TaskOffsetReport>
  count: number
}

/**
 * The limit per group, enough for 10,000 tasks with two standbys. A report that exceeds it is dropped, which costs only
 * restoration time.
 */
const OFFSETS_MAX = 60_000
const OFFSET_BYTES = 150
/** Each multiple of this length in a subtopology id counts as an additional offset. */
const ID_LENGTH = 64
const NO_REPORT: TaskOffsetReport = { taskOffsets: [], taskEndOffsets: [] }

export class TaskOffsets {
  readonly #memory: ReportMemory
  readonly #groups = new Map<string, GroupReports>()

  constructor(memory: ReportMemory) {
    this.#memory = memory
  }

  get(groupId: string, memberId: string): TaskOffsetReport {
    return this.#groups.get(groupId)?.byMember.get(memberId) ?? NO_REPORT
  }

  /** A list that is null stays unchanged. */
  update(groupId: string, memberId: string, { taskOffsets, taskEndOffsets }: Reported): void {
    if (taskOffsets === null && taskEndOffsets === null) return
    const before = this.get(groupId, memberId)
    const report = {
      taskOffsets: taskOffsets?.map(copy).sort(byTask) ?? before.taskOffsets,
      taskEndOffsets: taskEndOffsets?.map(copy).sort(byTask) ?? before.taskEndOffsets
    }
    this.delete(groupId, memberId)
    const count = countOffsets(report)
    if (count === 0 || (count > countOffsets(before) && !this.#memory.hasRoomFor(groupId))) return
    const group = this.#groups.get(groupId) ?? { owner: this.#memory.owner(groupId), byMember: new Map(), count: 0 }
    if (group.count + count > OFFSETS_MAX) return
    this.#groups.set(groupId, group)
    group.byMember.set(memberId, report)
    this.#count(group, count)
  }

  delete(groupId: string, memberId: string): void {
    const group = this.#groups.get(groupId)
    if (group === undefined) return
    this.#count(group, -countOffsets(this.get(groupId, memberId)))
    group.byMember.delete(memberId)
    if (group.byMember.size === 0) this.#groups.delete(groupId)
  }

  clear(): void {
    for (const group of this.#groups.values()) this.#count(group, -group.count)
    this.#groups.clear()
  }

  #count(group: GroupReports, change: number): void {
    group.count += change
    this.#memory.count(group.owner, change * OFFSET_BYTES)
  }
}

/** Copies only the known fields, because unknown tagged fields would keep the whole request in memory. */
function copy({ subtopologyId, partition, offset }: TaskOffset): TaskOffset {
  return { subtopologyId, partition, offset }
}

/** Finds a task that appears twice in one of the lists. */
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

export function byTask(a: Omit<TaskOffset, 'offset'>, b: Omit<TaskOffset, 'offset'>): number {
  if (a.subtopologyId === b.subtopologyId) return a.partition - b.partition
  return a.subtopologyId < b.subtopologyId ? -1 : 1
}
