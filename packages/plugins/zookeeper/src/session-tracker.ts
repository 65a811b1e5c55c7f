// Tracks session expiry. Each client request extends its session. Deadlines are not stored in the log, so after startup
// every session has its full timeout again.

export interface SessionTrackerOptions {
  readonly monotonicMs: () => number
  readonly schedule: (delayMs: number, callback: () => void) => { cancel(): void }
  readonly onExpired: (sessionId: number) => void
  /** tickTime: the accuracy of session timeouts. */
  readonly tickMs: number
}

interface Entry {
  timeoutMs: number
  endMs: number
}

export class SessionTracker {
  readonly #options: SessionTrackerOptions
  readonly #sessions = new Map<number, Entry>()
  #timer: { cancel(): void } | undefined
  #dueMs = Infinity
  #isClosed = false

  constructor(options: SessionTrackerOptions) {
    this.#options = options
  }

  /** A session was created or loaded, or its client has reconnected with another timeout. */
  begin(sessionId: number, timeoutMs: number): void {
    const endMs = this.#options.monotonicMs() + timeoutMs
    this.#sessions.set(sessionId, { timeoutMs, endMs })
    this.#arm(endMs)
  }

  touch(sessionId: number): void {
    const entry = this.#sessions.get(sessionId)
    if (entry !== undefined) entry.endMs = this.#options.monotonicMs() + entry.timeoutMs
  }

  close(): void {
    this.#isClosed = true
    this.#timer?.cancel()
  }

  #arm(atMs: number): void {
    if (this.#isClosed || atMs >= this.#dueMs) return
    this.#timer?.cancel()
    this.#dueMs = atMs
    this.#timer = this.#options.schedule(Math.max(0, atMs - this.#options.monotonicMs()), () => this.#check())
  }

  #check(): void {
    const { monotonicMs, tickMs, onExpired } = this.#options
    const nowMs = monotonicMs()
    const lateMs = nowMs - this.#dueMs
    this.#dueMs = Infinity
    this.#timer = undefined
    // The process was suspended, and requests from that time are still unread.
    if (lateMs > tickMs) {
      for (const entry of this.#sessions.values()) entry.endMs += lateMs
    }
    let nextMs = Infinity
    for (const [sessionId, { endMs }] of this.#sessions) {
      if (endMs > nowMs) nextMs = Math.min(nextMs, endMs)
      else {
        this.#sessions.delete(sessionId)
        onExpired(sessionId)
      }
    }
    if (nextMs !== Infinity) this.#arm(Math.max(nextMs, nowMs + tickMs / 10))
  }
}
