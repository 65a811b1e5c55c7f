// Kafka's `sticky` task assignor. A task stays on its member if possible. Otherwise it moves to a member with a copy of
// its state, or else to the process with the lowest load per member. Standbys are placed on different processes than
// the active task. No member exceeds its quota while another member is below its quota.
import type { Partitions } from '../consumer/member.ts'
import { byTask, type TaskOffset } from './task-offsets.ts'
import { parseSubtopologyId, parseTaskKind, type TaskKind, taskListKey } from './tasks.ts'

export interface AssignedStreamsMember {
  readonly memberId: string
  readonly processId: string
  /** The member's tasks in the last assignment. */
  readonly current: Partitions
  /** The offsets of the state on the member's disk, which may include tasks that the member is not assigned. */
  readonly taskOffsets?: readonly TaskOffset[]
}

export interface AssignableSubtopology {
  readonly subtopologyId: string
  readonly taskCount: number
  readonly isStateful: boolean
}

interface Task {
  readonly id: string
  readonly subtopologyId: string
  readonly partition: number
}

export function assignTasks(options: {
  readonly members: readonly AssignedStreamsMember[]
  readonly subtopologies: readonly AssignableSubtopology[]
  readonly standbyReplicas: number
}): Map<string, Partitions> {
  const { members, subtopologies, standbyReplicas } = options
  if (members.length === 0) return new Map()
  const tasks = subtopologies.flatMap(subtopologyTasks)
  const standbys =
    standbyReplicas === 0 ? [] : subtopologies.filter(({ isStateful }) => isStateful).flatMap(subtopologyTasks)
  const work = new Assignment(members, { active: tasks.length, all: tasks.length + standbys.length * standbyReplicas })
  work.assignActive(tasks)
  work.assignStandbys(standbys, standbyReplicas)
  return new Map(work.workers.map(({ memberId, tasks: given }) => [memberId, given]))
}

function subtopologyTasks({ subtopologyId, taskCount }: AssignableSubtopology): Task[] {
  return Array.from({ length: taskCount }, (_, partition) => ({
    id: taskId(subtopologyId, partition),
    subtopologyId,
    partition
  }))
}

function taskId(subtopologyId: string, partition: number): string {
  return `${subtopologyId} ${partition}`
}

interface Worker {
  readonly memberId: string
  readonly process: Process
  readonly tasks: Map<string, Set<number>>
  load: number
}

/** The members of one process share its disk, so it needs only one copy of a task. */
interface Process {
  readonly workers: MinHeap<Worker>
  readonly taskIds: Set<string>
  load: number
}

/**
 * The maximum number of tasks per member. When a member reaches this quota, the quota is recomputed for the remaining
 * members, and may shrink.
 */
class Quota {
  #tasks: number
  #members: number

  constructor(tasks: number, members: number) {
    this.#tasks = tasks
    this.#members = members
  }

  get size(): number {
    return this.#members === 0 ? 0 : Math.ceil(this.#tasks / this.#members)
  }

  onAssigned({ load }: Worker): void {
    if (load !== this.size) return
    this.#tasks -= load
    this.#members--
  }
}

class Assignment {
  readonly workers: Worker[]
  readonly #processes = new MinHeap<Process>(({ load, workers }) => load / workers.size)
  readonly #activeQuota: Quota
  readonly #totalQuota: Quota
  /** The previous owners by task. */
  readonly #owners = new Map<string, Worker>()
  /** The members with a copy of each task's state: its standbys first, and then other members by descending offset. */
  readonly #standbys = new Map<string, Worker[]>()

  constructor(members: readonly AssignedStreamsMember[], tasks: { readonly active: number; readonly all: number }) {
    this.#activeQuota = new Quota(tasks.active, members.length)
    this.#totalQuota = new Quota(tasks.all, members.length)
    const byProcess = new Map<string, Process>()
    this.workers = members.map(({ memberId, processId, current }) => {
      const process = byProcess.getOrInsertComputed(processId, () => ({
        workers: new MinHeap<Worker>(({ load }) => load),
        taskIds: new Set<string>(),
        load: 0
      }))
      const worker: Worker = { memberId, process, tasks: new Map(), load: 0 }
      process.workers.push(worker)
      this.#remember(worker, current)
      return worker
    })
    for (const process of byProcess.values()) this.#processes.push(process)
    this.#rankCopies(members)
  }

  #rankCopies(members: readonly AssignedStreamsMember[]): void {
    const reports = members.flatMap(({ taskOffsets = [] }, index) =>
      taskOffsets.map(({ subtopologyId, partition, offset }) => ({
        id: taskId(subtopologyId, partition),
        offset,
        worker: this.workers[index]
      }))
    )
    for (const [id, copies] of Map.groupBy(reports, (report) => report.id)) {
      const ranked = copies.sort((a, b) => b.offset - a.offset).map(({ worker }) => worker)
      const standbys = new Set(this.#standbys.get(id))
      this.#standbys.set(id, [...new Set([...ranked.filter((worker) => standbys.has(worker)), ...standbys, ...ranked])])
    }
  }

