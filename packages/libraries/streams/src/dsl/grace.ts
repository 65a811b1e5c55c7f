// Chooses the grace period of every windowed aggregation and stream-stream join. A longer grace costs only storage if
// results are emitted at once, so those operators have a default. Elsewhere it delays every result, so the user chooses.
import { topologyInvalid } from '../errors.ts'
import { type FixedWindows, SessionWindows, SlidingWindows } from './windows.ts'

/** The default of a producer's `delivery.timeout.ms`, so a healthy producer delivers each record within this time. */
const DEFAULT_GRACE_MS = 120_000

export type AggregationWindows = FixedWindows | SlidingWindows | SessionWindows

interface GraceUse {
  /** The operator whose results wait for the end of the window, if there is one. */
  readonly waiting?: string | undefined
  /** The longest grace that an explicit retention allows. */
  readonly allowedMs?: number
}

/** Throws TOPOLOGY_INVALID if results wait for windows that have no explicit grace. */
export function chooseGraceMs(
  { graceMs }: { readonly graceMs: number | undefined },
  { waiting, allowedMs = Number.POSITIVE_INFINITY }: GraceUse
): number {
  if (graceMs !== undefined) return graceMs
  if (waiting === undefined) return Math.max(0, Math.min(DEFAULT_GRACE_MS, allowedMs))
  throw topologyInvalid(
    `The windows of ${waiting} need graceMs: results wait that long after the window's end, and later records are dropped. If the application already runs without it, set { graceMs: 0 }, which keeps its results and allows a rollback. Otherwise, choose your producers' longest delay, such as { graceMs: 5000 }`
  )
}

/** How long a store needs a window, in addition to the grace. */
export function windowSpanMs(windows: AggregationWindows): number {
  if (windows instanceof SessionWindows) return windows.inactivityGapMs
  return windows instanceof SlidingWindows ? 2 * windows.timeDifferenceMs : windows.sizeMs
}

/** How long `suppress` waits after a window's end. Sliding and session windows include their end, so they need 1 ms more. */
export function closingDelayMs(windows: AggregationWindows): number {
  const graceMs = chooseGraceMs(windows, { waiting: 'suppress({ untilWindowCloses: true })' })
  if (windows instanceof SessionWindows) return windows.inactivityGapMs + graceMs + 1
  return graceMs + (windows instanceof SlidingWindows ? 1 : 0)
}
