// What the loops of one client that have no deadline are waiting for. A loop creates one handle, and reports to it:
//
//   const waiter = cluster.work.waiter({ kind: 'group coordinator', message: `The group ${id} waits for its coordinator` })
//   waiter.report(error)   after each failed attempt; for a hold, once and without an error
//   waiter.end()           after a success, and when the loop stops; the handle can be used again
//
// `health()` lists the wait, and `report` warns of it, as its `cause` determines. There is no timer, so a warning comes
// with the first report after it is due. All waits of one kind share their warnings.
import { isError, OdradekError } from '@odradek/base'
import type { World } from '@odradek/world'

export interface Wait {
  /** What is awaited, for example `group coordinator` or `partition leader`. */
  readonly kind: string
  readonly clientId: string
  readonly topic?: string
  readonly ageMs: number
  readonly message: string
  /** The code and message of the last error. Of an error of your own code, only the name and code. */
  readonly lastError?: string
}

export interface WaitOptions {
  readonly kind: string
  readonly topic?: string
  /** A sentence without a final period. It must contain no secret. */
  readonly message: string
  /**
   * - `cluster` (the default): listed and logged once attempts have failed for 30 s, which outlasts an election. There
   *   is no warning within 30 s of a time at which no broker was reachable, because the connections log that.
   * - `dependency`: listed at once, and logged after `warnAfterMs`.
   * - `hold`: listed at once, and never logged. For a deliberate wait, or a loop that logs its own warnings.
   */
  readonly cause?: 'cluster' | 'dependency' | 'hold'
  /** For a dependency. Default: at the first report. */
  readonly warnAfterMs?: number
  /** Default: odradek.client.Health. */
  readonly loggerName?: string
  /** INFO is for a wait that a healthy application can have. Default: WARN. */
  readonly level?: 'INFO' | 'WARN'
  /** Returns the text for the log, if that may say more than `message`. */
  readonly describe?: (error: unknown) => string
  /** Hides a wait whose owner is not told when it ends. */
  readonly isOver?: () => boolean
}

export interface Waiter {
  /**
   * Begins or continues the wait. Without an error or a message, the previous one remains. `ageMs` replaces the time
   * since the first report.
   */
  report(error?: unknown, message?: string, ageMs?: number): void
  end(): void
}

/** The part of the HealthMonitor that a WaitList uses. */
export interface Reachability {
  /** For how long the cluster has not been found unreachable: 0 during an outage, and Infinity before the first. */
  readonly reachableForMs: number
}

interface Entry {
  readonly options: WaitOptions
  startMs: number
  /** The age at the last report. An attempt that is still running, or was never made, proves nothing. */
  failingMs: number
  message: string
  error: unknown
}

/** The current waits of one kind. */
interface Group {
  readonly entries: Set<Entry>
  warnedAtMs: number
}

const QUIET_MS = 30_000
const REPEAT_MS = 300_000
const ERROR_LENGTH_MAX = 500

/** Applications serve `health()` over HTTP, and the message of a foreign error may quote a password or a record. */
function describeError(error: unknown): string {
  if (!isError(error)) return 'Error'
  if (!(error instanceof OdradekError))
    return 'code' in error && /^[\w.-]{1,64}$/.test(String(error.code)) ? `${error.name} ${error.code}` : error.name

  return `${error.code}: ${error.message}`.replace(/\/\/[^\s/]*@/g, '//').slice(0, ERROR_LENGTH_MAX)
}

export class WaitList {
  readonly #world: World
  readonly #clientId: string
  readonly #cluster: Reachability
  readonly #groups = new Map<string, Group>()
  #isClosed = false

  constructor(world: World, clientId: string, cluster: Reachability) {
    this.#world = world
    this.#clientId = clientId
    this.#cluster = cluster
  }

  waiter(options: WaitOptions): Waiter {
    let entry: Entry | undefined
    return {
      report: (error, message, ageMs) => {
        if (this.#isClosed) return
        const now = this.#world.clock.monotonicMs()
        entry ??= { options, startMs: now, failingMs: 0, message: options.message, error }
        if (ageMs !== undefined) entry.startMs = now - ageMs
        entry.failingMs = now - entry.startMs
        entry.error = error ?? entry.error
        entry.message = message ?? entry.message
        this.#report(entry)
      },
      end: () => {
        if (entry === undefined) return
        const entries = this.#groups.get(options.kind)?.entries
        entries?.delete(entry)
        if (entries?.size === 0) this.#groups.delete(options.kind)
        entry = undefined
      }
    }
  }

  list(): Wait[] {
    const now = this.#world.clock.monotonicMs()
    return [...this.#groups.values()]
      .flatMap(({ entries }) => [...entries])
      .filter(({ options: { cause = 'cluster' }, failingMs }) => cause !== 'cluster' || failingMs >= QUIET_MS)
      .filter(({ options }) => options.isOver?.() !== true)
      .map(({ options: { kind, topic }, startMs, message, error }) => ({
        kind,
        clientId: this.#clientId,
        ...(topic === undefined ? {} : { topic }),
        ageMs: Math.round(now - startMs),
        message,
        ...(error === undefined ? {} : { lastError: describeError(error) })
      }))
  }

  close(): void {
    this.#isClosed = true
    this.#groups.clear()
  }

  #report(entry: Entry): void {
    const {
      kind,
      cause = 'cluster',
      warnAfterMs = 0,
      level = 'WARN',
      loggerName = 'odradek.client.Health'
    } = entry.options
    const group = this.#groups.getOrInsertComputed(kind, () => ({ entries: new Set(), warnedAtMs: -Infinity }))
    group.entries.add(entry)

    const now = this.#world.clock.monotonicMs()
    const ageMs = entry.failingMs
    const isDue = cause === 'cluster' ? Math.min(ageMs, this.#cluster.reachableForMs) >= QUIET_MS : ageMs >= warnAfterMs
    if (cause === 'hold' || !isDue || now - group.warnedAtMs < REPEAT_MS) return

    group.warnedAtMs = now
    const others = group.entries.size > 1 ? `; ${group.entries.size - 1} more of this kind` : ''
    const suffix = ageMs < 1000 ? '' : ` (${this.#clientId}, for ${Math.round(ageMs / 1000)} s${others})`
    const text = entry.options.describe?.(entry.error) ?? entry.message
    this.#world.logger.log(level, loggerName, text + suffix, entry.error)
  }
}

/** The waits of a loop that retries several things, such as partitions. It holds only those that are waiting. */
export class KeyedWaiter<K> {
  readonly #create: (key: K) => Waiter
  readonly #waiters = new Map<K, Waiter>()

  constructor(create: (key: K) => Waiter) {
    this.#create = create
  }

  report(key: K, error: unknown): void {
    const waiter = this.#waiters.getOrInsertComputed(key, () => this.#create(key))
    waiter.report(error)
  }

  end(key: K): void {
    this.#waiters.get(key)?.end()
    this.#waiters.delete(key)
  }

  endIf(isOver: (key: K) => boolean): void {
    if (this.#waiters.size === 0) return
    for (const key of this.#waiters.keys()) {
      if (isOver(key)) this.end(key)
    }
  }
}
