// Holds the single task that the console runs for a user, across the requests that display it.
import { errorText } from '@odradek/base'
import { Refusal } from '../refusal.ts'
import type { BalancePlan } from './balance-plan.ts'
import { runTask, type Task, type TaskProgress } from './task.ts'

interface TaskState {
  readonly title: string
  /** Distinguishes this task from earlier ones with the same title. */
  readonly startedAtMs: number
  progress?: TaskProgress
  outcome?: { readonly isDone: boolean; readonly text: string }
}

export class TaskSlot {
  /** The last balance that was previewed. A balance follows the measured load, so planning again may give other moves. */
  shownBalance: BalancePlan | undefined
  #state: TaskState | undefined
  #cancelling = new AbortController()

  get state(): Readonly<TaskState> | undefined {
    return this.#state
  }

  get isRunning(): boolean {
    return this.#state !== undefined && this.#state.outcome === undefined
  }

  start(title: string, task: Task, { throttle, nowMs }: { throttle?: number | undefined; nowMs: number }): void {
    if (this.isRunning) throw new Refusal('CONFLICT', `Another task is running: ${this.#state?.title}`)
    const state: TaskState = { title, startedAtMs: nowMs }
    this.#state = state
    this.#cancelling = new AbortController()
    const { signal } = this.#cancelling
    const update = (change: Partial<TaskState>): void => void Object.assign(state, change)
    runTask(task, { signal, throttle, onProgress: (progress) => update({ progress }) }).then(
      () => update({ outcome: { isDone: true, text: task.result } }),
      (error) => update({ outcome: { isDone: false, text: error === signal.reason ? 'Cancelled.' : errorText(error) } })
    )
  }

  cancel(): void {
    this.#cancelling.abort()
  }
}
