// Time windows. All times are in ms. A window includes its start and excludes its end, except that sessions and sliding
// windows include both. `new TimeWindows(60_000, { graceMs: 5_000 })` is equivalent to Java's
// `TimeWindows.ofSizeAndGrace(60_000, 5_000)`.

import { type DurationInput, LONG_MAX, readDuration, readTime, type TimeInput, withDurations } from '@odradek/base'
import { rejectUnknownNames } from '@odradek/world'
import { topologyInvalid } from '../errors.ts'

export interface Window {
  readonly start: number
  readonly end: number
}

/** The key of a windowed table. */
export class Windowed<K = unknown> {
  readonly key: K
  readonly window: Window

  constructor(key: K, window: Window) {
    this.key = key
    this.window = window
  }

  toString(): string {
    return `[${String(this.key)}@${this.window.start}/${this.window.end}]`
  }
}

export interface GraceOptions {
  /**
   * The grace period: how long after its end a window accepts late records. It is required where results wait for the
   * window to close. Default: two minutes, or as much of that as an explicit `retentionMs` allows.
   */
  readonly graceMs?: DurationInput
}

/** Windows whose bounds do not depend on the records. */
export interface FixedWindows {
  readonly sizeMs: number
  readonly graceMs: number | undefined
  /** The windows that contain this time, the earliest first. */
  windowsFor(timestamp: number): Window[]
}

/** Tumbling windows, or overlapping hopping windows when `advanceMs` is less than the size. */
export class TimeWindows implements FixedWindows {
  readonly sizeMs: number
  readonly advanceMs: number
  readonly graceMs: number | undefined

  constructor(size: DurationInput, options: GraceOptions & { readonly advanceMs?: DurationInput } = {}) {
    rejectUnknownNames('TimeWindows', options, ['advanceMs', 'graceMs'])
    const sizeMs = readDuration('sizeMs', size)
    const { advanceMs = sizeMs, graceMs } = withDurations('TimeWindows', options)
    requirePositive('sizeMs', sizeMs)
    requirePositive('advanceMs', advanceMs)
    if (advanceMs > sizeMs)
      throw topologyInvalid(`advanceMs (${advanceMs}) must not exceed sizeMs (${sizeMs}): records would be lost`)
    this.sizeMs = sizeMs
    this.advanceMs = advanceMs
    this.graceMs = checkGrace(graceMs)
  }

  static ofSizeWithNoGrace(sizeMs: DurationInput): TimeWindows {
    return new TimeWindows(sizeMs, { graceMs: 0 })
  }

  static ofSizeAndGrace(sizeMs: DurationInput, graceMs: DurationInput): TimeWindows {
    return new TimeWindows(sizeMs, { graceMs })
  }

  advanceBy(advanceMs: DurationInput): TimeWindows {
    return new TimeWindows(this.sizeMs, { advanceMs, graceMs: this.graceMs })
  }

  windowsFor(timestamp: number): Window[] {
    const { sizeMs, advanceMs } = this
    const windows: Window[] = []
    const first = Math.floor(Math.max(0, timestamp - sizeMs + advanceMs) / advanceMs) * advanceMs
    for (let start = first; start <= timestamp; start += advanceMs) windows.push({ start, end: start + sizeMs })
    return windows
  }
}

/** A single unbounded window that starts at `startMs`. */
export class UnlimitedWindows implements FixedWindows {
  readonly sizeMs = LONG_MAX
  readonly graceMs = 0
  readonly startMs: number

  constructor(startMs: TimeInput = 0) {
    this.startMs = readTime('startMs', startMs)
  }

  static of(): UnlimitedWindows {
    return new UnlimitedWindows()
  }

  startOn(startMs: TimeInput): UnlimitedWindows {
    return new UnlimitedWindows(startMs)
  }

  windowsFor(timestamp: number): Window[] {
    return timestamp >= this.startMs ? [{ start: this.startMs, end: LONG_MAX }] : []
  }
}

/** A window for every set of records within `timeDifferenceMs` of each other. */
export class SlidingWindows {
  readonly timeDifferenceMs: number
  readonly graceMs: number | undefined

  constructor(timeDifference: DurationInput, options: GraceOptions = {}) {
    rejectUnknownNames('SlidingWindows', options, ['graceMs'])
    const timeDifferenceMs = readDuration('timeDifferenceMs', timeDifference)
    const { graceMs } = withDurations('SlidingWindows', options)
    if (!(timeDifferenceMs >= 0))
      throw topologyInvalid(`timeDifferenceMs is ${timeDifferenceMs}: it must not be negative`)
    this.timeDifferenceMs = timeDifferenceMs
    this.graceMs = checkGrace(graceMs)
  }

