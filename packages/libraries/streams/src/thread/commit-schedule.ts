// Decides when each task of a thread commits. A task's offsets, state and output are independent of the other tasks', so
// a commit takes the tasks that are ready, and leaves out those that wait for async calls. Such a task *drains*: it
// starts no record until its calls have finished, and a later commit takes it. It does no I/O.
import type { TopicPartition } from '@odradek/client'
import type { ReadOptions } from '../runtime/options.ts'
import type { TaskSlot } from './thread-tasks.ts'

export interface ScheduleParts {
  readonly options: Pick<ReadOptions, 'settings' | 'hasCommitInterval'>
  readonly now: () => number
  /** True if the task has output that nobody can read before its commit. */
  readonly holdsOutput: (slot: TaskSlot) => boolean
  readonly lag: (partition: TopicPartition) => number | undefined
}

interface Turn {
  isDue: boolean
  committedAtMs: number
  /** How long the task had to drain for its last commit. */
  drainMs: number
}

/** Output that waits for a commit causes one at most this often. */
const PROMPT_MS = 100
const RETRY_MS = 100
/** Draining leaves call slots unused, so a task first works this many times as long as it last drained. */
const WORK_TO_DRAIN_RATIO = 9
const WORK_MS_MAX = 1000
/** For all tasks of a thread. Changes to stores on disk stay in memory until they are written. */
const UNWRITTEN_BYTES_MAX = 32_000_000
/** For each task. LMDB takes all changes of a transaction in one turn, at up to a microsecond for each. */
const UNWRITTEN_COUNT_MAX = 60_000

/** True if the thread must commit early, and write the changes of its stores. */
export function mustWriteStores(slots: readonly Pick<TaskSlot, 'storage'>[]): boolean {
  return (
    slots.reduce((bytes, { storage }) => bytes + storage.unwrittenBytes, 0) > UNWRITTEN_BYTES_MAX ||
    slots.some(({ storage }) => storage.unwrittenCount > UNWRITTEN_COUNT_MAX)
  )
}

/** How long a draining task has waited without any of its calls finishing. */
export function measureStallMs({ task, drainingSinceMs, advancedAtMs }: TaskSlot, nowMs: number): number {
  return drainingSinceMs === undefined || !task.agenda.hasCalls ? 0 : nowMs - Math.max(drainingSinceMs, advancedAtMs)
}

export class CommitSchedule {
  readonly #parts: ScheduleParts
  readonly #turns = new WeakMap<TaskSlot, Turn>()
  /** When all tasks are due. */
  #nextRoundMs = 0
  #isRoundOpen = false
  /** The earliest commit for tasks that an earlier commit has left out. */
  #nextFollowUpMs = 0
  #nextPromptMs = 0
  #wakeAtMs = Number.POSITIVE_INFINITY

  constructor(parts: ScheduleParts) {
    this.#parts = parts
  }

  /** How long the thread may wait for records before it calls `select` again. */
  get waitMs(): number {
    return Math.min(this.#nextRoundMs, this.#wakeAtMs) - this.#parts.now()
  }

  start(): void {
    this.#nextRoundMs = this.#parts.now() + this.#parts.options.settings['commit.interval.ms']
  }

  commitWithin(ms: number): void {
    this.#nextRoundMs = Math.min(this.#nextRoundMs, this.#parts.now() + ms)
  }

  /** Returns the tasks for a commit, or undefined if none is due. Starts to drain the busy tasks that are overdue. */
  select(running: readonly TaskSlot[]): Set<TaskSlot> | undefined {
    const nowMs = this.#parts.now()
    this.#isRoundOpen = nowMs >= this.#nextRoundMs
    this.#wakeAtMs = this.#isRoundOpen ? nowMs : Number.POSITIVE_INFINITY
    const ready = new Set<TaskSlot>()
    for (const slot of running) {
      const turn = this.#turn(slot)
      const { task } = slot
      turn.isDue ||= this.#isRoundOpen || task.wantsCommit
      if (task.agenda.hasCalls) {
        if (turn.isDue && (task.wantsCommit || nowMs >= this.#drainAtMs(turn))) slot.drainingSinceMs ??= nowMs
      } else if (turn.isDue) {
        ready.add(slot)
        this.#wakeAtMs = Math.min(this.#wakeAtMs, task.wantsCommit ? nowMs : this.#nextFollowUpMs)
        if (slot.drainingSinceMs !== undefined) turn.drainMs = slot.advancedAtMs - slot.drainingSinceMs
      } else if (this.#isPrompt(slot)) {
        ready.add(slot)
        this.#wakeAtMs = Math.min(this.#wakeAtMs, this.#nextPromptMs)
      }
    }
    return nowMs >= this.#wakeAtMs ? ready : undefined
  }

  /** The intervals start after the commit, or slow commits would leave no time for processing. */
  onFinished(slots: readonly TaskSlot[], commit: { beginMs: number; isAccepted: boolean; isComplete: boolean }): void {
    const nowMs = this.#parts.now()
    const durationMs = nowMs - commit.beginMs
    for (const slot of slots) {
      slot.drainingSinceMs = undefined
      Object.assign(this.#turn(slot), { isDue: false, committedAtMs: nowMs })
    }
    if (this.#isRoundOpen || commit.isComplete) this.start()
    this.#isRoundOpen = false
    this.#wakeAtMs = Number.POSITIVE_INFINITY
    this.#nextFollowUpMs = nowMs + Math.min(PROMPT_MS, 2 * durationMs)
    this.#nextPromptMs = nowMs + PROMPT_MS
    // A rejected commit is retried sooner, after processing has had as much time as the commit took.
    if (!commit.isAccepted) this.commitWithin(Math.max(RETRY_MS, durationMs))
  }

  #turn(slot: TaskSlot): Turn {
    return this.#turns.getOrInsertComputed(slot, () => ({ isDue: false, committedAtMs: this.#parts.now(), drainMs: 0 }))
  }

  #drainAtMs({ committedAtMs, drainMs }: Turn): number {
    if (this.#parts.options.hasCommitInterval) return committedAtMs
    return committedAtMs + Math.min(WORK_MS_MAX, WORK_TO_DRAIN_RATIO * drainMs)
  }

  /** The default interval lets caches merge updates, and saves commits in a backlog. Otherwise it would only delay. */
  #isPrompt(slot: TaskSlot): boolean {
    const { options, holdsOutput, lag } = this.#parts
    const { task, partitions } = slot
    if (options.hasCommitInterval || !holdsOutput(slot) || task.queues.hasRecords || task.hasCachedResults) return false
    return partitions.every((partition) => lag(partition) === 0)
  }
}
