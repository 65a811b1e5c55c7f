// How much the relay sends at once. A quota or a slow link limits the bytes that arrive within a timeout, so an attempt
// after a failure must ask for less, or allow more time. The pace outlasts a term.

export interface Pace {
  /** A batch ends with the row that reaches this size. */
  readonly bytesMax: number
  /** Until this time, a new term uses long timeouts, because a row cannot be divided. */
  readonly patientUntilMs: number
}

export interface Attempt {
  readonly rowBytes: readonly number[]
  readonly startMs: number
  readonly endMs: number
}

const BYTES_MIN = 4 * 1024
const BYTES_MAX = 4 * 2 ** 20
/** A quota allows a burst of about ten seconds. Faster growth would spend much of it on one batch, which then times out. */
const GROWTH = 1.25
/** A third of the delivery timeout. */
const SLOW_MS = 5000
const LARGE_ROW_BYTES = 32 * 1024
const PATIENCE_MS = 300_000

export const INITIAL_PACE: Pace = { bytesMax: 64 * 1024, patientUntilMs: -Infinity }

export function paceAfterSuccess(pace: Pace, attempt: Attempt): Pace {
  if (isSlow(attempt)) return slowDown(pace, attempt, Math.ceil(pace.bytesMax / 2))

  const bytes = attempt.rowBytes.reduce((sum, each) => sum + each, 0)
  return { ...pace, bytesMax: Math.min(BYTES_MAX, Math.max(pace.bytesMax, Math.ceil(GROWTH * bytes))) }
}

/** A quick failure counts too, because the user may have set short timeouts. */
export function paceAfterFailure(pace: Pace, attempt: Attempt): Pace {
  return isSlow(attempt) ? slowDown(pace, attempt, BYTES_MIN) : { ...pace, bytesMax: BYTES_MIN }
}

const isSlow = ({ startMs, endMs }: Attempt): boolean => endMs - startMs >= SLOW_MS

function slowDown({ patientUntilMs }: Pace, { rowBytes, endMs }: Attempt, bytesMax: number): Pace {
  const hasLargeRow = rowBytes.some((bytes) => bytes >= LARGE_ROW_BYTES)
  return { bytesMax: Math.max(BYTES_MIN, bytesMax), patientUntilMs: hasLargeRow ? endMs + PATIENCE_MS : patientUntilMs }
}