  #remember(worker: Worker, current: Partitions): void {
    for (const [key, partitions] of current) {
      for (const partition of partitions) {
        const id = taskId(parseSubtopologyId(key), partition)
        if (parseTaskKind(key) === 'active') this.#owners.set(id, worker)
        else this.#standbys.getOrInsert(id, []).push(worker)
      }
    }
  }

  assignActive(tasks: readonly Task[]): void {
    const keep = (task: Task, worker: Worker | undefined): boolean => {
      if (worker === undefined || worker.load >= this.#activeQuota.size) return false
      this.#assign(worker, task, 'active')
      return true
    }
    // Tasks are assigned partition by partition, so that overloaded members give up some tasks of each subtopology.
    const rest = [...tasks]
      .sort((a, b) => a.partition - b.partition)
      .filter((task) => !keep(task, this.#owners.get(task.id)))
      .filter((task) => !keep(task, leastLoaded(this.#standbys.get(task.id))))
    for (const task of rest.sort(byTask)) this.#assign(this.#processes.least().workers.least(), task, 'active')
  }

  assignStandbys(tasks: readonly Task[], replicas: number): void {
    for (const task of tasks) {
      const owner = this.#owners.get(task.id)
      const before = [...(owner === undefined ? [] : [owner]), ...(this.#standbys.get(task.id) ?? [])]
      const isWithout = ({ taskIds }: Process): boolean => !taskIds.has(task.id)
      for (let replica = 0; replica < replicas; replica++) {
        const again = before.find(({ process, load }) => isWithout(process) && load < this.#totalQuota.size)
        const worker = again ?? this.#processes.leastWhere(isWithout)?.workers.least()
        // Every process already has the task: the application has fewer processes than copies.
        if (worker === undefined) break
        this.#assign(worker, task, 'standby')
      }
    }
  }

  #assign(worker: Worker, { id, subtopologyId, partition }: Task, kind: TaskKind): void {
    const { process, tasks } = worker
    const key = taskListKey(kind, subtopologyId)
    const partitions = tasks.get(key)
    if (partitions === undefined) tasks.set(key, new Set([partition]))
    else partitions.add(partition)
    process.taskIds.add(id)
    worker.load++
    process.load++
    process.workers.onGrown(worker)
    this.#processes.onGrown(process)
    if (kind === 'active') this.#activeQuota.onAssigned(worker)
    this.#totalQuota.onAssigned(worker)
  }
}

function leastLoaded(workers: readonly Worker[] = []): Worker | undefined {
  return workers.reduce<Worker | undefined>(
    (least, worker) => (least === undefined || worker.load < least.load ? worker : least),
    undefined
  )
}

/** A binary heap for values that only increase; among equal entries the oldest comes first. */
class MinHeap<T> {
  readonly #sizeOf: (item: T) => number
  readonly #items: T[] = []
  readonly #positions = new Map<T, number>()
  readonly #order = new Map<T, number>()

  constructor(countPartitions: (item: T) => number) {
    this.#sizeOf = countPartitions
  }

  get size(): number {
    return this.#items.length
  }

  /** All values must be added before the first one increases. */
  push(item: T): void {
    this.#order.set(item, this.#items.length)
    this.#positions.set(item, this.#items.length)
    this.#items.push(item)
  }

  least(): T {
    return this.#items[0]
  }

  leastWhere(isWanted: (item: T) => boolean): T | undefined {
    if (isWanted(this.#items[0])) return this.#items[0]
    return this.#items
      .filter(isWanted)
      .reduce<T | undefined>((a, b) => (a === undefined || this.#isBefore(b, a) ? b : a), undefined)
  }

  onGrown(item: T): void {
    let place = this.#positions.get(item) as number
    for (;;) {
      const left = 2 * place + 1
      if (left >= this.#items.length) break
      const right = left + 1
      const child = right < this.#items.length && this.#isBefore(this.#items[right], this.#items[left]) ? right : left
      if (!this.#isBefore(this.#items[child], item)) break
      this.#put(this.#items[child], place)
      place = child
    }
    this.#put(item, place)
  }

  #put(item: T, place: number): void {
    this.#items[place] = item
    this.#positions.set(item, place)
  }

  #isBefore(a: T, b: T): boolean {
    const difference = this.#sizeOf(a) - this.#sizeOf(b)
    return difference === 0 ? (this.#order.get(a) as number) < (this.#order.get(b) as number) : difference < 0
  }
}
