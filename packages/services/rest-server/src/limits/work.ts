// Shares the event loop between callers. A request works in time slices in its caller's scheduler lane, so more
// connections give a caller no more time. A parsed body needs far more memory than its bytes, so callers also take
// turns with their large bodies. The memory budget for bodies bounds the number that wait.
import { Semaphore, SerialQueue } from '@odradek/base'
import { LaneScheduler, type Pause, type Scheduler, type World } from '@odradek/world'
import { parseJson } from '../json/parse.ts'
import type { JsonStyle } from '../json/values.ts'

/** The CPU-bound work of one request. */
export interface Work {
  /** Await it between steps. */
  readonly pause: Pause
  /** See `parseJson`. */
  parse(text: string, embedded?: readonly string[], style?: JsonStyle): Promise<unknown>
  /** Like `Array.from`, in time slices. */
  map<T, R>(items: Iterable<T>, convert: (item: T, index: number) => R | Promise<R>): Promise<R[]>
}

/** Up to this size, waiting for a turn costs more than parsing. */
const SMALL_CHARS = 2048
const LARGE_CHARS = 128 * 1024
const LARGE_PARSES_MAX = 2
/** The time that callers divide in each event loop iteration. A live record waits for about two iterations. */
const ITERATION_BUDGET_MS = 2

export class WorkShares {
  readonly #scheduler: Scheduler
  readonly #byCaller = new SerialQueue()
  readonly #largeParses = new Semaphore(() => LARGE_PARSES_MAX)

  constructor({ clock, timers }: Pick<World, 'clock' | 'timers'>) {
    this.#scheduler = new LaneScheduler(clock, timers, ITERATION_BUDGET_MS)
  }

  open(caller: string): Work {
    const pause = this.#scheduler.slices(caller)
    return {
      pause,
      parse: (text, embedded = [], style = undefined) => {
        const parse = () => parseJson(text, embedded, pause, style)
        if (text.length <= SMALL_CHARS) return parse()
        const parseInTurn = () => this.#scheduler.turn(caller).then(parse)
        return this.#byCaller.run(
          () => (text.length > LARGE_CHARS ? this.#largeParses.run(parseInTurn) : parseInTurn()),
          caller
        )
      },
      async map<T, R>(items: Iterable<T>, convert: (item: T, index: number) => R | Promise<R>) {
        const results: R[] = []
        for (const item of items) {
          const paused = pause()
          if (paused !== undefined) await paused
          results.push(await convert(item, results.length))
        }
        return results
      }
    }
  }
}
