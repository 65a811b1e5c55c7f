// The timestamps that were ahead of the reader's clock when a task read them. Each waits here, and then counts as if
// its record had been appended at that time: after the records that came before, so never in the middle of a backlog.
import { OPTIONAL_PREFIX } from '../processor/observed-time.ts'

/** Starts the `metadata` keys of the timestamps that wait. */
const KEY_PREFIX = `${OPTIONAL_PREFIX}future-`
/** Timestamps that are closer to each other than this share of their lead wait as one, which bounds their number. */
const RESOLUTION = 1 / 32

export class FutureTimes {
  readonly #now: () => number
  /** `round` is the number of records on time that came before. */
  readonly #waiting = new Map<number, { time: number; round: number }>()
  #round = 0
  #clockMs = -1
  /** No waiting timestamp is lower. */
  #lowest = Number.POSITIVE_INFINITY
  /** -1 if no timestamp waits. */
  highest = -1

  constructor(now: () => number) {
    this.#now = now
  }

  /** Reads the clock only for a timestamp beyond its last reading. */
  isFuture(timestamp: number): boolean {
    if (timestamp <= this.#clockMs) return false
    this.#clockMs = Math.max(this.#clockMs, this.#now())
    return timestamp > this.#clockMs
  }

  add(time: number): void {
    const stepMs = 2 ** Math.floor(Math.log2(Math.max(1, (time - this.#clockMs) * RESOLUTION)))
    const entry = this.#waiting.getOrInsert(Math.ceil(time / stepMs) * stepMs, { time, round: this.#round })
    entry.time = Math.max(entry.time, time)
    this.#lowest = Math.min(this.#lowest, time)
    this.highest = Math.max(this.highest, time)
  }

  /**
   * Keeps the highest timestamp for each magnitude of lead, so that one far ahead does not hide those of producers with
   * a small skew.
   */
  save(time: number, metadata: Map<string, number>): void {
    const key = KEY_PREFIX + Math.ceil(Math.log2(Math.max(1, time - this.#clockMs)) / 4)
    metadata.set(key, Math.max(time, metadata.get(key) ?? -1))
  }

  restore(metadata: ReadonlyMap<string, number>): void {
    this.#clockMs = this.#now()
    for (const [key, time] of metadata) {
      if (key.startsWith(KEY_PREFIX)) this.add(time)
    }
    // Records on time may have followed them.
    this.onTime()
  }

  /** Deletes the saved timestamps that stream time has reached. */
  forget(streamTime: number, metadata: Map<string, number>): void {
    for (const [key, time] of metadata) {
      if (time <= streamTime && key.startsWith(KEY_PREFIX)) metadata.delete(key)
    }
  }

  /** Called for each record that is not from the future. */
  onTime(): void {
    this.#round++
  }

  /** Removes the timestamps up to `time`, and returns the highest of them; -1 if there is none. */
  takeUntil(time: number): number {
    return this.#take(time, 0)
  }

  /**
   * If all producers are ahead, no record advances time, and a busy task never catches up. Takes the timestamps that the
   * clock has reached and that no record on time has followed.
   */
  takeUndisputed(): number {
    return this.#take(this.#clockMs, this.#round)
  }

  #take(until: number, fromRound: number): number {
    if (until < this.#lowest) return -1
    let taken = -1
    this.#lowest = Number.POSITIVE_INFINITY
    this.highest = -1
    for (const [key, { time, round }] of this.#waiting) {
      if (time <= until && round >= fromRound) {
        taken = Math.max(taken, time)
        this.#waiting.delete(key)
      } else {
        this.#lowest = Math.min(this.#lowest, time)
        this.highest = Math.max(this.highest, time)
      }
    }
    return taken
  }
}
