// Holds the single task that the console runs for a user, across the requests that display it.
import { errorText } from '@odradek/base'
import { Refusal } from '../refusal.ts'
import { runTask, type Task, type TaskProgress } from './task.ts'

interface TaskState {
  readonly title: string
  progress?: TaskProgress
  outcome?: { readonly isDone: boolean; readonly text: string }
}

export class TaskSlot {
  #state: TaskState | undefined
  #cancelling = new AbortController()

  get state(): Readonly<TaskState> | undefined {
    return this.#state
  }

  get isRunning(): boolean {
    return this.#state !== undefined && this.#state.outcome === undefined
  }

  start(title: string, task: Task, throttle: number | undefined): void {
    if (this.isRunning) throw new Refusal('CONFLICT', `Another task is running: ${this.#state?.title}`)
    const state: TaskState = { title }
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
