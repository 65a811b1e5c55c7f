// A metric over the last day, with one point per minute: a total, and its parts by name (topics or groups). Memory is
// bounded: each series is a 5.8 kB ring buffer, and a part has a series only if it was nonzero within the day. NaN
// represents an unknown value.

export const MINUTE_MS = 60_000
export const DAY_MINUTES = 1440
const PARTS_MAX = 500

export interface MinuteMetrics {
  readonly total: number
  /** A part that is left out is 0, or unknown if `isPartial` is set. */
  readonly parts?: ReadonlyMap<string, number>
  readonly isPartial?: boolean
}

export class DaySeries {
  readonly #total = new Float32Array(DAY_MINUTES)
  /** The shared series of all untracked parts: 0, or NaN in minutes in which a part exceeded the limit on parts. */
  readonly #others = new Float32Array(DAY_MINUTES)
  readonly #parts = new Map<string, { readonly points: Float32Array; activeMinute: number }>()
  #length = 0
  #minute = 0

  /** The newest minute, counted from 1970. */
  get minute(): number {
    return this.#minute
  }

  add(minute: number, { total, parts = new Map(), isPartial = false }: MinuteMetrics): void {
    this.#advanceTo(minute)
    const at = minute % DAY_MINUTES
    const absent = isPartial ? Number.NaN : 0
    this.#total[at] = total
    this.#others[at] = absent
    for (const { points } of this.#parts.values()) points[at] = absent
    let isFull = false
    for (const [name, value] of parts) {
      let part = this.#parts.get(name)
      if (part === undefined && value !== 0 && this.#parts.size < PARTS_MAX) {
        part = { points: this.#others.slice(), activeMinute: minute }
        this.#parts.set(name, part)
      }
      if (part === undefined) isFull ||= value !== 0
      else {
        part.points[at] = value
        if (value !== 0) part.activeMinute = minute
      }
    }
    if (isFull) this.#others[at] = Number.NaN
  }

  /** The points of a part or of the total, from the first minute to the newest. */
  read(name?: string): number[] {
    const points = name === undefined ? this.#total : (this.#parts.get(name)?.points ?? this.#others)
    return Array.from(
      { length: this.#length },
      (_, index) => points[(this.#minute - this.#length + 1 + index) % DAY_MINUTES]
    )
  }

  /** The parts that were above 0 in the newest minute. */
  newest(): Map<string, number> {
    const points = Array.from(this.#parts, ([name, part]) => [name, part.points[this.#minute % DAY_MINUTES]] as const)
    return new Map(points.filter(([, value]) => value > 0))
  }

  /** Skipped minutes are unknown. After a day without points, or a clock that was set back, the series begin again. */
  #advanceTo(minute: number): void {
    const passed = minute - this.#minute
    if (this.#length === 0 || passed < 0 || passed >= DAY_MINUTES) {
      this.#parts.clear()
      this.#length = 1
    } else {
      for (const [name, { activeMinute }] of this.#parts) {
        if (minute - activeMinute >= DAY_MINUTES) this.#parts.delete(name)
      }
      for (const points of [this.#total, this.#others, ...Array.from(this.#parts.values(), (part) => part.points)]) {
        for (let back = 1; back < passed; back++) points[(minute - back) % DAY_MINUTES] = Number.NaN
      }
      this.#length = Math.min(DAY_MINUTES, this.#length + passed)
    }
    this.#minute = minute
  }
}
