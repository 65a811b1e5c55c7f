// Work that several callers request at once. Requests that arrive during a run share the next run, which sees
// everything that happened before them.

export class SharedRun {
  readonly #work: () => Promise<void>
  #current: Promise<void> | undefined
  #next: Promise<void> | undefined

  constructor(work: () => Promise<void>) {
    this.#work = work
  }

  run(): Promise<void> {
    this.#next ??= (this.#current ?? Promise.resolve())
      .catch(() => undefined)
      .then(() => {
        this.#current = this.#next
        this.#next = undefined
        return this.#work()
      })
    return this.#next
  }
}
