// Decides when a failed task is restarted, and when it has failed permanently.

const DELAYS_MS = [1000, 4000, 10_000]
/** A failure this long after the last restart counts as a new problem, and resets the backoff. */
const HEALTHY_MS = 60_000

interface History {
  readonly restarts: number
  readonly startedMs: number
  failedMs?: number
}

export class TaskRestarts {
  readonly #tasks = new Map<string, History>()

  /** Called repeatedly while the task is failed. */
  onFailed(task: string, nowMs: number): 'wait' | 'restart' | 'give up' {
    let history = this.#tasks.get(task)
    if (history === undefined || nowMs - history.startedMs >= HEALTHY_MS) history = { restarts: 0, startedMs: nowMs }
    history.failedMs ??= nowMs
    this.#tasks.set(task, history)
    const { restarts, failedMs } = history
    // The status of the previous failure can still be visible just after a restart, so giving up is delayed too.
    if (nowMs - failedMs < (DELAYS_MS[restarts] ?? DELAYS_MS[0])) return 'wait'
    if (restarts === DELAYS_MS.length) return 'give up'
    this.#tasks.set(task, { restarts: restarts + 1, startedMs: nowMs })
    return 'restart'
  }
}
