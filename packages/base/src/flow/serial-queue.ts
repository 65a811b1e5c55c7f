/** Runs the tasks of one key one after the other, and those of different keys side by side. */
export class SerialQueue {
  readonly #last = new Map<string, Promise<unknown>>()

  /**
   * Runs `task` after the previous ones, whether they succeeded or failed. It never starts within this call: a task
   * that requests another one would not be known as running yet, and both would run at once.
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
