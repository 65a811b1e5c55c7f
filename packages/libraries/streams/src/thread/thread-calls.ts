// Reports a thread's async calls to the client's work tracker, which provides the warning, the metric and the health
// check. A call that was in flight when the thread lost its group membership stays listed until the thread makes
// progress again. Otherwise a call that hangs in every attempt would look healthy after each restart.
import type { Work } from '@odradek/client/internal'
import type { Step } from '../processor/agenda.ts'
import type { TaskSlot } from './thread-tasks.ts'

export class ThreadCalls {
  readonly #tasks: Iterable<TaskSlot>
  #interrupted: readonly Work[] = []
  #lossCount = 0
  /** Resolves when the interrupted calls have settled. */
  settled: Promise<unknown> | undefined

  constructor(tasks: Iterable<TaskSlot>) {
    this.#tasks = tasks
  }

  get isWaiting(): boolean {
    return this.#inFlight().length > 0
  }

  list(): Work[] {
    return [...this.#interrupted, ...this.#inFlight().map(toWork)]
  }

  /** Call this before the tasks are cancelled. Returns the number of losses since the last progress. */
  onMembershipLost(): number {
    this.interrupt()
    return ++this.#lossCount
  }

  /** Call this before the tasks are cancelled. */
  interrupt(): void {
    const calls = this.#inFlight()
    this.#interrupted = calls.map(toWork)
    this.settled = Promise.all(calls.map(({ step }) => step.call?.settled))
  }

  onProgress(): void {
    this.#interrupted = []
    this.#lossCount = 0
  }

  #inFlight(): { taskId: string; step: Step }[] {
    return [...this.#tasks].flatMap(({ task }) =>
      Array.from(task.agenda.calls(), (step) => ({ taskId: task.id, step }))
    )
  }
}

function toWork({ taskId, step: { gate, origin, call } }: { taskId: string; step: Step }): Work {
  const { topic, partition, offset } = origin.record
  const work = { kind: `async call (${gate.node ?? 'serdes'}, task ${taskId})`, attempt: call?.id }
  return topic === null ? work : { ...work, topic, partition, offset }
}