  static ofTimeDifferenceWithNoGrace(timeDifferenceMs: DurationInput): SlidingWindows {
    return new SlidingWindows(timeDifferenceMs, { graceMs: 0 })
  }

  static ofTimeDifferenceAndGrace(timeDifferenceMs: DurationInput, graceMs: DurationInput): SlidingWindows {
    return new SlidingWindows(timeDifferenceMs, { graceMs })
  }
}

/** A session contains the records of one key that are separated by gaps of at most `inactivityGapMs`. */
export class SessionWindows {
  readonly inactivityGapMs: number
  readonly graceMs: number | undefined

  constructor(inactivityGap: DurationInput, options: GraceOptions = {}) {
    rejectUnknownNames('SessionWindows', options, ['graceMs'])
    const inactivityGapMs = readDuration('inactivityGapMs', inactivityGap)
    const { graceMs } = withDurations('SessionWindows', options)
    if (!(inactivityGapMs >= 0)) throw topologyInvalid(`inactivityGapMs is ${inactivityGapMs}: it must not be negative`)
    this.inactivityGapMs = inactivityGapMs
    this.graceMs = checkGrace(graceMs)
  }

  static ofInactivityGapWithNoGrace(inactivityGapMs: DurationInput): SessionWindows {
    return new SessionWindows(inactivityGapMs, { graceMs: 0 })
  }

  static ofInactivityGapAndGrace(inactivityGapMs: DurationInput, graceMs: DurationInput): SessionWindows {
    return new SessionWindows(inactivityGapMs, { graceMs })
  }
}

export interface JoinWindowsOptions extends GraceOptions {
  /** How much earlier a matching record of the other stream may be, in ms. Default: `timeDifferenceMs`. */
  readonly beforeMs?: DurationInput
  /** How much later a matching record of the other stream may be, in ms. Default: `timeDifferenceMs`. */
  readonly afterMs?: DurationInput
  /** Makes left and outer joins emit an unmatched record immediately, and again when a match arrives. Default false. */
  readonly isEager?: boolean
}

/** Joins records of two streams whose times differ by at most `timeDifferenceMs`. */
export class JoinWindows {
  readonly beforeMs: number
  readonly afterMs: number
  readonly graceMs: number | undefined
  readonly isEager: boolean

  constructor(timeDifference: DurationInput, options: JoinWindowsOptions = {}) {
    rejectUnknownNames('JoinWindows', options, ['beforeMs', 'afterMs', 'graceMs', 'isEager'])
    const timeDifferenceMs = readDuration('timeDifferenceMs', timeDifference)
    const {
      beforeMs = timeDifferenceMs,
      afterMs = timeDifferenceMs,
      graceMs,
      isEager = false
    } = withDurations('JoinWindows', options)
    this.isEager = isEager
    if (!(beforeMs + afterMs >= 0))
      throw topologyInvalid(`A join window from -${beforeMs} to ${afterMs} ms has no records`)
    this.beforeMs = beforeMs
    this.afterMs = afterMs
    this.graceMs = checkGrace(graceMs)
  }

  static ofTimeDifferenceWithNoGrace(timeDifferenceMs: DurationInput): JoinWindows {
    return new JoinWindows(timeDifferenceMs, { graceMs: 0 })
  }

  static ofTimeDifferenceAndGrace(timeDifferenceMs: DurationInput, graceMs: DurationInput): JoinWindows {
    return new JoinWindows(timeDifferenceMs, { graceMs })
  }

  /**
   * Java's deprecated factory, for applications that already use it. It sets `isEager`, and retains records for a day.
   */
  static of(timeDifferenceMs: DurationInput): JoinWindows {
    const graceMs = Math.max(0, 86_400_000 - 2 * readDuration('timeDifferenceMs', timeDifferenceMs))
    return new JoinWindows(timeDifferenceMs, { graceMs, isEager: true })
  }

  grace(graceMs: DurationInput): JoinWindows {
    return new JoinWindows(0, { ...this, graceMs })
  }

  before(beforeMs: DurationInput): JoinWindows {
    return new JoinWindows(0, { ...this, beforeMs })
  }

  after(afterMs: DurationInput): JoinWindows {
    return new JoinWindows(0, { ...this, afterMs })
  }

  get sizeMs(): number {
    return this.beforeMs + this.afterMs
  }
}

function requirePositive(name: string, value: number): void {
  if (!(value > 0)) throw topologyInvalid(`${name} is ${value}: it must be more than 0`)
}

function checkGrace(graceMs: number | undefined): number | undefined {
  if (graceMs !== undefined && !(graceMs >= 0)) throw topologyInvalid(`graceMs is ${graceMs}: it must not be negative`)
  return graceMs
}
