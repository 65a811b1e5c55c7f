// How much the relay sends at once, and how often. A quota or a slow link limits the bytes that arrive within a timeout,
// so an attempt after a failure must ask for less, or allow more time. The pace outlasts a term.

export interface Pace {
  /** A batch ends with the row that reaches this size. */
  readonly bytesMax: number
  /** Until this time, a new term uses long timeouts, because a row cannot be divided. */
  readonly patientUntilMs: number
  /** The delivery timeout of such a term. */
  readonly patienceMs: number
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
const LARGE_ROW_BYTES = 16 * 1024
const PATIENT_PERIOD_MS = 300_000
/** These stay below the defaults of transaction.timeout.ms and transaction.max.timeout.ms. */
const PATIENCE_MS = { min: 55_000, max: 895_000 }
/** An offline partition looks like a slow link, and an open transaction delays readers. So the size limits the patience. */
const PATIENCE_MS_PER_BYTE = 2
const LINGER = { msPerRow: 2, msMax: 50 }

export const INITIAL_PACE: Pace = { bytesMax: 64 * 1024, patientUntilMs: -Infinity, patienceMs: PATIENCE_MS.min }

export function paceAfterSuccess(pace: Pace, attempt: Attempt): Pace {
  if (isSlow(attempt)) return slowDown(pace, attempt, Math.ceil(pace.bytesMax / 2))

  const bytes = attempt.rowBytes.reduce((sum, each) => sum + each, 0)
  return { ...pace, bytesMax: Math.min(BYTES_MAX, Math.max(pace.bytesMax, Math.ceil(GROWTH * bytes))) }
}

/** A quick failure counts too, because the user may have set short timeouts. */
export function paceAfterFailure(pace: Pace, attempt: Attempt): Pace {
  if (!isSlow(attempt)) return { ...pace, bytesMax: BYTES_MIN }

  const justifiedMs = PATIENCE_MS_PER_BYTE * Math.max(0, ...attempt.rowBytes)
  const patienceMs = Math.min(Math.ceil(2 * (attempt.endMs - attempt.startMs)), justifiedMs, PATIENCE_MS.max)
  return { ...slowDown(pace, attempt, BYTES_MIN), patienceMs: Math.max(PATIENCE_MS.min, patienceMs) }
}

/** For brokers whose transaction.max.timeout.ms is lower than the default. */
export function paceAfterRejectedTimeout(pace: Pace): Pace {
  return { ...pace, patienceMs: Math.max(PATIENCE_MS.min, Math.ceil(0.75 * pace.patienceMs)) }
}

/**
 * How long rows may gather after a batch was sent. A batch costs as much CPU as dozens of its rows, so a busy relay sends
 * fewer and larger ones. Neither a lone row nor a backlog causes a wait.
 */
export function lingerMs({ rowCount, isFull }: { readonly rowCount: number; readonly isFull: boolean }): number {
  return isFull ? 0 : Math.min(LINGER.msMax, LINGER.msPerRow * Math.max(0, rowCount - 1))
}

const isSlow = ({ startMs, endMs }: Attempt): boolean => endMs - startMs >= SLOW_MS

function slowDown(pace: Pace, { rowBytes, endMs }: Attempt, bytesMax: number): Pace {
  const hasLargeRow = rowBytes.some((bytes) => bytes >= LARGE_ROW_BYTES)
  const patientUntilMs = hasLargeRow ? endMs + PATIENT_PERIOD_MS : pace.patientUntilMs
  return { ...pace, bytesMax: Math.max(BYTES_MIN, bytesMax), patientUntilMs }
}
