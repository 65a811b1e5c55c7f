// Runs the steps that follow from a turn's socket reads in one deferred callback. A write, and the responses that it
// makes possible, then need no further turns of the event loop, each of which may be long on a busy node.
import type { Timers } from './ports.ts'

/** Steps that keep adding steps must let the sockets be read. */
const ROUNDS_MAX = 2

class EndOfTurn {
  readonly #timers: Pick<Timers, 'defer'>
  #steps: (() => void)[] = []
  #isScheduled = false

  constructor(timers: Pick<Timers, 'defer'>) {
    this.#timers = timers
  }

  add(step: () => void): void {
    this.#steps.push(step)
    if (!this.#isScheduled) this.#timers.defer(this.#run)
    this.#isScheduled = true
  }

  readonly #run = (): void => {
    const steps = this.#steps
    let next = 0
    try {
      for (let round = 0; round < ROUNDS_MAX; round++) {
        for (const end = steps.length; next < end;) steps[next++]()
      }
    } finally {
      this.#isScheduled = next < steps.length
      this.#steps = this.#isScheduled ? steps.slice(next) : []
      if (this.#isScheduled) this.#timers.defer(this.#run)
    }
  }
}

const queues = new WeakMap<object, EndOfTurn>()

/**
 * Like `timers.defer`, but a step that another step adds can run in the same turn, so this is no way to yield. Steps
 * run in order, without promise callbacks in between.
 */
export function atEndOfTurn(timers: Pick<Timers, 'defer'>, step: () => void): void {
  let queue = queues.get(timers)
  if (queue === undefined) {
    queue = new EndOfTurn(timers)
    queues.set(timers, queue)
  }
  queue.add(step)
}
