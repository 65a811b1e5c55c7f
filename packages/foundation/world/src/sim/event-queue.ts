import { Heap } from '@odradek/base'
import type { SimProcess } from './process.ts'

export interface SimEvent {
  timeMs: number
  sequence: number
  /** The process that runs the event; undefined for events of kernels and the network. */
  readonly process: SimProcess | undefined
  readonly label: string
  /** Undefined after the event has run or was cancelled. */
  run: (() => void) | undefined
}

/** Most events are due within this time. Most of the others are timeouts that will be cancelled. */
const SOON_MS = 20

/** Returns the earliest event first, and events of the same time in the order of their creation. */
export class EventQueue {
  readonly #sorted = new Heap(compare)
  /** Later events are sorted only when the first of them is next; by then most are cancelled. */
  #unsorted: SimEvent[] = []
  #firstUnsortedMs = Infinity

  add(event: SimEvent, delayMs: number): void {
    if (delayMs < SOON_MS) {
      this.#sorted.add(event)
      return
    }
    this.#unsorted.push(event)
    this.#firstUnsortedMs = Math.min(this.#firstUnsortedMs, event.timeMs)
  }

  /** The next event to run; cancelled ones and those of dead processes are dropped. */
  peek(): SimEvent | undefined {
    for (;;) {
      const event = this.#sorted.first
      if (this.#unsorted.length > 0 && (event === undefined || event.timeMs >= this.#firstUnsortedMs)) this.#sort()
      else if (event === undefined || isLive(event)) return event
      else this.#sorted.take()
    }
  }

  /** Removes the event that `peek` has returned. */
  take(): void {
    this.#sorted.take()
  }

  #sort(): void {
    for (const event of this.#unsorted) {
      if (isLive(event)) this.#sorted.add(event)
    }
    this.#unsorted = []
    this.#firstUnsortedMs = Infinity
  }
}

function isLive(event: SimEvent): boolean {
  return event.run !== undefined && event.process?.isAlive !== false
}

/** The result is a whole number, because V8 would allocate a fraction. */
function compare(left: SimEvent, right: SimEvent): number {
  if (left.timeMs === right.timeMs) return left.sequence - right.sequence
  return left.timeMs < right.timeMs ? -1 : 1
}
