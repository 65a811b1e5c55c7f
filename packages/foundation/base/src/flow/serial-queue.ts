/** Runs tasks with the same key sequentially, and tasks with different keys concurrently. */
export class SerialQueue {
  readonly #last = new Map<string, Promise<unknown>>()

  /**
   * Runs `task` after the previous tasks, whether they succeeded or failed. It never starts synchronously: a task that
   * queues another task would not be registered as running yet, and both would run at once.
   */
  run<T>(task: () => Promise<T>, key = ''): Promise<T> {
    const start = (): Promise<T> => task()
    const current = (this.#last.get(key) ?? Promise.resolve()).then(start, start)
    this.#last.set(key, current)
    const forget = (): void => {
      if (this.#last.get(key) === current) this.#last.delete(key)
    }
    current.then(forget, forget)
    return current
  }

  /** Resolves when no task runs or waits. */
  async whenIdle(): Promise<void> {
    while (this.#last.size > 0) await Promise.allSettled(this.#last.values())
  }
}
