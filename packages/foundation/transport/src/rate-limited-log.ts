// Log lines that clients can cause: at most `linesMax` for each reason and window, with the number of omitted ones.
import type { LogLevel, World } from '@odradek/world'

const WINDOW_MS = 10_000

interface Entry {
  sinceMs: number
  logged: number
  suppressed: number
}

export class RateLimitedLog {
  readonly #world: World
  readonly #logger: string
  readonly #entries = new Map<string, Entry>()

  readonly #linesMax: number

  constructor(world: World, logger: string, { linesMax = 1 } = {}) {
    this.#linesMax = linesMax
    this.#world = world
    this.#logger = logger
  }

  /** `reason` is one of a few fixed words. The message may contain data from the peer and is escaped here. */
  log(level: LogLevel, reason: string, message: string): void {
    const now = this.#world.clock.monotonicMs()
    const entry = this.#entries.get(reason)
    if (entry !== undefined && now - entry.sinceMs < WINDOW_MS) {
      if (entry.logged++ < this.#linesMax) this.#world.logger.log(level, this.#logger, printable(message))
      else entry.suppressed++
      return
    }
    const more =
      entry !== undefined && entry.suppressed > 0 ? ` (${entry.suppressed} more like this were not logged)` : ''
    this.#entries.set(reason, { sinceMs: now, logged: 1, suppressed: 0 })
    this.#world.logger.log(level, this.#logger, printable(message) + more)
  }
}

/** No control characters (log injection) and no endless lines. */
export function printable(text: string): string {
  // biome-ignore lint/suspicious/noControlCharactersInRegex: the expression replaces them
  return text.slice(0, 500).replace(/[\u0000-\u001f\u007f-\u009f\u2028\u2029]/g, '?')
}
