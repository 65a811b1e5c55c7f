// Keeps the turns of the event loop short while small requests compete with bulk data.
//
// libuv reads every readable socket until it is empty, so one turn would handle all requests that all producers have in
// flight, and a small request would wait for up to two such turns. Here the heavy connections are read in rotation, with
// a gap in between: a turn for all others. Each delivers a large share at once, so its requests share their writes.
import type { Clock, Timers } from '../../ports.ts'

const KIB = 1024
/** Smaller reads are never delayed. */
const BULK_READ_BYTES = 8 * KIB
/** A bulk connection has small reads too, at the edges of its frames, but not this many in a row. */
const LIGHT_READS = 32
/** A connection that delivers less in a turn never waits, because many such connections share their writes. */
const HEAVY_BYTES = 128 * KIB
/** The budget is what the heavy connections of one turn are expected to deliver. A single connection may exceed it. */
const BUDGET_BYTES_MIN = 256 * KIB
/** What one connection may deliver in a turn, unless the budget is larger. */
const SHARE_BYTES = 1024 * KIB
/** A byte that must be decrypted counts as this many. */
const TLS_WEIGHT = 2
/** The rotation lasts for this many turns with bulk data after a light connection's read. */
export const TURNS_AFTER_LIGHT_READ = 200
/**
 * Gaps take time from the heavy connections. The budget therefore grows after a gap that exceeds this fraction of the
 * turn before it, and shrinks after a shorter one. It stops growing when it covers all connections.
 */
const GAP_RATIO = 0.5
const BUDGET_STEP = 1.1
/** A turn in which nobody waits has no gap to measure, so the budget shrinks slowly until there is one. */
const BUDGET_DECAY = 0.995

/** The state of one connection. */
export class Reader {
  /** True while the connection must not be read. */
  isWaiting = false
  /** A new connection counts as light until it sends bulk data. */
  smallReads = LIGHT_READS
  /** The weighted bytes of its last turn, as an estimate for its next one. */
  turnBytes = 0
  readonly weight: number
  readonly onTurn: () => void

  constructor(isTls: boolean, onTurn: () => void) {
    this.weight = isTls ? TLS_WEIGHT : 1
    this.onTurn = onTurn
  }
}

export class ReadTurns {
  readonly #clock: Pick<Clock, 'monotonicMs'>
  readonly #timers: Pick<Timers, 'defer'>
  /** In the order of their turns. */
  readonly #waiting = new Set<Reader>()
  /** The readers that may deliver their share in this turn. */
  readonly #admitted = new Set<Reader>()
  #turnBytes = 0
  #turnsLeft = 0
  #isEndDue = false
  #isGap = false
  #turnBeganMs = 0
  #heavyTurnMs = 0
  #budgetBytes = BUDGET_BYTES_MIN

  constructor(clock: Pick<Clock, 'monotonicMs'>, timers: Pick<Timers, 'defer'>) {
    this.#clock = clock
    this.#timers = timers
  }

  /** Sets `reader.isWaiting` if the connection must not be read again before its `onTurn`. */
  onRead(reader: Reader, bytes: number): void {
    if (bytes < BULK_READ_BYTES) {
      if (++reader.smallReads > LIGHT_READS) this.#turnsLeft = TURNS_AFTER_LIGHT_READ
      return
    }
    reader.smallReads = 0
    if (this.#turnsLeft === 0) return
    if (!this.#isEndDue) this.#beginTurn(this.#clock.monotonicMs(), false)

    const isHeavy = reader.turnBytes >= HEAVY_BYTES * reader.weight
    const hasRoom = this.#waiting.size === 0 && this.#turnBytes < this.#budgetBytes
    if ((hasRoom || !isHeavy) && !reader.isWaiting && !this.#admitted.has(reader)) this.#admit(reader)
    reader.turnBytes += bytes * reader.weight
    this.#turnBytes += bytes * reader.weight
    if (this.#admitted.has(reader) && reader.turnBytes <= Math.max(SHARE_BYTES, this.#budgetBytes)) return
    reader.isWaiting = true
    this.#waiting.add(reader)
  }

  #admit(reader: Reader): void {
    this.#admitted.add(reader)
    reader.turnBytes = 0
  }

  #beginTurn(nowMs: number, isGap: boolean): void {
    this.#isEndDue = true
    this.#isGap = isGap
    this.#turnBeganMs = nowMs
    this.#timers.defer(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    this.#isEndDue = false
    this.#admitted.clear()
    this.#turnBytes = 0
    this.#turnsLeft = Math.max(0, this.#turnsLeft - 1)
    if (this.#waiting.size === 0) {
      this.#scaleBudget(BUDGET_DECAY)
      return
    }

    const nowMs = this.#clock.monotonicMs()
    const turnMs = nowMs - this.#turnBeganMs
    if (this.#isGap) this.#scaleBudget(turnMs > GAP_RATIO * this.#heavyTurnMs ? BUDGET_STEP : 1 / BUDGET_STEP)
    else this.#heavyTurnMs = turnMs
    if (this.#turnsLeft === 0) {
      this.#resume(Infinity)
      this.#admitted.clear()
      return
    }
    // A request is written at the end of its turn, so those that have arrived meanwhile get a turn without bulk data.
    if (this.#isGap) this.#resume(this.#budgetBytes)
    this.#beginTurn(nowMs, !this.#isGap)
  }

  #scaleBudget(factor: number): void {
    this.#budgetBytes = Math.max(this.#budgetBytes * factor, BUDGET_BYTES_MIN)
  }

  /** Admits the readers that have waited longest: at least one, and as many as fit. */
  #resume(roomBytes: number): void {
    let leftBytes = roomBytes
    for (const reader of this.#waiting) {
      leftBytes -= reader.turnBytes
      if (leftBytes < 0 && this.#admitted.size > 0) return
      this.#waiting.delete(reader)
      this.#admit(reader)
      reader.isWaiting = false
      reader.onTurn()
    }
  }
}
