import { Queue } from './queue.ts'
/** Limits the number of concurrent tasks; the others wait in order. Callers must bound the number of waiting tasks. */
export class Semaphore {
  readonly #limit: () => number
  readonly #waiting = new Queue<() => void>()
  #running = 0

  constructor(limit: () => number) {
    this.#limit = limit
  }

  get waitingCount(): number {
    return this.#waiting.length
  }

  get isIdle(): boolean {
    return this.#running === 0
  }

  async run<T>(task: () => Promise<T>): Promise<T> {
    if (this.#waiting.length === 0 && this.#running < this.#limit()) this.#running++
    else await new Promise<void>((resolve) => this.#waiting.push(resolve))
    try {
      return await task()
    } finally {
      this.#running--
      while (this.#waiting.length > 0 && this.#running < this.#limit()) {
        this.#running++
        this.#waiting.shift()?.()
      }
    }
  }
}

/** Runs `work` over `items`, `limit` at a time. Starts no more items after the first failure, which it throws. */
export async function atMost<T>(
  limit: number,
  items: readonly T[],
  work: (item: T) => Promise<unknown>
): Promise<void> {
  let next = 0
  const worker = async (): Promise<void> => {
    while (next < items.length) await work(items[next++])
  }
  await Promise.all(Array.from({ length: Math.min(limit, items.length) }, worker)).catch((error: unknown) => {
    next = items.length
    throw error
  })
}
